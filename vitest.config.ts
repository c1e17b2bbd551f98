import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { longFirst } from './test/support/long-first.js';

const src = fileURLToPath(new URL('./src', import.meta.url));
const compiled = process.env.ISTHMUS_TEST_COMPILED;
const countsFile = process.env.ISTHMUS_TEST_JSON;

export default defineConfig({
  resolve: {
    // Tests, like readers, import the package by its entry points; here they lead to the sources.
    alias: [
      { find: /^isthmus$/, replacement: `${src}/index.ts` },
      { find: /^isthmus\/(.+)$/, replacement: `${src}/$1/index.ts` },
    ],
  },
  test: {
    include: ['test/**/*.test.ts'],
    // On real brokers: vitest.pulsar.config.ts. With packages that may have to be compiled: `npm run test:compiled`.
    exclude: ['**/*.pulsar.test.ts', '**/node_modules/**', ...(compiled ? [] : ['**/*.compiled.test.ts'])],
    setupFiles: ['test/support/fixed-seed.ts'],
    // A property that shrinks, or a real file on a slow disk, may take its time; a test that hangs must still end.
    testTimeout: 120_000,
    hookTimeout: 30_000,
    // By default, `expect.poll` waits for 1 s, which a busy machine can exceed.
    expect: { poll: { timeout: 30_000 } },
    // No test changes a module, so they need not be loaded again for each file.
    isolate: false,
    // Some files mostly wait for timers or disks, so it takes four at a time to keep two cores busy.
    maxWorkers: 4,
    sequence: { sequencer: longFirst(['simulation', 'mutants', 'claims']) },
    // Both cores are busy, so rare garbage collections without helper threads are the cheapest.
    // Tests are short, so inlining costs the optimising compiler more time than it saves.
    execArgv: ['--min-semi-space-size=64', '--max-semi-space-size=64', '--single-threaded-gc', '--no-turbo-inlining'],
    experimental: { fsModuleCache: true },
    reporters: countsFile ? ['default', 'json'] : ['default'],
    ...(countsFile ? { outputFile: { json: countsFile } } : {}),
    coverage: { provider: 'v8', include: ['src/**/*.ts'], reporter: ['text-summary', 'html'] },
  },
});
