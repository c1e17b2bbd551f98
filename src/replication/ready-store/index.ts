/** The logic that the ready stores share. It is no entry point. */
export { isSameHead } from './attempt.js';
export * from './database.js';
export { checkFields, checkStoreOptions, checkText, MAX_BATCH_BYTES, MAX_NAME_BYTES } from './input.js';
export { PER_MS } from './positions.js';
export { batchesOf, HEADER_BYTES } from './runs.js';
export { storeOn } from './store.js';
export type * from './types.js';
