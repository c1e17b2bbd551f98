/** Situations in which the replication must neither report a loss nor confirm a write. */
import { describe, expect, it } from 'vitest';
import { createLayout, splitSegment } from '../../../src/modules/layout/index.js';
import { newStage, watch } from './stage.js';

describe('replicateCluster', () => {
  it('reports no pruned ancestor in a topic that a peer has created with the boundaries of its splits', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('orders', splitSegment(createLayout({ nowMs: 1 }), 0, { nowMs: 2 }));
    west.start();
    await pass(1_000);
    east.start();
    await pass(5_000);

    expect(west.store.factsOf('orders')?.layout?.active).toHaveLength(2);
    expect(west.codes()).toEqual([]);
  });

  it('rejects untilCopied if a failover has removed the write when only one of two peers had it', async () => {
    const { east, west, north, pass } = newStage(['east', 'west', 'north']);
    east.create('orders');
    east.start();
    await pass(5_000);
    const replica = east.store.snapshot();
    await east.replication.pause('north', 'orders');
    const wait = watch(east.replication.untilCopied(east.produce('orders', 'a')));
    await pass(1_000);
    east.store.restore({ ...replica, state: east.store.state });
    east.produce('orders', 'b');
    await east.replication.resume('north', 'orders');
    await pass(20_000);

    expect([west.store.data('orders'), north.store.data('orders')]).toEqual([['a', 'b'], ['b']]);
    expect(wait.state).toBe('rejected');
  });

  it('rejects untilCopied for a lost write, although the loop that reported the loss could not store it', async () => {
    const { east, pass, settle } = newStage(['east', 'west']);
    east.create('orders');
    const replication = east.start();
    await pass(5_000);
    east.store.before = (call) => {
      if (call === 'put') throw new Error('the disk is full');
    };
    const lost = east.produce('orders', 'a');
    east.store.trim('orders');
    east.produce('orders', 'b');
    await pass(1_000);
    await replication.pause('west');
    await pass(1_000);
    east.store.before = undefined;
    await replication.resume('west');
    await pass(5_000);

    expect(east.codes().filter((code) => code === 'trimmed')).toHaveLength(1);
    await expect(settle(replication.untilCopied(lost))).rejects.toThrow('among the batches that were lost');
  });

  it('rejects untilCopied for a write that a failover has removed, after retention has passed its position', async () => {
    const { east, west, pass, settle } = newStage(['east', 'west']);
    const topic = east.create('orders');
    const replication = east.start();
    await pass(5_000);
    const replica = east.store.snapshot();
    const undone = { topic, position: east.store.produce('orders', 'a') };
    east.store.restore(replica);
    await pass(100);
    const later = east.produce('orders', 'b');
    await pass(120_000);
    expect(replication.deletableUpTo(topic)).toEqual(later.position);
    east.store.trim('orders');

    expect(west.store.data('orders')).toEqual(['b']);
    await expect(settle(replication.untilCopied(undone))).rejects.toThrow('the store does not have it');
    await settle(replication.untilCopied(later));
  });

  it('rejects untilCopied for a lost write, although the process that reported the loss could not store it', async () => {
    const { east, west, pass, settle } = newStage(['east', 'west']);
    east.create('orders');
    east.start();
    await pass(5_000);
    east.store.before = (call) => {
      if (call === 'put') throw new Error('the disk is full');
    };
    const lost = east.produce('orders', 'a');
    east.store.trim('orders');
    east.produce('orders', 'b');
    await pass(1_000);
    east.stop();
    east.store.before = undefined;

    expect(west.store.data('orders')).toEqual(['b']);
    await expect(settle(east.start().untilCopied(lost))).rejects.toThrow('is not known to be copied');
  });

  it.each([
    ['at once', 0, false],
    ['after the next copy', 1_000, false],
    ['when the topic is quiet', 20_000, false],
    ['together with a split, after the next copy', 1_000, true],
    ['together with a split, when the topic is quiet', 20_000, true],
  ])('keeps a skip that a failover undoes %s', async (_, ms, splits) => {
    const { east, west, pass, settle } = newStage(['east', 'west'], { without: ['saveLayout'] });
    const layout = createLayout({ buckets: 1, nowMs: 1 });
    east.create('orders', layout);
    west.store.reasonToReject = (batch) => (batch === 'bad' ? 'it is bad' : undefined);
    const skipped = east.produce('orders', 'bad');
    east.produce('orders', 'good');
    const replication = east.start();
    await pass(5_000);
    const replica = east.store.snapshot();
    if (splits) east.store.setLayout('orders', splitSegment(layout, 0, { nowMs: 2 }));
    const skips = east.peerStatus('west')?.blocked.map((batch) => replication.skip(batch)) ?? [];
    await settle(Promise.all([...skips, ...(ms === 0 ? [replication.pause('west')] : [])]));
    await pass(ms);
    east.store.restore(replica);
    if (!splits) await settle(replication.pause('west'));
    await settle(replication.resume('west'));
    await pass(20_000);

    expect(west.store.data('orders')).toEqual(['good']);
    await expect(settle(replication.untilCopied(skipped))).rejects.toThrow('it has been skipped');
    await pass(5_000);
    await expect(settle(east.start().untilCopied(skipped))).rejects.toThrow('it has been skipped');
  });

  it('reports a deleted batch that only an interrupted loop still had, although a later gap was reported before', async () => {
    const { east, pass } = newStage(['east', 'west']);
    east.create('orders');
    const replication = east.start();
    await pass(5_000);
    // The request with the first batch never arrives.
    east.to('west').before = ({ batches }) => (batches.length > 0 ? new Promise(() => undefined) : undefined);
    east.produce('orders', 'held by a loop'.padEnd(300_000));
    await pass(200);
    east.produce('orders', 'unread');
    east.store.trim('orders');
    await pass(3_000);
    const named = () => east.reports.filter(({ code }) => code === 'trimmed').map(({ after }) => after !== undefined);
    expect(named()).toEqual([true]);
    await replication.pause('west');
    east.to('west').before = undefined;
    await replication.resume('west');
    await pass(60_000);
    expect(named()).toEqual([true, false]);
  });

  it.each(['active', 'sealed again'])(
    'is not caught up while a write waits in a segment that a failover has unsealed, and that is %s',
    async (state) => {
      const { east, west, pass } = newStage(['east', 'west'], { without: ['saveLayout'] });
      const layout = createLayout({ buckets: 1, nowMs: 1 });
      east.create('orders', layout);
      east.start();
      await pass(5_000);
      const replica = east.store.snapshot();
      east.store.setLayout('orders', splitSegment(layout, 0, { nowMs: 2 }));
      east.produce('orders', 'anna', 1);
      await pass(1_000);
      east.store.restore(replica);
      // The loop's read of the layout hangs, and the read of the segments' ends does not.
      east.store.before = (call) => {
        if (call !== 'facts') return undefined;
        east.store.before = undefined;
        return new Promise(() => undefined);
      };
      east.produce('orders', 'ben', 0);
      if (state === 'sealed again') east.store.setLayout('orders', splitSegment(layout, 0, { nowMs: 3 }));
      for (let ms = 0; ms < 60_000 && !west.store.data('orders').includes('ben'); ms += 100) {
        expect(east.statusOf('orders', 'west')?.state).toBe('copying');
        await pass(100);
      }
      expect(west.store.data('orders')).toEqual(['anna', 'ben']);
    },
  );

  it('is not caught up while a write waits in a segment that a failover has unsealed after its last read', async () => {
    const { east, west, pass, time } = newStage(['east', 'west'], { without: ['saveLayout'] });
    const layout = createLayout({ buckets: 1, nowMs: 1 });
    east.create('orders', layout);
    east.start();
    await pass(5_000);
    const replica = east.store.snapshot();
    east.store.produce('orders', 'anna');
    east.store.setLayout('orders', splitSegment(layout, 0, { nowMs: 2 }));
    // The loop reads the segment to its end, and then waits for the confirmation.
    east.to('west').before = ({ batches }) => batches.length > 0 && time.wait(1_050);
    east.replication.wake('orders');
    await pass(1_040);
    east.to('west').before = undefined;
    east.store.restore(replica);
    east.store.before = (call) => call === 'facts' && time.wait(200);
    east.produce('orders', 'ben', 0);
    for (let ms = 0; ms < 60_000 && !west.store.data('orders').includes('ben'); ms += 10) {
      expect(east.statusOf('orders', 'west')?.state).toBe('copying');
      await pass(10);
    }
    expect(west.store.data('orders')).toContain('ben');
  });

  it.each(['a batch', 'a pause'])(
    'is unhealthy for 15 minutes after a failover of its store has undone %s',
    async (undone) => {
      const { east, pass, settle } = newStage(['east', 'west']);
      east.create('orders');
      const replication = east.start();
      await pass(5_000);
      const replica = east.store.snapshot();
      await settle(
        undone === 'a batch'
          ? replication.untilCopied(east.produce('orders', 'a'))
          : replication.pause('west', 'other'),
      );
      east.store.restore(replica);
      await pass(14 * 60_000);
      expect(east.codes()).toEqual(['sourceRestored']);
      expect(replication.status()).toMatchObject({
        health: 'unhealthy',
        problems: [expect.stringContaining('sourceRestored')],
      });
      await pass(2 * 60_000);
      expect(replication.status().health).toBe('healthy');
    },
  );

  const STEPS = Array.from({ length: 30 }, (_, steps) => steps);

  it.each(STEPS)('rejects untilCopied if it begins %i promise steps after the deletion of its topic', async (steps) => {
    const { east, pass, settle } = newStage(['east', 'west']);
    east.create('orders');
    const replication = east.start();
    await pass(5_000);
    await replication.pause('west');
    const write = east.produce('orders', 'a');
    east.delete('orders');
    const refreshed = replication.untilAllCopied({ topic: 'orders' }).catch(() => undefined);
    for (let step = 0; step < steps; step++) await undefined;
    await expect(settle(replication.untilCopied(write))).rejects.toThrow('its topic has been deleted');
    await settle(refreshed);
  });
});
