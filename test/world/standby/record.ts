/** What has really happened to the followed subscription of one topic on one cluster. The judges compare isthmus with it. */
import type { Broker } from '../broker/broker.js';
import { partsOf, type Quota } from '../broker/disk.js';
import { EVICTION } from '../broker/quotas.js';
import type { Topic } from '../broker/topic.js';
import { BILLING } from '../plan/mix.js';
import { CLIENT } from './client.js';
import { partitionsOf } from './disks.js';
import type { World } from './world.js';

export const isOfIsthmus = (by: string): boolean => by.startsWith('isthmus');

/** The longest time between two readings of a cursor. */
export const ROUND_MS = 6_000;
/** The longest time between two readings of the counters. */
const NOTICE_MS = 20_000;

/** isthmus acts on a backlog that would reach 80 % of a quota if its last growth repeats. Its search takes some time. */
const NEAR_QUOTA = { fraction: 0.4, withinMs: 30_000 };

/** Consumers have acknowledged since the last command that could make this subscription a mirror. */
interface Use {
  /** The loaded partitions whose counters show them, each since when. */
  readonly partitions: Map<Topic, number>;
  /** True once isthmus has had the time to read those counters. */
  isNoticed: boolean;
  /** By loaded partition: the count of delivered messages that the role of the mirror had at the first acknowledgement. */
  readonly storedCounts: Map<Topic, number | undefined>;
  /** True if those consumers have left a counter at exactly that count, which is from an earlier load. */
  hasSameCount: boolean;
}

function storedCountOf({ stored }: Topic): number | undefined {
  const properties: { 'isthmus.role'?: string } = stored.subscriptionProperties?.get(BILLING) ?? {};
  return JSON.parse(properties['isthmus.role'] ?? '{}').mirror?.departed;
}

export class SubscriptionRecord {
  /** How often the subscription was deleted or replaced. Each time, the follower's deadline restarts. */
  losses = 0;
  /** By payload: the last acknowledgement. */
  readonly acknowledged = new Map<string, { readonly by: string; readonly atMs: number }>();
  readonly processed = new Set<string>();
  readonly rewound = new Set<string>();
  /** When a person or a policy has last moved, deleted or created the subscription, or a consumer has left it. */
  upsetAtMs = 0;
  use: Use | undefined;
  wasUsed = false;
  /** True if isthmus has ever created the subscription. */
  isCreated = false;
  hadConsumers = false;
  /** The messages that only this mirror had when its original returned. They stay until a confirmed command. */
  readonly onlyCopies = new Set<string>();
  /** The names of the partitions in which isthmus has created the present subscription, beside no foreign one. */
  private readonly ownPartitions = new Set<string>();
  /** True once a command has let it become a mirror. */
  wasGivenUp = false;
  /** When a command has last done so. */
  orderedAtMs = Number.NEGATIVE_INFINITY;
  /** True once a command may have stored its cluster as the active one. */
  wasDeclaredActive = false;
  /** True while isthmus must treat it as a mirror of the active cluster: no consumer can have acknowledged since it became one. */
  isMirror = false;
  /** The running commands that may acknowledge here whatever its consumers have done. */
  commands = 0;
  /** The running switches that name it, and those that have moved the consumers away from it. */
  switches = 0;
  /** The commands between two other clusters that are running, or may have stored an active cluster. */
  commandsElsewhere = 0;
  /** True if the world begins with a stored role that makes it the mirror of a cluster which has left the topic. */
  hasOldRole = false;
  /** The consumers of people that are connected, and among them those of a second region. */
  visitors = 0;
  regions = 0;
  /** When isthmus has first given up a message here for a quota. */
  gaveUpAtMs: number | undefined;
  /** The messages that it has given up. While the subscription is synced, a processed message is not among them. */
  readonly givenUp = new Set<string>();
  /** By partition: when Pulsar has last created the subscription, for an acknowledgement on another cluster. */
  readonly revivedAtMs = new Map<number, number>();
  /** By partition: when the backlog was last near a quota that blocks producers. */
  private readonly nearQuotaAtMs = new Map<number, number>();

  constructor(
    private readonly world: World,
    readonly broker: Broker,
    readonly topic: string,
  ) {
    const { isPrepared, active, isByPattern, hasOldRole } = world.mix;
    const isOrdered = isPrepared && !isByPattern && !hasOldRole && active === 'a' && broker.name !== 'a';
    this.isMirror = isOrdered && this.mayBeMirror;
  }

  /**
   * True if isthmus has created the subscription, a command has named it, or Pulsar syncs it anyway. A mirror from before the
   * world began counts once a command has replaced its active cluster.
   */
  get mayBeMirror(): boolean {
    if (this.hasOldRole && this.commandsElsewhere > 0) return true;
    const { isReplicated = false, isOneWay } = this.world.mix;
    return this.isCreated || this.wasGivenUp || this.switches > 0 || (isReplicated && !isOneWay);
  }

  /** The same subscription on the other clusters. */
  get others(): SubscriptionRecord[] {
    return this.world.records.filter((one) => one.topic === this.topic && one !== this);
  }

  /** True if isthmus has created the present subscription in all partitions. */
  get isOurs(): boolean {
    return partitionsOf(this.broker, this.topic).every(
      ({ name, subscriptions }) => !subscriptions.has(BILLING) || this.ownPartitions.has(name),
    );
  }

  /** True if isthmus must know that consumers have acknowledged here. A round that is under way cannot. */
  get isKnownToBeUsed(): boolean {
    const { use, world } = this;
    const isShown = ([partition, sinceMs]: readonly [Topic, number]) =>
      this.isLoaded(partition) && world.loop.nowMs - sinceMs > ROUND_MS && !world.wasHeldUp(this.broker, sinceMs);
    return use !== undefined && (use.isNoticed || [...use.partitions].some(isShown));
  }

  /** Call this once in a second, and before a judgement. */
  observe(): void {
    const { world, use } = this;
    const { nowMs } = world.loop;
    const isRead = ([partition, sinceMs]: readonly [Topic, number]) =>
      this.isLoaded(partition) && nowMs - Math.max(sinceMs, world.calmAtMs) > NOTICE_MS;
    if (use !== undefined && world.mix.follows) use.isNoticed ||= [...use.partitions].some(isRead);
    const hasSameCount = ([{ subscriptions }, count]: readonly [Topic, number | undefined]) => {
      const subscription = subscriptions.get(BILLING);
      return (
        subscription !== undefined &&
        [...subscription.consumers].length === 0 &&
        subscription.counted.messagesOut === count
      );
    };
    if (use !== undefined) use.hasSameCount ||= [...use.storedCounts].some(hasSameCount);
    this.observeQuotas();
  }

  observeQuotas(): void {
    const { nowMs } = this.world.loop;
    const reaches = (used: number, quota: Quota | undefined, limit: 'limitSize' | 'limitTime') =>
      quota !== undefined && quota.policy !== EVICTION && used >= NEAR_QUOTA.fraction * quota[limit];
    for (const { name, subscriptions, ledgers, policies } of this.broker.loaded.values()) {
      const start = subscriptions.get(BILLING)?.cursor.markDelete;
      const { backlogQuota, ageQuota } = policies;
      if (start === undefined || (backlogQuota ?? ageQuota) === undefined || partsOf(name).topic !== this.topic)
        continue;
      const seconds = (nowMs - (ledgers.after(start)?.publishedAtMs ?? nowMs)) / 1_000;
      if (reaches(ledgers.bytesAfter(start), backlogQuota, 'limitSize') || reaches(seconds, ageQuota, 'limitTime'))
        this.nearQuotaAtMs.set(partsOf(name).segmentId, nowMs);
    }
  }

  wasNearQuota(partition: number): boolean {
    const atMs = this.nearQuotaAtMs.get(partition);
    if (atMs === undefined) return false;
    return this.world.loop.nowMs - atMs <= NEAR_QUOTA.withinMs || this.world.loop.nowMs < this.world.calmAtMs;
  }

  /** Only a confirmed command allows the subscription to become a mirror. */
  giveUp(): void {
    this.use = undefined;
    this.wasGivenUp = true;
    this.orderedAtMs = this.world.loop.nowMs;
    this.onlyCopies.clear();
  }

  onSubscribed(partition: string, isByIsthmus: boolean): void {
    this.ownPartitions.add(partition);
    if (!isByIsthmus || !this.isOurs) this.ownPartitions.clear();
    if (!isByIsthmus) return this.onUpset();
    this.isCreated = true;
    // A subscription that replaces that of an application may stay stopped.
    this.isMirror = !this.hadConsumers;
  }

  onAcknowledged(payloads: readonly string[], by: string): void {
    if (by !== CLIENT && !isOfIsthmus(by)) this.onUpset();
    for (const payload of payloads) {
      this.acknowledged.set(payload, { by, atMs: this.world.loop.nowMs });
      if (by === CLIENT) this.rewound.delete(payload);
    }
  }

  /** A trace of consumers on one standby can keep all from becoming mirrors. */
  onConnected(): void {
    this.hadConsumers = true;
    if (this.world.active(this.topic) === this.broker) return;
    for (const one of [this, ...this.others]) one.isMirror &&= one.isCreated || one.wasGivenUp;
  }

  onDelivered(): void {
    this.isMirror = false;
  }

  /** `isWhole` is false if a part of a batch is acknowledged, which moves no cursor. */
  onUsed(partition: Topic, isWhole: boolean): void {
    const { world } = this;
    this.wasUsed = true;
    this.use ??= { partitions: new Map(), isNoticed: false, storedCounts: new Map(), hasSameCount: false };
    if (!this.use.storedCounts.has(partition)) this.use.storedCounts.set(partition, storedCountOf(partition));
    if (isWhole && !this.use.partitions.has(partition)) this.use.partitions.set(partition, world.loop.nowMs);
    if (world.active(this.topic) !== this.broker) world.setActive(this.topic, undefined);
  }

  onUpset(): void {
    this.upsetAtMs = this.world.loop.nowMs;
  }

  /** The subscription is deleted, or replaced by that of a backup. Its stored role goes with it. */
  onLost(): void {
    const wasNoticed = this.use?.isNoticed;
    this.losses++;
    this.use = undefined;
    this.isMirror = false;
    this.rewound.clear();
    this.onlyCopies.clear();
    this.ownPartitions.clear();
    // A mirror may wait for a resync when its original returns.
    for (const one of this.world.active(this.topic) === this.broker ? this.others : []) one.isMirror = false;
    this.onUpset();
    // It may have had the only role that names the active cluster. Consumers here would have made isthmus store a second one.
    for (const { use } of wasNoticed ? [] : this.others) if (use !== undefined) use.isNoticed = false;
  }

  private isLoaded(partition: Topic): boolean {
    return partitionsOf(this.broker, this.topic).includes(partition);
  }
}
