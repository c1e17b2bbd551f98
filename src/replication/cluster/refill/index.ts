/** Completes the peers with the copies of a cluster that is lost, and finds out when that is necessary. */
export { Refills } from './refills.js';
export type { SurvivorsStatus } from './survivors.js';
export type { SendCopiesOptions, SentCopies } from './types.js';
