/** The property for a whole host with many seeds, and with each duty of the manual left out. */
import { expect, it } from 'vitest';
import { leakyHost } from '../support/leaky-host.js';
import { OMISSIONS, verdictOn } from '../support/omissions.js';

it('a host that keeps its duties passes 300 histories', { timeout: 600_000 }, async () => {
  expect(await verdictOn(leakyHost(), { seeds: 300 })).toBe('accepted');
});

it('a host with only the required members passes 100 histories', { timeout: 600_000 }, async () => {
  expect(await verdictOn(leakyHost({ isMinimal: true }), { seeds: 100 })).toBe('accepted');
});

it.each(OMISSIONS)('duty %i: a host that %s fails, with a history of a few steps', async (_, omits, seed, failure) => {
  const verdict = await verdictOn(leakyHost({ omits }), { seeds: [seed] });
  expect(verdict).toMatch(failure);
  expect(verdict.match(/^\d+\. /gm)?.length).toBeLessThanOrEqual(5);
});

it.each(OMISSIONS)('duty %i: other seeds than the default ones also find a host that %s', async (_, omits) => {
  const seeds = Array.from({ length: 30 }, (_, i) => 1_000 + i);
  expect(await verdictOn(leakyHost({ omits }), { seeds })).toMatch(/^\w+: .*\nThe number of segments/);
});
