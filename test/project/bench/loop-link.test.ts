/** The link of the benchmark runs in virtual time, so its figures are the same on each machine. */
import { expect, it } from 'vitest';
import { FAR, NEAR, runOnLink } from '../../../bench/loop-link.js';

it.each(['jitter', 'shared'] as const)(
  'at half load of a %s link, the loop sends little twice, and no batch waits for a second',
  async (order) => {
    const result = await runOnLink({ link: NEAR, load: 0.5, order });
    expect(result.storedBytes / result.capacityBytes).toBeGreaterThan(0.48);
    expect(result.sentBytes / result.storedBytes).toBeLessThan(1.05);
    expect(result.longestWaitMs).toBeLessThan(1_000);
  },
);

it.each([
  [0.8, NEAR, 'shared'],
  [0.95, NEAR, 'ordered'],
  [0.95, FAR, 'ordered'],
  [0.9, FAR, 'jitter'],
  [0.15, FAR, 'shared'],
] as const)(
  'a backlog fills %d of the link %o that is %s, in requests that gRPC accepts as base64',
  async (share, link, order) => {
    const { sentBytes, storedBytes, capacityBytes, largestRequestBytes } = await runOnLink({ link, load: 2, order });
    expect(storedBytes / capacityBytes).toBeGreaterThan(share);
    expect(sentBytes / storedBytes).toBeLessThan(1.05);
    expect((largestRequestBytes * 4) / 3).toBeLessThan(3_600_000);
  },
);
