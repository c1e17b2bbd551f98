import { expect, it } from 'vitest';
import { countRoundTrips, requestsOfIdleTopic, SITUATIONS } from './round-trips.js';

/** The tables in docs/internals/round-trips.md have the same counts. */
it.for([
  ['a first start', 28, 16],
  ['a restart', 22, 14],
  ['a restart after a crash', 26, 14],
  ['a takeover', 17, 8],
  ['a split', 19, 29],
  ['a waking', 13, 8],
] as const)(
  '%s takes at most %i round trips and %i admin requests until the first copy',
  async ([name, most, requests]) => {
    const { roundTrips, adminRequests, steps } = await countRoundTrips(SITUATIONS[name]);
    expect(roundTrips, steps.join('\n')).toBeLessThanOrEqual(most);
    expect(adminRequests, steps.join('\n')).toBeLessThanOrEqual(requests);
  },
);

it('a topic without messages starts in both directions, and falls asleep, with 14 admin requests', async () => {
  const requests = await requestsOfIdleTopic();
  expect(requests, requests.join('\n')).toHaveLength(14);
});
