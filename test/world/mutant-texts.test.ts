/** A mutant quotes the source. If this test fails, give the mutant the new text of the same decision, and run it. */
import { expect, it } from 'vitest';
import { ALL_MUTANTS } from '../simulator/mutants.js';
import { timesFound } from '../simulator/mutated.js';

it('the source text that a mutant replaces occurs exactly once in its file', () => {
  expect(new Set(ALL_MUTANTS.map(({ what }) => what)).size).toBe(ALL_MUTANTS.length);
  const outdated = ALL_MUTANTS.filter((mutant) => timesFound(mutant) !== 1);
  expect(outdated.map((mutant) => `${mutant.what}: ${timesFound(mutant)} times in ${mutant.file}`)).toEqual([]);
});
