/**
 * Checks that the list of mutants and the table in docs/mutants.md are up to date, and runs a few mutants. `npm run mutants` runs
 * all of them.
 */
import { readdirSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { readRows, rowOf } from './mutant-table.js';
import { ALL_MUTANTS, MUTANTS } from './mutants.js';
import { firstCaught, timesFound } from './mutated.js';

const rows = readRows();

const FEW = [
  'a replicator goes on after its topic was deleted and created again (R12c, rebuilt source)',
  'a boundary is removed although a peer demands it (C9, merge rule)',
];

describe('the list of mutants', () => {
  it('the source text that a mutant replaces occurs exactly once in its file', () => {
    expect(new Set(ALL_MUTANTS.map(({ what }) => what)).size).toBe(ALL_MUTANTS.length);
    const outdated = ALL_MUTANTS.filter((mutant) => timesFound(mutant) !== 1);
    expect(outdated.map((mutant) => `${mutant.what}: ${timesFound(mutant)} times in ${mutant.file}`)).toEqual([]);
  });

  it('every file of src/runtime except index.ts has a mutant', () => {
    const names = readdirSync(new URL('../../src/runtime', import.meta.url)).filter((name) => name.endsWith('.ts'));
    expect(names.filter((name) => !ALL_MUTANTS.some(({ file }) => file === `runtime/${name}`))).toEqual(['index.ts']);
  });

  it('the list of mutants agrees with the table in docs/mutants.md, where every mutant is caught', () => {
    expect([...rows.keys()]).toEqual(MUTANTS.map(({ what }) => what));
    for (const mutant of MUTANTS) {
      const [, , invariant = '', found = ''] = rows.get(mutant.what) ?? [];
      expect(mutant.breaks).toContain(invariant);
      expect(rows.get(mutant.what)).toEqual(rowOf(mutant, invariant, Number.parseInt(found, 10)));
    }
  });
});

describe('simulator with a changed source file', () => {
  it.each(MUTANTS.filter(({ what }) => FEW.includes(what)).map((mutant) => [mutant.what, mutant] as const))(
    'the simulator finds this deliberate error: %s',
    { timeout: 60_000 },
    async (_, mutant) => {
      const seeds = Array.from({ length: mutant.seeds }, (_, i) => i + 1);
      expect(mutant.breaks).toContain((await firstCaught(mutant, seeds))?.invariant);
    },
  );
});
