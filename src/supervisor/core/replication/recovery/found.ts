/**
 * Remembers which source entries the remote already has, to avoid resending them. This is known from watermarks, and
 * from copies found on the remote. Unlike a watermark, a copy does not prove that
 * earlier entries are stored too.
 */

import { type DedupFloor, hasWholeMessage } from '../../../../modules/dedup-keys/internal.js';
import {
  comparePositions,
  type Entry,
  entryKey,
  isSameEntry,
  PARTITION_PROPERTY,
  parseEntry,
  parseSourcePosition,
  type SourcePosition,
} from '../../../../modules/entry/index.js';
import { parseResidue, type Rectangle, type SourceSegment } from '../../../../modules/fit-checks/internal.js';
import { isLegacy, type Segment } from '../../../../modules/layout/index.js';
import { covers, coverTogether, FULL_RANGE, type HashRange, RING_END } from '../../../../modules/ring/index.js';
import type { StoredEntry } from '../remote-values.js';
import { type Decoding, fingerprintOf, messageFingerprints } from './fingerprint.js';

/** An entry of the remote that a replicator has copied from the source, completely or in part. */
export interface FoundCopy {
  /** The position of the source entry from which the copy was made. */
  readonly position: SourcePosition;
  /** The position of the copy itself in its remote segment. */
  readonly at: SourcePosition;
  /** The publish timestamp at the source. It distinguishes entries when a rebuilt source cluster reuses positions. */
  readonly publishTimeMs: number;
  /**
   * A checksum of the content; for a part, of its first message. It distinguishes entries of different source segments that have
   * the same position and timestamp. Absent if it is unknown.
   */
  readonly fingerprint?: number;
  /** Says which messages of the source entry the copy contains. Undefined if it contains all. */
  readonly rectangle?: Rectangle;
  /** Present if the copy is a chunk of a large message. */
  readonly chunk?: { readonly uuid: string; readonly chunkId: number; readonly numChunks: number };
}

/** The position of the source entry from which an entry was copied; undefined if it was not copied from `sourceCluster`. */
export function originalPositionOf({ metadata }: Entry, sourceCluster: string): SourcePosition | undefined {
  const { replicatedFrom, markerType, sourcePosition } = metadata;
  if (replicatedFrom !== sourceCluster || markerType !== undefined || sourcePosition === undefined) return undefined;
  return parseSourcePosition(sourcePosition);
}

/**
 * The source entry from which a remote entry was copied; undefined if it is unreadable or from another cluster. With `decoding`,
 * the result has a fingerprint.
 */
export function readCopy(
  stored: StoredEntry,
  segment: Segment,
  sourceCluster: string,
  decoding?: Decoding,
): FoundCopy | undefined {
  try {
    const entry = parseEntry(stored.bytes);
    const source = originalPositionOf(entry, sourceCluster);
    if (source === undefined) return undefined;
    const { ledgerId, entryId, part } = source;
    const { chunk, publishTimeMs, stamp } = entry.metadata;
    const fingerprint =
      decoding && (part === undefined ? fingerprintOf(entry, decoding) : messageFingerprints(entry, decoding)[0]);
    const known = fingerprint === undefined ? {} : { fingerprint };
    const copy = { position: { ledgerId, entryId }, at: stored.position, publishTimeMs, ...known };
    if (chunk !== undefined) {
      const { uuid, chunkId, numChunks } = chunk;
      return { ...copy, chunk: { uuid, chunkId, numChunks } };
    }
    if (part === undefined) return copy;
    // Without a part's bucket hash range and segment hash range, we cannot tell which messages of the original batch it contains.
    // Treat such a part as not replicated: resending may cause duplicates, but no loss.
    if (stamp === undefined) return undefined;
    const rectangle = { range: segment.range, buckets: { start: stamp.min, end: stamp.max } };
    if (!isLegacy(segment)) return { ...copy, rectangle };
    const residue = parseResidue(
      entry.metadata.properties.findLast(([name]) => name === PARTITION_PROPERTY)?.[1] ?? '',
    );
    return residue && { ...copy, rectangle: { ...rectangle, residue } };
  } catch {
    return undefined;
  }
}

/** True if a copy was made from this entry of the source, and not from another one with the same position. */
export function isCopyOf(copy: FoundCopy, { position, bytes }: StoredEntry, decoding: Decoding): boolean {
  try {
    return isSameEntry(copy.position, position) && hasContentOf(copy, parseEntry(bytes), decoding);
  } catch {
    return false;
  }
}

function hasContentOf({ publishTimeMs, fingerprint, rectangle }: FoundCopy, entry: Entry, decoding: Decoding): boolean {
  if (publishTimeMs !== entry.metadata.publishTimeMs || fingerprint === undefined) return false;
  return (rectangle ? messageFingerprints(entry, decoding) : [fingerprintOf(entry, decoding)]).includes(fingerprint);
}

/** Filters the copies found in a sealed remote segment: drops the chunks of incomplete messages. */
export function completeCopies(copies: readonly FoundCopy[]): readonly FoundCopy[] {
  const open = new Map<string, FoundCopy[]>();
  const complete = new Set<FoundCopy>();
  for (const copy of copies) {
    if (copy.chunk === undefined) continue;
    const { uuid, chunkId, numChunks } = copy.chunk;
    // A producer that starts again uses its uuids again.
    const chunks = [...((chunkId > 0 && open.get(uuid)) || []), copy];
    open.set(uuid, chunks);
    if (new Set(chunks.map(({ chunk }) => chunk?.chunkId)).size < numChunks) continue;
    open.delete(uuid);
    for (const one of chunks) complete.add(one);
  }
  return copies.filter((copy) => copy.chunk === undefined || complete.has(copy));
}

interface SourceEntry extends Pick<FoundCopy, 'position' | 'publishTimeMs'> {
  /** Without the content, fingerprints are not compared. */
  readonly content?: { readonly entry: Entry; readonly decoding: Decoding };
}

interface PlacedCopy extends FoundCopy {
  readonly segmentId: number;
}

interface Floor extends DedupFloor {
  /** False for the watermark of a segment, which does not say which chunked messages are incomplete. */
  readonly knowsChunks: boolean;
}

const ALL_BUCKETS: HashRange = FULL_RANGE;

export class KnownCopies {
  private floors: Floor[] = [];
  private readonly copies = new Map<string, PlacedCopy[]>();
  /** The keys of `copies` that have a chunk, so that sealing a segment need not go through all copies. */
  private readonly chunkKeys = new Set<string>();

  /** Records a remote segment's watermark, which applies only to keys in the given hash range. */
  addWatermark(range: HashRange, watermark: SourcePosition): void {
    this.floors.push({ range, watermark, knowsChunks: false });
  }

  addFloor(floor: DedupFloor): void {
    this.floors.push({ ...floor, knowsChunks: true });
  }

  /** The keys for which an earlier remote segment has a chunk, and all other chunks of the message that begins at `first`. */
  withWholeMessage(first: SourcePosition, chunk: SourcePosition): readonly Rectangle[] {
    return this.floors
      .filter(
        (floor) => floor.knowsChunks && hasWholeMessage(floor, first) && comparePositions(chunk, floor.watermark) <= 0,
      )
      .map(({ range }) => ({ range, buckets: ALL_BUCKETS }));
  }

  addCopies(copies: readonly FoundCopy[], segmentId: number): void {
    for (const copy of copies) {
      const key = entryKey(copy.position);
      const list = this.copies.get(key);
      const placed = { ...copy, segmentId };
      if (list === undefined) this.copies.set(key, [placed]);
      else list.push(placed);
      if (copy.chunk !== undefined) this.chunkKeys.add(key);
    }
  }

  /**
   * Forgets the chunks found in a remote segment, and returns true if there were any. Call this when the segment is sealed,
   * because its incomplete chunked messages must be resent in full.
   */
  forgetChunks(segmentId: number): boolean {
    let hadAny = false;
    for (const key of this.chunkKeys) {
      const list = this.copies.get(key) ?? [];
      const rest = list.filter((copy) => copy.chunk === undefined || copy.segmentId !== segmentId);
      if (rest.length === list.length) continue;
      hadAny = true;
      if (rest.length === 0) this.copies.delete(key);
      else this.copies.set(key, rest);
    }
    return hadAny;
  }

  get isEmpty(): boolean {
    return this.floors.length === 0 && this.copies.size === 0;
  }

  /** Returns which messages of a source entry the remote already has: all, or those in the returned hash ranges. */
  of(entry: SourceEntry, source: SourceSegment): 'all' | readonly Rectangle[] {
    const { position } = entry;
    const copies = this.copiesOf(entry);
    if (copies?.some(({ rectangle, chunk }) => rectangle === undefined && chunk === undefined)) return 'all';
    const rectangles: Rectangle[] = [];
    for (const { rectangle } of copies ?? []) if (rectangle !== undefined) rectangles.push(rectangle);
    for (const { range, watermark } of this.floors) {
      const { ledgerId, entryId, part = RING_END } = watermark;
      const order = comparePositions(position, { ledgerId, entryId });
      if (order < 0) rectangles.push({ range, buckets: ALL_BUCKETS });
      else if (order === 0) rectangles.push({ range, buckets: { start: 0, end: part } });
    }
    const whole = rectangles.flatMap(({ range, buckets, residue }) =>
      !residue && covers(buckets, ALL_BUCKETS) ? range : [],
    );
    // In a partition of a classic topic, keys can have any hash.
    return coverTogether(whole, source.legacy ? FULL_RANGE : source.range) ? 'all' : rectangles;
  }

  /** True if this chunk was found on the remote. Chunks of incomplete messages in sealed segments are excluded. */
  hasChunk(entry: SourceEntry): boolean {
    return this.copiesOf(entry)?.some(({ chunk }) => chunk !== undefined) ?? false;
  }

  chunkUuidOf(entry: SourceEntry): string | undefined {
    return this.copiesOf(entry)?.findLast(({ chunk }) => chunk !== undefined)?.chunk?.uuid;
  }

  private copiesOf({ position, publishTimeMs, content }: SourceEntry): readonly PlacedCopy[] | undefined {
    if (this.copies.size === 0) return undefined;
    let messages: readonly number[] | undefined;
    return this.copies.get(entryKey(position))?.filter(({ fingerprint, rectangle, ...copy }) => {
      if (copy.publishTimeMs !== publishTimeMs) return false;
      if (fingerprint === undefined || content === undefined) return true;
      if (rectangle === undefined) return fingerprint === fingerprintOf(content.entry, content.decoding);
      messages ??= messageFingerprints(content.entry, content.decoding);
      return messages.includes(fingerprint);
    });
  }

  get hasCopies(): boolean {
    return this.copies.size > 0;
  }

  /** Forgets the copies of a source entry. Call this when the cursor has passed it. */
  passed(position: SourcePosition): void {
    this.copies.delete(entryKey(position));
  }

  /** Discards the remote segments' watermarks that the cursor has reached, because they cover only settled entries. */
  settledTo(position: SourcePosition): void {
    if (this.floors.length === 0) return;
    this.floors = this.floors.filter(({ watermark }) => comparePositions(watermark, position) > 0);
  }

  /** Clears the cache of copies read back from the remote. Call this once all entries sent by previous processes are settled. */
  forgetCopies(): void {
    this.copies.clear();
    this.chunkKeys.clear();
  }
}
