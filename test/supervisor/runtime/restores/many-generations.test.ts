/** A restore of the remote has undone the segment that had the copies of many generations of the source. */
import { mergeSegments } from 'isthmus/core';
import { expect, it } from 'vitest';
import { HIGH, LOW, RestoreStage } from './restore-stage.js';

it('the checks wait once for an undone segment, and not once for each ancestor', async () => {
  const stage = new RestoreStage();
  const restore = stage.backUp('remote');
  stage.merge(0, 1);
  stage.start();
  for (let cycle = 0; cycle < 10; cycle++) {
    await stage.write(LOW, HIGH);
    stage.split(3 * cycle, 'source');
    await stage.write(LOW, HIGH);
    stage.source.change((layout) => mergeSegments(layout, 3 * cycle + 1, 3 * cycle + 2, { nowMs: 2 }));
  }
  await stage.settle();
  await stage.stop();
  restore();

  stage.start();
  await stage.settle();

  expect(stage.copies).toEqual([...Array(40).keys()]);
});
