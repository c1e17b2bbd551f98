/** The link of the benchmark runs in virtual time, so its figures are the same on each machine. */
import { expect, it } from 'vitest';
import { runOnLink } from '../../../bench/loop-link.js';

it('at half load of a link that lets requests overtake, the loop sends nothing twice, and no batch waits for a second', async () => {
  const { sentBytes, storedBytes, capacityBytes, longestWaitMs } = await runOnLink({ load: 0.5, isOrdered: false });
  expect(storedBytes / capacityBytes).toBeGreaterThan(0.48);
  expect(sentBytes / storedBytes).toBeLessThan(1.01);
  expect(longestWaitMs).toBeLessThan(1_000);
});

it.each([
  [0.8, { isOrdered: false }],
  [0.95, { isOrdered: true, maxRequestsInFlight: 2 }],
])('a backlog fills %d of the link with %o, in requests that gRPC accepts as base64', async (share, link) => {
  const { storedBytes, capacityBytes, largestRequestBytes } = await runOnLink({ load: 2, ...link });
  expect(storedBytes / capacityBytes).toBeGreaterThan(share);
  expect((largestRequestBytes * 4) / 3).toBeLessThan(3_600_000);
});
