/** The tests that the gate runs after `npm test`. */
import { project } from './common.js';
import type { Step } from './steps.js';

/** A part of the simulations, on one core. They run on virtual clocks, so other work beside them does not change their results. */
const simulations = (part: 1 | 2): Step => ({
  name: `simulations:${part}`,
  command: `vitest run --project simulations --shard=${part}/2`,
  env: { VITEST_MAX_WORKERS: '1' },
  hasTests: true,
  limitMinutes: 30,
});

export const TESTS = {
  firstSimulations: simulations(1),
  otherSimulations: simulations(2),
  slow: project('slow', { limitMinutes: 30 }),
  mocked: project('mocked'),
  postgres: project('postgres'),
  brokers: project('brokers', { limitMinutes: 30 }),
} as const;
