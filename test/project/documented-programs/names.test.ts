/** The names that a page shows outside its snippets. */
import { expect, it } from 'vitest';
import { meaningsIn, wordsIn } from '../../../scripts/documented-programs/names.js';

it('a page names the start of each span of code and each function that it calls, but no method and no plain word', () => {
  const page = [
    'Use `first`, `new Second(third())`, `Fourth<T>` or `fifth.method()`. A plain word and `a sentence` name nothing.',
    '```js\nsixth(1);\n```',
    '```sql\nSELECT count(*)\n```',
  ].join('\n\n');
  expect([...wordsIn('page.md', page)].sort()).toEqual(['Fourth', 'Second', 'fifth', 'first', 'sixth', 'third']);
});

it.each([
  { has: ['isthmus/ring', 'isthmus/queue'], expected: ['isthmus/ring', 'isthmus/queue'] },
  { has: ['isthmus/core'], expected: ['isthmus/core'] },
  { has: ['isthmus', 'isthmus/core'], expected: ['isthmus'] },
  { has: ['isthmus', 'isthmus/ring'], imported: 'isthmus/ring', expected: ['isthmus/ring'] },
  { has: ['isthmus/core', 'isthmus/ring'], imported: 'isthmus/core', expected: ['isthmus/core', 'isthmus/ring'] },
  { has: ['isthmus', 'isthmus/core'], deprecated: 'isthmus', expected: ['isthmus/core'] },
  { has: ['isthmus'], deprecated: 'isthmus', expected: ['isthmus'] },
])(
  'a name of $has, imported from $imported and deprecated in $deprecated, is guarded in $expected',
  ({ has, imported, deprecated, expected }) => {
    const declaration = {};
    const names = has.map((entryPoint) => ({
      entryPoint,
      name: 'hash',
      declaration,
      isValue: true,
      isDeprecated: entryPoint === deprecated,
    }));
    const example = imported === undefined ? '' : `import {\n  other,\n  type hash as own,\n} from '${imported}';`;
    const meaningsOf = meaningsIn(new Map([['examples/main.ts', example]]), names);
    expect(meaningsOf('hash').map(({ entryPoint }) => entryPoint)).toEqual(expected);
    expect(meaningsOf('other')).toEqual([]);
  },
);
