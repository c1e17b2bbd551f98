import { expect, it } from 'vitest';
import { RELEASES } from '../../scripts/releases.js';
import { sampleOf, stateWith } from './sample-state.js';
import { GIVEN_UP } from './sample-values.js';

it.each(RELEASES.slice(9))('the mirrored topics and given-up counts of release %s are read whole', async (release) => {
  const state = stateWith(sampleOf(release, 'mirrors.json'));
  // This call waits until the state topic is read.
  await state.storeNames();
  expect([...state.mirrors.topics()]).toEqual([GIVEN_UP.topic]);
  expect(state.mirrors.givenUp()).toEqual([GIVEN_UP]);
});
