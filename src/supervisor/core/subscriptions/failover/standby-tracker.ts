/**
 * Follows a subscription whose consumers are running, and finds the newest position that is safe on a standby cluster.
 *
 * A candidate pairs a position on the standby with a later snapshot of the source. The position is safe when the subscription
 * has acknowledged the whole snapshot. Each segment needs one of three proofs, from an observation made after the snapshot:
 *
 * - The backlog is empty.
 * - The broker reports a position up to which everything is acknowledged, and the snapshot ends at or before it.
 * - One consumer that acknowledges only cumulatively has had the segment since before the snapshot, and the backlog is no larger
 *   than the number of entries appended since. If an entry of the snapshot were unacknowledged, that consumer could not have
 *   acknowledged any later entry, so the backlog would be larger. Holes that earlier consumers left are within the snapshot.
 *
 * Otherwise the size of a backlog proves nothing: the unacknowledged entries may be the oldest ones. A segment without an
 * observation is unproven. Markers in the backlog and counts that lag can only delay a proof.
 */

import type { SourcePosition } from '../../../../modules/entry/index.js';
import { comparePositions } from '../../../../modules/entry/index.js';
import type { StandbyPosition } from './standby-position.js';

/** The entries appended to a segment of the source since counting began. */
export interface SegmentTally {
  /** Entries that consumers see, and the messages in them. */
  readonly entries: number;
  readonly messages: number;
  /** Entries that consumers never see, such as markers. */
  readonly hidden: number;
  /** No entry that consumers see lies after this position. Absent if the segment is empty. */
  readonly last?: SourcePosition | undefined;
}

export type SegmentTallies = ReadonlyMap<number, SegmentTally>;

/** The state of a subscription in one segment, observed while its consumers run. */
export interface ObservedSegment {
  /** The number of entries that are not wholly acknowledged. It may include entries that consumers never see. */
  readonly backlog: number;
  /** All entries up to this position are acknowledged. Absent if the broker does not report it. */
  readonly acknowledgedUpTo?: SourcePosition | undefined;
  /**
   * Identifies the connection of the segment's only consumer, if that consumer acknowledges only cumulatively. It must change
   * whenever another consumer may have acknowledged entries of the segment.
   */
  readonly cumulativeConsumer?: string | undefined;
}

/** By segment id. A segment that lacks the subscription is absent. */
export type ObservedSegments = ReadonlyMap<number, ObservedSegment>;

export interface StandbyCandidate {
  /** Everything that is counted here is on the standby, at or before `standby`. */
  readonly before: SegmentTallies;
  readonly standby: StandbyPosition;
  /** The existing segments of the source, counted after the entries up to `standby` had arrived there. */
  readonly snapshot: SegmentTallies;
}

interface Numbered extends StandbyCandidate {
  readonly number: number;
}

/** Above this number of unproven candidates, every other one is dropped. */
const MAX_CANDIDATES = 1_000;
const NOTHING: SegmentTally = { entries: 0, messages: 0, hidden: 0 };

/** Calls must be sequential: take a snapshot and `add` it, or fetch an observation and `observe` it, but never both at once. */
export class StandbyTracker {
  private added = 0;
  /** The newest candidate that is proven in all its segments. */
  private proven: Numbered | undefined;
  /** The candidates after `proven`, oldest first. */
  private open: Numbered[] = [];
  /** For each segment, the number of the newest candidate that is proven in it. This also proves all older ones. */
  private readonly provenIn = new Map<number, number>();
  /** The cumulative consumer of each segment, and the number of the first candidate taken after it was seen. */
  private readonly consumers = new Map<number, { readonly id: string; readonly since: number }>();
  private observed: ObservedSegments = new Map();

  /** The newest safe position; undefined if none is proven yet. */
  get standby(): StandbyPosition | undefined {
    return this.proven?.standby;
  }

  /** Returns a test that holds once the subscription has acknowledged a snapshot that is added after this call. */
  whenNextIsProven(): () => boolean {
    const { added } = this;
    return () => (this.proven?.number ?? 0) > added;
  }

  add(candidate: StandbyCandidate): void {
    this.open.push({ ...candidate, number: ++this.added });
    if (this.open.length > MAX_CANDIDATES) this.open = this.open.filter((_, index) => index % 2 === 0);
  }

  /**
   * Takes an observation of the subscription. `layout` is that of the newest snapshot.
   * `counted` must have been read before the observation was fetched.
   */
  observe(layout: Segments, counted: SegmentTallies, observed: ObservedSegments): void {
    this.observed = observed;
    if (mayHaveDeletedUnread(layout, observed)) return;
    for (const [segmentId, segment] of observed) {
      const id = segment.cumulativeConsumer;
      if (id !== undefined && id !== this.consumers.get(segmentId)?.id) {
        this.consumers.set(segmentId, { id, since: this.added + 1 });
      }
      const newest = this.open.findLast((one) => this.proves(segmentId, segment, one, counted));
      this.provenIn.set(segmentId, Math.max(newest?.number ?? 0, this.provenIn.get(segmentId) ?? 0));
    }
    const index = this.open.findLastIndex(({ number, snapshot }) =>
      [...snapshot].every(
        ([segmentId, { last }]) => last === undefined || (this.provenIn.get(segmentId) ?? 0) >= number,
      ),
    );
    if (index >= 0) this.proven = this.open.splice(0, index + 1).at(-1);
  }

  /**
   * An upper bound on the messages that were acknowledged at the last observation, and lie after `standby`; undefined without a
   * safe position. `counted` must include deleted segments, and all entries that existed at that observation.
   */
  repeats(counted: SegmentTallies): number | undefined {
    const { proven } = this;
    if (proven === undefined) return undefined;
    let repeats = 0;
    for (const [segmentId, now] of counted) {
      const before = proven.before.get(segmentId) ?? NOTHING;
      const segment = this.observed.get(segmentId) ?? { backlog: 0 };
      const unacknowledged = Math.max(0, segment.backlog - (now.hidden - before.hidden));
      // Each entry of the backlog has at least one unacknowledged message.
      let acknowledged = now.messages - unacknowledged;
      if (this.isCumulativeSince(segmentId, segment, proven)) {
        // The backlog consists of the newest entries, and only its first one can be acknowledged in part.
        const tallies = [proven, ...this.open].map(({ snapshot }) => snapshot.get(segmentId) ?? NOTHING);
        const next = tallies.find(({ entries }) => entries > now.entries - unacknowledged) ?? now;
        acknowledged = Math.min(acknowledged, next.messages);
      }
      repeats += Math.max(0, acknowledged - before.messages);
    }
    return repeats;
  }

  /**
   * The entries of the proven snapshot that were unacknowledged again at the last observation, because the subscription was rewound.
   * A lower bound, which no backlog of the standby can hide. `counted` must include all entries that existed at that observation.
   */
  rewound(counted: SegmentTallies): number {
    const { proven } = this;
    if (proven === undefined) return 0;
    let entries = 0;
    for (const [segmentId, { backlog }] of this.observed) {
      const [before, now] = [proven.snapshot.get(segmentId), counted.get(segmentId)];
      if (before === undefined || now === undefined) continue;
      const appended = now.entries + now.hidden - (before.entries + before.hidden);
      entries += Math.max(0, backlog - appended);
    }
    return entries;
  }

  private proves(segmentId: number, segment: ObservedSegment, candidate: Numbered, counted: SegmentTallies): boolean {
    const { backlog, acknowledgedUpTo } = segment;
    const { entries, last } = candidate.snapshot.get(segmentId) ?? NOTHING;
    if (backlog === 0 || last === undefined) return true;
    if (acknowledgedUpTo !== undefined) return comparePositions(acknowledgedUpTo, last) >= 0;
    if (!this.isCumulativeSince(segmentId, segment, candidate)) return false;
    return backlog <= (counted.get(segmentId)?.entries ?? 0) - entries;
  }

  private isCumulativeSince(segmentId: number, { cumulativeConsumer }: ObservedSegment, { number }: Numbered): boolean {
    const known = this.consumers.get(segmentId);
    return known !== undefined && known.id === cumulativeConsumer && known.since <= number;
  }
}

/** The segments of a topic. A `Layout` has these members. */
interface Segments {
  readonly nextSegmentId: number;
  readonly segments: ReadonlyMap<number, unknown>;
  readonly active: readonly { readonly segmentId: number }[];
}

/**
 * True if the source may have deleted messages that the subscription had not acknowledged. A subscription that new segments do
 * not inherit exists only on single segments, and such a subscription does not keep a sealed segment from being deleted.
 */
export function mayHaveDeletedUnread(
  { nextSegmentId, segments, active }: Segments,
  observed: ReadonlyMap<number, unknown>,
): boolean {
  return segments.size < nextSegmentId && active.some(({ segmentId }) => !observed.has(segmentId));
}
