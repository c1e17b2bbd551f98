/** Replicates one source segment to one remote topic, in order and without loss, with limited memory and rates. */

export { Fifo } from '../../../modules/fifo.js';
export * from './continuity/decision.js';
export * from './continuity/deleted-remote.js';
export * from './continuity/facts.js';
export * from './continuity/forgotten-sources.js';
export * from './continuity/heirs.js';
export * from './continuity/last-copy-fate.js';
export * from './continuity/left-entry.js';
export * from './continuity/numbering.js';
export * from './continuity/past-limits.js';
export * from './continuity/pruned.js';
export * from './continuity/replaced-remote.js';
export * from './continuity/rewind-facts.js';
export * from './continuity/rewinds.js';
export * from './continuity/seal-checks.js';
export * from './continuity/stamps.js';
export {
  copyOfCounters,
  type DuplicateCause,
  type HoldReason,
  newCounters,
  type PassReason,
  type ReplicatorCounters,
  UNSENDABLE,
} from './counters.js';
export { copyRunOf } from './cursor/copy-run.js';
export {
  type Checkpoints,
  checkpointOf,
  isDeleted,
  newRecord,
  recordAfter,
  recordOf,
} from './cursor/cursor.js';
export * from './cursor/cursor-json.js';
export * from './cursor/cursor-record.js';
export { buffersChecksum, deletedAt, type Evidence, entryChecksum, publishTimeOf } from './cursor/evidence.js';
export * from './cursor/kept-entries.js';
export * from './cursor/losses.js';
export { OWED_LEDGERS, owedIn } from './cursor/owed-entries.js';
export { areParentsDrained, hasStartedChild } from './cursor/parent-gate.js';
export * from './cursor/replica-lag.js';
export * from './cursor/reset.js';
export * from './cursor/restores.js';
export * from './cursor/sharing.js';
export * from './lanes/failures.js';
export { type Plan, type PlanInput, type PlannedSend, planSends, slowPathCost } from './planning/plan-sends.js';
export type { PreparedPlans } from './planning/prepared-plans.js';
export type { Decoding } from './recovery/fingerprint.js';
export { firstStartOf, type Takeover, takeoverOf } from './recovery/first-start.js';
export * from './recovery/first-start-state.js';
export { completeCopies, type FoundCopy, isCopyOf, originalPositionOf, readCopy } from './recovery/found.js';
export * from './recovery/pin-places.js';
export { FirstNewSegment, resumedRecord } from './recovery/resume.js';
export type * from './remote-values.js';
export { firstEntries } from './segment/first-entries.js';
export * from './segment/segment-events.js';
export * from './segment/segment-replicator.js';
export * from './sharing/link-turns.js';
export * from './sharing/memory-budget.js';
export * from './sharing/read-allowance.js';
export * from './stop-reasons.js';
export * from './trace/trace.js';
export type { NameKey, Wording } from './trace/transcript.js';
