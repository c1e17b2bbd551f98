import { describe, expect, it } from 'vitest';
import { createLayout, pruneSegment, splitSegment } from '../../src/modules/layout/index.js';
import { newStage } from './stage.js';

const WHOLE = createLayout({ boundaries: [], nowMs: 0 });

describe('a failover that removes stored progress', () => {
  it('draws no report of a loss for released batches when it undoes a split, and the peer fails over too', async () => {
    const { east, west, pass, time } = newStage(['east', 'west']);
    east.create('t', WHOLE);
    west.create('t', createLayout({ boundaries: [0x8000], nowMs: 0 }));
    east.start();
    const { topic } = east.produce('t', 'anna');
    await pass(40_000);
    const beforeRelease = east.store.snapshot();
    await pass(40_000);
    east.store.setLayout('t', splitSegment(WHOLE, 0, { nowMs: time.nowMs }));
    east.replication.wake('t');
    await pass(5_000);
    const ofWest = west.store.snapshot();
    east.store.restore(beforeRelease);
    east.store.trim('t', east.replication.deletableUpTo(topic));
    // Only the release shows that the deleted batch had nothing for the second segment of west.
    east.produce('t', 'anna=2,ben,dan,eve');
    await pass(5_000);
    west.store.restore(ofWest);
    await pass(20_000);

    expect(west.store.data('t').join()).toBe('anna,anna=2,ben,dan,eve');
    expect(east.codes()).toEqual(['sourceRestored', 'restored']);
  });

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
