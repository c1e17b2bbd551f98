/** Compares a classic topic with the copies of Pulsar's own replicator: once, or continuously as an audit. */

export { type AuditRecord, readAuditRecord, unverifiedIn } from './audit-record.js';
export { ClassicAudits } from './classic-audits.js';
export type { ClassicDirection, ClassicResult } from './comparison.js';
export { isUnrelatedTopic } from './unrelated-topic.js';
export { coveredBy, type DirectionVerdict, verifyClassicTopic, verifyReplicated } from './verify-classic.js';
