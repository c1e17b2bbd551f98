/** Selects the topics to replicate, by names, patterns and namespace policies, and resolves the settings of each. */

export * from './classic.js';
export { selectedAmong } from './listed.js';
export * from './moves.js';
export { isPattern, matches } from './patterns.js';
export * from './retry-names.js';
export * from './settings.js';
export * from './subscriptions.js';
export * from './topic-settings.js';
export type * from './types.js';
