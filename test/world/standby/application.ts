/** The producers and consumers of one topic. They leave a dead cluster by themselves, and may come back to the first one. */
import type { Broker } from '../broker/broker.js';
import { type Outer, type Outgoing, readEntry, SOURCE_POSITION, writeEntry } from '../broker/entries.js';
import { showPosition } from '../broker/position.js';
import { Dice } from '../machine/dice.js';
import { BILLING } from '../plan/mix.js';
import { Client } from './client.js';
import { historyOf, partitionsOf } from './disks.js';
import type { World } from './world.js';

/** The subscription that Pulsar replicates. Its consumers take each message at once. */
export const NATIVE = 'native';

const POLL_MS = 400;
const ENTRIES_PER_POLL = 100;

export class Application {
  /** Since when the consumers are on their cluster. */
  sinceMs: number;
  /** The cluster that the consumers have last left. */
  former: Broker | undefined;
  lagEntries = 0;
  /** The number of people who keep the consumers stopped. */
  stops = 0;
  /** False once the application stays where it is put. */
  comesBack = true;
  private clients: Client[] = [];
  private readonly dice: Dice;
  /** By payload: until when the consumers leave it unacknowledged. */
  private readonly held = new Map<string, number>();
  private readonly until = { producingMs: 0, pausedMs: 0, heldMs: 0 };
  /** When the cluster of the consumers was last up, and when the first one was last down or left. */
  private readonly seen = { upMs: 0, downMs: 0 };

  constructor(
    private readonly world: World,
    readonly topic: string,
    public home: Broker,
  ) {
    this.sinceMs = world.loop.nowMs;
    this.dice = new Dice(world.loop.seed, `application ${topic}`);
    world.loop.every(POLL_MS, () => this.poll());
  }

  get isStopped(): boolean {
    return this.stops > 0;
  }

  /** True if a consumer that is connected has acknowledged. A connection alone does not make a cluster the active one. */
  get isActive(): boolean {
    return this.clients.some((one) => one.subscription.name === BILLING && one.hasAcknowledged && !one.isClosed);
  }

  stop(ms: number): void {
    this.stops++;
    this.disconnect();
    this.world.later(ms, () => this.stops--);
  }

  /** Sends entries for ten seconds, which the consumers take only after `ms`. */
  lag(entries: number, ms: number): void {
    this.lagEntries += entries;
    this.pause(ms);
    for (let i = 0; i < entries; i++) this.world.later(500 * (i % 20), () => this.send());
  }

  produce(ms: number): void {
    this.until.producingMs = Math.max(this.until.producingMs, this.world.loop.nowMs + ms);
  }

  pause(ms: number): void {
    this.until.pausedMs = Math.max(this.until.pausedMs, this.world.loop.nowMs + ms);
  }

  leaveOpen(ms: number): void {
    this.until.heldMs = this.world.loop.nowMs + ms;
    this.produce(10_000);
  }

  /** Lets some messages wait, and acts. They stay unprocessed for a while longer, and often one of them until the end. */
  backlogOn(act: () => void): void {
    this.pause(this.dice.span(5_000, 60_000));
    if (this.dice.chance(0.7)) this.until.heldMs = Number.POSITIVE_INFINITY;
    this.send();
    this.produce(3_000);
    this.world.later(4_000, act);
  }

  /** Ends all traffic, pauses and open messages. */
  calmDown(): void {
    Object.assign(this.until, { producingMs: 0, pausedMs: 0, heldMs: 0 });
    this.held.clear();
  }

  send(more: Partial<Outer> = {}, count = 1, broker = this.home): void {
    const { world, dice, until } = this;
    const partitions = partitionsOf(broker, this.topic).filter(({ isOverQuota }) => !isOverQuota);
    if (partitions.length === 0) return;
    const message = (): Outgoing => ({ key: `k${dice.int(0, 3)}`, payload: `${broker.name}${++world.sent}` });
    const messages: [Outgoing, ...Outgoing[]] = [message(), ...Array.from({ length: count - 1 }, message)];
    if (until.heldMs > 0) this.held.set(dice.pick(messages).payload, until.heldMs);
    until.heldMs = 0;
    const outer = { producerName: 'shop', sequenceId: world.sent, publishedAtMs: world.loop.nowMs, ...more };
    dice.pick(partitions).append(readEntry(writeEntry(outer, messages, false)));
  }

  /** The stamp names an earlier entry of this cluster or of another one. The retry then waits, as the old message has not. */
  retry(choice: number): void {
    const earlier = historyOf(this.home, this.topic);
    const old = earlier[choice % earlier.length];
    if (old === undefined) return;
    this.until.heldMs = this.world.loop.nowMs + 30_000;
    this.send({ properties: { [SOURCE_POSITION]: showPosition(old.sourcePosition ?? old.position) } });
  }

  moveTo(broker: Broker): void {
    if (this.isStopped || !broker.isUp || broker === this.home) return;
    this.world.loop.trace(() => `the application of ${this.topic} moves from ${this.home.name} to ${broker.name}`);
    this.disconnect();
    this.former = this.home;
    this.home = broker;
    this.sinceMs = this.world.loop.nowMs;
    this.seen.downMs = this.sinceMs;
    this.connect();
  }

  disconnect(): void {
    for (const client of this.clients.splice(0)) client.close();
    this.world.record(this.home, this.topic).onUpset();
  }

  private poll(): void {
    const { world, dice, until } = this;
    const { loop, mix } = world;
    this.chooseCluster();
    if (loop.nowMs < until.producingMs && dice.chance(0.3))
      this.send({}, dice.pick([1, 1, 3]), mix.writesEverywhere ? dice.pick(world.brokers) : this.home);
    if (this.isStopped) return;
    this.connect();
    const waits = (payload: string) => loop.nowMs < (this.held.get(payload) ?? 0);
    for (const client of this.clients) {
      if (client.subscription.name === NATIVE) client.consume(Number.POSITIVE_INFINITY);
      else if (loop.nowMs >= until.pausedMs) client.consume(ENTRIES_PER_POLL, waits);
    }
  }

  private chooseCluster(): void {
    const { world, seen, home } = this;
    const { loop, mix } = world;
    const first = world.broker('a');
    if (home.isUp) seen.upMs = loop.nowMs;
    if (!first.isUp) seen.downMs = loop.nowMs;
    const other = world.brokers.find(({ isUp }) => isUp);
    if (this.isStopped || other === undefined) return;
    if (loop.nowMs - seen.upMs >= mix.failsOverMs) {
      world.count('application:fails over');
      this.moveTo(other);
    } else if (
      this.comesBack &&
      home !== first &&
      loop.nowMs - seen.downMs >= (mix.comesBackMs ?? Number.POSITIVE_INFINITY)
    ) {
      world.count('application:comes back');
      this.moveTo(first);
    }
  }

  /** A consumer that is refused tries again at the next poll. */
  private connect(): void {
    const { world } = this;
    this.clients = this.clients.filter(({ isClosed }) => !isClosed);
    for (const partition of partitionsOf(this.home, this.topic)) {
      for (const name of world.mix.hasMarkers ? [BILLING, NATIVE] : [BILLING]) {
        if (this.clients.some((one) => one.partition === partition && one.subscription.name === name)) continue;
        const client = Client.connect(world, partition, name, 'earliest');
        if (client === undefined) world.count('application:is refused');
        else this.clients.push(client);
        if (name === NATIVE || world.mix.isReplicated) partition.replication.subscriptions.add(name);
      }
    }
  }
}
