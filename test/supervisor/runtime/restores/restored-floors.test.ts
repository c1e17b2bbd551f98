/** Only a floor shows a copy. The restored remote reuses the id of the segment with that floor, and prunes it. */
import { formatCursor, parseCursor } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import {
  afterRemoteWentBack,
  afterSourceWentBack,
  stepBack,
} from '../../../../src/supervisor/core/replication/index.js';
import { HIGH, LOW, RestoreStage } from './restore-stage.js';

describe.each([
  ['no watermark', [], [0]],
  ['a lower watermark', [HIGH, LOW], [0, 1, 2]],
])('a copy in the floor of a segment with %s', (_, keys, all) => {
  async function afterSkip() {
    const stage = new RestoreStage();
    stage.start();
    await stage.write(...keys);
    await stage.stop();
    const restore = stage.backUp('remote');
    await stage.write(LOW);
    await stage.copyLast(0);
    stage.merge(0, 1);
    stage.prune();
    stage.start();
    await stage.settle();
    const restoreAndMerge = () => {
      restore();
      stage.merge(0, 1);
    };
    return { stage, restoreAndMerge };
  }

  async function restartAfterPruning(stage: RestoreStage, meanwhile?: () => void): Promise<void> {
    await stage.stop();
    meanwhile?.();
    stage.split(2);
    stage.prune();
    stage.start();
    await stage.settle();
  }

  it('is sent again after a restore', async () => {
    const { stage, restoreAndMerge } = await afterSkip();
    await restartAfterPruning(stage, restoreAndMerge);
    expect([stage.copies, stage.reports, stage.losses]).toEqual([all, ['remote'], []]);
  });

  it('draws no report if a healthy remote prunes the segment', async () => {
    const { stage } = await afterSkip();
    await restartAfterPruning(stage);
    expect([stage.copies, stage.reports, stage.losses]).toEqual([all, [], []]);
  });

  it('stays in the stored cursor until a later copy covers its keys', async () => {
    const { stage } = await afterSkip();
    const storedFloors = async () => {
      const records = await stage.keeper.cursors('b').load();
      return [...records.values()].flatMap((record) => parseCursor(formatCursor(record)).floors ?? []);
    };
    expect(await storedFloors()).toMatchObject([{ range: { start: 0, end: 0x7fff } }]);
    await stage.write(HIGH);
    expect(await storedFloors()).toEqual([]);
  });
});

describe('a cursor that goes back', () => {
  const at = (entryId: bigint) => ({ ledgerId: 0n, entryId });
  const range = { start: 0, end: 0x7fff };
  const floors = [{ range, watermark: at(9n) }];
  const record = { session: 1, drained: false, skipped: [], checkpoints: new Map(), settled: at(9n), floors };

  it('keeps its floors up to the last entry of a restored source', () => {
    const rewound = afterSourceWentBack(record, stepBack('source', 1, at(4n), at(9n)), true);
    expect(rewound.floors).toEqual([{ range, watermark: at(4n) }]);
  });

  it('drops its floors and copies at a second renaming, because they may be under the name that it forgets', () => {
    const lastCopies = [{ segmentId: 0, createdAtMs: 1, position: at(9n) }];
    const renamed = { ...record, lastCopies, renamed: { atMs: 1, after: at(2n) } };
    const rewound = afterSourceWentBack(renamed, stepBack('source', 2, at(4n), at(9n)), true);
    expect([rewound.floors, rewound.lastCopies]).toEqual([undefined, undefined]);
  });

  it('drops the floors of a restored remote', () => {
    expect(afterRemoteWentBack(record, stepBack('remote', 1, at(4n), at(9n)), new Set()).floors).toBeUndefined();
  });
});
