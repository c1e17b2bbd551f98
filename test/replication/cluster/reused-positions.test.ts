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
      problems: [
        expect.stringContaining('sourceRestored'),
        expect.stringContaining('reusedPositions'),
        expect.stringContaining('lacks some or all batches after 1:0 up to 1:2'),
      ],
      peers: [{ losses: 1 }],
    });
  });
});

describe('a deleted batch that a failover brings back', () => {
  it('is not taken for a new one if it is a copy', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('t');
    west.create('t');
    east.start();
    west.start();
    await pass(1_000);
    west.produce('t', 'copy');
    await pass(2_000);
    const replica = east.store.snapshot();
    east.produce('t', 'undone');
    await pass(2_000);
    east.store.restore(replica);
    east.store.trim('t');
    east.start();
    await pass(20_000);
    east.store.restore(replica);
    east.produce('t', 'new');
    await pass(20_000);

    expect([west.store.data('t'), east.codes()]).toEqual([['copy', 'undone', 'new'], ['sourceRestored']]);
  });

  it('is not taken for a new one if it was reported as lost', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('t');
    west.create('t');
    east.start();
    await pass(1_000);
    east.stop();
    east.produce('t', 'lost');
    await pass(1_000);
    const replica = east.store.snapshot();
    east.store.trim('t');
    west.start();
    west.produce('t', 'copy');
    await pass(2_000);
    west.stop();
    // The failover comes between the read that finds the deletion and its report.
    east.to('west').delayMs = 500;
    east.start();
    await pass(2_500);
    east.store.restore(replica);
    await pass(20_000);
    east.produce('t', 'new');
    await pass(20_000);

    expect([west.store.data('t'), east.codes()]).toEqual([['copy', 'new'], ['trimmed']]);
  });
});
