/** The subscriptions of a scalable topic, as a cut-over uses them. Brokers do not show the cursors of its segments. */
import type { SourcePosition } from '../../../../modules/entry/index.js';
import { allEnded } from '../../../../platform/index.js';
import type { Backlogs, CountedTopic, Ledgers, OpenBacklog } from '../../../../supervisor/ports/private/index.js';
import { isClassic } from '../../admin/index.js';
import { PartitionLocks, type PositionOptions } from '../partition-locks.js';
import { completeSubscriptions } from '../segments.js';
import { checkTransactions } from '../transactions.js';
import { hasWithheld } from '../withheld.js';
import { ledgersOf } from './ledgers.js';

export class ScalablePositions implements CountedTopic {
  private readonly locks: PartitionLocks;
  private readonly listed = new Map<number, readonly SourcePosition[]>();
  private hasTransactions: Promise<boolean> | undefined;

  constructor(private readonly options: PositionOptions & { readonly readerName: string }) {
    this.locks = new PartitionLocks(options);
  }

  async ledgers(): Promise<Ledgers> {
    const { client, readerName } = this.options;
    this.hasTransactions = undefined;
    const lists = Array.from(await this.locks.list(), async ([segmentId, topic]) => {
      const ledgers = await ledgersOf({ client, topic, readerName }, this.listed.get(segmentId) ?? []);
      this.listed.set(segmentId, ledgers);
      return [segmentId, ledgers] as const;
    });
    return new Map(await allEnded(lists));
  }

  async backlogs(): Promise<Backlogs> {
    const { admin, topic } = this.options;
    const all = await completeSubscriptions(admin, topic);
    return new Map(Array.from(all, ([name, { backlogs }]) => [name, backlogs]));
  }

  withBacklog<T>(subscription: string, segmentId: number, work: (open: OpenBacklog) => Promise<T>): Promise<T> {
    const topic = this.locks.topicOf(segmentId);
    return this.locks.using(subscription, segmentId, async (one) =>
      work({
        place: one.place,
        mayWithhold: await this.mayWithhold(subscription, topic),
        hasWithheld: (count, last) => hasWithheld({ ...this.options, subscription }, { segmentId, topic, count, last }),
        position: () => one.position(),
        next: (signal) => one.next(signal),
      }),
    );
  }

  async hold(subscription: string, segmentIds: readonly number[]): ReturnType<CountedTopic['hold']> {
    const { using, close } = await this.locks.hold(subscription, segmentIds);
    return { close, acknowledge: (segmentId, all) => using(segmentId, (one) => one.acknowledge(all)) };
  }

  /** The partitions of a migrated topic show their transactions. For all other segments, the answer is the same. */
  private mayWithhold(subscription: string, topic: string): Promise<boolean> {
    const ask = async () => (await checkTransactions({ ...this.options, subscription }, [topic])).has(topic);
    if (isClassic(topic)) return ask();
    this.hasTransactions ??= ask();
    return this.hasTransactions;
  }
}
