/** Decides whether a topic is created on the remote, and with which segments or partitions. */
export * from './answers.js';
export * from './cells.js';
export * from './decide.js';
export type * from './events.js';
export * from './machine.js';
export {
  type CreationPolicy,
  ON_PARTITION_MISMATCH,
  type OnPartitionMismatch,
  policyFromConfig,
} from './policy.js';
export * from './reasons.js';
export { CREATION_RIGHTS } from './rights.js';
export * from './shapes.js';
export * from './table.js';
