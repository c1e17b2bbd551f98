/** Compares the messages of a topic with their copies on another cluster: what is missing, changed, stored twice or out of order. */
export { skippedIn } from './absences.js';
export * from './audit-progress.js';
export { BrokerCopies } from './broker-copies.js';
export * from './comparison.js';
export { eachMessage } from './copies.js';
export * from './copy-marks.js';
export * from './coverage.js';
export * from './expected-directions.js';
export type { NotCompared, NotComparedReason } from './left-out.js';
export * from './message-differences.js';
export * from './observer-costs.js';
export { isOldSample } from './old-sample.js';
export * from './origin.js';
export * from './quota.js';
export * from './read-pace.js';
export type { KeptSegment } from './retention.js';
export * from './slice.js';
export * from './verdict.js';
