/** Finds the remote segment for a message. To do this fast, prepares tables once for each layout. */
import { type BatchTable, type Entry, Inner } from '../entry/index.js';
import { checkFunction, IsthmusError, show } from '../errors.js';
import { type Cell, isFixedPartition, isLegacy, type Segment } from '../layout/index.js';
import {
  bucketIndex,
  checkRange,
  classicPartition,
  covers,
  type HashRange,
  hashedKey,
  isBoundaryList,
  isRange,
  type PartitionHash,
  parseBoundaries,
  RING_END,
  type SegmentHash,
  withSegmentHash,
} from '../ring/index.js';
import type { Partitioner } from './partitions.js';

/** The part of a remote topic's layout that is needed to select segments for messages. */
export interface RemoteLayout {
  /** The name of the remote cluster, as producers use it to limit replication to some clusters. */
  readonly cluster: string;
  readonly epoch: number;
  /** The segments that accept messages. They cover all hashes exactly once, unless they are partitions of a classic topic. */
  readonly active: readonly Segment[];
  /** Only for the classic destination of a move, see `partitionerOf`. Without it, partitions are chosen with `murmur3`. */
  readonly partitioner?: Partitioner | undefined;
}

/**
 * The least that routing must know of a remote topic. Lookup tables are built once for each such object, so keep it while the
 * layout stays, and make a new one when the layout changes.
 */
export interface RemoteSegments {
  /** The name of the remote cluster. */
  readonly cluster: string;
  /** The segments that accept messages, in any order. They cover all hashes exactly once. */
  readonly active: readonly (Cell & { readonly segmentId: number })[];
}

/** The segment in which an entry is stored on its source cluster. */
export interface SourceSegment {
  readonly segmentId: number;
  readonly range: HashRange;
  /** True for a partition of a classic topic. The keys of its messages can have any hash. */
  readonly legacy: boolean;
  /** Default: the high half of the key's MurmurHash3. */
  readonly segmentHash?: SegmentHash | undefined;
}

/** A source segment of which only the range is known. Routing reads the id only for a classic topic. */
export function sourceOfRange(range: HashRange): SourceSegment {
  checkRange(range, 'the source range', 'invalidArgument');
  return { segmentId: 0, range, legacy: false };
}

export function checkSource(source: SourceSegment): void {
  checkRange(source?.range, 'the source range', 'invalidArgument');
  if (source.segmentHash !== undefined) checkFunction('segmentHash of the source', source.segmentHash);
}

type Hashing = Pick<SourceSegment, 'segmentHash'>;

/** The hash of the partition key in the metadata of an entry, or -1 if there is none. */
export function entryKeyHash({ metadata }: Entry, { segmentHash }: Hashing): number {
  const key = segmentHash && metadata.partitionKeyBytes;
  return segmentHash && key
    ? withSegmentHash(metadata.keyHash, hashedKey(key, segmentHash, metadata), segmentHash)
    : metadata.keyHash;
}

/** The hash of the partition key of a message in a batch, or -1 if there is none. */
export function messageKeyHash(table: BatchTable, index: number, { segmentHash }: Hashing): number {
  const hash = table.keyHash(index);
  if (segmentHash === undefined || hash < 0) return hash;
  const key = table.bytes.subarray(table.keyStart[index], table.keyEnd[index]);
  const partitionKeyB64 = table.flag(index, Inner.partitionKeyB64);
  return withSegmentHash(hash, hashedKey(key, segmentHash, { partitionKeyB64 }), segmentHash);
}

interface BuiltFrom extends HashRange {
  readonly index: number;
  readonly splitCount: number;
}

/** Precomputed lookup tables that map a message to its remote segment. Valid for one layout of the remote. */
export class Routes {
  /** The segments that accept messages, in the order of their ranges, or of their ids for a partitioned topic. */
  readonly segments: readonly Segment[];
  /** True for a partitioned classic topic: the hash of a key modulo the number of partitions selects the partition. */
  readonly classic: boolean;
  /** True for the partitions of `createLayout`: the segment hash takes the place of that hash. @internal */
  readonly isFixed: boolean;
  /** The hash that chooses the partition of a classic topic. @internal */
  readonly hash: PartitionHash;
  private readonly partitioner: Partitioner | undefined;
  /** For each segment, the index of its first bucket in a flat list of all buckets of the topic. */
  readonly firstCell: Int32Array;
  /** A scratch array with one element per bucket. It must be all zeros before and after each use. */
  readonly scratch: Int32Array;
  /** The start hash of every segment except the first. */
  private readonly innerStarts: readonly number[];
  /** The list from which the tables were built. @internal */
  readonly active: RemoteSegments['active'];
  /** For each of `segments`: its index in `active`, and the values on which the tables depend. */
  private readonly built: readonly BuiltFrom[];
  private readonly covering = new Map<number, number>();

  /** Throws `invalidLayout` unless the segments cover all hashes exactly once, or are all partitions of a classic topic. */
  constructor(given: RemoteLayout | RemoteSegments) {
    // Of a segment, routing needs only the members that `RemoteSegments` has.
    const remote = given as RemoteLayout;
    checkSegments(remote);
    this.active = remote.active;
    const legacy = remote.active.filter(isLegacy).length;
    if (remote.active.length === 0 || (legacy !== 0 && legacy !== remote.active.length)) {
      refuse(remote, 'has no active segment, or legacy ones beside others');
    }
    this.classic = legacy > 1;
    this.isFixed = remote.active.some(isFixedPartition);
    this.partitioner = legacy > 0 && !this.isFixed ? remote.partitioner : undefined;
    this.hash = this.partitioner === 'sourcePartition' ? 'murmur3' : (this.partitioner ?? 'murmur3');
    this.segments = [...remote.active].sort((a, b) =>
      legacy > 0 ? a.segmentId - b.segmentId : a.range.start - b.range.start,
    );
    this.innerStarts = this.segments.slice(1).map(({ range }) => range.start);
    this.firstCell = new Int32Array(this.segments.length);
    let next = 0;
    let cells = 0;
    for (const [i, { range, entryBucketSplits }] of this.segments.entries()) {
      if (legacy === 0 && range.start !== next) refuse(remote, `has a gap or an overlap at ${range.start}`);
      next = range.end + 1;
      this.firstCell[i] = cells;
      cells += entryBucketSplits.length + 1;
    }
    if (legacy === 0 && next !== RING_END + 1) refuse(remote, `ends at ${next - 1}: it must cover 0..65535`);
    checkIds(remote);
    this.scratch = new Int32Array(cells);
    const indexes = new Map(remote.active.map((segment, index) => [segment, index]));
    this.built = this.segments.map((segment) => ({
      index: indexes.get(segment) as number,
      start: segment.range.start,
      end: segment.range.end,
      splitCount: segment.entryBucketSplits.length,
    }));
  }

  /** False if the host has changed its list, or a segment that has one of the segment hashes `from` to `to`. @internal */
  isCurrent(active: RemoteSegments['active'], from: number, to: number): boolean {
    if (active !== this.active || active.length !== this.segments.length) return false;
    for (let i = this.indexOfHash(from); i < active.length; i++) {
      const { index, start, end, splitCount } = this.built[i] as BuiltFrom;
      const segment = this.segments[i] as Segment;
      if (active[index] !== segment || segment.entryBucketSplits.length !== splitCount) return false;
      if (segment.range.start !== start || segment.range.end !== end) return false;
      if (end >= to) break;
    }
    return true;
  }

  /** The remote segment that gets all messages of a source segment. Undefined if they go to several segments. */
  cover(source: SourceSegment): Segment | undefined {
    return this.segments[this.indexOfCover(source)];
  }

  /** The index of the remote segment that gets all messages of a source segment, or -1 if they go to several segments. */
  indexOfCover({ segmentId, range, legacy }: SourceSegment): number {
    checkRange(range, 'the source range', 'invalidArgument');
    if (this.segments.length === 1) return 0;
    if (this.partitioner === 'sourcePartition') return segmentId % this.segments.length;
    if (this.classic || legacy) return -1;
    const key = range.start * 0x10000 + range.end;
    let index = this.covering.get(key);
    if (index === undefined) {
      index = this.indexOfHash(range.start);
      if (!covers((this.segments[index] as Segment).range, range)) index = -1;
      this.covering.set(key, index);
    }
    return index;
  }

  /**
   * True if each part may have only one key. A classic topic gives a whole batch to the Key_Shared consumer of its first key,
   * and the batches of a scalable topic mix keys. @internal
   */
  separatesKeys({ legacy }: SourceSegment): boolean {
    return this.partitioner !== undefined && !legacy;
  }

  indexOfKey(keyHash: number): number {
    if (!this.classic) return this.indexOfHash(keyHash >>> 16);
    return this.isFixed ? (keyHash >>> 16) % this.segments.length : classicPartition(keyHash, this.segments.length);
  }

  /** Returns the index of the remote segment that receives a source segment's keyless messages. */
  indexOfUnkeyed(source: SourceSegment): number {
    return this.classic ? source.segmentId % this.segments.length : this.indexOfHash(unkeyedPlace(source));
  }

  private indexOfHash(segmentHash: number): number {
    return bucketIndex(this.innerStarts, segmentHash);
  }
}

/**
 * Returns the substitute hash that routes a source segment's messages without a key. It never changes, so they stay in order. It
 * is normally the start of the segment's range. Legacy segments all have the same range, so their hash is derived from the
 * segment id instead, to spread the load over the remote segments.
 */
export function unkeyedPlace({ segmentId, range, legacy }: SourceSegment): number {
  if (!legacy) return range.start;
  let place = 0;
  for (let bit = 0; bit < 16; bit++) place |= ((segmentId >>> bit) & 1) << (15 - bit);
  return place;
}

function checkSegments(remote: RemoteLayout): void {
  if (!Array.isArray(remote?.active)) {
    throw new IsthmusError('invalidLayout', `the remote is ${show(remote)}: must have a list of \`active\` segments`);
  }
  let checked: readonly number[] = [];
  for (const [i, segment] of (remote.active as readonly Segment[]).entries()) {
    if (!isRange(segment?.range)) checkRange(segment?.range, `${nameOf(remote)}: active[${i}].range`, 'invalidLayout');
    const splits = segment.entryBucketSplits;
    if (splits !== checked && !isBoundaryList(splits)) {
      parseBoundaries(splits, `${nameOf(remote)}: active[${i}].entryBucketSplits`, 'invalidLayout');
    }
    checked = splits;
  }
}

function checkIds(remote: RemoteLayout): void {
  const ids = new Set<number>();
  for (const [i, { segmentId }] of remote.active.entries()) {
    if (segmentId === undefined || ids.has(segmentId)) {
      refuse(remote, `has the id ${show(segmentId)} at active[${i}]: each segment needs an id of its own`);
    }
    ids.add(segmentId);
  }
}

function nameOf({ cluster, epoch }: RemoteLayout): string {
  return `the layout of ${show(cluster)}${epoch === undefined ? '' : ` at epoch ${epoch}`}`;
}

function refuse(remote: RemoteLayout, rule: string): never {
  throw new IsthmusError('invalidLayout', `${nameOf(remote)} ${rule}`);
}

const ROUTES = new WeakMap<RemoteSegments, Routes>();

export function routesOf(remote: RemoteLayout | RemoteSegments): Routes {
  return routesAt(remote, 0);
}

/**
 * A host may change its layout object in place. A comparison of all segments would cost more than a fit check, so the
 * caller names the segment hashes on which its result depends.
 */
export function routesAt(remote: RemoteLayout | RemoteSegments, from: number, to = from): Routes {
  let routes = ROUTES.get(remote);
  if (routes === undefined || !routes.isCurrent(remote.active, from, to)) {
    routes = new Routes(remote);
    ROUTES.set(remote, routes);
  }
  return routes;
}
