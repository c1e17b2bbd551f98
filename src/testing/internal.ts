/** The parts of the acceptance suites that `testHost` shares. */
export { checkInheritedWindows, entryOf, mergeUnequalParents, windowUpTo } from './copy-suite.js';
export { insist } from './forwarding/span-trial.js';
export { isAtomic } from './layout-suites.js';
export { ENDS_EARLY, PLENTY, Reader } from './source-reader.js';
export { type Racing, raceEachStep } from './steps.js';
