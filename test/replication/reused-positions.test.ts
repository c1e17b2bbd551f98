import { describe, expect, it } from 'vitest';
import { newStage } from './stage.js';

describe('a store whose positions return after a failover', () => {
  it('counts as a loss, and is not healthy', async () => {
    // With a clock that stands still, positions are plain offsets.
    const { east, west, pass } = newStage(['east', 'west'], { now: () => 1 });
    east.create('t');
    east.start();
    east.produce('t', 'a');
    await pass(2_000);
    const replica = east.store.snapshot();
    for (const batch of ['b', 'c', 'd']) east.produce('t', batch);
    await pass(20_000);
    east.store.restore(replica);
    east.produce('t', 'first');
    await pass(20_000);
    east.produce('t', 'dropped');
    await pass(60_000);

    expect([west.store.data('t'), east.codes()]).toEqual([
      ['a', 'b', 'c', 'd'],
      ['sourceRestored', 'reusedPositions'],
    ]);
    expect(east.replication.status()).toMatchObject({
      health: 'unhealthy',
      problems: [expect.stringContaining('sourceRestored'), expect.stringContaining('reusedPositions')],
      peers: [{ losses: 1 }],
    });
  });
});
