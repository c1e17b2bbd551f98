/** The request that a sender makes to a dedup window, and the answers of the window. */
import { checkPosition, type SourcePosition } from '../entry/index.js';
import { checkInteger, checkObject, IsthmusError, show } from '../errors.js';
import { checkRange, type HashRange, RING_END } from '../ring/index.js';

/** The information about an incoming entry that a remote segment needs to deduplicate it. */
export interface Offer {
  readonly position: SourcePosition;
  /**
   * The position of this producer's previous send to the same segment, with its part index. It reveals a gap. It is
   * undefined only in the first send to each segment after the sender has started, or has rewound to its cursor.
   */
  readonly previous: SourcePosition | undefined;
  /** The lowest bucket hash (low 16 bits of the key hash) among the entry's messages. Default: 0. */
  readonly lowestHash?: number | undefined;
  /**
   * Set if a chunked message is still incomplete after this entry. The value is the source position just before the message's
   * first chunk, or null if that chunk is the first entry of the source segment.
   */
  readonly completeTo?: SourcePosition | null | undefined;
  /**
   * Only with `completeTo`: the first chunk of each message that is incomplete after this entry. Without this list, the entries
   * after `completeTo` can be stored twice if the segment is sealed now.
   */
  readonly incomplete?: readonly SourcePosition[] | undefined;
  /** The range of the source segment. Absent if its keys can have any hash, as in a partition of a classic topic. */
  readonly sourceRange?: HashRange | undefined;
  /** The `entryChecksum` of the source entry, 0 to 2^32-1. The window keeps it with the watermark. */
  readonly checksum?: number | undefined;
}

/** The result of the duplicate check for an incoming entry. */
export type OfferAnswer =
  /** The entry is not a duplicate, and the remote segment must store it. */
  | Acceptance
  /** The segment already has the entry. Do not store it, and report success. */
  | { readonly type: 'duplicate' }
  /**
   * The producer's previous send is missing, so do not store this entry. The producer resends from its first unacknowledged
   * entry.
   */
  | { readonly type: 'gap' }
  /**
   * Do not store this batch: an earlier attempt has already stored some of its messages, those whose bucket hash (low 16 bits of
   * the key hash) is at most `partial`. The producer must resend the batch without those messages.
   */
  | { readonly type: 'partial'; readonly partial: number };

/** The dedup verdict that an entry is new and must be stored. The dedup state is updated only when `commit` is called. */
export interface Acceptance {
  readonly type: 'accept';
  /**
   * Counts the entry as stored, in this window object only. Call it before you take the `snapshot()` that you store with the entry.
   * If that write fails, discard the window, because it would drop the retry as a duplicate.
   *
   * A late call never lowers the watermark. Throws `invalidOperation` if the window's last commit was another offer of
   * the same messages: do not store them again.
   */
  commit(): void;
}

/** Throws `invalidPosition` or `invalidArgument` for a value outside its range. */
export function checkOffer(offer: Offer & { readonly part?: unknown }): void {
  checkObject('the offer', offer);
  const { position, previous, lowestHash, completeTo, incomplete, sourceRange, checksum, part } = offer;
  checkPosition(position);
  if (previous !== undefined) checkPosition(previous);
  if (completeTo !== undefined && completeTo !== null) checkPosition(completeTo);
  if (incomplete !== undefined) checkIncomplete(incomplete, completeTo);
  if (lowestHash !== undefined) checkInteger('lowestHash', lowestHash, 0, RING_END);
  if (sourceRange !== undefined) checkRange(sourceRange, 'sourceRange', 'invalidArgument');
  if (checksum !== undefined) checkInteger('checksum', checksum, 0, 2 ** 32 - 1);
  // A result of `planParts` was spread into the offer. The window would take this part for the whole batch.
  if (typeof part === 'number' && part < RING_END && lowestHash !== undefined && position.part === undefined) {
    throw new IsthmusError('invalidArgument', `the offer has the part index ${part}: it must be in \`position.part\``);
  }
}

function checkIncomplete(incomplete: readonly SourcePosition[], completeTo: Offer['completeTo']): void {
  if (!Array.isArray(incomplete) || incomplete.length === 0 || completeTo === undefined) {
    const rule = 'must be a list of at least one position, and needs `completeTo`';
    throw new IsthmusError('invalidArgument', `incomplete is ${show(incomplete)}: ${rule}`);
  }
  for (const first of incomplete) checkPosition(first);
}
