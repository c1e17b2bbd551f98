/** Compares the model with what a real broker has shown. `npm run test:more -- traits --record` asks a real broker again. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { OBSERVED, observeModel, TRAITS } from './traits.js';

const observed: Record<string, readonly string[]> = JSON.parse(readFileSync(OBSERVED, 'utf8'));

it.for(Object.keys(TRAITS))('the model and Pulsar agree that %s', async (trait) => {
  expect(observed[trait]?.length).toBeGreaterThan(0);
  expect(observed[trait]?.filter((line) => /^failed:|: never$/.test(line))).toEqual([]);
  expect(await observeModel(trait)).toEqual(observed[trait]);
});
