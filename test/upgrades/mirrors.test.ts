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

it.each(RELEASES.slice(9))(
  'a given-up count of release %s grows with new entries, and can be accepted',
  async (release) => {
    const state = stateWith(sampleOf(release, 'mirrors.json'));
    await state.mirrors.addGivenUp(GIVEN_UP);
    const [both] = state.mirrors.acceptable();
    expect(both?.loss).toEqual({ ...GIVEN_UP, entries: 2 * GIVEN_UP.entries });
    await both?.accept();
    expect(state.mirrors.givenUp()).toEqual([]);
  },
);
