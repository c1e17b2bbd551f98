import { expect, it } from 'vitest';
import { createLayout, pruneSegment, splitSegment } from '../../../../src/modules/layout/index.js';
import {
  type CursorRecord,
  forgottenSegment,
  type SourceLoss,
} from '../../../../src/supervisor/core/replication/index.js';

const at = (entryId: number) => ({ ledgerId: 7n, entryId: BigInt(entryId) });
const lossAfter = (entryId?: number): SourceLoss => ({
  certainty: 'possible',
  atMs: 1_500,
  ...(entryId !== undefined && { from: at(entryId) }),
});

// The source has pruned segment 0. The restored destination has a cursor that was drained at entry 10, and none of the children.
const layout = pruneSegment(splitSegment(createLayout({ segments: 1, nowMs: 1_000 }), 0, { nowMs: 2_000 }), 0);
const drained: CursorRecord = {
  session: 1,
  createdAtMs: 1_000,
  settled: at(10),
  drained: true,
  skipped: [],
  checkpoints: new Map(),
};

it.for([
  ['the note ends at the cursor', 10, undefined, false],
  ['the note has passed the cursor', 20, undefined, true],
  ['only the first entries were reported as lost', 20, [lossAfter()], true],
  ['only earlier entries were reported as lost', 20, [lossAfter(3)], true],
  ['all after the cursor was reported as lost', 20, [lossAfter(3), lossAfter(10)], false],
] as const)('decides whether a drained cursor is opened again if %s', ([, last, losses, isOpened]) => {
  const record = { ...drained, ...(losses && { losses }) };
  const notes = [{ segmentId: 0, createdAtMs: 1_000, first: at(0), last: at(last) }];
  expect(forgottenSegment(layout, new Map([[0, record]]), notes)).toEqual(
    isOpened ? [0, { ...record, drained: false }] : undefined,
  );
});
