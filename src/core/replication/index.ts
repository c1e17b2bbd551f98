/** Replicates one source segment to one remote topic, in order and without loss, with limited memory and rates. */
export {
  copyOfCounters,
  type DuplicateCause,
  type HoldReason,
  newCounters,
  type PassReason,
  type ReplicatorCounters,
  UNSENDABLE,
} from './counters.js';
export {
  type Checkpoints,
  checkpointOf,
  createdAtMsOf,
  hasReached,
  isDeleted,
  isReplaced,
  newRecord,
  recordAfter,
  recordOf,
} from './cursor.js';
export * from './cursor-json.js';
export * from './cursor-record.js';
export { type Evidence, entryChecksum } from './evidence.js';
export * from './failures.js';
export { Fifo } from './fifo.js';
export type { Decoding } from './fingerprint.js';
export { firstEntries } from './first-entries.js';
export { type FoundCopy, isCopyOf, readCopy, sourceOf } from './found.js';
export * from './gc-gate.js';
export * from './losses.js';
export { areParentsDrained } from './parent-gate.js';
export * from './pin-places.js';
export { type Plan, type PlanInput, type PlannedSend, planSends } from './plan-sends.js';
export * from './rate-limit.js';
export type * from './remote-values.js';
export * from './reset.js';
export { FirstNewSegment, resumedRecord } from './resume.js';
export * from './segment-events.js';
export * from './segment-replicator.js';
export * from './step-backs.js';
export * from './stop-reasons.js';
export * from './trace.js';
export type { NameKey, Wording } from './transcript.js';
