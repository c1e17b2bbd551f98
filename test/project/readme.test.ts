import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { PAGES, proseOf, read, root } from './manual.js';

it('the manual gives a reason for each dependency, and lists no other packages', () => {
  const { dependencies, peerDependencies } = JSON.parse(read('package.json')) as Record<string, Record<string, string>>;
  const named = firstColumnOf('docs/concepts.md', 'dependency');
  expect(named.sort()).toEqual(Object.keys({ ...dependencies, ...peerDependencies }).sort());
});

it('the files and folders that the pages name exist', () => {
  const named = PAGES.flatMap(
    (page) => proseOf(page).match(/(?<=`)(?:docs|src|examples|test|scripts|deploy|api)\/[\w./-]+(?=`)/g) ?? [],
  );
  const folders = firstColumnOf('docs/internals/architecture.md', 'in `src`').map((folder) => `src/${folder}`);
  expect(folders.length).toBeGreaterThan(10);
  // `npm run docs` writes docs/api.
  expect([...named, ...folders].filter((path) => path !== 'docs/api' && !existsSync(join(root, path)))).toEqual([]);
});

/** The names in the first column of the table that has this head. */
function firstColumnOf(page: string, head: string): string[] {
  const [table = ''] = read(page).split(`\n| ${head} |`)[1]?.split('\n\n') ?? [];
  return (table.match(/(?<=\n)\|[^|]+/g) ?? []).flatMap((cell) =>
    Array.from(cell.matchAll(/`(.+?)`/g), ([, name = '']) => name),
  );
}
