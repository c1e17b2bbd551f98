/** Runs the HTTPS sender's state machine with real connections and timers, and with storage that the host provides. */
export type { DialCounts } from './https-call.js';
export * from './https-sender.js';
export type * from './https-sender-types.js';
export type { LinkAnswer, LinkRefusal, RuleClass, ShownReport } from './link-answers.js';
export type { AttachRequest, TestRequest } from './link-writes.js';
export type { RemoteSenderEvent, RuntimeEvent, SenderLogger } from './log.js';
export type { RefusalHandler, RequestWatch } from './machine-run.js';
export * from './metrics.js';
export { type RemoteDraft, type SealedDraft, type SealOptions, sealRemote } from './new-remote.js';
export * from './remote-sender.js';
export type { SenderReplicationOptions } from './replication-options.js';
export type { SenderReplicationPorts } from './replicator-ports.js';
export type { LinkStatus, PartitionStatus, RemoteSenderStatus, RemoteStatus } from './status.js';
export type { Backlogs, UnshippedAnswer, UnshippedRequest } from './unshipped-check.js';
export { REMOTE_ENTRY_TYPE, type RemoteChange } from './write-rules.js';
