/** What the test of a whole broker needs beyond the public names. */
export { layoutOf, ONE_BATCH, readFacts } from './cluster/records.js';
