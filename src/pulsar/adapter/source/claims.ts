/**
 * Divides the segments of a topic among the processes that replicate it. A process claims a segment with an exclusive consumer.
 * If it has more segments than its share, it gives back those that it has claimed last.
 */

import { after, Backoff, callHost, Notifier, RETRY } from '../../../platform/index.js';
import type { Clock, SegmentClaim } from '../../../supervisor/ports/index.js';
import { isTaken, type Refusal, reasonOf } from '../protocol/index.js';
import type { Members } from '../state/index.js';
import { SegmentLock } from './segment-lock.js';

/**
 * Active and sealed segments are balanced across processes separately. This drains sealed segments in parallel, so that their
 * successors can start replicating sooner.
 */
export type SegmentKind = 'active' | 'sealed';

export interface ClaimsOptions {
  readonly clock: Clock;
  /** The processes that replicate the topic. If undefined, this process claims all segments. */
  readonly members: Members | undefined;
  /** Returns whether a segment is active or sealed. A segment that is no longer in the layout counts as sealed. */
  readonly kindOf: (segmentId: number) => SegmentKind;
  readonly count: (kind: SegmentKind) => number;
  readonly lockSegment: (segmentId: number) => Promise<SegmentLock | Refusal>;
  /** Called with the reason when a segment cannot be claimed, and with `undefined` when the problem is over. */
  readonly onRefused: (segmentId: number, reason: string | undefined) => void;
}

interface Claimed {
  readonly lock: SegmentLock;
  /** Callback that asks the replicator to release the segment. Cleared after the first call. */
  ask: (() => void) | undefined;
  readonly cancelReturn: (() => void) | undefined;
}

/**
 * How long a process that already has its fair share of segments waits before it tries to claim another, in milliseconds. This is
 * a fallback in case the other processes cannot take the segment, for example because they cannot reach the source.
 */
const UNCLAIMED_MS = 60_000;
/** The same for a process that is cut off. It may be the only one, and a subscription without a consumer can expire in a minute. */
const CUT_OFF_OFFER_MS = 30_000;
/** A process that stands by offers such a segment to the nearer ones again after this time, in milliseconds. */
const BORROWED_MS = 120_000;

export class Claims {
  private readonly claimed = new Map<number, Claimed>();
  private readonly changed = new Notifier();

  constructor(private readonly options: ClaimsOptions) {}

  lock(segmentId: number): SegmentLock | undefined {
    return this.claimed.get(segmentId)?.lock;
  }

  async claim(segmentId: number, signal: AbortSignal): Promise<SegmentClaim> {
    let refusal: string | undefined;
    const report = (reason?: string) => {
      if (reason !== refusal) callHost('onRefused', () => this.options.onRefused(segmentId, reason));
      refusal = reason;
    };
    try {
      for (const backoff = new Backoff(this.options.clock, RETRY.lock); ;) {
        if (!this.hasRoom(segmentId)) report();
        const isInShare = await this.waitForRoom(segmentId, signal);
        signal.throwIfAborted();
        const result = await this.options.lockSegment(segmentId);
        report(result instanceof SegmentLock || isTaken(result) ? undefined : reasonOf(result));
        if (result instanceof SegmentLock) {
          if (!signal.aborted && (!isInShare || this.hasRoom(segmentId))) return this.got(segmentId, result);
          await result.close();
        }
        await this.changed.changedWithin(this.options.clock, backoff.nextMs(), signal);
      }
    } finally {
      report();
    }
  }

  /**
   * Releases segments if this process owns more than its fair share, and resumes waiting claims if it owns fewer. Call this when
   * the set of segments or processes changes.
   */
  rebalance(): void {
    for (const kind of ['active', 'sealed'] as const) {
      const mine = [...this.claimed].filter(([segmentId]) => this.options.kindOf(segmentId) === kind);
      const staying = mine.filter(([, { ask }]) => ask !== undefined);
      const surplus = staying.length - this.share(kind);
      if (surplus <= 0) continue;
      for (const [, claimed] of staying.slice(-surplus)) {
        claimed.ask?.();
        claimed.ask = undefined;
      }
    }
    this.changed.wake();
  }

  async close(): Promise<void> {
    for (const { cancelReturn } of this.claimed.values()) cancelReturn?.();
    const locks = Array.from(this.claimed.values(), ({ lock }) => lock);
    this.claimed.clear();
    await Promise.all(locks.map((lock) => lock.close()));
  }

  private got(segmentId: number, lock: SegmentLock): SegmentClaim {
    const { promise: asked, resolve } = Promise.withResolvers<'asked' | 'lost'>();
    const { clock, members } = this.options;
    const cancelReturn = members?.standsBy ? after(clock, BORROWED_MS, () => this.rebalance()) : undefined;
    // An orderly stop would wait for ever to store its cursor.
    const ask = () => resolve(members?.isCutOff ? 'lost' : 'asked');
    this.claimed.set(segmentId, { lock, ask, cancelReturn });
    const lost = lock.lost.then(() => {
      this.forget(segmentId, lock);
      // This process has lost the segment. Close the segment's reader too, which may still be running on another connection.
      void lock.close();
      return 'lost' as const;
    });
    return {
      ending: Promise.race([lost, asked]),
      release: async () => {
        this.forget(segmentId, lock);
        await lock.close();
      },
    };
  }

  private forget(segmentId: number, lock: SegmentLock): void {
    const claimed = this.claimed.get(segmentId);
    if (claimed?.lock !== lock) return;
    claimed.cancelReturn?.();
    this.claimed.delete(segmentId);
    this.changed.wake();
  }

  /** Waits until this process can claim the segment without exceeding its fair share. Returns false on timeout. */
  private async waitForRoom(segmentId: number, signal: AbortSignal): Promise<boolean> {
    const { clock, kindOf, members } = this.options;
    const untilMs = clock.now() + (members?.isCutOff ? CUT_OFF_OFFER_MS : UNCLAIMED_MS);
    while (!this.hasRoom(segmentId)) {
      // Do not time out until this process knows its fair share of segments, which depends on the number of live processes.
      const leftMs = untilMs - clock.now();
      if (leftMs <= 0 && (members?.standsBy || this.share(kindOf(segmentId)) > 0)) return false;
      await this.changed.changedWithin(clock, leftMs > 0 ? leftMs : UNCLAIMED_MS, signal);
    }
    return true;
  }

  private hasRoom(segmentId: number): boolean {
    const kind = this.options.kindOf(segmentId);
    const mine = [...this.claimed.keys()].filter((id) => this.options.kindOf(id) === kind);
    return mine.length < this.share(kind);
  }

  private share(kind: SegmentKind): number {
    const { members, count } = this.options;
    return members === undefined ? Number.POSITIVE_INFINITY : members.share(count(kind));
  }
}
