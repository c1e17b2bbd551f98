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
import { type DedupFloor, distinctFloors, floorsAfter, formatFloors, parseFloors, parseIncomplete } from './floors.js';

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
   */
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
  /** The first chunk of each incomplete message, keyed by producer. Absent if none is known. */
  readonly incomplete?: Readonly<Record<string, readonly string[]>>;
  /** The floors of each producer that has some, also if it is not in `producers`. */
  readonly floors?: Readonly<Record<string, unknown>>;
}

/** A sealed segment from which a new one inherits its dedup state. */
export interface ParentWindow {
  readonly window: DedupWindow;
  /** The hash range of the sealed segment. */
  readonly range: HashRange;
}

interface ProducerState {
  /** Undefined if the producer has only floors. */
  readonly watermark: SourcePosition | undefined;
  readonly floors: readonly DedupFloor[] | undefined;
  readonly incomplete?: readonly SourcePosition[] | undefined;
  readonly completeTo?: SourcePosition | null | undefined;
  readonly sourceRange?: HashRange | undefined;
  readonly checksum?: number | undefined;
}

const SNAPSHOT_VERSION = 1;
const DUPLICATE: OfferAnswer = { type: 'duplicate' };
const GAP: OfferAnswer = { type: 'gap' };

/**
 * The dedup state of one remote segment: the last stored source position of each producer key.
 *
 * In each transaction: `restore` the stored snapshot, `offer` the entry, `commit` the answer, and write the entry together with the
 * new `snapshot()`. A snapshot from before `commit` lacks the entry, so a retry after a restart would be stored twice. A window that
 * outlives a rollback has the entry, so the retry would be lost.
 *
 * @example
 * ```ts
 * async function inTransaction(stored: DedupSnapshot | undefined, writeEntryWith: (next: DedupSnapshot) => Promise<void>) {
 *   const window = stored === undefined ? new DedupWindow() : DedupWindow.restore(stored);
 *   const answer = window.offer(producerKey('east', segment), { position, previous });
 *   if (answer.type !== 'accept') return;
 *   answer.commit();
 *   await writeEntryWith(window.snapshot());
 * }
 * ```
 */
export class DedupWindow {
  private readonly producers = new Map<string, ProducerState>();

  /**
   * Checks an incoming entry for duplicates and gaps, without changing the dedup state. If the result is `accept`, call its
   * `commit` before you take a snapshot, or offer the same producer's next entry. Throws `invalidPosition` or
   * `invalidArgument` for a value outside its range.
   *
   * Offer the entries and parts of one producer in order. An entry that was overtaken counts as a duplicate, and is lost.
   */
  offer(
    producer: string,
    { position, previous, lowestHash = 0, completeTo, incomplete, sourceRange, checksum }: Offer,
  ): OfferAnswer {
    if (typeof producer !== 'string') {
      throw new IsthmusError('invalidArgument', `producer is ${show(producer)}: must be a text, as from producerKey`);
    }
    checkPosition(position);
    if (previous !== undefined) checkPosition(previous);
    if (completeTo !== undefined && completeTo !== null) checkPosition(completeTo);
    if (incomplete !== undefined) checkIncomplete(incomplete, completeTo);
    checkInteger('lowestHash', lowestHash, 0, RING_END);
    if (sourceRange !== undefined) checkRange(sourceRange, 'sourceRange', 'invalidArgument');
    if (checksum !== undefined) checkInteger('checksum', checksum, 0, 2 ** 32 - 1);
    const known = this.producers.get(producer);
    const watermark = known?.watermark;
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
    const floors = known?.floors && floorsAfter(known.floors, position);
    const state: ProducerState = {
      watermark: position,
      floors,
      incomplete: incomplete?.slice(),
      completeTo,
      sourceRange,
      checksum,
    };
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
    if (state?.watermark === undefined || state.completeTo === null) return undefined;
    const { watermark, completeTo } = state;
    return completeTo !== undefined && comparePositions(completeTo, watermark) < 0 ? completeTo : watermark;
  }

  /** The checksum of the source entry at the position `handedOn`; undefined if it is unknown. */
  checksum(producer: string): number | undefined {
    const state = this.producers.get(producer);
    return this.handedOn(producer) === state?.watermark ? state?.checksum : undefined;
  }

  /**
   * What the segments before this one have stored of a producer after its watermark. The window does not see keys, so `offer`
   * accepts those messages: the sender must leave them out. A floor goes when the watermark reaches it.
   */
  floors(producer: string): readonly DedupFloor[] {
    return this.producers.get(producer)?.floors ?? [];
  }

  /**
   * Removes all that the window knows of a producer, and returns false if it knew nothing. An entry that the producer repeats
   * afterwards is stored again.
   */
  forget(producer: string): boolean {
    return this.producers.delete(producer);
  }

  /** Returns the dedup state as plain JSON, for all producers or only for the given one. It has only committed offers. */
  snapshot(producer?: string): DedupSnapshot {
    if (producer === undefined) return snapshotOf(this.producers);
    const state = this.producers.get(producer);
    return snapshotOf(state === undefined ? [] : [[producer, state]]);
  }

  /**
   * Restores the dedup state from a snapshot. Throws `invalidPosition`, `invalidShape` or `invalidArgument` if it is invalid, and
   * `invalidState` for a malformed list, or if a later version of isthmus wrote it.
   */
  static restore(snapshot: unknown): DedupWindow {
    const {
      version,
      producers,
      completeTo = {},
      sourceRanges = {},
      checksums = {},
      incomplete = {},
      floors = {},
    } = (snapshot ?? {}) as Partial<DedupSnapshot>;
    checkVersion('a dedup snapshot', version, SNAPSHOT_VERSION);
    if (!isRecord(producers) || ![completeTo, sourceRanges, checksums, incomplete, floors].every(isRecord)) {
      throw new IsthmusError(
        'invalidArgument',
        `dedup snapshot ${show(snapshot)}: expected an object with \`producers\``,
      );
    }
    const window = new DedupWindow();
    // Only `sourceRanges` has the producers with and without a watermark in one order.
    const ordered = Object.keys(floors).length > 0 ? Object.keys(sourceRanges) : [];
    for (const producer of new Set([...ordered, ...Object.keys(producers), ...Object.keys(floors)])) {
      const of = <T>(member: Readonly<Record<string, T>>) =>
        Object.hasOwn(member, producer) ? member[producer] : undefined;
      const hasWatermark = Object.hasOwn(producers, producer);
      const inherited = of(floors);
      if (!hasWatermark && inherited === undefined) continue;
      const before = of(completeTo);
      const firsts = of(incomplete);
      const range = of(sourceRanges);
      const sum = of(checksums);
      window.producers.set(producer, {
        watermark: hasWatermark ? parseSourcePosition(producers[producer] as string) : undefined,
        floors: inherited === undefined ? undefined : parseFloors(inherited),
        incomplete: firsts === undefined ? undefined : parseIncomplete(firsts),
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
   * the hash range of its source segment, are considered. What a parent has stored after that watermark becomes a floor.
   * Throws `invalidArgument` for a range outside 0..0xFFFF.
   */
  static inherit(parents: readonly ParentWindow[]): DedupWindow {
    for (const { range } of parents) checkRange(range, 'the range of a parent', 'invalidArgument');
    const child = new DedupWindow();
    const producers = new Set(parents.flatMap(({ window }) => [...window.producers.keys()]));
    // Parents overlap if they are partitions of a classic topic. Their ranges do not say which keys they have.
    const keyed = parents.filter((one, i) => parents.every(({ range }, j) => i === j || !overlaps(one.range, range)));
    for (const producer of producers) {
      const states = parents.flatMap(({ window }) => window.producers.get(producer) ?? []);
      const known = states.filter(({ watermark }) => watermark !== undefined);
      const sourceRange = commonRange(known.length > 0 ? known : states);
      const source = sourceRange ?? FULL_RANGE;
      const touched = parents.filter(
        ({ window, range }) => window.watermark(producer) !== undefined || overlaps(source, range),
      );
      const watermark = lowestPosition(touched.map(({ window }) => window.handedOn(producer)));
      const checksum = touched.find(({ window }) => window.handedOn(producer) === watermark)?.window.checksum(producer);
      const all = keyed.flatMap(({ window, range }) => window.floorsHandedOn(producer, range));
      const floors = floorsAfter(distinctFloors(all), watermark);
      if ((watermark ?? floors) !== undefined)
        child.producers.set(producer, { watermark, floors, sourceRange, checksum });
    }
    return child;
  }

  /** All that this segment, which has the given range, and the segments before it have stored of a producer. */
  private floorsHandedOn(producer: string, range: HashRange): readonly DedupFloor[] {
    const inherited = this.floors(producer).filter((floor) => overlaps(floor.range, range));
    const state = this.producers.get(producer);
    const incomplete = state?.incomplete;
    const watermark = incomplete ? state.watermark : this.handedOn(producer);
    if (watermark === undefined) return inherited;
    const checksum = incomplete ? state.checksum : this.checksum(producer);
    return [
      ...inherited,
      { range, watermark, ...(incomplete && { incomplete }), ...(checksum !== undefined && { checksum }) },
    ];
  }
}

/**
 * Returns the initial dedup state of a segment created by a layout change. `windowOf` looks up the dedup state of a parent
 * segment. If a parent's state is missing, the new segment may store duplicates, but loses no message.
 *
 * @example
 * ```ts
 * const snapshot = inheritedWindow(segment.parentIds, layout, (parentId) => windows.get(parentId)).snapshot();
 * ```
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

function checkIncomplete(incomplete: readonly SourcePosition[], completeTo: Offer['completeTo']): void {
  if (!Array.isArray(incomplete) || incomplete.length === 0 || completeTo === undefined) {
    const rule = 'must be a list of at least one position, and needs `completeTo`';
    throw new IsthmusError('invalidArgument', `incomplete is ${show(incomplete)}: ${rule}`);
  }
  for (const first of incomplete) checkPosition(first);
}

function snapshotOf(states: Iterable<readonly [string, ProducerState]>): DedupSnapshot {
  const producers: [string, string][] = [];
  const befores: [string, string | null][] = [];
  const firsts: [string, string[]][] = [];
  const inherited: [string, unknown][] = [];
  const ranges: [string, HashRange][] = [];
  const sums: [string, number][] = [];
  for (const [producer, { watermark, floors, completeTo, incomplete, sourceRange, checksum }] of states) {
    if (checksum !== undefined) sums.push([producer, checksum]);
    if (floors !== undefined) inherited.push([producer, formatFloors(floors)]);
    if (incomplete !== undefined) firsts.push([producer, incomplete.map(formatSourcePosition)]);
    if (watermark !== undefined) producers.push([producer, formatSourcePosition(watermark)]);
    if (completeTo !== undefined) befores.push([producer, completeTo && formatSourcePosition(completeTo)]);
    if (sourceRange !== undefined) ranges.push([producer, sourceRange]);
  }
  return {
    producers: Object.fromEntries(producers),
    ...(befores.length === 0 ? {} : { completeTo: Object.fromEntries(befores) }),
    ...(ranges.length === 0 ? {} : { sourceRanges: Object.fromEntries(ranges) }),
    ...(sums.length === 0 ? {} : { checksums: Object.fromEntries(sums) }),
    ...(firsts.length === 0 ? {} : { incomplete: Object.fromEntries(firsts) }),
    ...(inherited.length === 0 ? {} : { floors: Object.fromEntries(inherited) }),
  };
}

function commonRange([first, ...others]: readonly ProducerState[]): HashRange | undefined {
  const range = first?.sourceRange;
  if (range === undefined) return undefined;
  return others.every(({ sourceRange }) => sourceRange && equalRanges(sourceRange, range)) ? range : undefined;
}
