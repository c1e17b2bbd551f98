/** Compares the messages of a topic with their copies on another cluster, once or continuously, and sends missing ones again. */
export { Auditor, type AuditSettings, clearDifferences } from './auditor.js';
export type { CompareStep } from './compare.js';
export { type VerifyEvent, type VerifyResult, verifyAfter, verifyDirection } from './verify.js';
