/** A process can still know the layout of a new topic when a backup has brought back the deleted one, together with its cursor. */
import { expect, it } from 'vitest';
import { createLayout } from '../../../../src/modules/layout/index.js';
import { CheckpointTable } from '../../../../src/supervisor/core/replication/recovery/checkpoints.js';

const CREATED_MS = 1_800_000_000_000;

function tableAfter(segmentId: number, layoutCreatedMs: number): CheckpointTable {
  const checkpoints = new Map([[segmentId, { ledgerId: 18n, entryId: 0n }]]);
  const record = {
    session: 1,
    drained: false,
    skipped: [],
    checkpoints,
    remoteCreatedAtMs: { [segmentId]: CREATED_MS },
  };
  const table = new CheckpointTable({ ...record, readBack: 'checkpoints' });
  table.setLayout({ ...createLayout({ segments: 2, buckets: 1, nowMs: layoutCreatedMs }), cluster: 'b' });
  return table;
}

it.each([
  ['that the new topic has too', 0],
  ['that the new topic lacks', 5],
])('all segments must be searched after the checkpoint in a segment %s is discarded', (_, segmentId) => {
  const table = tableAfter(segmentId, CREATED_MS + 1);
  expect([table.current(() => undefined).checkpoints.size, table.isComplete]).toEqual([0, false]);
});

it.each([
  ['that the layout has', 0],
  ['that the layout does not have yet', 5],
])('the checkpoints stay complete in the same topic, with a segment %s', (_, segmentId) => {
  const table = tableAfter(segmentId, CREATED_MS);
  expect([table.current(() => undefined).checkpoints.size, table.isComplete]).toEqual([1, true]);
});
