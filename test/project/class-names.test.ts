/** One name means one thing, so that a search, a stack trace or a page leads to one class. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { read, root } from './manual.js';

const CLASS = /^\s*(?:export )?(?:abstract )?class (\w+)/gm;

it('no two classes of src have the same name', () => {
  const classes = readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) => Array.from(read(`src/${file}`).matchAll(CLASS), ([, name]) => ({ name, file })));
  expect(classes.length).toBeGreaterThan(100);
  const namesakes = [...Map.groupBy(classes, ({ name }) => name).values()].filter((group) => group.length > 1);
  expect(namesakes).toEqual([]);
});
