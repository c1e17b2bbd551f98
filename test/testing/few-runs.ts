/**
 * Reduces the number of runs of property tests, and always uses the same values, because mutation testing runs the tests very
 * often.
 */
import * as fc from 'fast-check';

fc.configureGlobal({ seed: 1, numRuns: 8 });
