/**
 * Gives a topic the same segments on all clusters, without a central leader. Contains the states that clusters exchange, the rule
 * for the next layout, and the controller that applies it.
 */
export { type CapMismatch, DEFAULT_CAPS, effectiveCaps } from './caps.js';
export { lastingMerges } from './cold-merges.js';
export * from './controller.js';
export type * from './controller-state.js';
export * from './exchange.js';
export * from './parse-state.js';
export type * from './policy.js';
export { heardStates, joinedBase, statedShape } from './statement.js';
export * from './status.js';
export * from './threshold-policy.js';
export { DEFAULT_THRESHOLDS, type ThresholdSettings } from './threshold-settings.js';
