/** Another team runs isthmus on the same clusters, with another file. It never selects the application's subscription. */
import type { SupervisorSettings, SupervisorStatus } from '../../../../src/index.js';
import { Program } from '../../actors/program.js';
import { NAMESPACE } from '../../plan/mix.js';
import { adviceIn, exclusionIn } from '../advice.js';
import { Client } from '../client.js';
import { partitionsOf } from '../disks.js';
import { Installation, STATE_NAMESPACE } from '../product.js';
import type { World } from '../world.js';
import type { SecondPlan } from './plan.js';

/** The subscription of that team. */
export const SHIPPING = 'shipping';
/** A process that is stopped for this long does not return by itself. */
export const FOR_EVER_MS = 86_400_000;

export class SecondInstallation extends Installation {
  private isRunning = false;
  private readonly program: Program;
  private clients: Client[] = [];
  /** The entries that the operator has added to the setting `subscriptions`. */
  private readonly added = new Set<string>();

  constructor(
    private readonly world: World,
    readonly plan: SecondPlan,
  ) {
    super(world.mix, plan.sharesState ? STATE_NAMESPACE : 'public/second');
    this.program = new Program(world.loop, this, 'second');
  }

  settings(): SupervisorSettings {
    const entries = {
      audit: { [`${NAMESPACE}/*`]: { audit: 'positions' as const } },
      names: { [`${NAMESPACE}/*`]: { subscriptions: [SHIPPING, ...this.added] } },
      topics: { [`${NAMESPACE}/parcels`]: { subscriptions: [SHIPPING] } },
    };
    return { topics: {}, classicTopics: entries[this.plan.work] };
  }

  start(): void {
    this.isRunning = true;
    this.program.start();
  }

  /** The consumers of the team begin beside the application. */
  come(): void {
    const { world, plan } = this;
    world.count(`second:${plan.sharesState ? 'shares the state' : 'has its own state'}`);
    world.count(`second:${plan.work}`);
    // A process creates its state topic only at its start, and a cluster may have lost it since.
    if (this.isRunning) this.program.restart('stopped', 1_000);
    else this.start();
    if (plan.work !== 'names') return;
    const partitions = world.applications.flatMap(({ home, topic }) => partitionsOf(home, topic));
    this.clients = partitions.flatMap((partition) => Client.connect(world, partition, SHIPPING, 'latest') ?? []);
  }

  /** Call this once in a second. */
  async tick(): Promise<readonly SupervisorStatus[]> {
    const statuses: SupervisorStatus[] = [];
    for (const client of this.clients) client.consume(Number.POSITIVE_INFINITY);
    this.program.askStatus((status) => statuses.push(status));
    await this.world.loop.run(0);
    if (this.plan.sharesState && statuses.some(({ clusters }) => clusters.some(({ isLeader }) => isLeader)))
      this.world.count('second:leads the shared state');
    return statuses;
  }

  /** The status names the subscriptions of others as not covered. The operator excludes them, as its remedy says. */
  followUncovered(statuses: readonly SupervisorStatus[]): void {
    for (const { remedy } of adviceIn(statuses)) {
      const exclusion = exclusionIn(remedy);
      if (exclusion === undefined || this.added.has(exclusion)) continue;
      this.added.add(exclusion);
      this.program.reload();
      this.world.count('second:excludes a name');
    }
  }

  /** The team stops its process, and deletes its subscriptions. */
  go(): void {
    const { world } = this;
    world.count('second:goes');
    this.isRunning = false;
    this.program.restart('stopped', FOR_EVER_MS);
    for (const client of this.clients.splice(0)) client.close();
    for (const { broker, topic } of world.records)
      for (const partition of partitionsOf(broker, topic)) partition.unsubscribe(SHIPPING);
  }
}
