/** The property for a whole host with many seeds. The gate runs one seed for each omission. */
import { expect, it } from 'vitest';
import { leakyHost } from '../support/leaky-host.js';
import { OMISSIONS, verdictOn } from '../support/omissions.js';

it('a host that keeps its duties passes 300 histories', { timeout: 600_000 }, async () => {
  expect(await verdictOn(leakyHost(), { seeds: 300 })).toBe('accepted');
});

it.each(OMISSIONS)('duty %i: other seeds than the default ones also find a host that %s', async (_, omits) => {
  const seeds = Array.from({ length: 30 }, (_, i) => 1_000 + i);
  expect(await verdictOn(leakyHost({ omits }), { seeds })).toMatch(/^\w+: .*\nThe number of segments/);
});
