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
} from '../modules/dedup-keys/internal.js';
export {
  type BatchMessage,
  type BrokerEntry,
  batchMessage,
  type ChunkInfo,
  type Codec,
  type Codecs,
  type CompressionType,
  comparePositions,
  type DecodeLimits,
  type EncodeBatchOptions,
  type EncodeMessageOptions,
  type EncryptionKey,
  type Entry,
  type EntryBuffers,
  type EntryMetadata,
  encodeBatch,
  encodeMessage,
  formatSourcePosition,
  joinBuffers,
  type Message,
  type MessageFields,
  type OuterFields,
  parseEntry,
  parseSourcePosition,
  type RestampOptions,
  readBatch,
  readEntry,
  restamp,
  type SegmentPlace,
  SOURCE_POSITION_PROPERTY,
  type SourcePosition,
  type Stamp,
  verifyChecksum,
  type WriteEntryOptions,
  writeEntry,
} from '../modules/entry/index.js';
export {
  IsthmusError,
  type IsthmusErrorCode,
} from '../modules/errors.js';
export {
  choosePath,
  coversMessage as isDone,
  HashSurvey,
  inspectBatch,
  type MoveOptions,
  type Partitioner,
  type PartitionHasher,
  type Path,
  type PathOptions,
  partitionerOf,
  type Rectangle,
  type RemoteLayout,
  type RemoteSegments,
  type Residue,
  type SkipReason,
  type SourceSegment,
  skipReason,
} from '../modules/fit-checks/internal.js';
export {
  equalShapes,
  formatShape,
  isAtLeastAsFine,
  joinShapes,
  parseShape,
  type Shape,
  shapeOf,
} from '../modules/join-lattice/index.js';
export {
  type Cell,
  type CreateLayoutOptions,
  createLayout,
  findActiveSegment,
  formatLayout,
  type Layout,
  type MergeOptions,
  mergeSegments,
  parseLayout,
  pruneSegment,
  rebucketSegment,
  rolloverSegments,
  type Segment,
  type SplitOptions,
  splitSegment,
} from '../modules/layout/index.js';
export { siblingBoundaries } from '../modules/merge-rule/index.js';
export {
  type BucketMarks,
  type Caps,
  type ColdMarks,
  isNewer,
  type NextShape,
  type NextShapeInput,
  NO_MARKS,
  nextShape,
  type PeerState,
  PROTOCOL_VERSION,
  type ShapeDifference,
} from '../modules/merge-rule/internal.js';
export {
  type Part,
  type PartOptions,
  type RebatchOptions,
  rebatch,
} from '../modules/re-batcher/internal.js';
export {
  bucketHash,
  bucketIndex,
  bucketRange,
  classicPartition,
  contains,
  covers,
  cutRange,
  equalRanges,
  equalWidthSplits,
  FULL_RANGE,
  formatRange,
  type HashRange,
  hashKey,
  overlaps,
  type PartitionHash,
  parseRange,
  partitionHashOf,
  RING_END,
  type SegmentHash,
  segmentHash,
} from '../modules/ring/index.js';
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
  answerRequests,
  type CapMismatch,
  type ControllerEffect,
  type ControllerEvent,
  type ControllerOptions,
  type ControllerReport,
  type ControllerStart,
  type ControllerState,
  type ControllerStatus,
  type ControllerStep,
  controllerStatus,
  DEFAULT_THRESHOLDS,
  EXCHANGE_ERRORS,
  type ExchangeErrorCode,
  type ExchangeRequest,
  type ExchangeResult,
  type LocalPolicy,
  type ManualOperation,
  type PeerRecord,
  type PeerStatus,
  type PolicyDecision,
  type PolicyView,
  parsePeerState,
  type RefusedTopic,
  type ResolvedControllerOptions,
  readExchangeRequests,
  readExchangeResults,
  type SegmentLoad,
  startController,
  stepController,
  type ThresholdSettings,
  thresholdPolicy,
} from './convergence/index.js';
export {
  type ApplyShapeOptions,
  applyShape,
  type Operation,
} from './layout-changes/index.js';
export {
  type Amount,
  type CursorRecord,
  canPrune,
  DEFAULT_SEGMENT_OPTIONS,
  type Decoding,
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
  RateLimit,
  type RateLimitEffect,
  type RateLimitReport,
  type RateLimitSettings,
  type Reasoned,
  type Recovery,
  type RemoteFailure,
  type RemoteSupport,
  type RemoteTopicLayout,
  type ReplicatorCounters,
  readCopy,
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
  STOP_REASONS,
  type StopReason,
  type StoredEntry,
  UNSENDABLE,
} from './replication/index.js';
export {
  type MissingDirection,
  writeEntries,
} from './routing/index.js';
export {
  type Acknowledgement,
  type Arrivals,
  Cuts,
  type DeliveredEntry,
  type Omission,
} from './subscriptions/index.js';
export {
  CREATION_OUTCOMES,
  CREATION_PHASES,
  CREATION_REASONS,
  type Creation,
  type CreationChange,
  type CreationCounters,
  type CreationDecision,
  type CreationInput,
  type CreationOptions,
  type CreationOutcome,
  type CreationPhase,
  type CreationPolicy,
  type CreationReason,
  decideCreation,
  type LookUp,
  type LookUpFailure,
  ON_PARTITION_MISMATCH,
  type OnPartitionMismatch,
  policyFromConfig,
  type Reasoning,
  type ReplicationScope,
  type TopicShape,
} from './topic-creation/index.js';

// Internal parts that a release exported. They stay for programs that use them, and are left out of the reference.

export {
  /** @deprecated An internal helper. @hidden */
  isSameEntry,
  /** @deprecated An internal helper. @hidden */
  lowestPosition,
} from '../modules/entry/index.js';
export {
  /** @deprecated An internal helper. @hidden */
  checkInteger,
  /** @deprecated An internal helper. @hidden */
  isRecord,
  /** @deprecated An internal helper. @hidden */
  messageOf,
  /** @deprecated An internal helper. @hidden */
  show,
} from '../modules/errors.js';
export {
  /** @deprecated An internal helper. @hidden */
  needsHash,
  /** @deprecated An internal helper. @hidden */
  partitionCountOf,
  /** @deprecated An internal helper. @hidden */
  type Routes,
  /** @deprecated An internal helper. @hidden */
  routesOf,
} from '../modules/fit-checks/internal.js';
export {
  /** @deprecated An internal helper. @hidden */
  boundariesOf,
  /** @deprecated An internal helper. @hidden */
  equalCells,
  /** @deprecated Use `formatShape` of `isthmus/join-lattice`. @hidden */
  shapeText,
} from '../modules/join-lattice/internal.js';
export {
  /** @deprecated An internal helper. @hidden */
  equalWidthCount,
  /** @deprecated An internal helper. @hidden */
  hasShape,
  /** @deprecated An internal helper. @hidden */
  isEqualWidth,
  /** @deprecated An internal helper. @hidden */
  isLegacy,
} from '../modules/layout/index.js';
export {
  /** @deprecated An internal helper. @hidden */
  DEFAULT_BUCKET_LIMIT,
} from '../modules/merge-rule/internal.js';
export {
  /** @deprecated An internal helper. @hidden */
  coverTogether,
  /** @deprecated An internal helper. @hidden */
  equalBoundaries,
  /** @deprecated An internal helper. @hidden */
  hashBytes,
  /** @deprecated An internal helper. @hidden */
  isRingHash,
  /** @deprecated An internal helper. @hidden */
  keyBytes,
  /** @deprecated An internal helper. @hidden */
  midpoint,
  /** @deprecated An internal helper. @hidden */
  parseBoundaries,
  /** @deprecated An internal helper. @hidden */
  unionBoundaries,
} from '../modules/ring/index.js';
export {
  /** @deprecated An internal helper. @hidden */
  eachMessage,
  /** @deprecated An internal helper. @hidden */
  MessageDifferences as Examination,
} from './comparison/index.js';
export {
  /** @deprecated An internal helper. @hidden */
  compareRanges,
  /** @deprecated An internal helper. @hidden */
  effectiveCaps,
  /** @deprecated An internal helper. @hidden */
  heardStates,
  /** @deprecated An internal helper. @hidden */
  isExchangeErrorCode,
  /** @deprecated An internal helper. @hidden */
  joinedBase,
  /** @deprecated An internal helper. @hidden */
  statedShape,
} from './convergence/index.js';
export {
  /** @deprecated An internal helper. @hidden */
  executeOperation,
  /** @deprecated An internal helper. @hidden */
  goalShape,
  /** @deprecated An internal helper. @hidden */
  type OperationPlan,
  /** @deprecated An internal helper. @hidden */
  type PlanOptions,
  /** @deprecated An internal helper. @hidden */
  planOperations,
  /** @deprecated An internal helper. @hidden */
  type Unreachable,
} from './layout-changes/index.js';
export {
  /** @deprecated An internal helper. @hidden */
  type Checkpoints,
  /** @deprecated An internal helper. @hidden */
  checkpointOf,
  /** @deprecated An internal helper. @hidden */
  FAILURES,
  /** @deprecated An internal helper. @hidden */
  type FailureAnswer,
  /** @deprecated An internal helper. @hidden */
  type FailureClass,
  /** @deprecated An internal helper. @hidden */
  type FailureRow,
  /** @deprecated An internal helper. @hidden */
  Fifo,
  /** @deprecated An internal helper. @hidden */
  firstEntries,
  /** @deprecated An internal helper. @hidden */
  isReplaced,
  /** @deprecated An internal helper. @hidden */
  type NameKey,
  /** @deprecated An internal helper. @hidden */
  newCounters,
  /** @deprecated An internal helper. @hidden */
  newRecord,
  /** @deprecated An internal helper. @hidden */
  originalPositionOf as sourceOf,
  /** @deprecated An internal helper. @hidden */
  type Plan,
  /** @deprecated An internal helper. @hidden */
  type PlanInput,
  /** @deprecated An internal helper. @hidden */
  type PlannedSend,
  /** @deprecated An internal helper. @hidden */
  pinPlaces,
  /** @deprecated An internal helper. @hidden */
  planSends,
  /** @deprecated An internal helper. @hidden */
  type ResolvedOptions,
  /** @deprecated An internal helper. @hidden */
  recordOf,
  /** @deprecated An internal helper. @hidden */
  SegmentTrace,
  /** @deprecated An internal helper. @hidden */
  type Wording,
} from './replication/index.js';
export {
  /** @deprecated An internal helper. @hidden */
  missingDirections,
} from './routing/index.js';
export {
  /** @deprecated An internal helper. @hidden */
  type Cut,
  /** @deprecated An internal helper. @hidden */
  type Needed,
  /** @deprecated An internal helper. @hidden */
  type SegmentBacklog,
  /** @deprecated An internal helper. @hidden */
  type SegmentBacklogs,
  /** @deprecated An internal helper. @hidden */
  type SegmentContent,
  /** @deprecated An internal helper. @hidden */
  type SegmentCount,
  /** @deprecated An internal helper. @hidden */
  type SegmentCounts,
  /** @deprecated An internal helper. @hidden */
  SegmentProgress,
  /** @deprecated An internal helper. @hidden */
  Unacknowledged,
} from './subscriptions/index.js';
export {
  /** @deprecated An internal helper. @hidden */
  appliesTo,
  /** @deprecated An internal helper. @hidden */
  CREATION_TABLE,
  /** @deprecated An internal helper. @hidden */
  type CreationCell,
  /** @deprecated An internal helper. @hidden */
  type CreationEffect,
  /** @deprecated An internal helper. @hidden */
  type CreationEvent,
  /** @deprecated An internal helper. @hidden */
  type CreationRule,
  /** @deprecated An internal helper. @hidden */
  type CreationState,
  /** @deprecated An internal helper. @hidden */
  type CreationStep,
  /** @deprecated An internal helper. @hidden */
  cellOf,
  /** @deprecated An internal helper. @hidden */
  creationRuleOf as ruleOf,
  /** @deprecated An internal helper. @hidden */
  type Drawn,
  /** @deprecated An internal helper. @hidden */
  describeShape,
  /** @deprecated An internal helper. @hidden */
  type LocalKind,
  /** @deprecated An internal helper. @hidden */
  type LookedUpSegment,
  /** @deprecated An internal helper. @hidden */
  MAX_INITIAL_SEGMENTS,
  /** @deprecated An internal helper. @hidden */
  nearestSegmentCount,
  /** @deprecated An internal helper. @hidden */
  partitionsOf,
  /** @deprecated An internal helper. @hidden */
  REMOTE_KINDS,
  /** @deprecated An internal helper. @hidden */
  type RemoteKind,
  /** @deprecated An internal helper. @hidden */
  shapeFromAnswers,
  /** @deprecated An internal helper. @hidden */
  splitPartitionName,
  /** @deprecated An internal helper. @hidden */
  startCreation,
  /** @deprecated An internal helper. @hidden */
  stepCreation,
  /** @deprecated An internal helper. @hidden */
  type TopicAnswers,
} from './topic-creation/index.js';
