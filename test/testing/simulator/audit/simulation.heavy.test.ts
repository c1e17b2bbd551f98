/** The continuous audit in simulated worlds. `ISTHMUS_AUDIT_SEEDS=1000 npx vitest run audit/simulation` runs more of them. */
import { expect, it } from 'vitest';
import { simulateAudit } from './simulation.js';

const SEEDS = Number(process.env.ISTHMUS_AUDIT_SEEDS ?? 48);

it('the audit reports each damaged copy once and nothing else, while layouts change, entries are deleted and processes crash', {
  timeout: 3_600_000,
}, async () => {
  const worlds = [];
  const first = Number(process.env.ISTHMUS_SEED ?? 0);
  for (let seed = first; seed < first + SEEDS; seed++) worlds.push(await simulateAudit(seed));
  for (const kind of ['missing', 'changed', 'extra'] as const) {
    expect(worlds.some(({ differences }) => differences?.[kind])).toBe(true);
  }
  expect(worlds.some(({ notCompared }) => notCompared > 0)).toBe(true);
});
