/** Sends messages until a standby has got a share of its quota. A copy is larger than its original, and markers count too. */
import type { Topic } from '../../broker/topic.js';
import { partitionsOf } from '../disks.js';
import type { SubscriptionRecord } from '../record.js';
import type { World } from '../world.js';

export const QUOTA_BYTES = 12_000;
const MESSAGES_PER_SECOND = 4;

export class Traffic {
  /** The counter of each loaded partition at the last look. */
  private readonly counted = new WeakMap<Topic, number>();
  /** By cluster and partition: the bytes since the start. */
  private readonly bytes = new Map<string, number>();

  constructor(
    private readonly world: World,
    private readonly mirrors: readonly SubscriptionRecord[],
  ) {
    for (const { broker, topic } of mirrors)
      for (const partition of partitionsOf(broker, topic)) this.counted.set(partition, partition.added.bytes);
  }

  /** Call this once in a second. */
  sendUpTo(share: number): void {
    const full = this.mirrors.filter((mirror) => this.largestOf(mirror) >= share * QUOTA_BYTES);
    for (const application of this.world.applications) {
      if (full.some(({ topic }) => topic === application.topic)) continue;
      for (let count = 0; count < MESSAGES_PER_SECOND; count++) application.send();
    }
  }

  private largestOf({ broker, topic }: SubscriptionRecord): number {
    const sizes = partitionsOf(broker, topic).map((partition) => {
      const key = `${broker.name} ${partition.name}`;
      const bytes = (this.bytes.get(key) ?? 0) + partition.added.bytes - (this.counted.get(partition) ?? 0);
      this.bytes.set(key, bytes);
      this.counted.set(partition, partition.added.bytes);
      return bytes;
    });
    return Math.max(0, ...sizes);
  }
}
