/** For the suites, which send single offers. */
export { divide, offersOf } from './divide.js';
export { type Target, type Targets, targetsOf } from './targets.js';
