/** Measures what a failover of one subscription of a scalable topic would miss and skip. It asks the standby only about a backlog. */

import { countMessages } from '../../../../modules/entry/index.js';
import { messageOf } from '../../../../modules/errors.js';
import { orUndefined, withTimeLimit } from '../../../../platform/index.js';
import type { FailoverEffect } from '../../../core/health/index.js';
import { BacklogBalance, type Backlogs, totalOf } from '../../../core/recovery-point/index.js';
import { mayLack, Surplus } from '../../../core/subscriptions/index.js';
import type { Clock, StoredEntry, SubscriptionCluster } from '../../../ports/index.js';
import { clusterOf, type SubscriptionTopic } from '../arrival.js';
import { firstEntryOn } from '../first-entry.js';
import { endsOn, layoutOf } from '../layout.js';
import { MovedBacklog } from './moved-backlog.js';

export interface GaugeOptions {
  readonly topic: SubscriptionTopic;
  readonly from: string;
  readonly to: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly unreplicated?: () => Promise<Backlogs | undefined>;
}

/** A measurement counts for this time. */
const CURRENT_MS = 60_000;
const SAMPLE = { entries: 20, keptMs: 600_000, limitMs: 5_000 };
/** A higher id is a bound, and not the position of an entry. */
const MAX_ENTRY_ID = 2n ** 32n;

export class BacklogGauge {
  /** Why the latest measurement has failed, or lacks the standby. */
  failure: string | undefined;
  /** True if the latest measurement has found no backlog on the active cluster. */
  isConsumed = false;
  private balance = new BacklogBalance();
  private readonly moved: MovedBacklog;
  /** The messages that the last advance of the mirror has left, although the consumers have passed them. */
  private left = 0;
  private readonly kept = new Surplus();
  private last: { readonly effect: FailoverEffect; readonly atMs: number } | undefined;
  private batches = { messages: 1, atMs: Number.NEGATIVE_INFINITY };
  /** A reading of the standby that overlaps the acknowledgements of isthmus would take them for those of an operator. */
  private readonly syncs = { begun: 0, ended: 0 };

  constructor(
    private readonly subscription: string,
    private readonly options: GaugeOptions,
  ) {
    this.moved = new MovedBacklog(subscription);
  }

  get effect(): FailoverEffect {
    const { last } = this;
    return last !== undefined && this.options.clock.now() - last.atMs <= CURRENT_MS ? last.effect : {};
  }

  /** See `BacklogBalance.lacking`. */
  lacking(stored?: number): number {
    return this.balance.lacking(stored);
  }

  /** The readings so far say nothing about a subscription that was created after them. */
  forgetReadings(): void {
    this.balance = new BacklogBalance();
  }

  get surplus(): number | undefined {
    return this.kept.isLasting ? this.kept.messages : undefined;
  }

  /** Runs a step that acknowledges on the standby. */
  async syncing<Counts extends Readonly<Record<'acknowledged' | 'unproven', number>>>(
    step: () => Promise<Counts>,
  ): Promise<Counts> {
    let counts: Counts | undefined;
    this.syncs.begun++;
    try {
      counts = await step();
      this.left = counts.unproven;
      return counts;
    } finally {
      this.syncs.ended++;
      this.balance.noteSynced(counts?.acknowledged ?? Number.POSITIVE_INFINITY);
    }
  }

  /** `isActive` is false while the consumers belong on another cluster. Never rejects. */
  async measure(isActive: boolean): Promise<void> {
    this.isConsumed = false;
    let failure: string | undefined;
    const onFailure = (error: unknown): undefined => {
      failure ??= `it is not known what a failover would miss or skip: ${messageOf(error)}`;
    };
    await this.compare(isActive, onFailure).catch(onFailure);
    this.failure = failure;
  }

  private async compare(isActive: boolean, onStandbyFailure: (error: unknown) => undefined): Promise<void> {
    const { topic, from, to, clock, unreplicated } = this.options;
    if (unreplicated === undefined) return this.compareSizes();
    if (!isActive || (await clusterOf(topic, to).failoversFrom(from).isWriter?.()) === false) {
      this.forgetReadings();
      this.last = undefined;
      this.left = 0;
      this.kept.note(0, clock.now());
      return;
    }
    const source = clusterOf(topic, from);
    const { ended } = this.syncs;
    const active = await backlogsOn(source, this.subscription);
    const isEmpty = totalOf(active) === 0;
    this.isConsumed = isEmpty;
    const waiting = isEmpty ? active : await unreplicated();
    const readStandby = () => backlogsOn(clusterOf(topic, to), this.subscription).catch(onStandbyFailure);
    const standby = isEmpty ? active : await readStandby();
    // Without new messages, no advance would show that an operator has cleared them.
    const there = isEmpty && this.left > 0 ? await readStandby() : standby;
    if (there !== undefined && totalOf(there) === 0) this.left = 0;
    this.kept.note(this.left, clock.now());
    if (waiting === undefined) return;
    const isUndisturbed = isEmpty || this.syncs.begun === ended;
    const moved = await this.moved.count(source, active);
    const { missed, skipped } = this.balance.add({
      active,
      moved,
      unreplicated: waiting,
      standby: isUndisturbed ? standby : undefined,
    });
    const isEstimate = missed + (skipped ?? 0) > 0;
    if (isEstimate && clock.now() - this.batches.atMs > SAMPLE.keptMs) await this.sample(source);
    const messagesIn = (count: number) => Math.round(count * this.batches.messages);
    const skips = isUndisturbed ? skipped && messagesIn(skipped) : this.effect.skips;
    const movedMisses = moved && messagesIn(totalOf(moved));
    const effect = {
      misses: moved && messagesIn(missed),
      ...(movedMisses && { movedMisses }),
      skips,
      ...(isEstimate && { isEstimate }),
    };
    this.last = { effect, atMs: clock.now() };
  }

  /** Without the backlog of the replicator, entries that are on their way count as lacking. So this only ends a stored doubt. */
  private async compareSizes(): Promise<void> {
    const { topic, from, to } = this.options;
    if (!mayLack(topic.cluster(to)?.failoversFrom(from).peek(this.subscription))) return;
    const active = await backlogsOn(clusterOf(topic, from), this.subscription);
    this.isConsumed = totalOf(active) === 0;
    const unreplicated = new Map(Array.from(active.keys(), (segmentId) => [segmentId, 0]));
    this.balance.add({ active, unreplicated, standby: await backlogsOn(clusterOf(topic, to), this.subscription) });
  }

  /** Brokers count entries, so the size of a batch is taken from the last entries of the newest segment that has some. */
  private async sample(source: SubscriptionCluster): Promise<void> {
    const { clock, signal } = this.options;
    const sizes: number[] = [];
    const read = async (reading: AbortSignal) => {
      for (const segment of [...(await layoutOf(source)).segments.values()].sort((a, b) => b.segmentId - a.segmentId)) {
        const { segmentId } = segment;
        const end = (await endsOn(source, [segment])).get(segmentId);
        if (end === undefined) continue;
        const entryId = end.entryId - BigInt(SAMPLE.entries);
        const after = entryId >= 0n && entryId < MAX_ENTRY_ID ? { ...end, entryId } : undefined;
        const isLast = ({ bytes }: StoredEntry) => sizes.push(countMessages(bytes)) >= SAMPLE.entries;
        await firstEntryOn(source, { segmentId, after, end }, reading, isLast);
        if (sizes.length > 0) return;
      }
    };
    await orUndefined(() => withTimeLimit(clock, SAMPLE.limitMs, read, signal));
    const mean = sizes.reduce((sum, size) => sum + size, 0) / sizes.length;
    this.batches = { messages: mean || this.batches.messages, atMs: clock.now() };
  }
}

export async function backlogsOn(cluster: SubscriptionCluster, subscription: string): Promise<Backlogs> {
  if (cluster.backlogs !== undefined) return cluster.backlogs(subscription);
  return new Map(Array.from(await cluster.observe(subscription), ([id, { backlog }]) => [id, backlog]));
}
