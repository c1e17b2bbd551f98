/** The application that produces on one cluster. It writes into the broker directly, so each message is stored exactly once. */
import type { Broker } from '../broker/broker.js';
import { type Outgoing, readEntry, writeEntry } from '../broker/entries.js';
import type { Record } from '../judges/record.js';
import { Dice } from '../machine/dice.js';
import { type Part, partsIn } from './parts.js';

const KEYS = Array.from({ length: 24 }, (_, i) => `k${i}`);

export class Producer {
  /** For each topic that was cut over, the producer that has taken its place. */
  readonly successors = new Map<string, Producer>();
  private readonly dice: Dice;
  private sent = 0;

  constructor(
    private readonly broker: Broker,
    private readonly record: Record,
  ) {
    this.dice = new Dice(broker.loop.seed, `producer ${broker.name}`);
  }

  /** Sends entries at random times. An entry that the broker does not take at its time is given up. */
  send(topic: string, entries: number, withinMs: number): void {
    for (let i = 0; i < entries; i++) {
      this.broker.loop.after(this.dice.int(0, withinMs), () => this.write(topic, this.dice.pick(KEYS)));
    }
  }

  sendToEachSegment(topic: string): void {
    for (const part of this.partsOf(topic)) {
      const key = KEYS.find((one) => part.takes(one));
      if (key !== undefined) this.write(topic, key);
    }
  }

  private partsOf(topic: string): readonly Part[] {
    return this.broker.isUp ? partsIn(this.broker.disk, topic) : [];
  }

  /** As with Pulsar's own client, a batch stays within one bucket of its segment. */
  private write(topic: string, key: string): void {
    const { broker, dice } = this;
    if (this.successors.has(topic)) return this.successors.get(topic)?.write(topic, key);
    const part = this.partsOf(topic).find((one) => one.takes(key));
    const target = part && broker.topic(part.name);
    if (part === undefined || target === undefined || target.isTerminated || target.producers.isLocked) return;
    const neighbours = KEYS.filter((one) => part.takes(one) && part.bucketOf?.(one) === part.bucketOf?.(key));
    const subscriptions = broker.disk.scalables.get(topic)?.everSubscribed ?? new Set(target.subscriptions.keys());
    const common = { topic, origin: broker.name, publishedAtMs: broker.loop.nowMs, subscriptions };
    const message = (of: string): Outgoing => {
      const [number, payload] = [++this.sent, `${broker.name}${this.sent}`];
      this.record.messages.set(payload, { ...common, payload, key: of, number, deletedAtMs: new Map() });
      return { key: of, payload };
    };
    const first = message(key);
    const more = Array.from({ length: dice.pick([0, 0, 1, 4]) }, () => message(dice.pick(neighbours)));
    const outer = { producerName: `shop-${broker.name}`, sequenceId: this.sent, publishedAtMs: broker.loop.nowMs };
    target.append(readEntry(writeEntry(outer, [first, ...more], part.bucketOf !== undefined)));
  }
}
