/**
 * Detects duplicates in one remote segment. Each producer sends in source order, so it is enough to remember the last stored
 * source position per producer. Each send also carries the position of the previous send, which reveals lost entries.
 */
import {
  checkPosition,
  comparePositions,
  formatSourcePosition,
  isSameEntry,
  lowestPosition,
  parseSourcePosition,
  type SourcePosition,
} from '../entry/index.js';
import { checkInteger, checkVersion, IsthmusError, isRecord, show } from '../errors.js';
import { checkRange, equalRanges, FULL_RANGE, type HashRange, overlaps, parseRange, RING_END } from '../ring/index.js';

/** The information about an incoming entry that a remote segment needs to deduplicate it. */
export interface Offer {
  readonly position: SourcePosition;
  /** The source position of the producer's previous send, used to detect gaps. Absent when the producer starts or rewinds. */
  readonly previous?: SourcePosition | undefined;
  /** The lowest bucket hash (low 16 bits of the key hash) among the entry's messages. Default: 0. */
  readonly lowestHash?: number | undefined;
  /**
   * Set if a chunked message is still incomplete after this entry. The value is the source position just before the message's
   * first chunk, or null if that chunk is the first entry of the source segment.
   */
  readonly completeTo?: SourcePosition | null | undefined;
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
  /** Call this once the entry is stored. Without this call, the entry counts as not stored and can be sent again. */
  commit(): void;
}

/** The state of a `DedupWindow` as plain JSON, with positions as text. */
export interface DedupSnapshot {
  /** The format version. Absent in version 1, the only one so far. Store it with the other members. */
  readonly version?: number;
  /** The last stored source position of each producer. */
  readonly producers: Readonly<Record<string, string>>;
  /** For each producer with an incomplete chunked message: the source position before its first chunk, or null if none. */
  readonly completeTo?: Readonly<Record<string, string | null>>;
  /** The hash range of the source segment that each producer replicates, keyed by producer. Absent if no range is known. */
  readonly sourceRanges?: Readonly<Record<string, HashRange>>;
  /** The checksum of the source entry at the last stored position, keyed by producer. Absent if none is known. */
  readonly checksums?: Readonly<Record<string, number>>;
}

interface ProducerState {
  readonly watermark: SourcePosition;
  readonly completeTo?: SourcePosition | null | undefined;
  readonly sourceRange?: HashRange | undefined;
  readonly checksum?: number | undefined;
}

const SNAPSHOT_VERSION = 1;
const DUPLICATE: OfferAnswer = { type: 'duplicate' };
const GAP: OfferAnswer = { type: 'gap' };

/**
 * The dedup state of one remote segment: the last stored source position of each producer key. Store `snapshot()` in one
 * transaction with the entries.
 *
 * @example
 * ```ts
 * const answer = dedup.offer(producerKey('east', segment), { position, previous });
 * if (answer.type === 'accept') {
 *   await storeEntry();
 *   answer.commit();
 * }
 * ```
 */
export class DedupWindow {
  private readonly producers = new Map<string, ProducerState>();

  /**
   * Checks an incoming entry for duplicates and gaps, without changing the dedup state. If the result is `accept`, store the
   * entry and call the result's `commit` before checking the same producer's next entry. Throws `invalidPosition` or
   * `invalidArgument` for a value outside its range.
   */
  offer(
    producer: string,
    { position, previous, lowestHash = 0, completeTo, sourceRange, checksum }: Offer,
  ): OfferAnswer {
    if (typeof producer !== 'string') {
      throw new IsthmusError('invalidArgument', `producer is ${show(producer)}: must be a text, as from producerKey`);
    }
    checkPosition(position);
    if (previous !== undefined) checkPosition(previous);
    if (completeTo !== undefined && completeTo !== null) checkPosition(completeTo);
    checkInteger('lowestHash', lowestHash, 0, RING_END);
    if (sourceRange !== undefined) checkRange(sourceRange, 'sourceRange', 'invalidArgument');
    if (checksum !== undefined) checkInteger('checksum', checksum, 0, 2 ** 32 - 1);
    const watermark = this.watermark(producer);
    if (watermark === undefined) {
      if (previous !== undefined) return GAP;
    } else {
      if (comparePositions(position, watermark) <= 0) return DUPLICATE;
      if (previous !== undefined && comparePositions(watermark, previous) < 0) return GAP;
      if (isSameEntry(position, watermark)) {
        // An earlier attempt has stored some parts of this batch. Reject the new send if it overlaps those parts.
        const stored = watermark.part ?? RING_END;
        if (stored >= lowestHash) return { type: 'partial', partial: stored };
      }
    }
    const state: ProducerState = { watermark: position, completeTo, sourceRange, checksum };
    return { type: 'accept', commit: () => void this.producers.set(producer, state) };
  }

  /** The last source position of a producer that this segment has stored; undefined if there is none. */
  watermark(producer: string): SourcePosition | undefined {
    return this.producers.get(producer)?.watermark;
  }

  /**
   * Returns the producer's watermark for the segments that replace this one after a split or merge; undefined if there is none.
   * Normally this is the last stored source position. If a chunked message is only partly stored, it is the position before the
   * first chunk, so that the whole message can be resent to a new segment.
   */
  handedOn(producer: string): SourcePosition | undefined {
    const state = this.producers.get(producer);
    if (state === undefined || state.completeTo === null) return undefined;
    const { watermark, completeTo } = state;
    return completeTo !== undefined && comparePositions(completeTo, watermark) < 0 ? completeTo : watermark;
  }

  /** The checksum of the source entry at the position `handedOn`; undefined if it is unknown. */
  checksum(producer: string): number | undefined {
    const state = this.producers.get(producer);
    return this.handedOn(producer) === state?.watermark ? state?.checksum : undefined;
  }

  /** Returns the dedup state as plain JSON, for all producers or only for the given one. */
  snapshot(producer?: string): DedupSnapshot {
    if (producer === undefined) return snapshotOf(this.producers);
    const state = this.producers.get(producer);
    return snapshotOf(state === undefined ? [] : [[producer, state]]);
  }

  /**
   * Restores the dedup state from a snapshot. Throws `invalidPosition`, `invalidShape` or `invalidArgument` if it is invalid, and
   * `invalidState` if a later version of isthmus wrote it.
   */
  static restore(snapshot: unknown): DedupWindow {
    const {
      version,
      producers,
      completeTo = {},
      sourceRanges = {},
      checksums = {},
    } = (snapshot ?? {}) as Partial<DedupSnapshot>;
    checkVersion('a dedup snapshot', version, SNAPSHOT_VERSION);
    if (!isRecord(producers) || !isRecord(completeTo) || !isRecord(sourceRanges) || !isRecord(checksums)) {
      throw new IsthmusError(
        'invalidArgument',
        `dedup snapshot ${show(snapshot)}: expected an object with \`producers\``,
      );
    }
    const incomplete = new Map(Object.entries(completeTo));
    const ranges = new Map(Object.entries(sourceRanges));
    const sums = new Map(Object.entries(checksums));
    const window = new DedupWindow();
    for (const [producer, text] of Object.entries(producers)) {
      const before = incomplete.get(producer);
      const range = ranges.get(producer);
      const sum = sums.get(producer);
      window.producers.set(producer, {
        watermark: parseSourcePosition(text),
        completeTo: before === undefined || before === null ? before : parseSourcePosition(before),
        sourceRange: range === undefined ? undefined : parseRange(range, `the source range of ${show(producer)}`),
        checksum:
          sum === undefined ? undefined : checkInteger(`the checksum of ${show(producer)}`, sum, 0, 2 ** 32 - 1),
      });
    }
    return window;
  }

  /**
   * Creates the dedup state of a new remote segment from its parent segments. Each producer gets the lowest watermark among the
   * parents, because a higher one could reject unstored entries as duplicates. Only parents that know the producer, or overlap
   * the hash range of its source segment, are considered. Throws `invalidArgument` for a range outside 0..0xFFFF.
   */
  static inherit(parents: readonly { readonly window: DedupWindow; readonly range: HashRange }[]): DedupWindow {
    for (const { range } of parents) checkRange(range, 'the range of a parent', 'invalidArgument');
    const child = new DedupWindow();
    const producers = new Set(parents.flatMap(({ window }) => [...window.producers.keys()]));
    for (const producer of producers) {
      const known = parents.flatMap(({ window }) => window.producers.get(producer) ?? []);
      const sourceRange = commonRange(known);
      const source = sourceRange ?? FULL_RANGE;
      const touched = parents.filter(({ window, range }) => window.producers.has(producer) || overlaps(source, range));
      const watermark = lowestPosition(touched.map(({ window }) => window.handedOn(producer)));
      const checksum = touched.find(({ window }) => window.handedOn(producer) === watermark)?.window.checksum(producer);
      if (watermark !== undefined) child.producers.set(producer, { watermark, sourceRange, checksum });
    }
    return child;
  }
}

/**
 * Returns the initial dedup state of a segment created by a layout change. `windowOf` looks up the dedup state of a parent
 * segment. If a parent's state is missing, the new segment may store duplicates, but loses no message.
 */
export function inheritedWindow(
  parentIds: readonly number[],
  layout: { readonly segments: ReadonlyMap<number, { readonly range: HashRange }> },
  windowOf: (segmentId: number) => DedupWindow | undefined,
): DedupWindow {
  const parents = parentIds.map((id) => {
    return { window: windowOf(id) ?? new DedupWindow(), range: layout.segments.get(id)?.range ?? FULL_RANGE };
  });
  return DedupWindow.inherit(parents);
}

function snapshotOf(states: Iterable<readonly [string, ProducerState]>): DedupSnapshot {
  const producers: [string, string][] = [];
  const incomplete: [string, string | null][] = [];
  const ranges: [string, HashRange][] = [];
  const sums: [string, number][] = [];
  for (const [producer, { watermark, completeTo, sourceRange, checksum }] of states) {
    if (checksum !== undefined) sums.push([producer, checksum]);
    producers.push([producer, formatSourcePosition(watermark)]);
    if (completeTo !== undefined) incomplete.push([producer, completeTo && formatSourcePosition(completeTo)]);
    if (sourceRange !== undefined) ranges.push([producer, sourceRange]);
  }
  return {
    producers: Object.fromEntries(producers),
    ...(incomplete.length === 0 ? {} : { completeTo: Object.fromEntries(incomplete) }),
    ...(ranges.length === 0 ? {} : { sourceRanges: Object.fromEntries(ranges) }),
    ...(sums.length === 0 ? {} : { checksums: Object.fromEntries(sums) }),
  };
}

function commonRange([first, ...others]: readonly ProducerState[]): HashRange | undefined {
  const range = first?.sourceRange;
  if (range === undefined) return undefined;
  return others.every(({ sourceRange }) => sourceRange && equalRanges(sourceRange, range)) ? range : undefined;
}
