/** Checks that the code samples in the embedding guides match the files in examples. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { testBroker } from '../../examples/guide/suites.js';

const root = new URL('../../', import.meta.url);
const read = (path: string) => readFileSync(new URL(path, root), 'utf8');

it.each([
  ['embedding', 'sqlite-broker/storage'],
  ['ports', 'guide/entry'],
  ['ports', 'guide/loop'],
  ['custom-replicator', 'guide/replicator'],
])('docs/%s.md has the code of examples/%s.ts', (page, example) => {
  expect(read(`docs/${page}.md`)).toContain(`\`\`\`ts\n${read(`examples/${example}.ts`)}\`\`\`\n`);
});

it('the broker on SQLite has as many lines as the guide says, and at most 100', () => {
  const code = ['main', 'storage'].map((name) => read(`examples/sqlite-broker/${name}.ts`)).join('');
  const lines = code.split('\n').length - 1;
  expect(lines).toBeLessThanOrEqual(100);
  expect(read('docs/embedding.md')).toContain(`in ${lines} lines`);
});

// Run only the first test of each suite here. All tests of these suites run in test/adapters/memory-suites.test.ts.
const suites = new Set<string>();
testBroker((name, test) => {
  const suite = name.replace(/:.*/s, '');
  if (!suites.has(suite)) it(name, test);
  suites.add(suite);
});
