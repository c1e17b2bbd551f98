/** Keeps the generations of a store, so that the host computes none of them. */
export { createInGeneration, createTopic, deleteTopic } from './create-delete.js';
export { digestOf } from './digest.js';
export { Learner } from './learner.js';
export { pageAfter, readGenerations, sortedByName } from './listing.js';
export { raiseGeneration } from './raise.js';
