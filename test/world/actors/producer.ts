/** The application that produces on one cluster. It writes into the broker directly, so each message is stored exactly once. */
import type { Broker } from '../broker/broker.js';
import { activeOf, type Segment, segmentName } from '../broker/disk.js';
import { bucketHashOf, type Outgoing, readEntry, segmentHashOf, writeEntry } from '../broker/entries.js';
import type { Record } from '../judges/record.js';
import { Dice } from '../machine/dice.js';

const KEYS = Array.from({ length: 24 }, (_, i) => `k${i}`);

const bucketOf = ({ entryBucketSplits }: Segment, key: string) =>
  entryBucketSplits.filter((split) => split <= bucketHashOf(key)).length;
const covers = ({ hashRange: { start, end } }: Segment, key: string) =>
  start <= segmentHashOf(key) && segmentHashOf(key) <= end;

export class Producer {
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
    for (const segment of this.activeOf(topic)) {
      const key = KEYS.find((one) => covers(segment, one));
      if (key !== undefined) this.write(topic, key);
    }
  }

  private activeOf(topic: string): readonly Segment[] {
    const layout = this.broker.isUp ? this.broker.disk.scalables.get(topic) : undefined;
    return layout === undefined ? [] : activeOf(layout);
  }

  /** As with Pulsar's own client, a batch stays within one bucket of its segment. */
  private write(topic: string, key: string): void {
    const { broker, dice } = this;
    const segment = this.activeOf(topic).find((one) => covers(one, key));
    const target = segment && broker.topic(segmentName(topic, segment));
    if (segment === undefined || target === undefined || target.isTerminated) return;
    const neighbours = KEYS.filter((one) => covers(segment, one) && bucketOf(segment, one) === bucketOf(segment, key));
    const subscriptions = broker.disk.scalables.get(topic)?.everSubscribed ?? new Set();
    const common = { topic, origin: broker.name, publishedAtMs: broker.loop.nowMs, subscriptions };
    const message = (of: string): Outgoing => {
      const [number, payload] = [++this.sent, `${broker.name}${this.sent}`];
      this.record.messages.set(payload, { ...common, payload, key: of, number });
      return { key: of, payload };
    };
    const first = message(key);
    const more = Array.from({ length: dice.pick([0, 0, 1, 4]) }, () => message(dice.pick(neighbours)));
    const outer = { producerName: `shop-${broker.name}`, sequenceId: this.sent, publishedAtMs: broker.loop.nowMs };
    target.append(readEntry(writeEntry(outer, [first, ...more])));
  }
}
