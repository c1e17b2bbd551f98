import { expect, it } from 'vitest';
import { createLayout, splitSegment } from '../../../../src/modules/layout/index.js';
import { ReadBack } from '../../../../src/supervisor/core/replication/recovery/read-back.js';

it('a new topic whose clock lags can reuse the id of a segment that has a checkpoint', () => {
  const [old, end] = [10n, 2n].map((ledgerId) => ({ ledgerId, entryId: 0n }));
  const record = { checkpoints: new Map([[1, old]]), remoteCreatedAtMs: { 1: 9_000 } };
  const ignore = () => undefined;
  const state = { start: { record }, options: {}, cursor: { writeSoon: ignore }, found: { addCopies: ignore } };
  const copies = new ReadBack(state as never, { bySegment: new Map(), forget: ignore } as never);
  const layout = createLayout({ segments: 1, nowMs: 1_000 });
  copies.setLayout({ ...layout, cluster: 'b' });
  expect(copies.current().checkpoints.get(1)).toEqual(old);
  copies.setLayout({ ...splitSegment(layout, 0, { nowMs: 2_000 }), cluster: 'b' });
  copies.answered(1, { type: 'copies', copies: [], end, lastPosition: undefined });
  expect(copies.current().checkpoints.get(1)).toEqual(end);
});
