/**
 * The entry point `isthmus/drivers` of the first release. Its contents are now in `isthmus` and `isthmus/https-sender`.
 *
 * @deprecated
 * @packageDocumentation
 */

export {
  /** @deprecated Use `Backlogs` of `isthmus/https-sender`. */
  type Backlogs as ClusterBacklogs,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type ChildLag,
  /** @deprecated Import it from `isthmus/https-sender`. */
  DEFAULT_LIMITS,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type DialCounts,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type LinkAnswer,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type LinkRefusal,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type MetricHistogram,
  /** @deprecated Import it from `isthmus/https-sender`. */
  observeRemoteSender,
  /** @deprecated Use `PartitionStatus` of `isthmus/https-sender`. */
  type PartitionStatus as CursorStanding,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type RemoteDraft,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type RemoteSenderEvent,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type RemoteSenderPorts,
  /** @deprecated Use `RemoteStatus` of `isthmus/https-sender`. */
  type RemoteStatus as RemoteStanding,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type RequestWatch,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type SealedDraft,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type SenderLogger,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type SenderMeter,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type ShownReport,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type TestRequest,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type UnshippedAnswer,
  /** @deprecated Import it from `isthmus/https-sender`. */
  type UnshippedRequest,
} from '../https-sender/index.js';
export {
  /** @deprecated Import it from `isthmus`. */
  batchExchanges,
  /** @deprecated Import it from `isthmus`. */
  type ConnectAdmin,
  /** @deprecated Import it from `isthmus`. */
  createExchangeHandler,
  /** @deprecated Import it from `isthmus`. */
  createLayoutController,
  /** @deprecated Import it from `isthmus`. */
  type LayoutController,
  /** @deprecated Import it from `isthmus`. */
  type LayoutControllerEvent,
  /** @deprecated Import it from `isthmus`. */
  type LayoutControllerOptions,
  /** @deprecated Import it from `isthmus`. */
  type LayoutControllerPorts,
  /** @deprecated Import it from `isthmus`. */
  type ProducerPermit,
  /** @deprecated Use `permittedRemote` of `isthmus`. */
  permittedRemote as provisionedRemote,
  /** @deprecated Import it from `isthmus`. */
  type RemoteStatus,
  /** @deprecated Import it from `isthmus`. */
  type Replicator,
  /** @deprecated Import it from `isthmus`. */
  type ReplicatorEvent,
  /** @deprecated Import it from `isthmus`. */
  type ReplicatorPorts,
  /** @deprecated Use `ReplicatorRun` of `isthmus`. */
  type ReplicatorRun as ProvisionedRun,
  /** @deprecated Import it from `isthmus`. */
  type ReplicatorStatus,
  /** @deprecated Import it from `isthmus`. */
  type SegmentLine,
  /** @deprecated Import it from `isthmus`. */
  type SegmentStatus,
  /** @deprecated Import it from `isthmus`. */
  systemClock,
  /** @deprecated Use `TopicCreatorEvent` of `isthmus`. */
  type TopicCreatorEvent as ProvisionerEvent,
  /** @deprecated Use `TopicCreatorOptions` of `isthmus`. */
  type TopicCreatorOptions as ProvisionerOptions,
  /** @deprecated Use `TopicCreatorPorts` of `isthmus`. */
  type TopicCreatorPorts as ProvisionerPorts,
  /** @deprecated Import it from `isthmus`. */
  type TopicStatus,
  /** @deprecated Import it from `isthmus`. */
  topicStatus,
} from '../index.js';
export {
  type CreationFanOutOptions,
  type CreationFanOutPorts,
  creationFanOut,
  type FanOutResult,
} from './creation-fan-out.js';
export { RemoteRate, SlowPath } from './limits.js';
export {
  type InstrumentOptions,
  type MetricMeter,
  type MetricObserver,
  type ObservableInstrument,
  type ObservedReplication,
  observeReplication,
} from './metrics.js';
export { createProvisioner, type Provisioner, type ProvisionerStatus } from './provisioner.js';
export { createReplicator, type ReplicatorOptions } from './replicator.js';
export {
  type AttachRequest,
  createRemoteSender,
  type LinkStanding,
  type RemoteSender,
  type RemoteSenderOptions,
  type RemoteSenderStatus,
  type SealOptions,
  sealRemote,
} from './sender.js';
