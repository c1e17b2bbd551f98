/** Two or three simulated clusters with producers, replication, retention and the consumers of one subscription. */

import type { Clock, SubscriptionCluster } from '../../../../src/supervisor/ports/index.js';
import type { SubscriptionTopic } from '../../../../src/supervisor/runtime/index.js';
import { seededRandom } from '../../../../src/testing/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { type Attachment, SimulatedCluster } from './cluster.js';
import { SimulatedDirection } from './direction.js';
import { type PortHost, subscriptionPort } from './port.js';
import type { SimulatedSegment, Stored } from './segment.js';

const STEP_MS = 500;
const KEYS = 6;
const KINDS = ['cumulative', 'shared', 'buckets'] as const;

export class SwitchingWorld implements PortHost {
  readonly timeline = new Timeline(true);
  readonly clusters: readonly SimulatedCluster[];
  readonly directions: readonly SimulatedDirection[];
  readonly topic: SubscriptionTopic;
  readonly readers = new Set<() => void>();
  /** The cluster on which the consumers run or ran last. */
  home: SimulatedCluster;
  /** True if messages are lost in this world, by retention or by replication. */
  readonly isLossy: boolean;
  /** While true, producers write, layouts change and calls fail. */
  isBusy = true;
  /** While true, no cluster deletes an unacknowledged message. */
  keepsUnacknowledged = false;
  /** The messages that isthmus may acknowledge: consumers have processed them, or their own cluster has dropped them. */
  private readonly finished = new Set<string>();
  private readonly homes = new Set<SimulatedCluster>();
  /** The unread messages of pruned segments. They count as dropped only when nothing shows any more that they were unread. */
  private readonly prunedUnread = new Map<string, SimulatedCluster>();
  private readonly random: () => number;
  /** False if the clusters retain their sealed segments. */
  private readonly prunes: boolean;
  private names = 0;

  readonly clock: Clock = {
    now: () => this.timeline.clock.nowMs,
    sleep: (ms, signal) =>
      new Promise((resolve, reject) => {
        if (signal.aborted) return reject(signal.reason);
        const onAbort = () => {
          cancel();
          reject(signal.reason);
        };
        const cancel = this.timeline.clock.schedule(ms, () => {
          signal.removeEventListener('abort', onAbort);
          resolve();
        });
        signal.addEventListener('abort', onAbort, { once: true });
      }),
  };

  constructor(
    seed: number,
    readonly count: (what: string) => void,
  ) {
    this.random = seededRandom(seed);
    this.isLossy = this.chance(0.5);
    this.prunes = this.chance(0.7);
    this.clusters = ['a', 'b', 'c']
      .slice(0, 2 + this.pick(2))
      .map((name) => new SimulatedCluster(name, 1 << this.pick(3), !this.isLossy || this.chance(0.6), this.clock.now));
    const timing = { clock: this.clock, random: { next: seededRandom(seed + 1) } };
    this.directions = this.clusters.flatMap((from) =>
      this.clusters.flatMap((to) => (from === to ? [] : new SimulatedDirection(from, to, timing))),
    );
    for (const direction of this.directions)
      direction.resumesAtMs = this.clock.now() + (this.chance(0.1) ? this.pick(60_000) : 0);
    const ports = new Map<string, SubscriptionCluster>(
      this.clusters.map((one) => [one.name, subscriptionPort(one, this)]),
    );
    const pairs = this.directions.map(({ from, to }) => [from.name, to.name] as const);
    this.topic = { cluster: (name) => ports.get(name), directions: () => pairs };
    this.home = this.oneOf(this.clusters);
    this.moveHome(this.home);
  }

  chance(probability: number): boolean {
    return this.random() < probability;
  }

  pick(count: number): number {
    return Math.floor(this.random() * count);
  }

  oneOf<T>(values: readonly T[]): T {
    return values[this.pick(values.length)] as T;
  }

  async travel(cluster: SimulatedCluster): Promise<void> {
    // Most calls are faster than a step of the world, and take no virtual time.
    if (this.chance(0.1))
      await new Promise<void>((resolve) => this.timeline.clock.schedule(this.pick(STEP_MS), resolve));
    if (cluster.isLost || (this.isBusy && this.chance(0.0005))) throw new Error(`${cluster.name} does not answer`);
  }

  onAcknowledge(cluster: SimulatedCluster, name: string): void {
    this.forfeit();
    if (!this.finished.has(name))
      this.timeline.fail(new BrokenInvariant(`consumers: ${cluster.name} skips message ${name}`));
  }

  moveHome(cluster: SimulatedCluster): void {
    this.home = cluster;
    this.homes.add(cluster);
  }

  /** Connects new consumers in place of the present ones. They create the subscription on all segments. */
  attach(mayHang: boolean): void {
    const kind = this.oneOf(KINDS);
    const hangingKey = mayHang && this.chance(0.4) ? `k${this.pick(KEYS)}` : undefined;
    this.home.attachment = { kind, id: `consumer ${this.names++}`, hangingKey };
    for (const segment of this.home.segments.values()) segment.isCovered = true;
    this.forfeit();
  }

  /** Runs the world while a condition holds. Throws if it still holds after `limitMs`. */
  async runWhile(what: string, holds: () => boolean, limitMs: number): Promise<void> {
    for (const endMs = this.clock.now() + limitMs; holds(); await this.run(STEP_MS)) {
      if (this.clock.now() > endMs) throw new BrokenInvariant(`consumers: ${what} does not end`);
    }
  }

  async run(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= STEP_MS) {
      const cluster = this.oneOf(this.clusters);
      if (this.isBusy && !cluster.isLost) this.happen(cluster);
      for (const direction of this.directions) {
        if (this.clock.now() >= direction.resumesAtMs) direction.step(this.pick(4));
      }
      for (const deliver of this.readers) if (this.chance(0.7)) deliver();
      const { attachment, segments } = this.home;
      if (attachment !== undefined) for (const segment of segments.values()) this.consume(segment, attachment);
      await this.timeline.advance(STEP_MS);
      this.forfeit();
    }
  }

  private happen(cluster: SimulatedCluster): void {
    if (this.chance(0.7)) {
      const messages = Array.from({ length: 1 + this.pick(5) }, () => ({
        name: `${cluster.name}${this.names++}`,
        key: `k${this.pick(KEYS)}`,
      }));
      cluster.publish(messages, this.isLossy && this.chance(0.02) ? [this.oneOf(this.clusters).name] : []);
    }
    const segment = this.oneOf([...cluster.segments.values()]);
    const isActive = cluster.layout.segments.get(segment.segmentId)?.state === 'active';
    if (isActive && this.chance(0.1)) {
      segment.append({ bytes: new Uint8Array(), messages: [], isOriginal: false, replicateTo: [] });
    }
    if (this.chance(0.1)) segment.rollLedger();
    if (this.chance(0.05)) cluster.changeLayout(this.pick(MAX_PICK));
    const direction = this.oneOf(this.directions);
    if (this.chance(0.005)) direction.resumesAtMs = this.clock.now() + this.pick(15_000);
    if (this.isLossy && this.chance(0.01)) direction.nextOmission = this.oneOf(['skipped', 'lost'] as const);
    this.retain(cluster, segment);
  }

  /** Deletes what a broker would delete. In a lossy world, that includes unacknowledged messages. */
  private retain(cluster: SimulatedCluster, segment: SimulatedSegment): void {
    const directions = this.directions.filter(({ from }) => from === cluster);
    const mayDrop = this.isLossy && !this.keepsUnacknowledged;
    const released = Math.min(...directions.map((direction) => direction.released(segment)));
    if (mayDrop && cluster !== this.home && this.chance(0.03)) cluster.trim(segment, released);
    else cluster.trim(segment, Math.min(released, segment.countUpTo(segment.acknowledgedUpTo)));
    const unread = segment.backlog.flatMap(({ messages }) => messages);
    const isKept = !this.prunes || (unread.length > 0 && (cluster.isInherited || !mayDrop));
    if (isKept || !directions.every((direction) => direction.hasDrained(segment))) return;
    for (const { name } of unread)
      if (!cluster.dropped.has(name)) this.prunedUnread.set(`${cluster.name} ${name}`, cluster);
    cluster.prune(segment);
    this.count('segmentPruned');
    this.forfeit();
  }

  /**
   * A message that the consumers' own cluster has dropped is lost to them, whether or not they move. `covering` is a cluster
   * on which a segment has just got the subscription, so that it no longer shows what was pruned unread.
   */
  private forfeit(covering?: SimulatedCluster): void {
    for (const [key, cluster] of this.prunedUnread)
      if (cluster.isCovered || cluster === covering) this.prunedUnread.delete(key);
    for (const { name: cluster, dropped } of this.homes) {
      for (const name of dropped) if (!this.prunedUnread.has(`${cluster} ${name}`)) this.finished.add(name);
    }
  }

  private consume(segment: SimulatedSegment, { kind, hangingKey }: Attachment): void {
    // Consumers find a new segment late, and only then create the subscription on it.
    if (!segment.isCovered && this.chance(0.03)) {
      segment.isCovered = true;
      this.forfeit(this.home);
    }
    if (!segment.isCovered || (this.isBusy && this.chance(0.5))) return;
    const acknowledge = (entry: Stored, index: number, name: string) => {
      this.finished.add(name);
      this.home.acknowledge(entry, index);
    };
    let budget = this.isBusy ? this.pick(12) : Number.POSITIVE_INFINITY;
    for (const entry of segment.backlog) {
      if (entry.messages.length === 0) entry.open.fill(false);
      for (const [index, { name, key }] of entry.messages.entries()) {
        if (!entry.open[index]) continue;
        const isLeft = key === hangingKey || (this.isBusy && this.chance(0.1));
        if (budget <= 0 || (isLeft && kind === 'cumulative')) return;
        if (isLeft) continue;
        budget--;
        acknowledge(entry, index, name);
      }
    }
  }
}

/** Divisible by every number of active segments. */
const MAX_PICK = 12;
