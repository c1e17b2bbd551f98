/** A job in the standby's region needs every message too. It takes the mirror for its subscription, and rests between two runs. */
import { BY_EXPIRY } from '../../broker/subscription.js';
import { BILLING } from '../../plan/mix.js';
import { Client } from '../client.js';
import { historyOf, partitionsOf } from '../disks.js';
import type { SubscriptionRecord } from '../record.js';
import type { World } from '../world.js';

/** A backlog need not empty, because a broker can keep a marker or a delayed message in it. */
const RUN_MS = 60_000;

export class RestingJob {
  /** The number of entries that the standby had got before the job's rest. Undefined until the job has processed a message. */
  private before: number | undefined;

  constructor(
    private readonly world: World,
    readonly record: SubscriptionRecord,
  ) {}

  get hasBegun(): boolean {
    return this.before !== undefined;
  }

  /** Afterwards, no counter of the broker shows the job. */
  async runFirst(): Promise<void> {
    const { broker, topic, processed } = this.record;
    const known = processed.size;
    await this.run();
    if (processed.size === known) return;
    this.before = historyOf(broker, topic).length;
    for (const { name } of partitionsOf(broker, topic)) broker.unload(name);
  }

  /** The job must get each message since its first run, unless a policy of the broker has taken it. */
  async runLast(): Promise<void> {
    const { world, record, before } = this;
    const { broker, topic, processed, acknowledged } = record;
    if (before === undefined) return;
    const due = historyOf(broker, topic)
      .slice(before)
      .flatMap(({ payloads }) => payloads)
      .filter((payload) => acknowledged.get(payload)?.by !== BY_EXPIRY);
    await this.run();
    const missed = due.filter((payload) => !processed.has(payload)).length;
    if (missed === 0) return world.count('job:gets all its messages');
    world.report('harm: message', `a job on ${broker.name} misses ${missed} of ${due.length} messages of ${topic}`);
  }

  /** As Pulsar's clients do by default, it creates a missing subscription at the end. */
  private async run(): Promise<void> {
    const { world, record } = this;
    const clients = partitionsOf(record.broker, record.topic).flatMap(
      (partition) => Client.connect(world, partition, BILLING, 'latest') ?? [],
    );
    const endMs = world.loop.nowMs + RUN_MS;
    do {
      await world.loop.run(100);
      for (const client of clients) client.consume(Number.POSITIVE_INFINITY);
    } while (world.loop.nowMs < endMs && clients.some(({ subscription }) => subscription.backlog > 0));
    for (const client of clients) client.close();
  }
}
