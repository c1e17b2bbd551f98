/** The subscriptions of a classic topic, as a cut-over uses them. No call asks for the statistics of the whole topic. */
import { IsthmusError } from '../../../core/errors.js';
import { allEnded } from '../../../platform/index.js';
import type { HeldSubscription, TopicPositions } from '../../../ports/index.js';
import { persistentPath } from '../admin/index.js';
import { reasonOf, SERVER_ERROR } from '../protocol/index.js';
import { required } from '../topic/index.js';
import { acknowledgeOn } from './acknowledge.js';
import { parseCursors } from './cursors.js';
import { HeldPartition } from './held-partition.js';
import { type PulsarTopicOptions, segmentTopicsOf } from './segments.js';
import { checkTransactions } from './transactions.js';

/** With either setting, a broker remembers which messages of a batch are acknowledged. */
const BITMAP_SETTINGS = ['acknowledgmentAtBatchIndexLevelEnabled', 'transactionCoordinatorEnabled'];

export class ClassicPositions implements TopicPositions {
  /** As of the last call of `cursors`. */
  private topics: ReadonlyMap<number, string> = new Map();
  private hasBitmaps: Promise<boolean> | undefined;

  constructor(private readonly options: PulsarTopicOptions & { readonly cluster: string }) {}

  async cursors(): ReturnType<TopicPositions['cursors']> {
    this.topics = await segmentTopicsOf(this.options);
    const reads = Array.from(this.topics, async ([partition, topic]) => {
      const read = await this.options.admin.read(`${persistentPath(topic)}/internalStats`, parseCursors);
      return [partition, required(read, `the cursors of ${topic}`)] as const;
    });
    return new Map(await allEnded(reads));
  }

  async hold(subscription: string, partitions: readonly number[]): Promise<HeldSubscription> {
    const { cluster, admin } = this.options;
    const placeOf = (partition: number) => `${cluster}, segment ${partition}`;
    const held = new Map(partitions.map((partition) => [partition, new HeldPartition(placeOf(partition))]));
    const close = async () => void (await Promise.all(Array.from(held.values(), ({ consumer }) => consumer?.close())));
    try {
      await allEnded(Array.from(held, ([partition, one]) => this.subscribe(subscription, partition, one)));
    } catch (error) {
      await close();
      throw error;
    }
    const using = async (partition: number, work: (one: HeldPartition) => Promise<void>) => {
      const kept = held.get(partition);
      if (kept !== undefined) return work(kept);
      const one = new HeldPartition(placeOf(partition));
      await this.subscribe(subscription, partition, one);
      await work(one).finally(() => one.consumer?.close());
    };
    return {
      close,
      acknowledge: (partition, acknowledgement) =>
        using(partition, ({ consumer, place }) => acknowledgeOn(consumer, acknowledgement, place)),
      readBatches: async (backlogs, visit, signal) => {
        const topics = Array.from(backlogs.keys(), (partition) => this.topicOf(partition));
        const unproven = await checkTransactions({ admin, cluster, subscription }, topics);
        if (!(await this.keepsBitmaps())) return;
        const reads = Array.from(backlogs, async ([partition, backlog]) => {
          if (unproven.has(this.topicOf(partition))) return;
          await using(partition, (one) => one.readBatches(backlog, (batch) => visit(partition, batch), signal));
        });
        await allEnded(reads);
      },
    };
  }

  private async subscribe(subscription: string, partition: number, held: HeldPartition): Promise<void> {
    const { client, cluster } = this.options;
    const result = await client.subscribe({ topic: this.topicOf(partition), subscription, durable: true }, held);
    if (result.type === 'refused' && result.code === SERVER_ERROR.consumerBusy)
      throw new Error(`applications or another isthmus process consume ${subscription} on ${cluster}. Stop them first`);
    if (result.type !== 'subscribed') throw new Error(`${held.place}: ${reasonOf(result)}`);
    held.consumer = result.consumer;
  }

  /** False if the brokers are known to ignore the acknowledgement of a part of a batch, as Pulsar 4.0 does by default. */
  private keepsBitmaps(): Promise<boolean> {
    this.hasBitmaps ??= this.options.admin
      .brokerConfiguration()
      .then((read) => read.type !== 'ok' || BITMAP_SETTINGS.some((name) => String(read.value[name]) !== 'false'));
    return this.hasBitmaps;
  }

  private topicOf(partition: number): string {
    const topic = this.topics.get(partition);
    if (topic !== undefined) return topic;
    throw new IsthmusError('invalidArgument', `partition ${partition}: \`cursors\` has not returned it`);
  }
}
