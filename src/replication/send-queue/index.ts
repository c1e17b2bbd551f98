/**
 * Replicates a topic in any format: a ready loop, the decisions of its receiver, and the send queue on which the loop is built.
 *
 * A broker gives its format, its store and its transport to `replicateTopic`. The destination answers with `describeSegments`,
 * `copiesBySegment` and `admitCopies`, and calls `inheritedWindows` when it replaces segments. Each message is then stored once and in
 * the order of its key, also through a failover of either store.
 *
 * A `SendQueue` serves a loop of your own. It holds the unconfirmed batches of one source segment, and joins the fit checks, the
 * re-batcher and the dedup keys. It has no clock, retry or I/O. It stops at a gap, but heals no restore or failover.
 *
 * {@includeCode ../../../examples/modules/send-queue.ts}
 *
 * @packageDocumentation
 */
export type { DedupSnapshot, Offer, OfferJson, SourcePosition } from '../../modules/dedup-keys/index.js';
export { IsthmusError, type IsthmusErrorCode, type IsthmusErrorOptions } from '../../modules/errors.js';
export type { Stamp } from '../../modules/fit-checks/index.js';
export type { Layout, Segment } from '../../modules/layout/index.js';
export type { IsTooLarge, MessageHashes } from '../../modules/re-batcher/index.js';
export { bucketHash, type HashRange, hashKey, segmentHash } from '../../modules/ring/index.js';
export type { Wait } from '../../modules/tasks/index.js';
export type {
  BatchFormat,
  GrantListener,
  RebatchBudget,
  RebatchCost,
  ReplicateTopicOptions,
  ReplicationDestination,
  ReplicationSource,
  RetainedBatches,
  StoredBatch,
  StoredProgress,
} from './loop/ports.js';
export { replicateTopic } from './loop/replicate-topic.js';
export type {
  PathCounts,
  ReplicatedSegment,
  ReplicationReport,
  ReplicationReportListener,
  ReplicationStatus,
  TopicReplication,
} from './loop/status.js';
export { nextPosition } from './next-position.js';
export { SendQueue } from './queue.js';
export {
  admitCopies,
  type CheckedCopy,
  type CopiesAdmission,
  copiesBySegment,
  type ReceivingSegment,
  type SegmentCopies,
} from './receiver/admit-copies.js';
export { describeSegments, type ReadWindow } from './receiver/describe-segments.js';
export { inheritedWindows } from './receiver/inherited-windows.js';
export type {
  CopyAnswer,
  CopyRequest,
  DescribedSegment,
  DescribedSource,
  DescribeRequest,
  RequestedCopy,
  SegmentResponse,
  StoredWindow,
} from './receiver/messages.js';
export type {
  CopyToSend,
  DecodeBatch,
  DestinationSegment,
  ParentQueue,
  PartCopy,
  QueuedBatch,
  QueuedSegment,
  SendQueueOptions,
  VerbatimCopy,
} from './types.js';
