/** After a restore of the source, a cursor names copies under the first producer name. Release 0.9.0 dropped them. */
import { join } from 'node:path';
import type { createReplicator } from 'isthmus';
import { assert, beforeAll, expect, it } from 'vitest';
import { installRelease, LAST_RELEASE, type Release } from '../../scripts/releases.js';
import { backUpBoth, HIGH, LOW, RestoreStage } from '../supervisor/runtime/restores/restore-stage.js';

async function replicatorOf(release: Release): Promise<typeof createReplicator> {
  return (await import(join(await installRelease(release), 'node_modules/isthmus/dist/index.js'))).createReplicator;
}

let dropping: typeof createReplicator;
let released: typeof createReplicator;

beforeAll(async () => {
  [dropping, released] = [await replicatorOf('e716e5da'), await replicatorOf(LAST_RELEASE)];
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

it('the last release heals a restored destination from a new cursor', async () => {
  const { stage, restoreRemote } = await afterRestoreOfSource();
  restoreRemote();
  stage.start({}, released);
  await stage.settle();
  expect(stage.copies).toEqual([0, 1, 2, 3]);
});

it('a cursor of 0.9.0 gets its dropped copies back, so a later restore of the destination is healed', async () => {
  const { stage, restoreRemote } = await afterRestoreOfSource(dropping);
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
  return { stage, restoreRemote };
}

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
