/** The source has no backlog after a restore of the remote, because it has acknowledged the lost messages. */
import { expect, it } from 'vitest';
import { LOW, RestoreStage } from './restore-stage.js';

async function expectWaitFor(stage: RestoreStage, release?: () => void): Promise<void> {
  const copiesAtEnd = stage.replicator?.untilReplicated().then(() => stage.copies);
  await stage.write();
  expect(stage.copies).toEqual([]);
  expect(stage.replicator?.status().segments).toHaveLength(1);
  expect(stage.replicator?.status().segments[0]?.backlog).not.toBe(0);
  release?.();
  await stage.settle();
  expect(await copiesAtEnd).toEqual([0]);
}

it('a topic does not count as replicated while the layout lacks the segment of a copy', async () => {
  const stage = new RestoreStage();
  const restore = stage.backUp('remote');
  stage.split(0);
  stage.start();
  await stage.write(LOW);
  restore();
  await stage.write();
  await expectWaitFor(stage);
});

it('a topic does not count as replicated until its lost copies are sent again', async () => {
  const stage = new RestoreStage();
  const restore = stage.backUp('remote');
  let isBusy = false;
  stage.start({
    open: async (...call) => (isBusy ? { type: 'unavailable', reason: 'busy' } : stage.port.open(...call)),
  });
  await stage.write(LOW);
  isBusy = true;
  restore();
  await stage.settle();
  await expectWaitFor(stage, () => {
    isBusy = false;
  });
});
