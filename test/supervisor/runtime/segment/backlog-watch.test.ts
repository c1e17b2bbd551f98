import { expect, it } from 'vitest';
import { BacklogWatch } from '../../../../src/supervisor/runtime/segment/backlog.js';
import { withCapabilities } from '../../../../src/supervisor/runtime/source.js';

it('deleted entries that a stalled read still returns are no progress on the backlog', async () => {
  const now = { ms: 0, backlog: 5, passed: 0 };
  const segment = {
    ending: new AbortController().signal,
    report: () => ({ state: 'running', waitingFor: { for: 'entries' }, spanEntries: 0, unsettledEntries: 0 }),
    passedEntries: () => now.passed,
    sharedEntries: () => 0,
    emptyUpTo: () => undefined,
    isIdle: () => false,
  };
  const source = { backlog: async () => now.backlog };
  const watch = new BacklogWatch(withCapabilities(source as never), { now: () => now.ms } as never, segment as never);
  await watch.refresh();
  Object.assign(now, { ms: 60_000, backlog: 2 });
  await watch.refresh();
  watch.delivered([0n, 1n, 2n].map((entryId) => ({ position: { ledgerId: 1n, entryId }, bytes: new Uint8Array() })));
  now.passed = 3;
  expect(watch.status(undefined).completeBeforeMs).toBeUndefined();
  now.passed = 5;
  expect(watch.status(undefined).completeBeforeMs).toBe(60_000);
});
