/** With its default settings, `testBroker` must find each planted bug in a broker with several topics, and pass correct variants. */
import { openClusterBroker } from 'isthmus/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { TOPIC_BUGS, tutorial, WITHOUT_CREATION, WITHOUT_DELETION } from './brokers/tutorial-bugs.js';
import { verdictOn } from './brokers/verdict.js';

for (const [name, breaks, ...edits] of TOPIC_BUGS) {
  it(`testBroker rejects a broker that ${name}`, async () => {
    expect(await verdictOn(await tutorial(...edits))).toMatch(breaks);
  });
}

it('testBroker passes a broker whose peers create no topics', async () => {
  expect(await verdictOn(await tutorial(...WITHOUT_CREATION), { seeds: 2 })).toBe('accepted');
});

it('testBroker passes a broker that deletes no topic, and names that duty as unchecked', async () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  expect(await verdictOn(await tutorial(WITHOUT_DELETION), { seeds: 1 })).toBe('accepted');
  expect(warn.mock.calls.join()).toContain('topics that are deleted and created again (needs `deleteTopic`)');
});

it('openClusterBroker names a function that the broker lacks', async () => {
  await expect(openClusterBroker({ replication: {}, store: {} } as never)).rejects.toMatchObject({
    code: 'invalidArgument',
    message: expect.stringContaining('`createTopic` of the broker'),
  });
});
