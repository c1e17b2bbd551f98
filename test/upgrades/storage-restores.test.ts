/** Pruning and restores on storages that the last release has written, while one cluster after the other is upgraded. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { installRelease, LAST_RELEASE, type Release } from '../../scripts/releases.js';
import { restoreStage, TODAY, type Version } from '../supervisor/adapters/storage/restore-stage.js';
import { upTo } from '../support/storage.js';

async function versionOf(release: Release): Promise<Version> {
  const dist = join(await installRelease(release), 'node_modules/isthmus/dist');
  const modules = ['.', 'adapters/storage'].map((name) => import(join(dist, name, 'index.js')));
  return Object.assign({}, ...(await Promise.all(modules)));
}

const RELEASE = await versionOf(LAST_RELEASE);
/** It prunes replicated entries at once, and stores no checks. */
const WITHOUT_CHECKS = await versionOf('159466fc');
const released = { east: RELEASE, west: RELEASE };

it.each([
  ['source', { east: TODAY, west: RELEASE }],
  ['destination', { east: RELEASE, west: TODAY }],
])('an upgrade that begins with the %s, and its rollback, repeat nothing and free all space', async (_, mixed) => {
  const stage = await restoreStage({ versions: released });
  const today = { east: TODAY, west: TODAY };
  for (const versions of [mixed, today, mixed, released, today]) {
    await stage.send(10);
    await stage.east.split((await stage.east.loadLayout()).active[0]?.segmentId ?? -1);
    await stage.advance(15);
    await stage.prune();
    await stage.send(10);
    await stage.stop();
    await stage.start(versions);
  }
  await stage.advance(180);
  await stage.prune();
  expect(await stage.stored('west')).toEqual(upTo(100));
  expect(await stage.stored('east')).toEqual([]);
  expect(stage.codes()).toEqual([]);
});

it.each([
  ['0.12.0', WITHOUT_CHECKS],
  ['the last release', RELEASE],
])('prune keeps the entries that %s has replicated, until a check has found their copies', async (_, version) => {
  const stage = await restoreStage({ versions: { east: version, west: version } });
  const failOver = stage.backUp('west');
  await stage.send(10);
  await stage.advance(3);
  await stage.stop();
  await failOver();
  await stage.start({ east: TODAY, west: version });
  await stage.prune();
  await stage.advance(30);
  expect(await stage.stored('west')).toEqual(upTo(10));
});

it('a restore is reported if it loses copies of a segment that 0.12.0 has pruned', async () => {
  const stage = await restoreStage({ versions: { east: WITHOUT_CHECKS, west: WITHOUT_CHECKS }, segments: 2 });
  await stage.send(10);
  await stage.advance(3);
  const restore = stage.backUp('west');
  await stage.send(40);
  await stage.east.split(0);
  await stage.east.split(1);
  await stage.advance(15);
  await stage.prune();
  expect([...(await stage.east.loadLayout()).segments.keys()]).toEqual([2, 3, 4, 5]);
  await stage.stop();
  await restore();
  await stage.start({ east: TODAY, west: TODAY });
  await stage.advance(60);
  expect(stage.codes()).toContain('messagesMaybeLost');
});
