/** After a restore of the source, a cursor names copies under the first producer name. Release 0.9.0 dropped them. */
import { join } from 'node:path';
import type { createReplicator } from 'isthmus';
import { formatCursor, parseCursor } from 'isthmus/core';
import { assert, beforeAll, expect, it } from 'vitest';
import { installRelease } from '../../scripts/releases.js';
import { backUpBoth, HIGH, LOW, RestoreStage } from '../runtime/restores/restore-stage.js';

let released: typeof createReplicator;
let releasedParse: typeof parseCursor;

beforeAll(async () => {
  const home = join(await installRelease('e716e5da'), 'node_modules/isthmus');
  released = (await import(join(home, 'dist/index.js'))).createReplicator;
  releasedParse = (await import(join(home, 'dist/core/index.js'))).parseCursor;
}, 300_000);

async function afterRestoreOfSource(create?: typeof createReplicator) {
  const stage = new RestoreStage();
  stage.start({}, create);
  const restore = await backUpBoth(stage);
  restore.source();
  await stage.settle();
  await stage.stop();
  return { stage, restoreRemote: restore.remote };
}

it('0.9.0 copies each message once from a new cursor, and reports one restore of a healthy destination', async () => {
  const { stage } = await afterRestoreOfSource();
  stage.start({}, released);
  await stage.settle();
  await stage.write(LOW, HIGH);
  expect(stage.copies).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  expect([stage.reports, stage.losses]).toEqual([['source', 'remote'], []]);
});

it('0.9.0 reports nothing if each destination segment has got a message since the restore', async () => {
  const { stage } = await afterRestoreOfSource();
  stage.start();
  await stage.write(LOW, HIGH);
  await stage.stop();
  stage.start({}, released);
  await stage.settle();
  expect(stage.copies).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  expect(stage.reports).toEqual(['source']);
});

it('0.9.0 can report deleted messages as lost from a new cursor, although the destination has them', async () => {
  const stage = new RestoreStage();
  stage.start();
  await stage.write(LOW, HIGH);
  const restore = stage.backUp('source');
  await stage.write(HIGH);
  restore();
  await stage.settle();
  await stage.stop();
  stage.source.trim(0, { ledgerId: 0n, entryId: 1n });
  stage.start({}, released);
  await stage.settle();
  await stage.write(LOW, HIGH);
  expect(stage.copies).toEqual([0, 1, 2, 3, 4]);
  expect(stage.losses).toHaveLength(1);
});

it('0.9.0 heals a restored destination from a new cursor', async () => {
  const { stage, restoreRemote } = await afterRestoreOfSource();
  restoreRemote();
  stage.start({}, released);
  await stage.settle();
  expect(stage.copies).toEqual([0, 1, 2, 3]);
});

it('a cursor of 0.9.0 gets its dropped copies back, so a later restore of the destination is healed', async () => {
  const { stage, restoreRemote } = await afterRestoreOfSource(released);
  stage.start();
  await stage.settle();
  expect(stage.reports).toEqual(['source']);
  restoreRemote();
  await stage.settle();
  expect(stage.copies).toEqual([0, 1, 2, 3]);
});

/** Only a floor of the merged segment shows the copy of message 2. */
async function withFloorsInCursor() {
  const stage = new RestoreStage();
  stage.start();
  await stage.write(HIGH, LOW);
  await stage.stop();
  const restoreRemote = stage.backUp('remote');
  await stage.write(LOW);
  await stage.copyLast(0);
  stage.merge(0, 1);
  stage.prune();
  stage.start();
  await stage.settle();
  await stage.stop();
  const record = (await stage.keeper.cursors('b').load()).get(0);
  assert(record?.floors !== undefined);
  return { stage, record, restoreRemote };
}

it('0.9.0 parses all other fields of a cursor with floors', async () => {
  const { record } = await withFloorsInCursor();
  const stored = formatCursor(record);
  const { floors, ...others } = parseCursor(stored);
  expect(floors).toHaveLength(1);
  expect(releasedParse(stored)).toEqual(others);
});

it.each([
  ['healthy', []],
  ['restored', ['remote']],
])('a rollback and an upgrade with floors give a %s destination each message once', async (state, reports) => {
  const { stage, restoreRemote } = await withFloorsInCursor();
  if (state === 'restored') restoreRemote();
  stage.start({}, released);
  await stage.write(LOW, HIGH);
  await stage.settle();
  await stage.stop();
  expect(stage.copies).toEqual([0, 1, 2, 3, 4]);
  stage.start();
  await stage.write(LOW, HIGH);
  await stage.settle();
  expect([stage.copies, stage.reports, stage.losses]).toEqual([[0, 1, 2, 3, 4, 5, 6], reports, []]);
});
