/** For the suites and the adapters. */
export { offersOf } from './numbered/offers.js';
export { divide } from './placing/divide.js';
export { type Target, type Targets, targetsOf } from './placing/targets.js';
export { concealRecords, errorsIn, replaceMessage } from './running/conceal.js';
