/** The two requests of `replicateTopic`, and their responses. All values are JSON, apart from the batches. */
import type { DedupSnapshot, OfferJson } from '../../../modules/dedup-keys/index.js';
import type { HashRange } from '../../../modules/ring/index.js';

/** A source segment whose windows a sender wants to see. */
export interface DescribedSource {
  /** The producer key of the source segment. */
  readonly producer: string;
  readonly range: HashRange;
  /** The key is that of a life, and the destination has confirmed copies under it that an earlier response has lacked. @internal */
  readonly wasConfirmed?: true;
}

/** Asks for the active segments of the destination. Pass it to `describeSegments`. */
export interface DescribeRequest {
  /** The cluster that the sender means to reach. */
  readonly cluster: string;
  readonly sources: readonly DescribedSource[];
}

/** The dedup window of one segment of the destination, for one source segment. Store one for each segment and producer key. */
export interface StoredWindow {
  readonly segmentId: number;
  readonly producer: string;
  readonly snapshot: DedupSnapshot;
}

/** An active segment of the destination, with its windows for the sources of a `DescribeRequest`. Outside those sources, it can stand for several segments. */
export interface DescribedSegment {
  readonly segmentId: number;
  readonly createdAtMs: number;
  readonly range: HashRange;
  readonly entryBucketSplits: readonly number[];
  readonly windows: readonly StoredWindow[];
}

/** A whole batch or a part of a batch, on its way to one segment of the destination. */
export interface RequestedCopy<Data> {
  readonly segmentId: number;
  /** The creation time of that segment. After a restore, its id can belong to another segment. */
  readonly createdAtMs: number;
  readonly offer: OfferJson;
  /** The batch in your format. */
  readonly data: Data;
}

/** The next copies of one source segment. Pass it to `copiesBySegment`. */
export interface CopyRequest<Data> {
  /** The producer key of the source segment. */
  readonly producer: string;
  readonly copies: readonly RequestedCopy<Data>[];
}

/** Only `stored` and `duplicate` confirm a copy. After any other answer, the sender asks for the segments, and plans again. */
export type CopyAnswer = 'stored' | 'duplicate' | 'sealed' | 'gap' | 'partial';

/** The answers of one segment, in the order of its copies. The response to a `CopyRequest` has one for each element of `copiesBySegment`. */
export interface SegmentResponse {
  readonly segmentId: number;
  readonly answers: readonly CopyAnswer[];
}
