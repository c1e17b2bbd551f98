/** A chunked message that is never completed keeps the watermark of a healthy remote below the floors that its copy has replaced. */
import type { RemoteTopic } from 'isthmus';
import { mergeSegments } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { play } from './history.js';
import { RestoreStage } from './restore-stage.js';

describe.each(['own store', 'remote'] as const)('with the cursors on: %s', (keeper) => {
  it.each([
    'chunk low giveUp wait stop start low',
    'chunk split wait giveUp prune',
    'chunk split wait giveUp stop prune start',
    'chunk split wait prune giveUp stop start',
    'chunk stop split start wait giveUp stop prune start',
    'low chunk low split wait giveUp stop prune start',
    'chunk merge wait giveUp stop prune start',
    'chunk high merge wait low giveUp prune',
    'chunk high merge wait low giveUp stop prune start',
    'chunk high merge wait low prune giveUp stop start',
    'chunk high merge wait low stop prune start giveUp',
    'chunk high stop merge prune start wait low giveUp stop start',
    'chunk high merge wait low prune',
    'chunk high merge wait high prune',
    'low chunk high merge wait low prune',
    'chunk high merge wait prune settle low',
    'chunk high merge wait prune settle low giveUp stop start',
    'low chunk high merge wait low stop prune start',
  ])('a healthy remote draws no report after: %s', async (history) => {
    const stage = new RestoreStage(keeper);
    stage.start();
    await play(stage, `${history} settle`);
    expect([stage.reports, stage.losses]).toEqual([[], []]);
  });
});

it('a healthy remote without floors draws no report, although its heirs begin before the chunk', async () => {
  const stage = new RestoreStage();
  const watermark: RemoteTopic['watermark'] = async (...call) => {
    const answer = await stage.port.watermark(...call);
    if (answer.type !== 'known') return answer;
    return { ...answer, floors: undefined };
  };
  stage.start({ watermark });
  await play(stage, 'chunk merge giveUp');
  stage.split(2);
  await play(stage, 'prune settle');
  expect([stage.reports, stage.losses]).toEqual([[], []]);
});

it.each([
  'merge wait low prune',
  'merge prune wait low',
  'merge wait low giveUp prune',
  'stop merge prune start wait low giveUp',
])('a copy that a merged segment has not inherited is sent again after a restore and: %s', async (history) => {
  const stage = new RestoreStage();
  stage.start();
  await play(stage, 'low high chunk');
  const restore = stage.backUp('remote');
  await play(stage, 'high');
  restore();
  await play(stage, `${history} settle`);
  expect([[...new Set(stage.copies)], stage.losses]).toEqual([[0, 1, 2, 3, 4], []]);
  expect(stage.copies.filter((copy) => copy !== 2)).toEqual([0, 1, 3, 4]);
});

it.each([
  ['chunk', 'high merge low'],
  ['chunk', 'low'],
  ['', 'chunk low split'],
  ['', 'chunk merge low'],
])(
  'copies after a chunk that is given up are sent again, although their segment id is reused: %s | %s',
  async (kept, lost) => {
    const stage = new RestoreStage();
    stage.start();
    await play(stage, `wait ${kept}`.trim());
    const restore = stage.backUp('remote');
    await play(stage, `${lost} giveUp`);
    const all = [...new Set(stage.copies)];
    restore();
    stage.split(0);
    stage.merge(2, 3);
    await play(stage, 'prune settle');
    expect([[...new Set(stage.copies)], stage.reports]).toEqual([all, ['remote']]);
  },
);

describe.each(['own store', 'source'] as const)(
  'a restored remote gets no further copy, with the cursors on: %s',
  (keeper) => {
    it.each([
      ['wait', 'chunk low giveUp', 'wait'],
      ['low', 'chunk low giveUp', 'wait'],
      ['low chunk', 'low giveUp', 'wait'],
      ['low chunk low', 'low giveUp stop', 'start'],
      ['low', 'chunk low giveUp stop', 'split start'],
      ['low', 'chunk low giveUp', 'merge'],
      ['low', 'chunk low', 'giveUp'],
    ])('the copies within a message that is given up are sent again: %s | %s | %s', async (kept, lost, afterwards) => {
      const stage = new RestoreStage(keeper);
      stage.start();
      await play(stage, kept);
      const restore = stage.backUp('remote');
      await play(stage, lost);
      const all = stage.copies;
      restore();
      expect(stage.copies).not.toEqual(all);
      await play(stage, `${afterwards} settle`);
      expect([stage.copies, stage.reports, stage.losses]).toEqual([all, ['remote'], []]);
    });
  },
);

it('the child of a drained segment finds the lost copies within a message that was given up', async () => {
  const stage = new RestoreStage();
  stage.start();
  await play(stage, 'low');
  const restore = stage.backUp('remote');
  await play(stage, 'chunk low');
  stage.split(0, 'source');
  await play(stage, 'giveUp settle');
  restore();
  await play(stage, 'settle');
  expect([stage.copies, stage.reports]).toEqual([[0, 1, 2], ['remote']]);
});

it('a healthy remote without `last` draws no report, although its watermark stays before the chunk', async () => {
  const stage = new RestoreStage();
  await play(stage, 'startWithoutLast low chunk low giveUp settle');
  expect([stage.copies, stage.reports]).toEqual([[0, 1, 2], []]);
});

it.each(['low', 'stop startWithoutLast low'])(
  'without `last`, copies within a message that is given up are sent again at the next copy after a restore and: %s',
  async (history) => {
    const stage = new RestoreStage();
    await play(stage, 'startWithoutLast low');
    const restore = stage.backUp('remote');
    await play(stage, 'chunk low giveUp wait');
    restore();
    await play(stage, `${history} settle`);
    expect([stage.copies, stage.reports]).toEqual([[0, 1, 2, 3], ['remote']]);
  },
);

it('a restore that undoes a seal check draws no report of a loss if all active segments have passed the pruned copy', async () => {
  const stage = new RestoreStage();
  stage.start();
  // The heir hides the last copy in segment 1, so the cursor keeps that copy without its range.
  await play(stage, 'chunk high merge wait high stop start giveUp prune low');
  const restore = stage.backUp('remote');
  stage.split(2);
  await play(stage, 'low settle');
  const all = stage.copies;
  restore();
  await play(stage, 'settle settle');
  expect([stage.copies, stage.reports, stage.losses]).toEqual([all, ['remote'], []]);
});

it('a lost copy without a range is reported although one active segment has passed it', async () => {
  const stage = new RestoreStage();
  const restore = stage.backUp('remote');
  stage.start();
  await play(stage, 'low stop');
  const cursors = stage.keeper.cursors('b');
  const record = (await cursors.load()).get(0) ?? expect.unreachable();
  const lastCopies = (record.lastCopies ?? []).map(({ range: _, ...copy }) => copy);
  await cursors.write(new Map([[0, { ...record, lastCopies }]]));
  restore();
  await play(stage, 'high');
  await stage.copyLast(1);
  await play(stage, 'split prune start settle');
  expect([stage.copies, stage.losses]).toMatchObject([[1], [{ certainty: 'possible' }]]);
});

it('a parent that has only a hidden copy does not keep its children from checking the older ancestors', async () => {
  const stage = new RestoreStage();
  stage.start(stage.withoutLast);
  const restore = stage.backUp('remote');
  await play(stage, 'low');
  stage.split(0, 'source');
  stage.source.change((layout) => mergeSegments(layout, 1, 2, { nowMs: 2 ** 41 }));
  await play(stage, 'chunk');
  stage.split(3, 'source');
  await play(stage, 'giveUp settle');
  restore();
  await play(stage, 'settle');
  expect([stage.copies.includes(0), stage.reports]).toEqual([true, ['remote']]);
});

it('a copy within a chunked message adds no `remoteCreatedAtMs`, for which 0.9.0 would report a possible loss', async () => {
  const stage = new RestoreStage();
  stage.start();
  await play(stage, 'chunk giveUp stop');
  const record = (await stage.keeper.cursors('b').load()).get(0);
  expect([record?.floors?.length, record?.remoteCreatedAtMs]).toEqual([1, undefined]);
});
