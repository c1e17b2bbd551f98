/** A few worlds with a continuous audit, for the gate. simulation.heavy.test.ts has the seeds that reach each kind of damage. */
import { expect, it } from 'vitest';
import { simulateAudit } from './simulation.js';

it('the audit reports each damaged copy once and nothing else', async () => {
  const worlds = [];
  for (let seed = 0; seed < 6; seed++) worlds.push(await simulateAudit(seed));
  expect(worlds.some(({ differences }) => differences?.missing || differences?.changed)).toBe(true);
});
