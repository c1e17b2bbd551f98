import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import { newStage } from './stage.js';

describe('a failover that removes the record of a release', () => {
  it('draws no report of a loss for the released batches when the peer fails over too', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('t', createLayout({ boundaries: [], nowMs: 0 }));
    west.create('t', createLayout({ boundaries: [0x8000], nowMs: 0 }));
    east.start();
    const { topic } = east.produce('t', 'anna');
    await pass(40_000);
    const beforeRelease = east.store.snapshot();
    await pass(40_000);
    const ofWest = west.store.snapshot();
    east.store.restore(beforeRelease);
    east.store.trim('t', east.replication.deletableUpTo(topic));
    // Only the release shows that the deleted batch had nothing for the second segment of west.
    east.produce('t', 'anna=2,ben,dan,eve');
    await pass(5_000);
    west.store.restore(ofWest);
    await pass(20_000);

    expect(west.store.data('t').join()).toBe('anna,anna=2,ben,dan,eve');
    expect(east.codes()).toEqual(['restored']);
  });
});
