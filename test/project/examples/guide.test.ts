/** Checks the examples for hosts. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { testBroker } from '../../../examples/guide/suites.js';

const root = new URL('../../../', import.meta.url);
const read = (path: string) => readFileSync(new URL(path, root), 'utf8');

it('the broker on SQLite has at most 100 lines', () => {
  const code = ['main', 'storage'].map((name) => read(`examples/sqlite-broker/${name}.ts`)).join('');
  const lines = code.split('\n').length - 1;
  expect(lines).toBeLessThanOrEqual(100);
});

// Run only the first test of each suite here. All tests of these suites run in test/adapters/memory/suites.test.ts.
const suites = new Set<string>();
testBroker((name, test) => {
  const suite = name.replace(/:.*/s, '');
  if (!suites.has(suite)) it(name, test);
  suites.add(suite);
});
