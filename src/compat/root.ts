/** The names that `isthmus` had in the first release. They have moved to other entry points, or have new names. */
export {
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ApplyShapeOptions,
  /** @deprecated An internal helper. @hidden */
  appliesTo as covers,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  applyShape,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type BatchMessage,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type BrokerEntry,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type BucketMarks,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  batchMessage,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  bucketHash,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  bucketIndex,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  bucketRange,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type CapMismatch,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Caps,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Cell,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ChunkInfo,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Codec,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ColdMarks,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type CompressionType,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ControllerEffect,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ControllerEvent,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ControllerOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ControllerReport,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ControllerStart,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ControllerState,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ControllerStatus,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ControllerStep,
  /** @deprecated Use `CREATION_OUTCOMES` of `isthmus/core`. @hidden */
  CREATION_OUTCOMES as PROVISIONING_OUTCOMES,
  /** @deprecated Use `CREATION_PHASES` of `isthmus/core`. @hidden */
  CREATION_PHASES as PROVISIONING_PHASES,
  /** @deprecated Use `CREATION_REASONS` of `isthmus/core`. @hidden */
  CREATION_REASONS as PROVISIONING_REASONS,
  /** @deprecated An internal helper. @hidden */
  CREATION_TABLE as PROVISIONING_TABLE,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type CreateLayoutOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Creation,
  /** @deprecated An internal helper. @hidden */
  type CreationCell as ProvisioningCell,
  /** @deprecated Use `CreationChange` of `isthmus/core`. @hidden */
  type CreationChange as ProvisioningChange,
  /** @deprecated Use `CreationCounters` of `isthmus/core`. @hidden */
  type CreationCounters as ProvisioningCounters,
  /** @deprecated Use `CreationDecision` of `isthmus/core`. @hidden */
  type CreationDecision as ProvisioningDecision,
  /** @deprecated An internal helper. @hidden */
  type CreationEffect as ProvisioningEffect,
  /** @deprecated An internal helper. @hidden */
  type CreationEvent as ProvisioningEvent,
  /** @deprecated Use `CreationInput` of `isthmus/core`. @hidden */
  type CreationInput as ProvisioningInput,
  /** @deprecated Use `CreationOptions` of `isthmus/core`. @hidden */
  type CreationOptions as ProvisioningOptions,
  /** @deprecated Use `CreationOutcome` of `isthmus/core`. @hidden */
  type CreationOutcome as ProvisioningOutcome,
  /** @deprecated Use `CreationPhase` of `isthmus/core`. @hidden */
  type CreationPhase as ProvisioningPhase,
  /** @deprecated Use `CreationPolicy` of `isthmus/core`. @hidden */
  type CreationPolicy as ProvisioningPolicy,
  /** @deprecated Use `CreationReason` of `isthmus/core`. @hidden */
  type CreationReason as ProvisioningReason,
  /** @deprecated An internal helper. @hidden */
  type CreationRule as ProvisioningRule,
  /** @deprecated An internal helper. @hidden */
  type CreationState as ProvisioningState,
  /** @deprecated An internal helper. @hidden */
  type CreationStep as ProvisioningStep,
  /** @deprecated An internal helper. @hidden */
  cellOf,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  choosePath,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  classicPartition,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  comparePositions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  controllerStatus,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  DEFAULT_SEGMENT_OPTIONS,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  DEFAULT_THRESHOLDS,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type DecodeLimits,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type DedupSnapshot,
  /** @deprecated An internal helper. @hidden */
  type Drawn,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type DuplicateCause,
  /** @deprecated Use `decideCreation` of `isthmus/core`. @hidden */
  decideCreation as decideProvisioning,
  /** @deprecated An internal helper. @hidden */
  describeShape,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type EncodeBatchOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type EncodeMessageOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type EncryptionKey,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Entry,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type EntryMetadata,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ExchangeErrorCode,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ExchangeRequest,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ExchangeResult,
  /** @deprecated An internal helper. @hidden */
  effectiveCaps,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  encodeBatch,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  encodeMessage,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  equalShapes,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  equalWidthSplits,
  /** @deprecated An internal helper. @hidden */
  executeOperation,
  /** @deprecated An internal helper. @hidden */
  FAILURES,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Failure,
  /** @deprecated An internal helper. @hidden */
  type FailureAnswer,
  /** @deprecated An internal helper. @hidden */
  type FailureClass,
  /** @deprecated An internal helper. @hidden */
  type FailureRow,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type FoundCopy,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  findActiveSegment,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  formatSourcePosition,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type HashRange,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type HoldReason,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  inspectBatch,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  isNewer,
  /** @deprecated An internal helper. @hidden */
  isSameEntry,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  joinShapes,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type LaneReport,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type LaneStop,
  /** @deprecated An internal helper. @hidden */
  type LocalKind,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type LocalPolicy,
  /** @deprecated An internal helper. @hidden */
  type LookedUpSegment,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type LookUp,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type LookUpFailure,
  /** @deprecated An internal helper. @hidden */
  MAX_INITIAL_SEGMENTS,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ManualOperation,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type MergeOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  mergeSegments,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type NextShape,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type NextShapeInput,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  NO_MARKS,
  /** @deprecated An internal helper. @hidden */
  nearestSegmentCount,
  /** @deprecated An internal helper. @hidden */
  newCounters,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  nextShape,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Offer,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type OfferAnswer,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  ON_PARTITION_MISMATCH,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type OnPartitionMismatch,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Operation,
  /** @deprecated An internal helper. @hidden */
  type OperationPlan,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type OuterFields,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Part,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type PartOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type PassReason,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Path,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type PathOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type PeerRecord,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type PeerState,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type PeerStatus,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type PolicyDecision,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type PolicyView,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  PROTOCOL_VERSION,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  parseEntry,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  parsePeerState,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  parseShape,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  parseSourcePosition,
  /** @deprecated An internal helper. @hidden */
  partitionsOf,
  /** @deprecated An internal helper. @hidden */
  planOperations,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  RateLimit,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type RateLimitEffect,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type RateLimitSettings,
  /** @deprecated An internal helper. @hidden */
  REMOTE_KINDS,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Reasoned,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Reasoning,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type RebatchOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Recovery,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Rectangle,
  /** @deprecated An internal helper. @hidden */
  type RemoteKind,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type RemoteLayout,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ReplicationScope,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ReplicatorCounters,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ResolvedControllerOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type RestampOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  readBatch,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  readCopy,
  /** @deprecated Use `readExchangeRequests` of `isthmus/core`. @hidden */
  readExchangeRequests as parseExchangeRequests,
  /** @deprecated Use `readExchangeResults` of `isthmus/core`. @hidden */
  readExchangeResults as parseExchangeResults,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  rebatch,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  rebucketSegment,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  restamp,
  /** @deprecated An internal helper. @hidden */
  ruleOf,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SegmentEffect,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SegmentEvent,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SegmentLoad,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SegmentNotice,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SegmentOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  SegmentReplicator,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SegmentReplicatorStart,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SegmentReport,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SegmentWait,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Shape,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ShapeDifference,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SkipReason,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  SOURCE_POSITION_PROPERTY,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SourceSegment,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type SplitOptions,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  STOP_REASONS,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type Stamp,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type StopReason,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  segmentHash,
  /** @deprecated An internal helper. @hidden */
  shapeFromAnswers,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  shapeOf,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  siblingBoundaries,
  /** @deprecated An internal helper. @hidden */
  splitPartitionName,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  splitSegment,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  startController,
  /** @deprecated An internal helper. @hidden */
  startCreation as startProvisioning,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  stepController,
  /** @deprecated An internal helper. @hidden */
  stepCreation as stepProvisioning,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type ThresholdSettings,
  /** @deprecated An internal helper. @hidden */
  type TopicAnswers,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  type TopicShape,
  /** @deprecated An internal helper. @hidden */
  type Unreachable,
  /** @deprecated Import it from `isthmus/core`. @hidden */
  verifyChecksum,
} from '../core/index.js';
export {
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  judgeSeal,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SEAL_LIMIT,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SEAL_WARNING,
} from '../https-sender/credentials/index.js';
export type {
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  Backlog,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  Binding,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  CheckClass,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  CheckWarning,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  ClusterMembers,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  Compress,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  CredentialStore,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  Envelope,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  GuardOptions,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  HttpAnswer,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  HttpOutcome,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  LinkCursors,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  LinkReport,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  LinkSummary,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  LinkWrite,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  LinkWriteAnswer,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  LookupState,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  MemberCheck,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  MemberQuestion,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  MemberRelease,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  MemberReport,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  Opened,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  OpenFailure,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  ParentTopic,
  /** @deprecated Use `ParentTopic` of `isthmus/https-sender`. @hidden */
  ParentTopic as CheckedParent,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  ParentTopics,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  PartitionBacklog,
  /** @deprecated Use `PartitionName` of `isthmus/https-sender`. @hidden */
  PartitionName as CursorName,
  /** @deprecated Use `PartitionReport` of `isthmus/https-sender`. @hidden */
  PartitionReport as CursorReport,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  Posture,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  Reencrypted,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  RefusalReason,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  RemoteRegistry,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  RemoteReport,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  ReplaceResult,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  ResolveHost,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SealCount,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SealCounts,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SealedRemote,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SealProposal,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SealVerdict,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SenderLog,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SenderState,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SkipEntry,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  Slab,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SlabLimits,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SourceRecord,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  StalledState,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  StartMode,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  StoredLimits,
  /** @deprecated Use `StoredLimits` of `isthmus/https-sender`. @hidden */
  StoredLimits as RemoteLimits,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  StoredLink,
  /** @deprecated Use `StoredLink` of `isthmus/https-sender`. @hidden */
  StoredLink as LinkRecord,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  StoredRemote,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  UnshippedCount,
} from '../https-sender/index.js';
export {
  /** @deprecated No replacement: the sender chooses the queue of a key itself. @hidden */
  fnv1a,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  foldLink,
  /** @deprecated Import it from `isthmus/https-sender`. @hidden */
  SENDER_STATES,
} from '../https-sender/machine/index.js';
export type { BudgetReport } from './budget-report.js';
export { CredentialKeys, type CredentialKeysOptions, drawSalt, Guard, isStrongSecret, Secret } from './credentials.js';
export { policyFromConfig } from './policy.js';

/** @deprecated Import it from `isthmus/https-sender`. @hidden */
export const REMOTE_ENTRY_TYPE = 37;
