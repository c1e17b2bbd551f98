import { defineConfig, mergeConfig } from 'vitest/config';
import base from './vitest.config.js';

// The tests that start a PostgreSQL server; `npm test` runs without them.
const { test, ...rest } = base;

export default mergeConfig(
  rest,
  defineConfig({
    test: {
      ...test,
      include: ['test/postgres/**/*.postgres.ts'],
      maxWorkers: 2,
      testTimeout: 300_000,
      hookTimeout: 120_000,
    },
  }),
);
