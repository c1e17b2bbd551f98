/** The application that consumes one topic, on one cluster at a time. It is slow, so that it often has a backlog. */
import type { Broker } from '../broker/broker.js';
import type { Entry } from '../broker/disk.js';
import type { Consumer as Connected, Subscription } from '../broker/subscription.js';
import type { Record } from '../judges/record.js';
import { Dice } from '../machine/dice.js';
import { BILLING } from '../plan/mix.js';
import { type Part, partsIn } from './parts.js';

const POLL_MS = 2_000;
const APPLICATION = 'Pulsar-Java-v5.0.1';

export class Consumer {
  /** The connections, by the name of the segment. */
  private readonly open = new Map<string, { readonly subscription: Subscription; readonly connected: Connected }>();
  private readonly dice: Dice;
  private isStopped = false;
  private pausedUntilMs = 0;

  constructor(
    public broker: Broker,
    private readonly topic: string,
    private readonly type: 'stream' | 'queue',
    private readonly record: Record,
  ) {
    this.dice = new Dice(broker.loop.seed, `consumer ${topic}`);
    broker.loop.every(POLL_MS, () => this.poll());
  }

  /** Stays connected, and takes no more messages for a time. */
  pause(ms: number): void {
    this.pausedUntilMs = this.broker.loop.nowMs + ms;
  }

  /** Returns false if it was stopped already. */
  stop(): boolean {
    if (this.isStopped) return false;
    this.isStopped = true;
    for (const name of [...this.open.keys()]) this.disconnect(name);
    return true;
  }

  start(broker: Broker): void {
    this.broker = broker;
    this.isStopped = false;
  }

  private poll(): void {
    const { broker, topic } = this;
    const parts = broker.isUp && !this.isStopped ? partsIn(broker.disk, topic) : [];
    for (const part of parts) {
      const { name } = part;
      // A queue consumer connects again from time to time, and then gets the messages that it has left out.
      if (this.type === 'queue' && this.dice.chance(0.05)) this.disconnect(name);
      if (!this.mayRead(parts, part)) continue;
      const open = this.open.get(name) ?? this.connect(name);
      if (open === undefined || broker.loop.nowMs < this.pausedUntilMs) continue;
      open.connected.permits = this.dice.int(0, 2);
      open.subscription.deliverSoon();
    }
  }

  /** A stream consumer reads a segment after all its ancestors. */
  private mayRead(parts: readonly Part[], { parentIds }: Part): boolean {
    const isDone = (parent: Part) =>
      !this.broker.topic(parent.name)?.subscriptions.get(BILLING)?.backlog && this.mayRead(parts, parent);
    return this.type === 'queue' || parts.filter(({ id }) => parentIds.includes(id)).every(isDone);
  }

  private connect(name: string) {
    const type = this.type === 'stream' ? 'Exclusive' : 'Shared';
    const subscription = this.broker.topic(name)?.subscribe(BILLING, 'earliest');
    if (typeof subscription !== 'object' || subscription.consumers.size > 0) return undefined;
    const connected: Connected = {
      clientVersion: APPLICATION,
      address: `application ${this.broker.loop.nowMs}`,
      permits: 0,
      onEntry: (entry, open) => this.process(subscription, entry, open),
      onEndOfTopic: () => undefined,
      onClosed: () => this.open.delete(name),
    };
    subscription.add(connected, type);
    return this.open.set(name, { subscription, connected }).get(name);
  }

  private disconnect(name: string): void {
    const open = this.open.get(name);
    open?.subscription.remove(open.connected);
    this.open.delete(name);
  }

  private process(subscription: Subscription, { position, payloads }: Entry, open = -1n): void {
    let left = 0n;
    for (const [i, payload] of payloads.entries()) {
      if (((open >> BigInt(i)) & 1n) === 0n) continue;
      if (this.type === 'queue' && this.dice.chance(0.2)) left |= 1n << BigInt(i);
      else this.record.processed.add(payload);
    }
    if (this.type === 'stream') subscription.acknowledgeUpTo(position, APPLICATION);
    else subscription.acknowledge(position, APPLICATION, left);
  }
}
