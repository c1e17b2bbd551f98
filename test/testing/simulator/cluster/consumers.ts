/**
 * Lets the consumers of a subscription move between the simulated clusters with `planTransfer`. Meanwhile, producers write, layouts
 * change and replicators die. Some moves are interrupted, and begin again. Checks that consumers get every message, and get none
 * twice because of a move.
 */
import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import { planTransfer } from '../../../../src/supervisor/runtime/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { isSettled } from '../checks/settling.js';
import { type HappeningType, happen } from '../worlds/replication-happenings.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';
import { picked } from './producers.js';
import { bitsOf, namesOn, Subscription } from './subscription.js';

const MOVES = 4;

const WRITES = ['single', 'batch', 'wideBatch', 'mixedBatch', 'listed', 'replicated', 'marker'] as const;
const HAPPENINGS = [...WRITES, 'encryptedBatch', 'split', 'merge', 'rebucket', 'crash', 'cut'] as const;
const MOST_HAPPENINGS = 12;
const [BUSY_MS, QUIET_MS] = [10, 200];
const LIMIT_MS = 60_000;

class Interrupted extends Error {}

/**
 * Moves consumers between clusters several times. Runs only for every fourth seed, because it is slow, and only if entries have
 * no TTL. Rejects with `BrokenInvariant`.
 */
export async function moveConsumers(world: ReplicationWorld): Promise<void> {
  const { ttlMs, seed } = world.schedule;
  if (ttlMs > 0 || seed % 4 !== 0) return;
  const consumers = new Consumers(world);
  for (let i = 0; i < MOVES; i++) await consumers.move();
  await world.settle();
}

class Consumers {
  /** Identifiers of the messages that consumers have acknowledged on any cluster. */
  private readonly consumed = new Set<string>();
  private readonly subscriptions: readonly Subscription[];
  private home: Subscription;
  /** Countdown of broker calls until the simulation interrupts the subscription transfer. */
  private callsLeft = 0;

  constructor(private readonly world: ReplicationWorld) {
    const call = async () => {
      if (--this.callsLeft < 0) throw new Interrupted();
      await this.pass(world.delayMs());
    };
    this.subscriptions = world.topics.map((topic) => new Subscription(world, topic, call));
    this.home = this.subscriptions[0] as Subscription;
    // Start with all existing entries acknowledged on all clusters.
    for (const subscription of this.subscriptions) {
      for (const { entry, names } of subscription.deliveries()) {
        for (const name of names) this.consumed.add(name);
        subscription.keep(entry, 0n);
      }
    }
  }

  /** Consumes some messages, and then moves the consumers to another cluster, unless the move is interrupted. */
  async move(): Promise<void> {
    const { world, home: from } = this;
    const remotes = world.links.filter(({ source }) => source === from.topic).map(({ remote }) => remote);
    const to = this.subscriptions.find(({ topic }) => topic === remotes[this.pick() % remotes.length]);
    if (to === undefined) return;
    for (let i = 0; i < MOST_HAPPENINGS; i++) await this.happen(HAPPENINGS, BUSY_MS);
    this.consume();

    this.callsLeft = this.pick() % 2 === 0 ? Number.POSITIVE_INFINITY : this.pick() % 15;
    let isRunning = true;
    const moving = this.transfer(from, to).finally(() => {
      isRunning = false;
    });
    const untilMs = world.clock.nowMs + LIMIT_MS;
    for (let i = 0; isRunning; i++) {
      if (i < MOST_HAPPENINGS) await this.happen(HAPPENINGS, BUSY_MS);
      else {
        await this.happen(WRITES, QUIET_MS);
        for (const link of world.links) link.operate();
      }
      if (world.clock.nowMs > untilMs) throw new BrokenInvariant(`consumers: the move to ${to.cluster} does not end`);
    }
    const isComplete = await moving;
    const outcome = isComplete ? 'consumersMoved' : 'moveInterrupted';
    world.count(outcome);
    world.trace(() => `${outcome} from ${from.cluster} to ${to.cluster}`);
    this.check(to, isComplete);
    if (isComplete) this.home = to;
  }

  /** Returns false if the simulation interrupted the subscription transfer. */
  private async transfer(from: Subscription, to: Subscription): Promise<boolean> {
    const { codecs, timeline } = this.world;
    try {
      const plan = await planTransfer({ from, to, arrived: (cluster) => this.arrived(cluster), codecs });
      await plan.apply();
      return true;
    } catch (error) {
      if (!(error instanceof Interrupted)) timeline.fail(error as Error);
      return false;
    }
  }

  private async happen(types: readonly HappeningType[], ms: number): Promise<void> {
    happen(this.world, { type: picked(types, this.pick()), at: this.pick(), pick: this.pick() });
    await this.world.timeline.advance(ms);
  }

  /** Simulates a consumer that acknowledges random messages, either in segment order or out of order. */
  private consume(): void {
    const isInOrder = this.pick() % 2 === 0;
    const stopped = new Set<number>();
    for (const { segmentId, entry, names } of this.home.deliveries()) {
      for (const name of new Set(names)) {
        if (isInOrder && this.pick() % 8 === 0) stopped.add(segmentId);
        if (isInOrder ? !stopped.has(segmentId) : this.pick() % 2 === 0) this.consumed.add(name);
      }
      this.home.keep(entry, bitsOf(names, this.consumed));
    }
  }

  /** Waits until replication to `cluster` has caught up. Returns the positions of skipped entries, keyed by source cluster. */
  private async arrived(cluster: string): Promise<ReadonlyMap<string, readonly SourcePosition[]>> {
    const links = this.world.links.filter(({ remote }) => remote.cluster === cluster);
    const lengths = links.map(
      ({ source }) => new Map(Array.from(source.logs, ([segmentId, { entries }]) => [segmentId, entries.length])),
    );
    while (!links.every((link, i) => isSettled(link, lengths[i]))) await this.pass(BUSY_MS);
    const skipped = links.map(({ source }) => {
      const records = [...source.toward(cluster).records.values()];
      return [source.cluster, records.flatMap((record) => record.skipped)] as const;
    });
    return new Map(skipped);
  }

  /** Checks that consumers who move to cluster `to` miss no message and, if the transfer completed, get no redelivery. */
  private check(to: Subscription, isComplete: boolean): void {
    const [before, after] = [namesOn(this.home), namesOn(to)];
    const skipped = [...after.acknowledged].find((name) => !this.consumed.has(name));
    if (skipped !== undefined) throw new BrokenInvariant(`consumers: ${to.cluster} skips message ${skipped}`);
    // A crash can leave two copies of a message. If one copy is acknowledged, delivering the other is not a violation.
    const repeated = [...after.left].find(
      (name) => before.acknowledged.has(name) && !before.left.has(name) && !after.acknowledged.has(name),
    );
    if (!isComplete || repeated === undefined) return;
    throw new BrokenInvariant(`consumers: ${to.cluster} delivers message ${repeated} again`);
  }

  private pick(): number {
    return Math.floor(this.world.random() * 100);
  }

  private pass(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.world.clock.schedule(ms, resolve);
    });
  }
}
