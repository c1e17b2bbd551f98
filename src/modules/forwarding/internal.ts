/** For the suites, which send single offers. */
export { offersOf } from './numbered/offers.js';
export { divide } from './placing/divide.js';
export { type Target, type Targets, targetsOf } from './placing/targets.js';
