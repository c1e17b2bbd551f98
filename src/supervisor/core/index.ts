/**
 * The pure logic of isthmus, as functions and state machines: the same inputs give the same outputs. Nothing here uses a
 * clock, random numbers, the network or a disk. The code does not need Node, so it also runs in browsers.
 *
 * Begin with the five modules, which have small entry points of their own: `isthmus/join-lattice`, `isthmus/fit-checks`,
 * `isthmus/re-batcher`, `isthmus/dedup-keys` and `isthmus/merge-rule`. This one has their names too, and the other pure logic
 * of replication. Forwarding is only in `isthmus/forwarding`.
 *
 * @packageDocumentation
 */

export {
  type Acceptance,
  type DedupFloor,
  type DedupSnapshot,
  DedupWindow,
  inheritedWindow,
  type Offer,
  type OfferAnswer,
  producerKey,
  type SegmentIdentity,
} from '../../modules/dedup-keys/internal.js';
export {
  type BrokerEntry,
  type ChunkInfo,
  type Codec,
  type Codecs,
  type CompressionType,
  comparePositions,
  type DecodeLimits,
  type EncryptionKey,
  type Entry,
  type EntryBuffers,
  type EntryMetadata,
  formatSourcePosition,
  joinBuffers,
  type Message,
  type MessageFields,
  parseEntry,
  parseSourcePosition,
  type RestampOptions,
  readEntry,
  restamp,
  type SegmentPlace,
  type SourcePosition,
  type Stamp,
  type WriteEntryOptions,
  writeEntry,
} from '../../modules/entry/index.js';
export {
  IsthmusError,
  type IsthmusErrorCode,
} from '../../modules/errors.js';
export {
  choosePath,
  HashSurvey,
  inspectBatch,
  type MoveOptions,
  type Partitioner,
  type Path,
  type PathOptions,
  partitionerOf,
  type Rectangle,
  type RemoteLayout,
  type RemoteSegments,
  type Residue,
  type SkipReason,
  type SourceSegment,
} from '../../modules/fit-checks/internal.js';
export {
  equalShapes,
  formatShape,
  isAtLeastAsFine,
  joinShapes,
  parseShape,
  type Shape,
  shapeOf,
} from '../../modules/join-lattice/index.js';
export {
  type Cell,
  type CreateLayoutOptions,
  canPrune,
  createLayout,
  formatLayout,
  type Layout,
  type MergeOptions,
  mergeSegments,
  parseLayout,
  pruneSegment,
  type Segment,
  type SplitOptions,
  splitSegment,
} from '../../modules/layout/index.js';
export { siblingBoundaries } from '../../modules/merge-rule/index.js';
export {
  type BucketMarks,
  type Caps,
  type ColdMarks,
  type NextShape,
  type NextShapeInput,
  NO_MARKS,
  nextShape,
  type PeerState,
} from '../../modules/merge-rule/internal.js';
export type { Amount, RateLimitReport, RateLimitSettings } from '../../modules/rate-limit/index.js';
export {
  type Part,
  type PartOptions,
  type RebatchOptions,
  rebatch,
} from '../../modules/re-batcher/internal.js';
export {
  bucketHash,
  type HashRange,
  hashKey,
  type PartitionHash,
  partitionHashOf,
  type SegmentHash,
  segmentHash,
} from '../../modules/ring/index.js';
export {
  type CapMismatch,
  type ControllerOptions,
  type ControllerReport,
  type ControllerStatus,
  type ExchangeErrorCode,
  type ExchangeRequest,
  type ExchangeResult,
  type LocalPolicy,
  type ManualOperation,
  type PeerStatus,
  type PolicyDecision,
  type PolicyView,
  parsePeerState,
  type SegmentLoad,
  type ThresholdSettings,
  thresholdPolicy,
} from '../../replication/convergence/index.js';
export {
  type ApplyShapeOptions,
  applyShape,
  type Operation,
} from '../../replication/layout-changes/index.js';
export {
  type ComparedEntry,
  Comparison,
  type ComparisonCounts,
  type ComparisonOptions,
  type Difference,
  type DifferingSpan,
  type MovedCopy,
} from './comparison/index.js';
export {
  type CursorRecord,
  type DiscardRule,
  type DuplicateCause,
  type Failure,
  type FoundCopy,
  formatCursor,
  type HoldReason,
  type LaneReport,
  type LaneStop,
  type LossNotice,
  laterSession,
  type PassReason,
  parseCursor,
  type Reasoned,
  type Recovery,
  type RemoteFailure,
  type RemoteSupport,
  type RemoteTopicLayout,
  type ReplicatorCounters,
  type SchemaTranslation,
  type SegmentEffect,
  type SegmentEvent,
  type SegmentNotice,
  type SegmentOptions,
  SegmentReplicator,
  type SegmentReplicatorStart,
  type SegmentReport,
  type SegmentWait,
  type Send,
  type SendResult,
  type SourceGap,
  type SourceLoss,
  type StopReason,
  type StoredEntry,
} from './replication/index.js';
export {
  type MissingDirection,
  writeEntries,
} from './routing/index.js';
export type { Acknowledgement, Arrivals, DeliveredEntry, Omission } from './subscriptions/index.js';
export {
  type Creation,
  type CreationChange,
  type CreationCounters,
  type CreationDecision,
  type CreationOptions,
  type CreationOutcome,
  type CreationPhase,
  type CreationPolicy,
  type CreationReason,
  type LookUp,
  type LookUpFailure,
  type OnPartitionMismatch,
  policyFromConfig,
  type Reasoning,
  type ReplicationScope,
} from './topic-creation/index.js';
