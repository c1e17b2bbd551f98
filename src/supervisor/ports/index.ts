/** The interfaces that an application or a broker implements to use isthmus, one in each file. It leaves out those in `private`. */

export type * from '../../platform/ports/index.js';
export type * from '../../replication/layout-controller/ports/index.js';
export type {
  CursorRecord,
  RemoteFailure,
  RemoteSupport,
  RemoteTopicLayout,
  SchemaTranslation,
  Send,
  SendResult,
  StoredEntry,
} from '../core/replication/index.js';
export type {
  Acknowledgement,
  DeliveredEntry,
  ObservedSegment,
  ObservedSegments,
} from '../core/subscriptions/index.js';
export type * from './audited-topic.js';
export type * from './broker-storage.js';
export type * from './copy-store.js';
export type * from './cursor-store.js';
export type * from './cutover.js';
export type * from './entry-source.js';
export type * from './finding.js';
export type * from './idle-watch.js';
export type * from './locked-subscription.js';
export type * from './planned-move.js';
export type * from './remote-topic.js';
export type * from './schema-translator.js';
export type * from './subscription-cluster.js';
export type * from './supervised-cluster.js';
export type * from './topic-admin.js';
