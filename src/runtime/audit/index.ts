/** Compares the messages of a topic with their copies on another cluster, once or continuously, and sends missing ones again. */
export { Auditor, type AuditSettings, clearDifferences } from './auditor.js';
export { classicAuditPorts, classicIdleCheck, directionOfKeeper, keepersOf } from './classic.js';
export type { CompareStep } from './compare.js';
export { QuotaGuard } from './quota-guard.js';
export { type Spool, withSpool } from './spool.js';
export { type VerifyEvent, type VerifyResult, verifyDirection } from './verify.js';
