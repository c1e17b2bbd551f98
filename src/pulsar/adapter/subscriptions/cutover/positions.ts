/** The subscriptions of a classic topic, as a cut-over uses them. No call asks for the statistics of the whole topic. */
import { allEnded } from '../../../../platform/index.js';
import type { HeldSubscription, TopicPositions } from '../../../../supervisor/ports/private/index.js';
import { persistentPath } from '../../admin/index.js';
import { required } from '../../topic/index.js';
import { acknowledgeOn } from '../acknowledge.js';
import { parseCursors } from '../cursors.js';
import { PartitionLocks, type PositionOptions } from '../partition-locks.js';
import { checkTransactions } from '../transactions.js';

/** With either setting, a broker remembers which messages of a batch are acknowledged. */
const BITMAP_SETTINGS = ['acknowledgmentAtBatchIndexLevelEnabled', 'transactionCoordinatorEnabled'];

export class ClassicPositions implements TopicPositions {
  private readonly locks: PartitionLocks;
  private hasBitmaps: Promise<boolean> | undefined;

  constructor(private readonly options: PositionOptions) {
    this.locks = new PartitionLocks(options);
  }

  async cursors(): ReturnType<TopicPositions['cursors']> {
    const reads = Array.from(await this.locks.list(), async ([partition, topic]) => {
      const read = await this.options.admin.read(`${persistentPath(topic)}/internalStats`, parseCursors);
      return [partition, required(read, `the cursors of ${topic}`)] as const;
    });
    return new Map(await allEnded(reads));
  }

  async hold(subscription: string, partitions: readonly number[]): Promise<HeldSubscription> {
    const { cluster, admin } = this.options;
    const { using, close } = await this.locks.hold(subscription, partitions);
    return {
      close,
      acknowledge: (partition, acknowledgement) =>
        using(partition, ({ consumer, place }) => acknowledgeOn(consumer, acknowledgement, place)),
      readBatches: async (backlogs, visit, signal) => {
        const topics = Array.from(backlogs.keys(), (partition) => this.locks.topicOf(partition));
        const unproven = await checkTransactions({ admin, cluster, subscription }, topics);
        if (!(await this.keepsBitmaps())) return;
        const reads = Array.from(backlogs, async ([partition, backlog]) => {
          if (unproven.has(this.locks.topicOf(partition))) return;
          await using(partition, (one) => one.readBatches(backlog, (batch) => visit(partition, batch), signal));
        });
        await allEnded(reads);
      },
    };
  }

  /** False if the brokers are known to ignore the acknowledgement of a part of a batch, as Pulsar 4.0 does by default. */
  private keepsBitmaps(): Promise<boolean> {
    this.hasBitmaps ??= this.options.admin
      .brokerConfiguration()
      .then((read) => read.type !== 'ok' || BITMAP_SETTINGS.some((name) => String(read.value[name]) !== 'false'));
    return this.hasBitmaps;
  }
}
