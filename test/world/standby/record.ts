/** What has really happened to the followed subscription of one topic on one cluster. The judges compare isthmus with it. */
import type { Broker } from '../broker/broker.js';
import type { Entry } from '../broker/disk.js';
import type { Topic } from '../broker/topic.js';
import { BILLING } from '../plan/mix.js';
import { CLIENT } from './client.js';
import { partitionsOf } from './disks.js';
import type { World } from './world.js';

export const isOfIsthmus = (by: string): boolean => by.startsWith('isthmus');

/** Why a subscription may get everything. */
type Licence = 'created' | 'declared';

export class SubscriptionRecord {
  /** How often the subscription was deleted or replaced. Each time, the follower's deadline restarts. */
  losses = 0;
  /** By payload: the last acknowledgement. */
  readonly acknowledged = new Map<string, { readonly by: string; readonly atMs: number }>();
  /** By payload: when that last happened. `dropped`: it has left the backlog, and neither a consumer nor isthmus has taken it out. */
  readonly delivered = new Map<string, number>();
  readonly processed = new Map<string, number>();
  readonly dropped = new Map<string, number>();
  /** A subscription that is created again drops its messages a second time. */
  readonly firstDropped = new Map<string, number>();
  readonly rewound = new Map<string, number>();
  /** When consumers have acknowledged. */
  readonly usedAtMs: number[] = [];
  /** When a person or a policy has moved, deleted or created the subscription, or a consumer has left it. */
  readonly upsetAtMs: number[] = [];
  /** When isthmus has last acknowledged. */
  syncedAtMs = 0;
  /** Set while isthmus may treat the subscription as a mirror. */
  licence: Licence | undefined;
  /** True if isthmus has ever created the subscription. */
  isCreated = false;
  hadConsumers = false;
  /** The loaded partitions on which a consumer has last ended a mirror. */
  ended: { readonly atMs: number; readonly partitions: readonly Topic[] } | undefined;
  /** Set while isthmus must treat it as one: no consumer can have acknowledged since. */
  mirrorSinceMs: number | undefined;
  /** The confirmed switches to this cluster that are running. */
  confirmed = 0;
  /** The switches from this cluster that are running. */
  declaring = 0;
  /** The consumers of people that are connected. */
  visitors = 0;
  /** An operator declares a cluster, so that also holds for the subscription that isthmus creates in place of a deleted one. */
  private wasDeclared = false;

  constructor(
    private readonly world: World,
    readonly broker: Broker,
    readonly topic: string,
  ) {
    if (this.isDeclaredBySetting) this.becomeMirror('declared');
  }

  /** The same subscription on the other clusters. */
  get others(): SubscriptionRecord[] {
    return this.world.records.filter((one) => one.topic === this.topic && one !== this);
  }

  /** True if an operator has said that the subscription may get everything. */
  get isDeclared(): boolean {
    return this.licence === 'declared' || this.confirmed + this.declaring > 0;
  }

  private get isDeclaredBySetting(): boolean {
    const { active } = this.world.mix;
    return active !== undefined && active !== this.broker.name;
  }

  becomeMirror(licence: Licence): void {
    this.isCreated ||= licence === 'created';
    if (this.licence !== 'declared') this.licence = this.wasDeclared ? 'declared' : licence;
    // A subscription that replaces that of an application is no mirror.
    if (licence === 'declared' || !this.hadConsumers) this.mirrorSinceMs = this.world.loop.nowMs;
  }

  onAcknowledged(payloads: readonly string[], by: string): void {
    const atMs = this.world.loop.nowMs;
    const isDrop = by !== CLIENT && !isOfIsthmus(by);
    if (isDrop) this.onUpset();
    if (isOfIsthmus(by)) this.syncedAtMs = atMs;
    for (const payload of payloads) {
      this.acknowledged.set(payload, { by, atMs });
      if (isDrop && !this.firstDropped.has(payload)) this.firstDropped.set(payload, atMs);
      if (isDrop) this.dropped.set(payload, atMs);
      else if (by === CLIENT) this.rewound.delete(payload);
    }
  }

  onDelivered({ payloads }: Entry): void {
    for (const payload of payloads) this.delivered.set(payload, this.world.loop.nowMs);
    this.mirrorSinceMs = undefined;
  }

  /** The setting `active` takes effect when isthmus first sees a subscription, so an earlier consumer does not undo it. */
  onUsed(): void {
    const { nowMs } = this.world.loop;
    if (this.usedAtMs.at(-1) === nowMs) return;
    this.usedAtMs.push(nowMs);
    const partitions = partitionsOf(this.broker, this.topic);
    if (this.licence !== undefined) this.ended = { atMs: nowMs, partitions };
    const hasRole = partitions.some(({ stored }) =>
      Object.hasOwn(stored.subscriptionProperties?.get(BILLING) ?? {}, 'isthmus.role'),
    );
    this.wasDeclared = false;
    if (hasRole || !this.isDeclaredBySetting) this.licence = undefined;
    this.mirrorSinceMs = undefined;
  }

  onUpset(): void {
    if (this.upsetAtMs.at(-1) !== this.world.loop.nowMs) this.upsetAtMs.push(this.world.loop.nowMs);
  }

  /** The subscription is deleted, or replaced by that of a backup, which has the licence of its time. */
  onLost(licence?: Licence): void {
    this.losses++;
    this.wasDeclared ||= this.licence === 'declared';
    this.licence = this.isDeclaredBySetting ? 'declared' : licence;
    this.mirrorSinceMs = undefined;
    this.rewound.clear();
    this.onUpset();
  }
}
