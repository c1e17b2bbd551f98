import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { FILES, FOLDER } from '../../scripts/vectors/files.js';
import { OPERATIONS, vectorsOf } from '../../scripts/vectors/operations.js';

const read = (file: string) => readFileSync(new URL(file, FOLDER), 'utf8');

it.each(Object.entries(FILES))(
  '%s has the results of the present code; `npm run vectors` writes it anew',
  (file, inputs) => {
    expect(JSON.parse(read(file))).toEqual(vectorsOf(inputs));
  },
);

it('the README of the vectors describes each file and each operation', () => {
  const files = readdirSync(FOLDER).filter((file) => file.endsWith('.json'));
  expect(files.toSorted()).toEqual(Object.keys(FILES).sort());
  expect([...files, ...Object.keys(OPERATIONS)].filter((name) => !read('README.md').includes(`\`${name}\``))).toEqual(
    [],
  );
});
