/** The parts of the acceptance suites that the simulator and `testHost` share. */

export { CheckedReader, ENDS_EARLY, PLENTY } from './checked-reader.js';
export { checkInheritedWindows, entryOf, mergeUnequalParents, storeIn, windowUpTo } from './copy-suite.js';
export { insist } from './forwarding/span-trial.js';
export { BrokenInvariant } from './histories/broken-invariant.js';
export { checkedSeeds, type Failure, type Shrinking, searchHistories } from './histories/search.js';
export { seedsOf } from './histories/seeds.js';
export { leaveOutSteps } from './histories/shrink.js';
export { isAtomic } from './layout-suites.js';
export { type Racing, raceEachStep } from './steps.js';
