/** Checks that each decision id in a test title or a scenario has exactly one entry in the pages. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DOCS, NOTES, read, root } from './manual.js';

const ID = /\b(?:[CRE]\d{1,2}[bc]?|B\d{2})\b/g;

/** Collects the ids of design decisions that are cited in test titles and in the first comment of each scenario. */
function namedIds(): Set<string> {
  const ids = new Set<string>();
  for (const file of readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })) {
    if (!/\.test\.ts$|scenarios.*\.txt$/.test(file) || file.includes('fixtures')) continue;
    const source = readFileSync(join(root, 'test', file), 'utf8');
    if (file.endsWith('.txt')) {
      for (const [id] of (source.split('\n\n')[0] ?? '').matchAll(ID)) ids.add(id);
      continue;
    }
    for (const [title] of source.matchAll(/\b(?:it|describe)(?:\.each\([^;]*?\))?\(\s*['"`][^\n]*/g)) {
      for (const [id] of title.matchAll(ID)) ids.add(id);
    }
  }
  return ids;
}

/** The ids of all design decisions and field reports. Each begins an item of a list, as in `- **R1, its name.**`. */
function explainedIds(): string[] {
  return [...DOCS, ...NOTES].flatMap((page) => read(page).match(/(?<=^- \*\*)[A-Z]\d+[bc]?(?=, )/gm) ?? []);
}

it('each decision id in a test title is explained exactly once', () => {
  const ids = explainedIds();
  const named = namedIds();
  expect(named.size).toBeGreaterThan(60);
  expect([...named].filter((id) => !ids.includes(id))).toEqual([]);
  expect(ids.filter((id, i) => ids.indexOf(id) !== i)).toEqual([]);
});
