/**
 * First pass of comparing a topic with its copy on another cluster: finds the source entries with missing or duplicated messages.
 * To save memory, it keeps only a message count, a checksum and a time per entry. The second pass, `Examination`, rereads the
 * entries that differ and identifies the affected messages.
 */
import {
  type Codecs,
  type Entry,
  earliest,
  entryKey,
  hasReached,
  isRepaired,
  parseEntry,
  positionBefore,
  type SegmentPlace,
  type SourcePosition,
} from '../../../modules/entry/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import type { PartitionHash, SegmentHash } from '../../../modules/ring/index.js';
import type { StoredEntry } from '../replication/index.js';
import { type Absence, Absences } from './absences.js';
import type { BrokerCopies } from './broker-copies.js';
import type { LedgerStart } from './compared-period.js';
import { type Copy, CopyReader, eachComparedMessage } from './copies.js';
import { CopyOrder } from './copy-order.js';
import { IGNORED, Ledger } from './ledger.js';
import { LeftOut, whyLeftOut } from './left-out.js';
import { Retention } from './retention.js';

/** The two clusters of a `Comparison`, and which messages it expects on the destination. */
export interface ComparisonOptions {
  /** The names of the source cluster and the destination cluster. */
  readonly from: string;
  readonly to: string;
  /** The names under which a producer may list the destination. Default: only the name of its cluster. */
  readonly toNames?: readonly string[] | undefined;
  /** Messages that were published before this time are left out. */
  readonly sinceMs?: number | undefined;
  /** True for a move, which also copies the entries that came from other clusters. */
  readonly isMove?: boolean | undefined;
  /**
   * The hash of a move, as in `MoveOptions`. Without it, a missing message counts as deleted if any partition of the destination
   * can have deleted it.
   */
  readonly partitionHash?: PartitionHash | undefined;
  /** The layout of the source. */
  readonly layout: Pick<Layout, 'segments'>;
  readonly codecs: Codecs;
  /** As in `EntrySource`. */
  readonly segmentHash?: SegmentHash | undefined;
  /** The message TTL of the topic in milliseconds, or 0 if it has none. Older messages may be missing on the destination. */
  readonly ttlMs: number;
  readonly nowMs: number;
  /** The entries that operators have skipped, as `ledger:entry`. */
  readonly skipped: ReadonlySet<string>;
  /** When the source was last found to have gone back in time, in milliseconds since the epoch. @internal */
  readonly wentBackAtMs?: number | undefined;
  /** Present if the brokers copy the entries themselves. No record then says whether the source has gone back. @internal */
  readonly brokerCopies?: BrokerCopies | undefined;
}

/** How many messages a comparison has seen, by its finding for each. */
export interface ComparisonCounts {
  /** Number of source messages of which it is known whether the destination has them. */
  compared: number;
  /** Number of source messages that the destination does not have. */
  missing: number;
  /** Number of source messages whose copy has another content. */
  changed?: number;
  /** Number of extra copies on the destination, usually duplicates. */
  extra: number;
  /** Number of copies that the destination has stored out of order. */
  moved: number;
  /** Number of source entries that differ from their copies, but were not examined: too many differ, or the source has deleted them. */
  unexamined: number;
  /** Number of source messages without a copy that are older than the message TTL. */
  expired: number;
  /** Number of source messages without a copy that operators have skipped. */
  skipped: number;
  /** Number of copies whose original message the source has already deleted. */
  gone: number;
  /** Number of source messages without a copy, if the destination may have deleted that copy. */
  deleted: number;
  /** Number of copies that `isthmus verify` has resent to replace missing ones. */
  sentAgain: number;
}

/** A copy that is stored after the copy of a later message with the same key. */
export interface MovedCopy {
  /** The segment and the position of the entry in the source. */
  readonly segmentId: number;
  readonly position: SourcePosition;
  /** The segment and the position of the copy. */
  readonly copySegmentId: number;
  readonly at: SourcePosition;
}

/** The range of positions in a source segment from the first to the last entry with missing or duplicated copies. */
export interface DifferingSpan {
  readonly segment: Segment;
  readonly first: SourcePosition;
  readonly last: SourcePosition;
}

/** A source entry that a `Comparison` has counted, and whether its copies differ from it. */
export interface ComparedEntry {
  readonly segment: Segment;
  /** A sequence number that orders the entries of all source segments. */
  readonly order: number;
  /** True if a message of the entry is missing on the destination, or is stored there more than once. */
  readonly isDifferent: boolean;
}

interface OpenChunks {
  readonly ids: Set<number>;
  readonly positions: SourcePosition[];
  last?: DifferingSpan;
}

/** Source entries are ordered by `n * LEDGER_ORDER + index`, where n counts ledgers. Must exceed the entries of a ledger. */
const LEDGER_ORDER = 2 ** 32;
/** Maximum number of out-of-order copies that a comparison lists. Further ones are only counted. */
const MAX_MOVED = 1_000;

/** Finds the source entries whose messages are missing or doubled on another cluster. It keeps no payloads. */
export class Comparison {
  /** The copies that were stored out of order, at most 1,000. */
  readonly moved: MovedCopy[] = [];
  readonly counts: ComparisonCounts = {
    compared: 0,
    missing: 0,
    changed: 0,
    extra: 0,
    moved: 0,
    unexamined: 0,
    expired: 0,
    skipped: 0,
    gone: 0,
    deleted: 0,
    sentAgain: 0,
  };
  /** @internal */
  readonly leftOut = new LeftOut();
  /** @internal */
  readonly absences: Absences;
  /** @internal */
  readonly retention: Retention;
  /** The messages that count as `gone` or as `deleted` were published before these times. @internal */
  readonly beforeMs = { gone: 0, deleted: 0 };
  private readonly ledgers = new Map<bigint, Ledger>();
  private newestLedger = -1n;
  /** By source segment. */
  private readonly firstCompared = new Map<number, SourcePosition>();
  private readonly reader: CopyReader;
  /** The chunks of the source messages that are not complete yet, by segment and message. */
  private readonly chunks = new Map<string, OpenChunks>();
  /**
   * For a move: the last chunks of the messages that begin before the compared entries. They cannot be compared, but the cursors
   * have to pass them, because a cut-over must not end before these messages are copied.
   */
  private readonly lastChunks: DifferingSpan[] = [];
  /** The complete messages in chunks, in the order of their last chunks. */
  private readonly chunked: DifferingSpan[] = [];
  private readonly order = new CopyOrder();
  /** The positions of the parts that count as out of order, by the order of their source entry. */
  private readonly movedParts = new Map<number, readonly SourcePosition[]>();

  readonly options: ComparisonOptions;

  constructor(given: ComparisonOptions) {
    const options = { ...given, skipped: new Set(given.skipped), toNames: given.toNames?.slice() };
    this.options = options;
    this.reader = new CopyReader(options.from);
    this.retention = new Retention(options.layout);
    this.absences = new Absences(options, this.retention);
  }

  /** Adds an entry of the source. Add the entries of each segment in stored order, and after those of its ancestors. */
  addEntry(segment: Segment, stored: StoredEntry): void {
    this.addOriginal(segment, stored, false);
  }

  /** Like `addEntry`. With `isCopy`, the bytes are those of the entry's copy, so its content is not compared. @internal */
  addOriginal(segment: Segment, { position, bytes }: StoredEntry, isCopy: boolean): void {
    const ledger = this.ledgerOf(segment, position);
    let entry: Entry;
    try {
      entry = parseEntry(bytes);
    } catch {
      if (this.options.skipped.has(entryKey(position))) this.counts.skipped++;
      else this.leftOut.add({ reason: 'unreadable' }, 1);
      return;
    }
    const { markerType, numMessagesInBatch = 1, chunk } = entry.metadata;
    if (markerType !== undefined) return;
    ledger.firstMs ??= entry.publishedAtMs;
    if (entry.metadata.replicatedFrom === undefined) ledger.firstOwnMs ??= entry.publishedAtMs;
    const cause = isCopy ? undefined : whyLeftOut(entry, this.options);
    if (cause !== undefined) return this.leftOut.add(cause, numMessagesInBatch);
    let count = 0;
    let sum = 0;
    eachComparedMessage(entry, this.options, (checksum) => {
      count++;
      sum += checksum;
    });
    ledger.set(ledger.indexOf(position.entryId), count, sum, entry);
    this.counts.compared += count;
    if (!this.firstCompared.has(segment.segmentId)) this.firstCompared.set(segment.segmentId, position);
    if (chunk === undefined) return;
    const key = `${segment.segmentId} ${chunk.uuid}`;
    const chunks: OpenChunks = this.chunks.get(key) ?? { ids: new Set(), positions: [] };
    chunks.positions.push(position);
    if (chunk.chunkId === chunk.numChunks - 1) chunks.last = { segment, first: position, last: position };
    if (chunks.ids.add(chunk.chunkId).size < chunk.numChunks) this.chunks.set(key, chunks);
    else if (this.chunks.delete(key))
      this.chunked.push({ segment, first: chunks.positions[0] ?? position, last: position });
  }

  private ledgerOf(segment: Segment, position: SourcePosition): Ledger {
    const { ledgerId, entryId } = position;
    let ledger = this.ledgers.get(ledgerId);
    if (ledger === undefined) {
      ledger = new Ledger(segment, ledgerId, entryId, (this.ledgers.size + 1) * LEDGER_ORDER);
      if (this.options.wentBackAtMs !== undefined || this.options.brokerCopies) ledger.times = new Uint32Array(0);
      this.ledgers.set(ledgerId, ledger);
      if (ledgerId > this.newestLedger) this.newestLedger = ledgerId;
    }
    const index = ledger.indexOf(entryId);
    if (ledger.segment.segmentId !== segment.segmentId && (index < 0 || ledger.isCompared(index))) {
      const what = `segments ${ledger.segment.segmentId} and ${segment.segmentId} both have the position ${entryKey(position)}`;
      throw new IsthmusError('invalidState', `${what}: a comparison needs positions that are unique in the topic`);
    }
    return ledger;
  }

  /** @internal */
  ledgerStarts(): readonly LedgerStart[] {
    return Array.from(this.ledgers.values(), (ledger) => {
      const { segment, firstMs, firstOwnMs } = ledger;
      return { segmentId: segment.segmentId, position: ledger.positionAt(0), firstMs, firstOwnMs };
    });
  }

  /** True if the added entries of a source segment have only some chunks of a message. @internal */
  hasOpenChunks({ segmentId }: Segment): boolean {
    for (const key of this.chunks.keys()) if (key.startsWith(`${segmentId} `)) return true;
    return false;
  }

  /** Leaves out the chunks of incomplete messages, because a sealed segment need not keep their copies. @internal */
  endSource(): void {
    for (const { positions, last } of this.chunks.values()) {
      if (last !== undefined && this.options.isMove) this.lastChunks.push(last);
      for (const position of positions) this.ignore(position);
      this.counts.compared -= positions.length;
      this.leftOut.add({ reason: 'incomplete' }, positions.length);
    }
    this.chunks.clear();
  }

  /** The entries that the cursors have to pass: the first and the last compared entry of each ledger, and `lastChunks`. @internal */
  spans(): readonly DifferingSpan[] {
    const compared = [...this.ledgers.values()].flatMap((ledger) => {
      let index = ledger.length - 1;
      while (index >= 0 && !ledger.isCompared(index)) index--;
      return index < 0 ? [] : { segment: ledger.segment, first: ledger.positionAt(0), last: ledger.positionAt(index) };
    });
    return [...compared, ...this.lastChunks];
  }

  /**
   * Leaves out the messages that are not replicated yet, and returns the place before them for each segment that has some. Call
   * this before the first `addCopy`. @internal
   */
  stopAt(cursorOf: (segment: Segment) => SegmentPlace): ReadonlyMap<number, SegmentPlace> {
    const stops = new Map<number, SegmentPlace>();
    const stopOf = (segment: Segment) =>
      stops.has(segment.segmentId) ? stops.get(segment.segmentId) : cursorOf(segment);
    // The copies of chunks count only when all are there.
    for (const { segment, first, last } of this.chunked.toReversed()) {
      const stop = stopOf(segment);
      if (hasReached(stop, first) && !hasReached(stop, last)) stops.set(segment.segmentId, positionBefore(first));
    }
    for (const { segment, last } of this.lastChunks) {
      if (!hasReached(cursorOf(segment), last)) this.leftOut.add({ reason: 'pending' }, 1);
    }
    for (const ledger of this.ledgers.values()) {
      const cursor = stopOf(ledger.segment);
      for (let index = ledger.length - 1; index >= 0 && !hasReached(cursor, ledger.positionAt(index)); index--) {
        if (!ledger.isCompared(index)) continue;
        this.leftOut.add({ reason: 'pending' }, this.drop(ledger, index));
        stops.set(ledger.segment.segmentId, cursor);
      }
    }
    return stops;
  }

  /** Takes the messages of an entry that have no copy out of the comparison, and returns their number. */
  private drop(ledger: Ledger, index: number): number {
    const messages = ledger.missing[index] as number;
    ledger.missing[index] = IGNORED;
    this.counts.compared -= messages;
    return messages;
  }

  /**
   * Adds an entry of the destination, after all entries of the source. Add the entries of each segment in stored order, and
   * after those of its ancestors.
   */
  addCopy(segment: Segment, stored: StoredEntry): void {
    const copies = this.reader.read(segment, stored);
    // A repair sends all chunks of a message that lacks some. Consumers drop the earlier ones, so those are no duplicates.
    const needed =
      copies.length > 1
        ? copies.filter(({ entry, source }) => isRepaired(entry) && this.find(source)?.isDifferent)
        : [];
    for (const copy of needed.length > 0 ? needed : copies) this.count(segment, copy);
  }

  /** False if both source entries are in one ledger, and no entry between them has a copy. @internal */
  mayHaveCopyBetween(first: SourcePosition, last: SourcePosition): boolean {
    const ledger = first.ledgerId === last.ledgerId ? this.ledgers.get(first.ledgerId) : undefined;
    return ledger?.hasCopy.subarray(ledger.indexOf(first.entryId), ledger.indexOf(last.entryId)).includes(1) ?? true;
  }

  /** The position that follows the last entry with a copy in a source ledger. @internal */
  afterLastCopy(ledgerId: bigint): SourcePosition | undefined {
    const ledger = this.ledgers.get(ledgerId);
    return ledger?.positionAt(ledger.hasCopy.lastIndexOf(1) + 1);
  }

  /** The place before a source entry, and before all chunks of the messages that are incomplete there. @internal */
  placeBeforeMessages(segmentId: number, position: SourcePosition): SourcePosition | undefined {
    const later = this.chunked.filter(
      ({ segment, last }) => segment.segmentId === segmentId && hasReached(last, position),
    );
    return positionBefore(later.reduce((start, { first }) => earliest(start, first), position));
  }

  /** True for a copy whose original a restored source has forgotten. Its position now has an entry of another time. @internal */
  isForgotten({ entry: { metadata }, source }: Copy): boolean {
    const { wentBackAtMs = 0, brokerCopies } = this.options;
    const ledger = this.ledgers.get(source.ledgerId);
    if (brokerCopies ? !ledger?.isCompared(ledger.indexOf(source.entryId)) : metadata.publishTimeMs >= wentBackAtMs)
      return false;
    return ledger?.times?.[ledger.indexOf(source.entryId)] !== metadata.publishTimeMs >>> 0;
  }

  private count(segment: Segment, copy: Copy): void {
    const { entry, source, at, isSentAgain } = copy;
    const ledger = this.ledgers.get(source.ledgerId);
    const index = ledger?.indexOf(source.entryId) ?? -1;
    // The source has deleted the original if it has later entries, or if the segment was pruned while it was read.
    const isAfterEnd = ledger?.segment.state === 'sealed' && index >= ledger.length;
    const isForgotten = ledger?.isCompared(index) === true && this.isForgotten(copy);
    const isOlder = entry.publishedAtMs < (this.options.sinceMs ?? 0);
    if (!isOlder && (isForgotten || isAfterEnd || (index < 0 && source.ledgerId <= this.newestLedger))) {
      this.counts.gone += entry.metadata.numMessagesInBatch ?? 1;
      if (!isForgotten) this.beforeMs.gone = Math.max(this.beforeMs.gone, entry.publishedAtMs + 1);
    }
    if (this.options.brokerCopies && !isSentAgain && !ledger?.isCompared(index)) this.addOlder(segment, copy);
    if (isForgotten || ledger === undefined || !ledger.isCompared(index)) return;
    const missing = ledger.missing[index] as number;
    const order = ledger.base + index;
    let left = missing;
    let sum = ledger.sums[index] as number;
    let isMoved = false;
    // Consumers get a chunked message at its last chunk, so other messages may come between its chunks.
    const { chunk } = entry.metadata;
    const hasOrder = chunk === undefined || chunk.chunkId === chunk.numChunks - 1;
    eachComparedMessage(entry, this.options, (checksum, keyHash) => {
      left--;
      sum -= checksum;
      // If all messages of the source entry already have copies, this copy is a duplicate, and its order does not matter.
      if (hasOrder && missing > 0 && this.order.isAfterLater(segment, ledger.segment, keyHash, order)) isMoved = true;
    });
    ledger.missing[index] = left;
    ledger.sums[index] = sum;
    ledger.hasCopy[index] = 1;
    if (left < 0) this.forgetMovedParts(order);
    if (isSentAgain) {
      this.counts.sentAgain += missing - left;
      return;
    }
    this.retention.add(segment, at, { segment: ledger.segment, order });
    if (!isMoved || left < 0) return;
    if (source.part !== undefined) this.movedParts.set(order, [...(this.movedParts.get(order) ?? []), at]);
    this.addMoved({ segmentId: ledger.segment.segmentId, position: source, copySegmentId: segment.segmentId, at });
  }

  /** A partition that keeps a copy from before the compared entries has deleted none of theirs. */
  private addOlder(segment: Segment, { source, at }: Copy): void {
    const first = this.firstCompared.get(segment.segmentId);
    if (!hasReached(source, first)) this.retention.add(segment, at, { segment, order: 0 });
  }

  /** Checks the order of a copy whose original is before all compared entries of the source segment `segmentId`. @internal */
  checkEarlierCopy(segment: Segment, { entry, source: position, at }: Copy, segmentId: number): void {
    const source = this.options.layout.segments.get(segmentId);
    let isMoved = false;
    eachComparedMessage(entry, this.options, (_, keyHash) => {
      isMoved ||= source !== undefined && this.order.isAfterLater(segment, source, keyHash, 0);
    });
    if (isMoved) this.addMoved({ segmentId, position, copySegmentId: segment.segmentId, at });
  }

  private addMoved(copy: MovedCopy): void {
    if (++this.counts.moved <= MAX_MOVED) this.moved.push(copy);
  }

  /** A second copy of a part looks like one that is out of order, until the other parts of its entry have been counted too. */
  private forgetMovedParts(order: number): void {
    for (const at of this.movedParts.get(order) ?? []) {
      this.counts.moved--;
      const listed = this.moved.findIndex((copy) => copy.at === at);
      if (listed >= 0) this.moved.splice(listed, 1);
    }
    this.movedParts.delete(order);
  }

  /**
   * Returns, per source segment, the range of entries with missing, changed or duplicated messages. An entry without any copy is
   * only counted if it has expired or was skipped, or if the destination may have deleted its copies.
   */
  differences(): readonly DifferingSpan[] {
    const spans = new Map<Segment, DifferingSpan>();
    for (const [ledger, index] of this.differing()) {
      const reasons = ledger.hasCopy[index] === 0 ? this.explain(ledger, index) : [];
      const [reason] = reasons;
      if (reason !== undefined && !reasons.includes(undefined)) {
        this.dropAbsent(reason, ledger, index);
        continue;
      }
      const { segment } = ledger;
      const last = ledger.positionAt(index);
      spans.set(segment, { segment, first: spans.get(segment)?.first ?? last, last });
    }
    return [...spans.values()].sort((a, b) => a.segment.segmentId - b.segment.segmentId);
  }

  /** @internal */
  get hasDifferences(): boolean {
    return !this.differing().next().done;
  }

  /** True if a copy that was not found can be among the entries that the destination has deleted. @internal */
  get mayLackDeleted(): boolean {
    for (const [ledger, index] of this.differing())
      if ((ledger.missing[index] as number) > 0 && this.explain(ledger, index).includes('deleted')) return true;
    return false;
  }

  /** True if an entry that differs has copies. Only then does an `Examination` need the entries of the destination. @internal */
  get hasDifferingCopies(): boolean {
    for (const [ledger, index] of this.differing()) if (ledger.hasCopy[index] === 1) return true;
    return false;
  }

  /** Counts the entries that differ and were not examined, because the source has deleted them meanwhile. @internal */
  endExamination(): void {
    for (const [ledger, index] of this.differing()) {
      const reason = (ledger.missing[index] as number) > 0 ? this.explain(ledger, index).find(Boolean) : undefined;
      if (reason === undefined) this.counts.unexamined++;
      else this.dropAbsent(reason, ledger, index);
    }
  }

  private dropAbsent(reason: Absence, ledger: Ledger, index: number): void {
    const endOfSecondMs = (ledger.seconds[index] as number) * 1_000 + 999;
    this.countAbsent(reason, this.drop(ledger, index), endOfSecondMs);
  }

  /** Counts messages without a copy that are not known to be missing. @internal */
  countAbsent(reason: Absence, messages: number, publishedAtMs: number): void {
    if (reason === 'deleted') this.beforeMs.deleted = Math.max(this.beforeMs.deleted, publishedAtMs + 1);
    if (reason === 'unplaced') this.leftOut.add({ reason: 'unreadable', clusters: [this.options.from] }, messages);
    else this.counts[reason === 'audited' ? 'compared' : reason] += messages;
  }

  private *differing(): Generator<readonly [Ledger, number], void, undefined> {
    for (const ledger of this.ledgers.values()) {
      for (let index = 0; index < ledger.length; index++) if (ledger.isDifferent(index)) yield [ledger, index];
    }
  }

  private explain(ledger: Ledger, index: number) {
    const { segment, base, seconds } = ledger;
    const original = { segment, order: base + index, publishedAtMs: (seconds[index] as number) * 1_000 };
    return this.absences.explainEntry(original, ledger.positionAt(index));
  }

  find({ ledgerId, entryId }: SourcePosition): ComparedEntry | undefined {
    const ledger = this.ledgers.get(ledgerId);
    if (ledger === undefined) return undefined;
    const index = ledger.indexOf(entryId);
    return { segment: ledger.segment, order: ledger.base + index, isDifferent: ledger.isDifferent(index) };
  }

  ignore({ ledgerId, entryId }: SourcePosition): void {
    const ledger = this.ledgers.get(ledgerId);
    if (ledger !== undefined) ledger.missing[ledger.indexOf(entryId)] = IGNORED;
  }
}
