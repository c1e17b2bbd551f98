import { expect, it } from 'vitest';
import { nextSession } from '../../../../src/supervisor/runtime/recovery/sessions.js';

const recordOf = (session: number) => ({ session, drained: false, skipped: [], checkpoints: new Map() });

it('a new process gets a higher session number than all earlier ones', () => {
  expect(nextSession([], { next: () => 0 })).toBe(1);
  expect(nextSession([recordOf(7), recordOf(3)], { next: () => 0 })).toBe(8);
});

it('two processes that start at the same time get different session numbers', () => {
  const records = [recordOf(7)];
  expect(nextSession(records, { next: () => 0.25 })).not.toBe(nextSession(records, { next: () => 0.75 }));
});
