/** What the test of a whole broker needs beyond the public names. */
export { layoutOf, readFacts } from './cluster/records.js';
