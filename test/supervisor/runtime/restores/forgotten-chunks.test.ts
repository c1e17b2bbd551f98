/** A dedup window forgets a replaced source segment, while chunked messages hide the copies of that segment or of its child. */

import { mergeSegments } from 'isthmus/core';
import { DedupWindow } from 'isthmus/dedup-keys';
import { expect, it } from 'vitest';
import { storeIn } from '../../../../src/testing/copy-suite.js';
import { play, type Steps } from './history.js';
import { RestoreStage } from './restore-stage.js';
import { withoutConnection } from './without-connection.js';

const isParent = (producer: string) => producer.includes('.0@');

/** Removes source segment 0 from the windows of the active segments. */
async function forgetParent({ remote }: RestoreStage): Promise<void> {
  const store = remote.copyStore();
  for (const { segmentId } of remote.layout.active) {
    const { window: snapshot } = (await store.segment(segmentId)) ?? expect.unreachable();
    const window = DedupWindow.restore(snapshot);
    for (const producer of Object.keys(snapshot.sourceRanges ?? {}).filter(isParent)) window.forget(producer);
    await storeIn(store, segmentId, [], window.snapshot());
  }
}

let messages = 0;
/** These histories have several chunked messages, so `chunk` and `giveUp` count them. */
const STEPS: Steps = {
  chunk: (stage) => stage.writeChunk(0, `message ${messages++}`),
  splitSource: (stage) => stage.split(0, 'source'),
  mergeSource: ({ source }) =>
    source.change((layout) => mergeSegments(layout, 1, 2, { nowMs: (layout.active[0]?.createdAtMs ?? 0) + 1 })),
  forget: forgetParent,
  giveUp: async (stage) => {
    const givenUp = () => stage.replicator?.status().counters.chunksGivenUp;
    for (const before = givenUp(); givenUp() === before;) await stage.settle();
  },
};

const playAndSettle = (stage: RestoreStage, history: string) => play(stage, `${history} settle`, STEPS);

it.each([
  'low splitSource wait chunk low giveUp forget',
  'low splitSource wait chunk low giveUp forget split wait prune',
  'chunk low splitSource giveUp chunk low forget',
  'chunk low splitSource giveUp chunk low giveUp forget',
  'chunk low splitSource giveUp low forget split wait prune low',
  'chunk low splitSource giveUp chunk low forget split',
])('a healthy remote draws no report, and gets each message once, after: %s', async (history) => {
  const stage = new RestoreStage();
  stage.start();
  await playAndSettle(stage, history);
  const written = history.split(' ').filter((step) => step === 'low' || step === 'chunk');
  // After a seal, the chunks of an incomplete message are sent again, so that one segment has all of them.
  const whole = (numbers: number[]) => numbers.filter((number) => written[number] === 'low');
  expect([stage.reports, stage.losses, whole(stage.copies)]).toEqual([[], [], whole([...written.keys()])]);
});

it.each(['high splitSource wait chunk low giveUp forget', 'high splitSource wait chunk low giveUp merge forget prune'])(
  'a hidden copy of a child does not explain the missing copy of its parent in another range: %s',
  async (history) => {
    const stage = new RestoreStage();
    stage.start();
    await playAndSettle(stage, history);
    expect(stage.reports).toEqual(['remote']);
  },
);

it.each([
  ['low splitSource wait', 'chunk', [0, 1]],
  ['high splitSource wait mergeSource wait chunk', 'high', [0, 1, 2]],
])('a parent is sent again if a restore comes just before a send of its child: %s | %s', async (before, after, all) => {
  const stage = new RestoreStage();
  const restore = stage.backUp('remote');
  const due: (() => void)[] = [];
  stage.start({ open: withoutConnection(stage, () => due.pop()?.()) });
  await playAndSettle(stage, before);
  due.push(restore);
  await playAndSettle(stage, after);
  expect([stage.copies, due]).toEqual([all, []]);
});

it('a parent that a restore has taken is sent again, although its child had hidden copies', async () => {
  const stage = new RestoreStage();
  const restore = stage.backUp('remote');
  stage.start();
  await playAndSettle(stage, 'low splitSource wait chunk low giveUp');
  restore();
  await playAndSettle(stage, 'wait');
  expect([new Set(stage.reports), stage.copies]).toEqual([new Set(['remote']), [0, 1, 2]]);
});
