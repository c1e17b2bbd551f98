/** One attempt of a command on a subscription: what `switch` and `resync` read, and how they store roles. */

import { isAfter } from '../../../modules/entry/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import { allEnded, ConcurrencyLimit } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import { eachOnce, withAttempts } from '../../../supervisor/runtime/subscriptions/index.js';
import {
  type Activation,
  activationOf,
  compareBacklogs,
  hasConsumers,
  nextActivation,
  type RoleKind,
  type RoleNotes,
} from '../decide/index.js';
import type { FollowedTopic } from '../ports/index.js';
import { ClusterView, type Partitions, sideOf } from './cluster-view.js';
import { StandbyDirection, sumOf } from './direction.js';
import { groupOf } from './groups.js';
import { storeRoles } from './mirrors.js';
import { runReadings } from './reads.js';
import { untilReplicated } from './replicator-wait.js';

export interface CommandOptions {
  readonly from: FollowedTopic;
  readonly to: FollowedTopic;
  /** The other clusters. */
  readonly others: readonly FollowedTopic[];
  readonly subscription: string;
  /** The setting `active`. */
  readonly active?: string | undefined;
  /** True if neither the call nor the settings name the subscription, but only a pattern. */
  readonly isByPattern?: boolean;
  /** If true, nothing is changed, and consumers may run. */
  readonly isDryRun: boolean;
  /**
   * Asks whether this many messages may be acknowledged without evidence that consumers have processed them. `isKept` says that the
   * roles change, but the old cluster keeps its backlog.
   */
  readonly confirm: (messages: number, isKept?: boolean) => Promise<boolean>;
  readonly onWaiting: (reason: string) => void;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const PARTITIONS_AT_ONCE = 16;

/** Repeats a command after a passing failure. A question is repeated only if it is about more messages. */
export function attempts<T>(options: CommandOptions, run: (attempt: Attempt) => Promise<T>): Promise<T> {
  const onWaiting = eachOnce(options.onWaiting);
  let confirmed = -1;
  const confirm = async (messages: number, isKept?: boolean) => {
    if (messages > confirmed && (await options.confirm(messages, isKept))) confirmed = messages;
    return messages <= confirmed;
  };
  return withAttempts(() => run(new Attempt({ ...options, onWaiting, confirm })), options, onWaiting);
}

export class Attempt {
  readonly from: ClusterView;
  readonly to: ClusterView;
  readonly name: string;
  private readonly others: readonly ClusterView[];
  private readonly reading: StandbyDirection['options'];

  constructor(readonly options: CommandOptions) {
    const { subscription, signal, clock } = options;
    this.name = subscription;
    this.reading = { signal, turns: new ConcurrencyLimit(PARTITIONS_AT_ONCE) };
    const viewOf = (topic: FollowedTopic) =>
      new ClusterView(topic, { ...this.reading, clock, subscriptions: [subscription] });
    this.from = viewOf(options.from);
    this.to = viewOf(options.to);
    this.others = options.others.map(viewOf);
  }

  /** The stored activation, among the clusters that were read. */
  get stored(): Activation | undefined {
    return activationOf([this.from, this.to, ...this.others].map((view) => view.of(this.name).role));
  }

  /** True if the stored active cluster is no longer part of the topic. Call it after a survey. */
  async isActiveRetired(): Promise<boolean> {
    const { from, to, others, name, stored } = this;
    await Promise.allSettled(others.map((view) => view.refresh(() => false)));
    return groupOf(to, name, [from, to, ...others]).every(({ cluster }) => cluster !== stored?.active);
  }

  next({ cluster }: ClusterView): Activation {
    return nextActivation(this.stored, cluster, 'command');
  }

  store(view: ClusterView, activation: Activation, kind: RoleKind, notes?: RoleNotes): Promise<void> {
    const model = view === this.to ? this.from : undefined;
    return storeRoles(view, this.name, () => view.of(this.name).rolesFor(activation, kind, notes), model);
  }

  /** Plans the acknowledgements of one cluster on another, and says how the two differ. See `ClassicDestination` for the time. */
  async survey(source: ClusterView, destination: ClusterView, mayLackUpToMs?: () => number | undefined) {
    const { name, others } = this;
    const direction = new StandbyDirection(source, destination, this.reading);
    const refresh = (view: ClusterView) => view.refresh(() => true);
    // A third cluster that does not answer only leaves the messages of its producers unproven.
    if (!this.options.isDryRun) await Promise.allSettled(others.map(refresh));
    await direction.survey([name], await direction.snapshot(refresh, others), mayLackUpToMs?.());
    // The source can delete consumed entries while they are read. The second survey knows that.
    const snapshot = await direction.snapshot(refresh, others);
    await direction.survey([name], snapshot, mayLackUpToMs?.());
    const plans = direction.plan(name);
    return { direction, snapshot, plans, ...direction.differenceOf(name, plans) };
  }

  /** Refuses if the source lacks the subscription, or if consumers run on one of `idle`. Returns the partitions of the source. */
  async refuseRunning(...idle: readonly ClusterView[]): Promise<readonly number[]> {
    const { from, to, name } = this;
    const statistics = [from, to].map(async (view) => {
      const { cluster, topic } = view;
      const all = await topic.subscriptions();
      if (all === undefined) throw new IsthmusError('invalidOperation', `${cluster} does not have the topic`);
      if (idle.includes(view) && hasConsumers(all.get(name)) && !this.options.isDryRun)
        throw new IsthmusError('invalidOperation', `applications consume ${name} on ${cluster}. Stop them first`);
      return all;
    });
    const [sources] = await allEnded(statistics);
    const source = sources?.get(name);
    if (source !== undefined) return [...source.keys()];
    const names = [...(sources?.keys() ?? [])].sort().join(', ') || 'none';
    throw new IsthmusError('invalidOperation', `${from.cluster} has no subscription ${name}. It has ${names}`);
  }

  /** Compares the backlogs. Without `waits`, it waits only briefly for Pulsar's replicators. */
  async compare(partitions: readonly number[], waits: boolean) {
    const { from, to, others } = this.options;
    const replicated = () => [from, ...others].map((source) => untilReplicated(source, waits, this.options));
    // In this order, an acknowledgement that follows meanwhile does not look skipped, and a message on its way does not look missing.
    const earlier = await to.partitions();
    const sources = await from.partitions();
    if (waits) await allEnded(replicated());
    const later = await to.partitions();
    const differences = await this.compareBacklogs(partitions, { earlier, sources, later });
    const missing = sumOf(differences, 'missing');
    if (waits || missing === 0) return { differences, stillMissing: missing };
    await Promise.allSettled(replicated());
    const latest = await to.partitions();
    const hasGrown = [...latest].some(([id, { ledgers }]) => isAfter(ledgers.at(-1), later.get(id)?.ledgers.at(-1)));
    const again = hasGrown ? await this.compareBacklogs(partitions, { earlier, sources, later: latest }) : differences;
    return { differences, stillMissing: Math.min(missing, sumOf(again, 'missing')) };
  }

  /** `earlier` and `later` are readings of the destination. */
  private async compareBacklogs(
    partitions: readonly number[],
    { earlier, sources, later }: Readonly<Record<'earlier' | 'sources' | 'later', Partitions>>,
  ) {
    const { from, to, subscription: name } = this.options;
    const compared = partitions.map(async (partition) => {
      if (!sources.has(partition)) throw new Error(`${from.cluster} does not report partition ${partition} now`);
      const there = {
        ...sideOf(to.cluster, name, earlier.get(partition)),
        ledgers: later.get(partition)?.ledgers ?? [],
      };
      const reading = compareBacklogs(sideOf(from.cluster, name, sources.get(partition)), there);
      return this.reading.turns.run(() => runReadings([from, to], partition, [reading], this.reading));
    });
    return (await allEnded(compared)).flat();
  }
}
