/** The entry point `isthmus/testing`: its present names, and those that it had in the first release. */

export {
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type CertificateAuthority,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type CertificateOptions,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type ClusterMembersFactory,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type ClusterMembersSetup,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  createAuthority,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  edgeAnswer,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  errorAnswer,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  jsonAnswer,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type LinkCursorsFactory,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type LinkCursorsSetup,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type OpenZstd,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type ParentRecord,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type ParentTopicsFactory,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type ParentTopicsSetup,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type RemoteRegistryFactory,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type RemoteRegistrySetup,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type RequestKind,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  routeMissing,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type SeenRequest,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type SentMessage,
  /** @deprecated Use `SentMessage` of `isthmus/https-sender/testing`. */
  type SentMessage as StoredMessage,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type ServerCertificate,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type TargetAnswer,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  TargetBroker,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type TargetChild,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type TargetHead,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type TargetSettings,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type TargetTopic,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  type TargetUser,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  testClusterMembers,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  testLinkCursors,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  testParentTopics,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  testRemoteRegistry,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  textAnswer,
  /** @deprecated Import it from `isthmus/https-sender/testing`. */
  topicOf,
} from '../https-sender/testing/index.js';
export {
  /** @deprecated Import it from `isthmus/simulator`. */
  arbSimulationSchedule,
  /** @deprecated Import it from `isthmus/simulator`. */
  BrokenInvariant,
  /** @deprecated Import it from `isthmus/simulator`. */
  describeFailure,
  /** @deprecated Import it from `isthmus/simulator`. */
  runSimulation,
  /** @deprecated Import it from `isthmus/simulator`. */
  type SettledWorld,
  /** @deprecated Import it from `isthmus/simulator`. */
  SIMULATION_FAULTS,
  /** @deprecated Import it from `isthmus/simulator`. */
  type SimulateOptions,
  /** @deprecated Import it from `isthmus/simulator`. */
  type SimulationFailure,
  /** @deprecated Import it from `isthmus/simulator`. */
  type SimulationFault,
  /** @deprecated Import it from `isthmus/simulator`. */
  type SimulationHappening,
  /** @deprecated Import it from `isthmus/simulator`. */
  type SimulationReport,
  /** @deprecated Import it from `isthmus/simulator`. */
  type SimulationSchedule,
  /** @deprecated Import it from `isthmus/simulator`. */
  type SimulationScheduleOptions,
  /** @deprecated Import it from `isthmus/simulator`. */
  type SimulationSettings,
} from '../simulator/index.js';
export * from '../testing/index.js';
export {
  type FakeTarget,
  type FakeTargetOptions,
  type FaultRule,
  startFakeTarget,
  type TargetFault,
} from './fake-target.js';
export { simulate } from './simulate.js';
