/** Locks the subscriptions of applications on single partitions or segments, without the statistics of the whole topic. */
import { IsthmusError } from '../../../modules/errors.js';
import { allEnded } from '../../../platform/index.js';
import { HeldPartition } from './held-partition.js';
import { type PulsarTopicOptions, segmentTopicsOf } from './segments.js';

export type PositionOptions = PulsarTopicOptions & { readonly cluster: string };

export interface HeldPartitions {
  /** A partition that is not held is locked for the time of the work. */
  using<T>(partition: number, work: (one: HeldPartition) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

export class PartitionLocks {
  private topics: ReadonlyMap<number, string> = new Map();

  constructor(private readonly options: PositionOptions) {}

  /** Returns the Pulsar topic of each partition. The other calls take only these partitions. */
  async list(): Promise<ReadonlyMap<number, string>> {
    this.topics = await segmentTopicsOf(this.options);
    return this.topics;
  }

  topicOf(partition: number): string {
    const topic = this.topics.get(partition);
    if (topic !== undefined) return topic;
    throw new IsthmusError('invalidArgument', `partition ${partition}: the topic did not have it when it was listed`);
  }

  async hold(subscription: string, partitions: readonly number[]): Promise<HeldPartitions> {
    const held = new Map<number, HeldPartition>();
    const close = async () => void (await Promise.all(Array.from(held.values(), ({ consumer }) => consumer?.close())));
    try {
      await allEnded(
        partitions.map(async (partition) => held.set(partition, await this.lock(subscription, partition))),
      );
    } catch (error) {
      await close();
      throw error;
    }
    return {
      close,
      using: (partition, work) => {
        const kept = held.get(partition);
        return kept === undefined ? this.using(subscription, partition, work) : work(kept);
      },
    };
  }

  async using<T>(subscription: string, partition: number, work: (one: HeldPartition) => Promise<T>): Promise<T> {
    const one = await this.lock(subscription, partition);
    return work(one).finally(() => one.consumer?.close());
  }

  private async lock(subscription: string, partition: number): Promise<HeldPartition> {
    return HeldPartition.lock(this.options, partition, { topic: this.topicOf(partition), subscription });
  }
}
