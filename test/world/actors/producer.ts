/** The application that produces on one cluster. It writes into the broker directly, so each message is stored exactly once. */
import type { Broker } from '../broker/broker.js';
import { partsOf } from '../broker/disk.js';
import { type Outer, type Outgoing, PADDING, readEntry, writeEntry } from '../broker/entries.js';
import { registerSchema } from '../broker/schemas.js';
import type { Topic } from '../broker/topic.js';
import type { Record } from '../judges/record.js';
import { Dice } from '../machine/dice.js';
import { uses } from '../plan/features.js';
import type { Mix } from '../plan/mix.js';
import { type Part, partsIn } from './parts.js';

const KEYS = Array.from({ length: 24 }, (_, i) => `k${i}`);
/** Pulsar's clients give a message up after 30 s. */
const WAIT = { tries: 150, ms: 200 };
/** The limit of a small destination, and the size of the messages that exceed it. */
export const SMALL_BYTES = 8_192;

/** The application has the same producer name on all clusters. */
export const PRODUCER_NAME = 'shop';

export class Producer {
  /** The cluster to which the address of a topic leads now; undefined while it is closed. */
  private readonly led = new Map<string, Broker | undefined>();
  /** The versions that a running client has got for its schemas, by topic and definition. It does not ask another cluster again. */
  private readonly versions = new Map<string, number | undefined>();
  private readonly dice: Dice;
  private sent = 0;
  private schema = 1;

  constructor(
    private readonly home: Broker,
    private readonly record: Record,
    private readonly mix: Mix,
  ) {
    this.dice = new Dice(home.loop.seed, `producer ${home.name}`);
  }

  lead(topic: string, broker: Broker | undefined, restarts: boolean): void {
    this.led.set(topic, broker);
    if (restarts) this.versions.clear();
  }

  nextSchema(): void {
    this.schema++;
  }

  /** Sends entries at random times. */
  send(topic: string, entries: number, withinMs: number): void {
    const { dice, home, mix } = this;
    for (let i = 0; i < entries; i++) {
      home.loop.after(dice.int(0, withinMs), () =>
        this.write(topic, dice.pick(KEYS), mix.producersWait ? WAIT.tries : 0),
      );
    }
  }

  sendToEachSegment(topic: string): void {
    for (const part of this.partsOf(topic)) {
      const key = KEYS.find((one) => part.takes(one));
      if (key !== undefined) this.write(topic, key);
    }
  }

  /** Stores up to two entries that were sent just before a seal began. */
  finishWrites(target: Topic, sentAtMs: number): void {
    const { topic } = partsOf(target.name);
    if (this.brokerOf(topic) !== target.broker || target.producers.isLocked || target.isOverQuota) return;
    const part = this.partsOf(topic).find(({ name }) => name === target.name);
    if (part === undefined) return;
    const keys = this.dice.shuffled(KEYS.filter((one) => part.takes(one)));
    for (const key of keys.slice(0, this.dice.int(0, 2))) this.store(topic, key, part, target, sentAtMs);
  }

  private brokerOf(topic: string): Broker | undefined {
    return this.led.has(topic) ? this.led.get(topic) : this.home;
  }

  private partsOf(topic: string): readonly Part[] {
    const broker = this.brokerOf(topic);
    return broker?.isUp ? partsIn(broker.disk, topic) : [];
  }

  private write(topic: string, key: string, triesLeft = 0): void {
    const part = this.partsOf(topic).find((one) => one.takes(key));
    const target = part && this.brokerOf(topic)?.topic(part.name);
    if (part && target && !target.isTerminated && !target.producers.isLocked && !target.isOverQuota) {
      this.store(topic, key, part, target);
    } else if (triesLeft > 0) this.home.loop.after(WAIT.ms, () => this.write(topic, key, triesLeft - 1));
  }

  /** As with Pulsar's own client, a batch stays within one bucket of its segment. */
  private store(topic: string, key: string, part: Part, target: Topic, sentAtMs = this.home.loop.nowMs): void {
    const { dice, mix, home } = this;
    const { broker } = target;
    const neighbours = KEYS.filter((one) => part.takes(one) && part.bucketOf?.(one) === part.bucketOf?.(key));
    const subscriptions = broker.disk.scalables.get(topic)?.everSubscribed ?? new Set(target.subscriptions.keys());
    const schema = uses(mix, 'schemas') ? `schema ${this.schema} of ${home.name}` : undefined;
    const isLarge = uses(mix, 'smallDestination') && home.name === 'a' && dice.chance(0.05);
    const publishedAtMs = broker.loop.nowMs;
    const common = { topic, origin: broker.name, publishedAtMs, subscriptions, schema, isLarge };
    const message = (of: string): Outgoing => {
      const [number, payload] = [++this.sent, `${home.name}${this.sent}`];
      this.record.messages.set(payload, {
        ...common,
        payload,
        key: of,
        number,
        deletions: [],
        drops: new Map(),
      });
      return { key: of, payload: payload.padStart(isLarge ? SMALL_BYTES : 0, PADDING) };
    };
    const first = message(key);
    const chunks = uses(mix, 'chunks') && !isLarge ? dice.pick([1, 1, 2, 3]) : 1;
    // The model compacts whole entries.
    const others = isLarge || chunks > 1 || uses(mix, 'compaction') ? 0 : dice.pick([0, 0, 1, 4]);
    const more = Array.from({ length: others }, () => message(dice.pick(neighbours)));
    const outer: Outer = {
      ...{
        producerName: PRODUCER_NAME,
        sequenceId: this.sent,
        publishedAtMs: sentAtMs,
        isCompressed: uses(mix, 'compression'),
      },
      schemaVersion: schema === undefined ? undefined : this.versionOf(broker, topic, schema),
    };
    if (chunks === 1)
      return void target.append(readEntry(writeEntry(outer, [first, ...more], part.bucketOf !== undefined)));
    for (let id = 0; id < chunks; id++) {
      const chunk = { uuid: first.payload, id, count: chunks, bytes: chunks - 1 + first.payload.length };
      target.append(
        readEntry(writeEntry({ ...outer, chunk }, [id === chunks - 1 ? first : { key, payload: PADDING }], false)),
      );
    }
  }

  private versionOf({ disk }: Broker, topic: string, definition: string): number | undefined {
    const key = `${topic} ${definition}`;
    const version = this.versions.get(key) ?? registerSchema(disk, topic, { type: 2, definition });
    if (uses(this.mix, 'keepsClients')) this.versions.set(key, version);
    return version;
  }
}
