import { expect, it } from 'vitest';
import { dropCheckpoints } from '../../../../src/supervisor/runtime/restores/stale-checkpoints.js';
import { cursorSetup } from '../../../support/memory-suites.js';

it('after a restore of the remote, an abandoned segment loses its checkpoints, and its late writes are fenced', async () => {
  const { store } = cursorSetup();
  const settled = { ledgerId: 1n, entryId: 4n };
  const record = { session: 3, settled, drained: false, skipped: [], checkpoints: new Map([[0, settled]]) };
  await store.write(new Map([[0, record]]));
  await dropCheckpoints(store, new Map([[0, 3]]));
  expect(await store.write(new Map([[0, record]]))).toMatchObject({ type: 'fenced' });
  const stored = (await store.load()).get(0);
  expect([stored?.settled, stored?.checkpoints.size]).toEqual([settled, 0]);
});
