import { expect, it } from 'vitest';
import { RELEASES } from '../../scripts/releases.js';
import { sampleOf, stateWith } from './sample-state.js';
import { FIGURES } from './sample-values.js';

it.each(RELEASES.slice(7))('the last known figures on a standby of release %s are read whole', async (release) => {
  const state = stateWith(sampleOf(release, 'figures.json'));
  // This call waits until the state topic is read.
  await state.storeNames();
  expect(state.figures.read('east')).toEqual(FIGURES);
});
