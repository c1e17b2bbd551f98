/**
 * The types of a layout: the record that one cluster keeps of a topic's segments. Active segments accept messages; sealed ones do
 * not, and are kept until they are consumed and replicated. Layouts are immutable; an operation returns a new one.
 */
import type { HashRange } from '../ring/index.js';

/** One segment of a layout. Ids and epochs are safe integers. Times are Unix times in milliseconds. */
export interface Segment {
  readonly segmentId: number;
  readonly range: HashRange;
  readonly state: 'active' | 'sealed';
  /** The segments that this one replaced. For a merge, they are in the order given in the merge request, as in Pulsar. */
  readonly parentIds: readonly number[];
  readonly childIds: readonly number[];
  /** The starts of all buckets except the first, ascending in 1..0xFFFF. The buckets of a segment never change. */
  readonly entryBucketSplits: readonly number[];
  readonly createdAtEpoch: number;
  /** The epoch at which the segment was sealed; -1 while it is active, as in Pulsar's record. */
  readonly sealedAtEpoch: number;
  readonly createdAtMs: number;
  /** The time at which the segment was sealed; -1 while it is active. */
  readonly sealedAtMs: number;
  /**
   * The `persistent://` name of the classic topic that the segment came from, or a name that the option `partitions` of
   * `createLayout` has given. Absent for all other segments.
   */
  readonly legacyTopicName?: string;
  /** Fields of the stored record that isthmus does not know. They are written back unchanged. */
  readonly unknownMembers?: Readonly<Record<string, unknown>>;
}

/** The layout of one topic on one cluster. */
export interface Layout {
  /** The number of the layout. Each change raises it by one. */
  readonly epoch: number;
  /** The id of the next new segment. Ids are never reused. */
  readonly nextSegmentId: number;
  readonly segments: ReadonlyMap<number, Segment>;
  /** The active segments, ordered by range. Legacy segments are ordered by id, because their ranges overlap. */
  readonly active: readonly Segment[];
  /** The segment boundaries with which the topic was created. Absent if its initial segment count was a power of two. */
  readonly base?: readonly number[];
  readonly properties: Readonly<Record<string, string>>;
  /** True while Pulsar deletes the topic. */
  readonly deleted: boolean;
  /** Fields of the stored record that isthmus does not know. They are written back unchanged. */
  readonly unknownMembers?: Readonly<Record<string, unknown>>;
}

/** True for a segment of a classic topic. The hashes of its keys can lie outside its range. */
export function isLegacy(segment: Pick<Segment, 'legacyTopicName'>): boolean {
  return segment.legacyTopicName !== undefined && segment.legacyTopicName !== '';
}

const FIXED_PARTITION = 'isthmus://partition/';

/** The `legacyTopicName` that marks a partition of `createLayout`. */
export function fixedPartitionName(index: number): string {
  return `${FIXED_PARTITION}${index}`;
}

/** True for a partition of `createLayout`. It is legacy too, but gets its keys by their segment hash, and not as in Pulsar. */
export function isFixedPartition({ legacyTopicName }: Pick<Segment, 'legacyTopicName'>): boolean {
  return legacyTopicName?.startsWith(FIXED_PARTITION) === true;
}

/** One segment of a shape: its range and its bucket boundaries. */
export interface Cell {
  readonly range: HashRange;
  /** The starts of all buckets except the first, ascending in 1..0xFFFF. */
  readonly entryBucketSplits: readonly number[];
}
