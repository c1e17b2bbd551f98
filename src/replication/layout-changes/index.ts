/** Plans the splits, merges and rollovers that take a layout to a shape. */

export { type ApplyShapeOptions, applyShape } from './apply.js';
export { goalShape } from './goal.js';
export { type OperationPlan, type PlanOptions, planOperations, type Unreachable } from './operations.js';
export type { Operation } from './planned-host.js';
