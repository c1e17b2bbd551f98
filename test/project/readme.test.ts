import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { blocksOf, read, root } from './manual.js';

it('the README shows the code of examples/first-steps/main.ts, and its output', () => {
  const shown = blocksOf('README.md', 'ts').find(({ text }) => text === read('examples/first-steps/main.ts'));
  expect(shown?.output).toBeDefined();
});

it('docs/package.md gives a reason for each dependency, and lists no other packages', () => {
  const { dependencies, peerDependencies } = JSON.parse(read('package.json')) as Record<string, Record<string, string>>;
  const named = [...read('docs/package.md').matchAll(/^\| `([^`]+)`(?: \(optional peer\))? *\| /gm)]
    .map(([, name]) => name as string)
    .filter((name) => name in { ...dependencies, ...peerDependencies });
  expect(named.sort()).toEqual(Object.keys({ ...dependencies, ...peerDependencies }).sort());
});

it('the files and folders in README and CONTRIBUTING exist', () => {
  const readme = [...read('README.md').matchAll(/`((?:docs|src|examples)\/[^`]+)`/g)].map(([, path]) => path as string);
  const [, map = ''] = read('CONTRIBUTING.md').split('## Where to change what');
  const rows = [...map.matchAll(/^\| [^|]+ \| (`[^|]+) \|$/gm)].flatMap(([, cell = '']) => {
    let folder = '';
    return [...cell.matchAll(/`([^`]+)`/g)].map(([, path = '']) => {
      const isBare = !path.includes('/') && path.endsWith('.ts');
      if (!isBare) folder = path.replace(/[^/]*\.ts$/, '');
      return `src/${isBare ? folder : ''}${path}`;
    });
  });
  expect(rows.length).toBeGreaterThanOrEqual(15);
  expect([...readme, ...rows].filter((path) => !existsSync(join(root, path)))).toEqual([]);
});
