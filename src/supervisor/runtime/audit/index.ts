/** Compares the messages of a topic with their copies on another cluster, once or continuously, and sends missing ones again. */
export { Auditor, type AuditorOptions, type AuditSettings, clearDifferences, type KeepingPorts } from './auditor.js';
export { createdAtMsOf, whyBroken } from './bookmark.js';
export type { CompareStep } from './compare.js';
export { type ComparedPorts, type DifferingEntry, timeOfDay } from './compare.js';
export {
  changeFindings,
  describeFindings,
  type Findings,
  loadProgress,
  openFindings,
  openUnverified,
} from './findings.js';
export type { LoadAudited } from './period.js';
export { type ReaderOptions, TopicReader } from './reader.js';
export { type Spool, withSpool } from './spool.js';
export {
  type VerifyEvent,
  type VerifyOptions,
  type VerifyResult,
  verifyAfter,
  verifyDirection,
  withVerdict,
} from './verify.js';
