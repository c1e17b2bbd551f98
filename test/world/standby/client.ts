/** A consumer on one partition. It acknowledges only what the broker has delivered, so the broker's counters are those of a real one. */
import type { Entry } from '../broker/disk.js';
import type { Position } from '../broker/position.js';
import type { Consumer, Subscription } from '../broker/subscription.js';
import type { Topic } from '../broker/topic.js';
import { BILLING } from '../plan/mix.js';
import type { World } from './world.js';

export const CLIENT = 'Pulsar-Java-v4.0.8';

export class Client implements Consumer {
  readonly clientVersion = CLIENT;
  readonly address: string;
  permits = 0;
  isClosed = false;
  hasAcknowledged = false;
  private readonly queue: Entry[] = [];
  /** The entries that have left the queue, each with the bits of its unprocessed messages. */
  private readonly taken = new Map<Position, { readonly entry: Entry; open: bigint }>();

  /** Undefined if the broker refuses the consumer. */
  static connect(world: World, partition: Topic, name: string, at: 'earliest' | 'latest'): Client | undefined {
    const subscription = world.subscribe(partition, name, at);
    const { type } = world.mix;
    const isBusy = subscription.consumers.size > 0 && (type === 'Exclusive' || type !== subscription.type);
    return isBusy ? undefined : new Client(world, partition, subscription);
  }

  private constructor(
    private readonly world: World,
    readonly partition: Topic,
    readonly subscription: Subscription,
  ) {
    this.address = `application ${world.loop.nowMs}`;
    if (subscription.name === BILLING) world.recordOf(partition).onConnected();
    subscription.add(this, world.mix.type);
    this.flow(world.mix.receiverQueue);
  }

  onEntry(entry: Entry): void {
    this.queue.push(entry);
    if (this.subscription.name === BILLING) this.world.recordOf(this.partition).onDelivered();
  }

  onEndOfTopic(): void {
    throw new Error('no topic of these worlds is terminated');
  }

  onClosed(): void {
    this.isClosed = true;
  }

  close(): void {
    this.subscription.remove(this);
    this.isClosed = true;
  }

  /** Takes up to `count` entries from the queue, and processes all messages that need not wait. */
  consume(count: number, waits: (payload: string) => boolean = () => false): void {
    const { world, subscription, taken } = this;
    const { isCumulative } = world.mix;
    if (this.isClosed) return;
    for (const entry of this.queue.splice(0, count)) {
      taken.set(entry.position, { entry, open: (1n << BigInt(entry.payloads.length)) - 1n });
      this.flow(entry.payloads.length);
    }
    for (const [position, one] of taken) {
      const before = one.open;
      for (const [i, payload] of one.entry.payloads.entries()) {
        const bit = 1n << BigInt(i);
        if ((one.open & bit) === 0n || waits(payload)) continue;
        one.open &= ~bit;
        if (subscription.name === BILLING) world.recordOf(this.partition).processed.add(payload);
      }
      if (isCumulative && one.open !== 0n) return;
      if (one.open === before) continue;
      if (one.open === 0n) taken.delete(position);
      this.hasAcknowledged = true;
      if (subscription.name === BILLING) world.recordOf(this.partition).onUsed(this.partition, one.open === 0n);
      if (isCumulative) subscription.acknowledgeUpTo(position, this);
      else subscription.acknowledge(position, this, one.open);
    }
  }

  private flow(permits: number): void {
    this.permits += permits;
    this.subscription.flowAtMs = this.world.loop.nowMs;
    this.subscription.deliverSoon();
  }
}
