/** A replicator has died after a send. Its successor relies on that copy, and a restore of the remote removes it. */
import type { RemoteTopic } from 'isthmus';
import { expect, it } from 'vitest';
import { LOW, RestoreStage } from './restore-stage.js';

/** The cursor and the backup have message 0. The source also has message 1. */
async function beforeStart() {
  const stage = new RestoreStage();
  stage.start();
  await stage.write(LOW);
  await stage.stop();
  const restore = stage.backUp('remote');
  await stage.write(LOW);
  return { stage, restore };
}

/** Calls `act` after the remote has made its response to each call, and before the replicator gets that response. */
function afterEachCall(port: RemoteTopic, act: () => void): Partial<RemoteTopic> {
  return {
    open: (...call) => port.open(...call).finally(act),
    watermark: (...call) => port.watermark(...call).finally(act),
  };
}

it.each<[string, (stage: RestoreStage) => void]>([
  ['an active segment', () => undefined],
  ['a sealed segment', (stage) => stage.split(0)],
  [
    'a floor',
    (stage) => {
      stage.merge(0, 1);
      stage.prune();
    },
  ],
])('a copy in %s is sent again if the remote is restored during a start', async (_, change) => {
  for (let restoreAt = 1; restoreAt <= 6; restoreAt++) {
    const stage = new RestoreStage();
    const restore = stage.backUp('remote');
    await stage.write(LOW);
    await stage.copyLast(0);
    change(stage);
    await stage.settle();
    // The restored remote makes the same change again, at a later time. Its new layout is slow to arrive.
    const layout = { cluster: 'b', ...stage.remote.layout };
    let calls = 0;
    stage.start({
      ...afterEachCall(stage.port, () => {
        if (++calls !== restoreAt) return;
        restore();
        change(stage);
      }),
      async *layouts(signal) {
        for await (const _ of stage.port.layouts(signal)) yield layout;
      },
    });
    await stage.settle();
    await stage.stop();
    stage.start();
    await stage.settle();
    expect(calls).toBeGreaterThanOrEqual(restoreAt);
    expect(stage.copies, `after call ${restoreAt}`).toEqual([0]);
  }
});

it('a late copy that exists only while the producer opens is sent again', async () => {
  const { stage, restore } = await beforeStart();
  let opens = 0;
  stage.start({
    async open(...call) {
      if (++opens > 1) return stage.port.open(...call);
      await stage.copyLast(0);
      return stage.port.open(...call).finally(restore);
    },
  });
  await stage.settle();
  expect(stage.copies).toEqual([0, 1]);
});

it('a late copy that has made a send a duplicate is sent again after a restore', async () => {
  const { stage, restore } = await beforeStart();
  let opens = 0;
  stage.start({
    async open(source, segmentId, onResult) {
      if (++opens > 1) return stage.port.open(source, segmentId, onResult);
      const send = () => void stage.copyLast(0).then(() => onResult({ type: 'duplicate' }));
      const barrier = () => Promise.reject(new Error('a dedup window needs no barrier'));
      return { type: 'opened', producer: { send, barrier, close: async () => undefined } };
    },
  });
  await stage.write();
  expect(stage.copies).toEqual([0, 1]);
  restore();
  await stage.settle();
  expect(stage.copies).toEqual([0, 1]);
  expect(stage.reports).toEqual(['remote']);
});

it('a segment whose successor has only floors at a start is not reported when a healthy remote prunes it', async () => {
  const { stage } = await beforeStart();
  stage.merge(0, 1);
  stage.start();
  await stage.settle();
  await stage.stop();
  stage.split(2);
  stage.prune();
  stage.start();
  await stage.settle();
  expect(stage.copies).toEqual([0, 1]);
  expect([stage.reports, stage.losses]).toEqual([[], []]);
});
