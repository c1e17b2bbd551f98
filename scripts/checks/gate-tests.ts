import { project } from './common.js';
import type { Step } from './steps.js';

/** The tests that the gate runs after `npm test`. */
export const TEST_STEPS: readonly Step[] = [
  project('slow'),
  project('simulations', { env: { ISTHMUS_CASES: 'all' } }),
  project('postgres'),
  project('brokers', { limitMinutes: 30 }),
];
