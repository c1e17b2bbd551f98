/** Sends the messages again that Pulsar's own replicator has lost, or gives them up. */
export { AuditedGaps } from './audited-gaps.js';
export { type RepairResult, verifyAndRepair } from './direction.js';
export type { ShownPlan } from './plan.js';
