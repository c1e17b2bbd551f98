/** What operators do besides replicating: verify and repair, reset, end and check. The supervisor and the program both call it. */
export { type CheckContext, check } from './check.js';
export { coverageOfCheck } from './check-coverage.js';
export { type EndStep, endTopic, STILL_SELECTED, unselectedAmong } from './end.js';
export { operationsOnPorts } from './on-ports.js';
export { resetDirection } from './reset.js';
export type * from './types.js';
export { PATIENCE_MS, STALL_MS, type Verification, verifyStored, withRate } from './verify.js';
