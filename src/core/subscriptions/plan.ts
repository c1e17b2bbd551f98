/** Collects the acknowledgements for the destination of a switch, and counts the messages that stay unacknowledged. */
import type { SourcePosition } from '../entry/index.js';
import { countUnacknowledged, type DeliveredEntry } from './ack-set.js';
import type { Acknowledgement } from './segment-progress.js';

/**
 * The messages of an entry that consumers still need: all, none, or those of a bitmap. `unproven` also keeps all of them, but for
 * lack of evidence: consumers may have processed them already.
 */
export type Needed = 'all' | 'none' | 'unproven' | readonly bigint[];

interface SegmentPlan {
  upTo?: SourcePosition;
  readonly entries: Pick<DeliveredEntry, 'position' | 'ackSet'>[];
  /** True after the first entry that stays unacknowledged. A cumulative acknowledgement must end before that entry. */
  isKeeping: boolean;
}

export class AcknowledgementPlan {
  /** Entries that are acknowledged wholly and in part, and messages that stay. `remaining` includes `unproven`. */
  readonly counts = { acknowledged: 0, divided: 0, remaining: 0, unproven: 0 };
  private readonly plans = new Map<number, SegmentPlan>();
  private readonly ranges = new Map<number, number>();
  /** The segments whose latest entry stays. */
  private readonly inGap = new Set<number>();

  /**
   * The acknowledgement for each segment. One cumulative acknowledgement covers the consumed prefix, which can be millions of
   * entries. Later consumed entries are acknowledged individually.
   */
  get segments(): ReadonlyMap<number, Acknowledgement> {
    return this.plans;
  }

  /** The highest number of separate ranges that one segment acknowledges after an entry that stays. A broker stores each range. */
  get mostRanges(): number {
    return Math.max(0, ...this.ranges.values());
  }

  /** Adds the next entry of a segment's backlog. The caller must not leave out an entry. */
  add(segmentId: number, entry: DeliveredEntry, needed: Needed): void {
    const { counts } = this;
    const { position, bytes } = entry;
    const plan = this.plans.get(segmentId) ?? { entries: [], isKeeping: false };
    this.plans.set(segmentId, plan);
    if (needed === 'none') {
      counts.acknowledged++;
      if (this.inGap.delete(segmentId)) this.ranges.set(segmentId, (this.ranges.get(segmentId) ?? 0) + 1);
      if (plan.isKeeping) plan.entries.push({ position });
      else plan.upTo = position;
      return;
    }
    plan.isKeeping = true;
    this.inGap.add(segmentId);
    if (typeof needed === 'string') {
      const messages = countUnacknowledged(entry);
      counts.remaining += messages;
      if (needed === 'unproven') counts.unproven += messages;
    } else {
      plan.entries.push({ position, ackSet: needed });
      counts.divided++;
      counts.remaining += countUnacknowledged({ bytes, ackSet: needed });
    }
  }
}
