/**
 * Gives all property tests of `npm test` the same seed, so that each run tests the same cases. `npm run test:more -- random` sets another
 * seed.
 */
import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.ISTHMUS_SEED ?? 1) });
