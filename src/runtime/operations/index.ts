/** What operators do besides replicating: verify and repair, reset, end and check. The supervisor and the program both call it. */
export { check } from './check.js';
export { coverageOfCheck } from './check-coverage.js';
export { type EndStep, endTopic, STILL_SELECTED } from './end.js';
export { type ClassicEndStep, type ClassicRemains, classicRemains, endClassic } from './end-classic.js';
export { operationsOnPorts } from './on-ports.js';
export { resetDirection } from './reset.js';
export type * from './types.js';
export { isUnrelatedTopic } from './unrelated-topic.js';
export { type Verification, verifyStored } from './verify.js';
export { coveredBy, type DirectionVerdict, verifyClassicTopic, verifyReplicated } from './verify-classic.js';
