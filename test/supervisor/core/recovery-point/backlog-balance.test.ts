import { expect, it } from 'vitest';
import { BacklogBalance } from '../../../../src/supervisor/core/recovery-point/index.js';

it.for([
  ['equal backlogs are no skip', [50, 0, 50], undefined, { missed: 0, skipped: 0 }],
  ['entries that wait are missed, and not skipped', [70, 20, 50], undefined, { missed: 20, skipped: 0 }],
  ['consumed entries are not missed', [5, 20, 50], undefined, { missed: 5, skipped: 0 }],
  ['a cleared standby skips', [50, 0, 0], undefined, { missed: 0, skipped: 50 }],
  ['markers on the source prove no skip', [52, 0, 50], undefined, { missed: 0, skipped: undefined }],
  ['what isthmus has acknowledged is no skip', [2, 0, 0], 49, { missed: 0, skipped: undefined }],
] as const)('on a scalable topic, %s', ([, backlogs, synced, expected]) => {
  const balance = new BacklogBalance();
  const of = (entries: number) => new Map([[0, entries]]);
  balance.add({ active: of(50), unreplicated: of(0), standby: of(50) });
  if (synced !== undefined) balance.noteSynced(synced);
  expect(balance.add({ active: of(backlogs[0]), unreplicated: of(backlogs[1]), standby: of(backlogs[2]) })).toEqual(
    expected,
  );
});
