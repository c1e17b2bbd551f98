import { project } from './common.js';
import type { Step } from './steps.js';

/** The tests that the gate runs after `npm test`. */
export const TEST_STEPS: readonly Step[] = [
  project('slow'),
  project('simulations'),
  project('postgres'),
  project('brokers', { limitMinutes: 30 }),
];
