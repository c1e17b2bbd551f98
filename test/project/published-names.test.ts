/** A published name can never be removed. So each must be explained, and a new one must be worth a place in the manual. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { loadExports, type PublishedName, withTheirTypes } from '../../scripts/reference/exports.js';
import { readRecords } from '../../scripts/surface/records.js';
import { DOCS, read, root } from './manual.js';

const { checker, shown } = loadExports((module) => join(root, 'src', `${module}.ts`));
const textOf = ({ entryPoint, name }: PublishedName) => `${name} of ${entryPoint}`;

/** This release was the last that published names without a page. They stay, so the rule cannot apply to them. */
const EXEMPT = new Set(
  [...readRecords('851e82d6')].flatMap(([entryPoint, record]) => {
    const exports = record.matchAll(/^export (?:.* (\w+) }$|(?:type )?{ (\w+) };$|(?:abstract )?\w+ (\w+))/gm);
    return Array.from(exports, ([, ...names]) => `${names.join('')} of ${entryPoint}`);
  }),
);

/** The new names that no code on these pages mentions. A type counts as mentioned with a name whose signature has it. */
function unmentioned(pages: readonly string[]): string[] {
  const code = pages.flatMap((page) => page.match(/```.*?```|`[^`]+`/gs) ?? []);
  const words = new Set(code.join(' ').match(/\w+/g));
  const known = shown.filter((one) => words.has(one.name) || EXEMPT.has(textOf(one))).map(({ symbol }) => symbol);
  const covered = withTheirTypes(checker, known);
  return shown.filter(({ symbol }) => !covered.has(symbol)).map(textOf);
}

const PAGES = ['README.md', ...DOCS.filter((page) => !page.endsWith('/deprecated.md'))].map(read);

it('each name in the reference has a comment', () => {
  expect(shown.filter(({ symbol }) => symbol.getDocumentationComment(checker).length === 0).map(textOf)).toEqual([]);
});

it('a page of the manual mentions each new published name', () => {
  expect(unmentioned(PAGES)).toEqual([]);
});

it('a new function that no page mentions is reported, with the types that only it needs', () => {
  const without = PAGES.map((page) => page.replace(/JoinLattice/g, 'Other'));
  const known = unmentioned(PAGES);
  const reported = unmentioned(without).filter((name) => !known.includes(name));
  expect(reported.sort()).toEqual(['JoinLattice of isthmus/testing', 'testJoinLattice of isthmus/testing']);
});
