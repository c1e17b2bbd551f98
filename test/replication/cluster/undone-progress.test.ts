import { describe, expect, it } from 'vitest';
import { createLayout, pruneSegment, splitSegment } from '../../../src/modules/layout/index.js';
import { newStage } from './stage.js';

const WHOLE = createLayout({ boundaries: [], nowMs: 0 });

describe('a failover that removes stored progress', () => {
  it.each([
    ['undoes a split', true],
    ['keeps the layout', false],
  ])('draws no report of a loss for a segment that was pruned before the join, when it %s', async (_, hasSplit) => {
    const { east, west, pass, time } = newStage(['east', 'west']);
    const pruned = pruneSegment(splitSegment(WHOLE, 0, { nowMs: 1 }), 0);
    east.create('t', pruned);
    const beforeJoin = east.store.snapshot();
    east.start();
    await pass(5_000);
    // The next process has not seen the join, so only the progress tells it about the pruned segment.
    east.start();
    if (hasSplit) east.store.setLayout('t', splitSegment(pruned, 2, { nowMs: time.nowMs }));
    east.replication.wake('t');
    await pass(80_000);
    east.store.restore(beforeJoin);
    east.produce('t', 'anna', 1);
    await pass(20_000);

    expect(west.store.data('t')).toEqual(['anna']);
    expect(east.codes()).not.toContain('trimmed');
  });
});
