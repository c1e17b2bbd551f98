/** The link of the benchmark runs in virtual time, so its figures are the same on each machine. */
import { expect, it } from 'vitest';
import { FAR, NEAR, runOnLink } from '../../../bench/loop-link.js';

it.each([
  ['jitter', NEAR],
  ['shared', NEAR],
  ['shared', FAR],
] as const)(
  'at half load of the %s link %o, the loop sends little twice, and no batch waits for a second',
  async (order, link) => {
    const result = await runOnLink({ link, load: 0.5, order });
    expect(result.storedBytes / result.capacityBytes).toBeGreaterThan(0.48);
    expect(result.sentBytes / result.storedBytes).toBeLessThan(1.05);
    expect(result.longestWaitMs).toBeLessThan(1_000);
  },
);

it.each([
  [0.95, NEAR, 'shared'],
  [0.95, NEAR, 'ordered'],
  [0.95, FAR, 'ordered'],
  [0.9, FAR, 'jitter'],
  [0.85, FAR, 'shared'],
] as const)(
  'a backlog fills %d of the link %o that is %s, in requests that gRPC accepts as base64',
  async (share, link, order) => {
    const { sentBytes, storedBytes, capacityBytes, largestRequestBytes } = await runOnLink({ link, load: 2, order });
    expect(storedBytes / capacityBytes).toBeGreaterThan(share);
    expect(sentBytes / storedBytes).toBeLessThan(1.05);
    expect((largestRequestBytes * 4) / 3).toBeLessThan(3_600_000);
  },
);

it('large batches, whose requests differ much in size, fill a long shared link', async () => {
  const result = await runOnLink({ link: FAR, load: 2, order: 'shared', meanBatchBytes: 800_000 });
  expect(result.storedBytes / result.capacityBytes).toBeGreaterThan(0.75);
  expect(result.sentBytes / result.storedBytes).toBeLessThan(1.05);
});
