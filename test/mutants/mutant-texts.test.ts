/** A mutant quotes the source. If this test fails, give the mutant the new text of the same decision, and run it. */
import { existsSync } from 'node:fs';
import { expect, it } from 'vitest';
import { MARK_CHANGES, STANDBY_MARK_CHANGES } from '../world/marks.js';
import { PLANTED_FAULTS } from '../world/planted-faults.js';
import { THRESHOLD_CHANGES } from '../world/thresholds.js';
import { ALL_MUTANTS } from './mutants.js';
import { timesFound } from './mutated.js';

it('the source text that a mutant, a mark or a threshold replaces occurs exactly once in its file', () => {
  expect(new Set(ALL_MUTANTS.map(({ what }) => what)).size).toBe(ALL_MUTANTS.length);
  const all = [...ALL_MUTANTS, ...PLANTED_FAULTS, ...MARK_CHANGES, ...STANDBY_MARK_CHANGES, ...THRESHOLD_CHANGES];
  const outdated = all.filter((mutant) => timesFound(mutant) !== 1);
  expect(outdated.map((mutant) => `${mutant.what}: ${timesFound(mutant)} times in ${mutant.file}`)).toEqual([]);
});

it('the test file that a mutant names exists', () => {
  const named = ALL_MUTANTS.flatMap((mutant) => ('test' in mutant ? [mutant.test] : []));
  expect(named.filter((file) => !existsSync(new URL(`../${file}`, import.meta.url)))).toEqual([]);
});
