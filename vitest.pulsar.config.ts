import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { longFirst } from './test/support/long-first.js';
import { printRetries } from './test/support/print-retries.js';

const countsFile = process.env.ISTHMUS_TEST_JSON;
const src = fileURLToPath(new URL('./src', import.meta.url));

/**
 * The test files that take minutes. Those that start brokers (deployments, moves, switch, outages, mesh, secure) are spread out,
 * because together they overload a small machine, and then need more time than one after the other.
 */
const LONG = [
  'deployments',
  'limits',
  'takeovers',
  'losses',
  'moves',
  'scenarios',
  'switch',
  'messages',
  'recreated',
  'outages',
  'policies',
  'mesh',
  'health',
  'secure',
];

/** Tests on real brokers, which `npm test` does without. */
export default defineConfig({
  resolve: {
    alias: [
      { find: /^isthmus$/, replacement: `${src}/index.ts` },
      { find: /^isthmus\/(.+)$/, replacement: `${src}/$1/index.ts` },
    ],
  },
  test: {
    include: ['test/pulsar/**/*.pulsar.test.ts'],
    globalSetup: ['test/pulsar/setup.ts'],
    // They wait more than they work; but brokers and clients share the machine with them.
    maxWorkers: 3,
    sequence: { sequencer: longFirst(LONG) },
    // No test is retried, unless it names a fault of Pulsar in its own option `retry`.
    reporters: ['default', printRetries, ...(countsFile ? ['json'] : [])],
    ...(countsFile ? { outputFile: { json: countsFile } } : {}),
    testTimeout: 240_000,
    hookTimeout: 300_000,
    // By default, `expect.poll` waits for 1 s, which a busy machine can exceed.
    expect: { poll: { timeout: 30_000, interval: 200 } },
  },
});
