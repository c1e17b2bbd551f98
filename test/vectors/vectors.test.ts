import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { FILES, FOLDER } from '../../scripts/vectors/files.js';
import { OPERATIONS, type Vector, vectorsOf } from '../../scripts/vectors/operations.js';
import { Inner, Outer } from '../../src/modules/entry/index.js';

const read = (file: string) => readFileSync(new URL(file, FOLDER), 'utf8');
const vectorsIn = (file: string) => Object.values<Vector[]>(JSON.parse(read(file))).flat();
const missingIn = (page: string, names: readonly string[]) =>
  names.filter((name) => !read(page).includes(`\`${name}\``));

it.each(Object.entries(FILES))(
  '%s has the present cases; `npm run write -- vectors` writes it anew',
  (file, inputs) => {
    expect(JSON.parse(read(file))).toEqual(vectorsOf(inputs));
  },
);

it('each case of refusals.json is refused', () => {
  expect(vectorsIn('refusals.json').filter(({ expected }) => !Object.hasOwn(Object(expected), 'error'))).toEqual([]);
});

it('the README of the vectors describes each file and each operation', () => {
  const files = readdirSync(FOLDER).filter((file) => file.endsWith('.json'));
  expect(files.toSorted()).toEqual(Object.keys(FILES).sort());
  expect(missingIn('README.md', [...files, ...Object.keys(OPERATIONS)])).toEqual([]);
});

it('the rules name each operation, and each error, path and answer that a vector expects', () => {
  const results = JSON.stringify(Object.keys(FILES).flatMap((file) => vectorsIn(file).map(({ expected }) => expected)));
  const words = new Set(results.match(/(?<="(error|kind|reason|type)":")\w+/g));
  expect(words).toContain('zeroStamp');
  expect(missingIn('rules.md', [...Object.keys(OPERATIONS), ...words])).toEqual([]);
});

it('the rules give the number of each field of an entry and of a message', () => {
  const [, outer = '', inner = ''] = read('rules.md').split(/^### Fields of (?:an entry|a message)$/m);
  const numbersIn = (text: string) => [...new Set(text.split('\n#')[0]?.match(/\b\d+(?= `[a-z_0-9]+`)/g))].map(Number);
  expect(numbersIn(outer).sort((a, b) => a - b)).toEqual(Object.values(Outer));
  expect(numbersIn(inner).sort((a, b) => a - b)).toEqual(Object.values(Inner));
});
