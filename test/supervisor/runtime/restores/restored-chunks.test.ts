/** The remote is restored while it has only a part of a chunked message, which its watermark does not show. */
import { describe, expect, it } from 'vitest';
import { LOW, RestoreStage } from './restore-stage.js';

describe.each([true, false])('the remote returns `last`: %s', (hasLast) => {
  const start = (stage: RestoreStage) => stage.start(hasLast ? {} : stage.withoutLast);

  /** Entry 0 is in the backup. Entry 1 is the first of two chunks, and entry 2 is another message. */
  async function betweenChunks() {
    const stage = new RestoreStage();
    start(stage);
    await stage.write(LOW);
    const restore = stage.backUp('remote');
    await stage.writeChunk(0);
    await stage.write(LOW);
    expect(stage.copies).toEqual([0, 1, 2]);
    return { stage, restore };
  }

  it.each([false, true])('the lost chunk and the message after it are sent again (restart: %s)', async (restarts) => {
    const { stage, restore } = await betweenChunks();
    if (restarts) {
      await stage.stop();
      start(stage);
      await stage.write();
    }
    restore();
    await stage.writeChunk(1);
    await stage.settle();
    expect([stage.copies, stage.reports]).toEqual([[0, 1, 2, 3], ['remote']]);
  });

  it('copies that the cursor has passed between two overlapping chunked messages are sent again after a restart', async () => {
    const { stage, restore } = await betweenChunks();
    await stage.writeChunk(0, 'other');
    await stage.writeChunk(1);
    await stage.stop();
    restore();
    start(stage);
    await stage.writeChunk(1, 'other');
    await stage.settle();
    expect([stage.copies, stage.reports]).toEqual([[0, 1, 2, 3, 4, 5], ['remote']]);
  });

  it('a healthy remote that loses its connection between two chunks is not reported', async () => {
    const { stage } = await betweenChunks();
    stage.remote.disconnect();
    await stage.writeChunk(1);
    await stage.settle();
    expect([stage.copies, stage.reports]).toEqual([[0, 1, 2, 3], []]);
  });

  describe.each<[string, (stage: RestoreStage) => void]>([
    ['split', (stage) => stage.split(0)],
    ['merged', (stage) => stage.merge(0, 1)],
    [
      'split twice and pruned',
      (stage) => {
        stage.split(0);
        stage.split(2);
        stage.prune();
      },
    ],
  ])('a segment that is %s between two chunks', (_, seal) => {
    it('gets the lost message again after a restore', async () => {
      const { stage, restore } = await betweenChunks();
      restore();
      seal(stage);
      await stage.writeChunk(1);
      await stage.settle();
      expect([stage.copies, stage.reports, stage.losses]).toEqual([[0, 1, 2, 3], ['remote'], []]);
    });

    it('draws no report if it is healthy, and only the first chunk is repeated', async () => {
      const { stage } = await betweenChunks();
      seal(stage);
      await stage.writeChunk(1);
      await stage.settle();
      expect([stage.copies, stage.reports, stage.losses]).toEqual([[0, 1, 1, 2, 3], [], []]);
    });
  });
});
