/** The tests that the gate runs after `npm test`. */
import { project } from './common.js';

export const TESTS = {
  slow: project('slow', { limitMinutes: 30 }),
  postgres: project('postgres'),
  brokers: project('brokers', { limitMinutes: 30 }),
} as const;
