import { expect, it } from 'vitest';
import { createLayout } from '../../../../src/modules/layout/index.js';
import { type PulsarAdmin, replaceTerminated } from '../../../../src/pulsar/adapter/index.js';

it('the repair ends with a reason if a broker keeps reporting a terminated segment that the layout lacks', async () => {
  const admin = {
    terminatedSegments: async () => ({ type: 'ok', value: [7] }),
    scalableLayout: async () => ({ type: 'ok', value: createLayout({ segments: 1, nowMs: 1 }) }),
  } as unknown as PulsarAdmin;
  expect(await replaceTerminated(admin, 't/n/x')).toEqual({
    type: 'unavailable',
    reason: 'segment 7 is still reported as terminated',
  });
});
