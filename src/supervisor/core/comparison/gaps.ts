/**
 * The messages of a classic topic that the audit has found missing. The record is also evidence: once the destination has deleted
 * the copies around a gap, nothing else shows that it never had these.
 */
import { hasReached, isSameEntry, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';

export interface Gap {
  readonly partition: number;
  /** Entries of the source. Those between them are missing too, or get no copy. */
  readonly first: SourcePosition;
  readonly last: SourcePosition;
  /** A repair needs the entries after this place, because it sends all chunks of a message. */
  readonly after: SourcePosition | undefined;
  /** The number of messages that are still missing. */
  readonly messages: number;
  /** When the gap was found, in milliseconds since the epoch. */
  readonly atMs: number;
  /** Absent while none of the entries has a copy. Otherwise the destination has stored all of their copies after this place. */
  readonly copies?: { readonly after: SegmentPlace } | undefined;
  /** True if it stands for many gaps, and the entries between them. */
  readonly isJoined?: boolean | undefined;
}

/** What the audit knows about source entries whose copies the destination can have deleted since. */
export interface AuditEvidence {
  readonly gaps: readonly Gap[];
  /** By partition: the entries in this range had their copies, except those in the gaps. */
  readonly confirmed: ReadonlyMap<number, { readonly after: SegmentPlace; readonly through: SegmentPlace }>;
}

export function gapAt<One extends Gap>(
  gaps: readonly One[],
  partition: number,
  position: SourcePosition,
): One | undefined {
  return gaps.find(
    (gap) => gap.partition === partition && hasReached(position, gap.first) && hasReached(gap.last, position),
  );
}

export function isSameGap(a: Gap, b: Gap): boolean {
  return a.partition === b.partition && isSameEntry(a.first, b.first) && isSameEntry(a.last, b.last);
}

/** True if the destination still has each copy that it ever had of the gap's entries. */
export function keepsCopies({ copies }: Gap, deletedUpTo: SegmentPlace): boolean {
  return copies === undefined || hasReached(copies.after, deletedUpTo);
}

export function messagesIn(gaps: readonly Gap[] = []): number {
  return gaps.reduce((sum, { messages }) => sum + messages, 0);
}
