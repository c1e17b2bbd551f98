/** Reads everything that the source of a move has, gives each thing a fate, and carries what can be carried. */
export { deduplicationFault, keepsPartitions } from './clients.js';
export type { Attributes, Facts, StandbyGap } from './facts.js';
export { itemOf, takeInventory } from './fates.js';
export { MoveInventory } from './move-inventory.js';
export { idleSeconds, levelsOf } from './policies.js';
export { withInventory } from './ports.js';
export type { End } from './read.js';
export { retryTopicsOf } from './retry-topics.js';
export { schemaNumbers } from './schema-numbers.js';
export { plannedGaps } from './standby-plan.js';
export { readRejectionRemedy, standbyComparison } from './standby-read.js';
export { createByConsumer } from './subscriptions.js';
export { Survey, topicsOf } from './survey.js';
