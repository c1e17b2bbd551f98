/** Measures what a failover of a scalable topic would miss and skip. `pulsar/classic/decide` does that for classic topics. */
export * from './backlog-balance.js';
export { entriesUpTo, isMoveOrigin, movedInBacklog } from './moved-copies.js';
