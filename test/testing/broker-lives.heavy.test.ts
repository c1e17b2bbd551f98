/** `testBroker` must find each planted bug in the life of a store, and pass a store without a life. */
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  DELETES_UP_TO_ITS_END,
  LIFE_BUGS,
  LIFE_OF_EACH_START,
  WITH_SECOND_STORE,
  WITHOUT_LIFE,
} from './brokers/life-bugs.js';
import type { Edit } from './brokers/load.js';
import { tutorial } from './brokers/tutorial-bugs.js';
import { verdictOn } from './brokers/verdict.js';

/** The check of the life comes before the histories, so one history is enough. */
const OPTIONS = { seeds: 1 };

/** Returns the line with what was not checked. */
async function expectAccepted(...edits: Edit[]): Promise<string> {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  expect(await verdictOn(await tutorial(...edits), OPTIONS)).toBe('accepted');
  return warn.mock.calls.join();
}

for (const [name, breaks, ...edits] of LIFE_BUGS) {
  it(`testBroker rejects a broker that ${name}`, async () => {
    expect(await verdictOn(await tutorial(...edits), OPTIONS)).toMatch(breaks);
  });
}

it('testBroker passes a store without a life, and says what that store can lose', async () => {
  expect(await expectAccepted(...WITHOUT_LIFE)).toMatch(/NOT CHECKED.*can lose messages \(needs `life`\)/);
});

it('testBroker passes a store that takes a new life at each start, and says that it has not checked a second process', async () => {
  expect(await expectAccepted(...LIFE_OF_EACH_START)).toMatch(/NOT CHECKED.*the same life \(needs `secondStore`\)/);
});

it('testBroker finds a deletedUpTo that is too high in a store that takes a new life at each start', async () => {
  const setup = await tutorial(...LIFE_OF_EACH_START, DELETES_UP_TO_ITS_END);
  expect(await verdictOn(setup, OPTIONS)).toMatch(
    /^reports: .*`expire` has deleted only batches that all clusters have/s,
  );
});

it('testBroker passes two processes with one life, and leaves nothing of the life unchecked', async () => {
  expect(await expectAccepted(WITH_SECOND_STORE)).not.toContain('life');
});
