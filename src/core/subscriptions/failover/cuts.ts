/**
 * Prepares the failover of a subscription: computes which messages on the standby cluster were already acknowledged on the active
 * one. Instead of reading messages, it uses "cuts": periodic snapshots of both clusters' message counts and end positions.
 */

import type { SourcePosition } from '../../../modules/entry/index.js';
import { comparePositions } from '../../../modules/entry/index.js';
import { detached } from '../../detached.js';

/** Entries and messages appended to a segment since counting began, excluding entries that consumers never see. */
export interface SegmentCount {
  readonly entries: number;
  readonly messages: number;
}

/** A snapshot of a segment's counters and last position. */
export interface SegmentContent extends SegmentCount {
  /** The position of the segment's last entry when the snapshot was taken. The counts may also include newer entries. */
  readonly end: SourcePosition;
}

/** A snapshot of how much the active cluster and the standby cluster have stored. All maps are keyed by segment id. */
export interface Cut {
  /** Per segment of the active cluster, a lower bound on the entries and messages that the standby had at this snapshot. */
  readonly before: ReadonlyMap<number, SegmentCount>;
  /** The end position of each segment on the standby cluster. */
  readonly ends: ReadonlyMap<number, SourcePosition>;
  /** Per segment of the active cluster, an upper bound on the entries and messages that the standby had at this snapshot. */
  readonly after: ReadonlyMap<number, SegmentContent>;
}

/** The backlog of a subscription in one segment of the cluster where its consumers run. */
export interface SegmentBacklog {
  /** Number of unacknowledged entries. It may include entries that consumers never see, such as markers. */
  readonly entries: number;
  /**
   * The position up to which all entries are acknowledged; absent if unknown. The value `inOrder` means that the subscription
   * acknowledges in order, so its backlog consists of the newest entries of the segment.
   */
  readonly upTo?: SourcePosition | 'inOrder';
}

export type SegmentCounts = ReadonlyMap<number, SegmentCount>;
export type SegmentBacklogs = ReadonlyMap<number, SegmentBacklog>;

/** The maximum number of cluster snapshots kept per subscription. Above it, every other snapshot is dropped. */
const MAX_CUTS = 1_000;

/**
 * Maps a subscription's progress on the active cluster to positions on the standby, using periodic snapshots of both.
 * @deprecated Use `SubscriptionFollower`. This class is safe only if the caller has evidence for `upTo`, and every message of the
 * standby has reached the active cluster.
 */
export class Cuts {
  /** The newest snapshot of the topic's end positions that the subscription has fully acknowledged. */
  private acknowledged: Cut | undefined;
  /** Snapshots of the topic's end positions that the subscription has not fully acknowledged yet, oldest first. */
  private later: Cut[] = [];

  add(cut: Cut): void {
    this.later.push(detached(cut));
    if (this.later.length > MAX_CUTS) this.later = this.later.filter((_, index) => index % 2 === 0);
  }

  /**
   * Translates the subscription's progress on the active cluster into a position that is safe to acknowledge in each segment of
   * the standby cluster. Returns undefined if no such positions are known. Fetch `counts` before `backlogs`, and include every
   * segment of the active cluster in `backlogs`.
   */
  acknowledgedEnds(counts: SegmentCounts, backlogs: SegmentBacklogs): Cut['ends'] | undefined {
    const last = this.later.findLastIndex((cut) => isAcknowledged(cut, counts, backlogs));
    if (last >= 0) [this.acknowledged] = this.later.splice(0, last + 1).slice(-1);
    return this.acknowledged?.ends;
  }

  /**
   * Returns an upper bound on the duplicates that consumers would receive if they failed over now; undefined if unknown. The
   * caller must first call `acknowledgedEnds`, and must fetch the active cluster's backlogs before its message counts. The bound
   * lacks the messages of a segment that was deleted before it was counted.
   */
  repeats(counts: SegmentCounts, backlogs: SegmentBacklogs): number | undefined {
    const { acknowledged: cut } = this;
    if (cut === undefined || [...backlogs.keys()].some((segmentId) => !counts.has(segmentId))) return undefined;
    let repeats = 0;
    for (const [segmentId, { entries, messages }] of counts) {
      const backlog = backlogs.get(segmentId) ?? { entries: 0 };
      const acknowledged = entries - backlog.entries;
      const known = cut.before.get(segmentId) ?? { entries: 0, messages: 0 };
      if (acknowledged <= known.entries) continue;
      if (backlog.upTo !== 'inOrder') {
        // For an upper bound on acknowledged messages, assume that each unacknowledged entry contains only one message.
        repeats += messages - known.messages - backlog.entries;
        continue;
      }
      // The backlog counts entries, not messages. To bound the number of acknowledged messages, round up to the next snapshot.
      const next = [cut, ...this.later].find(({ after }) => (after.get(segmentId)?.entries ?? 0) >= acknowledged);
      repeats += (next?.after.get(segmentId)?.messages ?? messages) - known.messages;
    }
    return repeats;
  }
}

function isAcknowledged({ after }: Cut, counts: SegmentCounts, backlogs: SegmentBacklogs): boolean {
  return [...after].every(([segmentId, { entries, end }]) => {
    const backlog = backlogs.get(segmentId);
    // A segment without backlog statistics is either deleted (fully acknowledged) or new. A new one has no counters yet.
    if (backlog === undefined) return counts.has(segmentId);
    const { upTo } = backlog;
    if (upTo === undefined && backlog.entries > 0) return false;
    if (upTo !== undefined && upTo !== 'inOrder') return comparePositions(upTo, end) >= 0;
    // With in-order acknowledgement, a snapshot is fully acknowledged if the backlog is no larger than the number of entries
    // appended since the snapshot. A stale entry count can only cause a false negative, which is safe.
    return backlog.entries <= (counts.get(segmentId)?.entries ?? 0) - entries;
  });
}
