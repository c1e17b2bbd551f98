/** The subscriptions of a classic topic that Pulsar's own replicator copies. All requests need only the right to consume. */
import { z } from 'zod';
import { entryKey, parseSourcePosition } from '../../../core/entry/index.js';
import type { Marks } from '../../../core/subscriptions/index.js';
import { getOrCreate, systemClock } from '../../../platform/index.js';
import type { TwinPartition, TwinTopic } from '../../../ports/index.js';
import { COMPACTION, objectOf, persistentPath, subscriptionInPath } from '../admin/index.js';
import { CLIENT_VERSION, reasonOf } from '../protocol/index.js';
import { RepeatedReads } from '../reading/index.js';
import { required } from '../topic/index.js';
import { acknowledgeOn, commandsOf } from './acknowledge.js';
import { parseCursors } from './cursors.js';
import type { PositionOptions } from './partition-locks.js';

const UNPROVEN = 'isthmus.unproven';
const FORGOTTEN = 'isthmus.forgotten';
const SUBSCRIPTION = z.object({
  isDurable: z.boolean().nullish(),
  consumers: z.array(z.object({ clientVersion: z.string().nullish() })).nullish(),
  lastConsumedFlowTimestamp: z.number().nullish(),
  subscriptionProperties: z.record(z.string(), z.string()).nullish(),
});

type Connection = Omit<PositionOptions, 'cluster' | 'topic'> & Record<'name' | 'subscriptionPrefix', string>;

/** Makes no request when it is created, and has nothing to close. */
export class PulsarTwinTopic implements TwinTopic {
  readonly cluster: string;
  private isPartitioned = true;
  private readonly readers = new Map<string, RepeatedReads>();
  /** By partition. A topic that was created again begins with another ledger. */
  private readonly created = new Map<number, { readonly ledgerId: bigint | undefined; readonly atMs: number }>();

  /** `topic` is `persistent://tenant/namespace/name`. */
  constructor(
    private readonly options: Connection,
    private readonly topic: string,
  ) {
    this.cluster = options.name;
  }

  async subscriptions(): ReturnType<TwinTopic['subscriptions']> {
    const read = await this.options.admin.classic.statistics(this.topic);
    if (read.type === 'notFound') return undefined;
    const empty = () => ({ hasConsumers: false, activity: 0, marks: new Map<number, Marks>(), properties: new Map() });
    const parse = (text: string | undefined) => (text === undefined ? undefined : parseSourcePosition(text));
    const found = new Map<string, ReturnType<typeof empty>>();
    for (const [partition, statistics] of required(read, this.cluster).partitions) {
      for (const [name, given] of Object.entries(objectOf(statistics.subscriptions ?? {}))) {
        const { isDurable, consumers, lastConsumedFlowTimestamp, subscriptionProperties } = SUBSCRIPTION.parse(given);
        if (isDurable === false || name === COMPACTION) continue;
        const one = getOrCreate(found, name, empty);
        const { [UNPROVEN]: unproven, [FORGOTTEN]: forgotten, ...others } = subscriptionProperties ?? {};
        one.hasConsumers ||= (consumers ?? []).some(({ clientVersion }) => clientVersion !== CLIENT_VERSION);
        one.activity = Math.max(one.activity, lastConsumedFlowTimestamp ?? 0);
        one.marks.set(partition, { unproven: parse(unproven), forgotten: parse(forgotten) });
        if (Object.keys(others).length > 0) one.properties.set(partition, others);
      }
    }
    return found;
  }

  async partitions(): ReturnType<TwinTopic['partitions']> {
    const { admin } = this.options;
    const path = persistentPath(this.topic);
    const all = await admin.read(`${path}/partitioned-internalStats`, (value) =>
      Object.entries(objectOf(objectOf(value).partitions)).map(([name, one]) =>
        this.partitionOf(Number(name.split('-').at(-1)), one),
      ),
    );
    this.isPartitioned = all.type !== 'notFound';
    if (this.isPartitioned) return new Map(required(all, this.cluster));
    return new Map([
      required(await admin.read(`${path}/internalStats`, (one) => this.partitionOf(0, one)), this.cluster),
    ]);
  }

  read(...[partition, range, visit, signal]: Parameters<TwinTopic['read']>): Promise<void> {
    const { client, subscriptionPrefix } = this.options;
    const place = {
      client,
      clock: systemClock,
      topic: this.nameOf(partition),
      readerName: `${subscriptionPrefix}.switch`,
    };
    return getOrCreate(this.readers, place.topic, () => new RepeatedReads(place)).read(range, visit, signal);
  }

  async acknowledge(...[subscription, partition, all, way]: Parameters<TwinTopic['acknowledge']>): Promise<void> {
    const topic = this.nameOf(partition);
    const place = `${subscription} of ${topic} on ${this.cluster}`;
    const events = { onEntry: () => undefined, onClosed: () => undefined };
    const result = await this.options.client.subscribe({ topic, subscription, durable: true }, events);
    if (result.type !== 'subscribed') throw new Error(`${place}: ${reasonOf(result)}`);
    const { consumer } = result;
    try {
      let count = 0;
      for (const acknowledgement of all) {
        if (way === 'stored') await acknowledgeOn(consumer, acknowledgement, place);
        else {
          // The answer limits the commands that wait in memory.
          if (count++ > 0) await consumer.lastMessageId();
          for (const command of commandsOf(acknowledgement)) consumer.ack(...command);
        }
      }
    } finally {
      await consumer.close();
    }
  }

  async mark(
    ...[subscription, partition, { unproven, forgotten }, others]: Parameters<TwinTopic['mark']>
  ): Promise<void> {
    const path = `${persistentPath(this.nameOf(partition))}/subscription/${subscriptionInPath(subscription)}/properties`;
    const body = {
      ...others,
      [UNPROVEN]: unproven && entryKey(unproven),
      [FORGOTTEN]: forgotten && entryKey(forgotten),
    };
    required(await this.options.admin.done('PUT', path, { body, as: 'data' }), `${subscription} on ${this.cluster}`);
  }

  private partitionOf(partition: number, statistics: unknown): readonly [number, TwinPartition] {
    const cursors = parseCursors(statistics);
    const createdAtMs = async () => {
      const [ledgerId, known] = [cursors.deleted[0]?.[1].ledgerId, this.created.get(partition)];
      if (known !== undefined && known.ledgerId === ledgerId) return known.atMs;
      const atMs = required(await this.options.admin.classic.createdAtMs(this.nameOf(partition)), this.cluster);
      if (atMs === 0) throw new Error(`${this.cluster} no longer has ${this.nameOf(partition)}`);
      this.created.set(partition, { ledgerId, atMs });
      return atMs;
    };
    return [partition, { ...cursors, createdAtMs }];
  }

  private nameOf(partition: number): string {
    return this.isPartitioned ? `${this.topic}-partition-${partition}` : this.topic;
  }
}
