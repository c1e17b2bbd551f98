import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import { newStage } from './stage.js';

describe('the generations of a topic', () => {
  it.each([1_000, 100_000])(
    'no deleted message comes back to a peer that creates the topic again %i ms later',
    async (ms) => {
      const { east, west, pass } = newStage(['east', 'west']);
      east.create('orders');
      east.start();
      west.start();
      east.produce('orders', 'old');
      await pass(ms);
      west.delete('orders');
      west.create('orders');
      await pass(15_000);
      expect(east.statusOf('orders', 'west')).toMatchObject({
        state: 'waiting',
        reason: expect.stringContaining('generation 1'),
      });

      east.delete('orders');
      east.create('orders');
      east.produce('orders', 'new');
      await pass(15_000);
      expect([east.store.data('orders'), west.store.data('orders')]).toEqual([['new'], ['new']]);
      expect([east.codes(), west.codes()]).toEqual([['topicWaits'], ['topicWaits']]);
      expect(west.statusOf('orders', 'east')?.state).toBe('caughtUp');
    },
  );

  it('a topic that the peer has deleted is not created again, draws one report, and costs no reads', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('orders');
    east.start();
    const { topic } = east.produce('orders', 'a');
    await pass(70_000);
    west.store.delete('orders');
    await pass(5_000);
    const reads = east.store.calls.get('read');
    for (let i = 0; i < 100; i++) {
      east.produce('orders', 'b');
      await pass(1_000);
    }

    expect(west.store.factsOf('orders')?.exists).toBe(false);
    expect(east.reports).toMatchObject([{ code: 'topicWaits', topic: 'orders', peer: 'west' }]);
    expect(east.store.calls.get('read')).toBe(reads);
    expect(east.replication.deletableUpTo(topic)).toBeUndefined();
  });

  it('without createTopics, a topic waits until the peer has it', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('orders');
    east.produce('orders', 'a');
    east.start({ createTopics: false });
    await pass(100_000);
    expect(east.peerStatus('west')?.topics).toMatchObject({ waiting: 1, caughtUp: 0 });

    west.create('orders');
    await pass(4_000);
    expect(west.store.data('orders')).toEqual(['a']);
    expect(east.peerStatus('west')?.topics).toMatchObject({ waiting: 0, caughtUp: 1 });
  });

  it('a loop of an old generation sends no batch of the new generation, and writes no progress into it', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('orders');
    const replication = east.start();
    east.produce('orders', 'old');
    await pass(100);
    east.store.before = (call) => {
      if (call !== 'read') return;
      east.store.before = undefined;
      east.store.delete('orders');
      east.store.create('orders');
      east.store.produce('orders', 'new');
    };
    replication.wake('orders', 0);
    await pass(10_000);

    expect(west.store.data('orders')).toEqual(['old']);
    expect(replication.topicStatus('orders')?.generation).toBe(1);
    expect([...east.store.records('orders')]).toEqual([]);
  });

  it('a save of progress that a deletion overtakes leaves no record in the new topic', async () => {
    const { east, pass } = newStage(['east', 'west']);
    east.create('orders');
    east.start();
    await pass(5_000);
    east.store.before = (call) => {
      if (call !== 'transaction') return;
      east.store.before = undefined;
      east.store.delete('orders');
      east.store.create('orders');
    };
    east.produce('orders', 'old');
    await pass(5_000);
    expect([east.store.factsOf('orders')?.generation, ...east.store.records('orders')]).toEqual([1]);
  });

  it('progress that the host has not deleted with its topic does no harm, even with the same layout', async () => {
    const { east, west, pass } = newStage(['east', 'west'], { keepsRecords: true });
    const layout = createLayout({ buckets: 1, nowMs: 7 });
    east.create('orders', layout);
    east.start();
    east.produce('orders', 'old');
    await pass(70_000);
    for (const cluster of [east, west]) cluster.delete('orders');
    west.store.records('orders').clear();
    const topic = east.create('orders', layout);
    east.produce('orders', 'new');
    await pass(5_000);

    expect([west.store.data('orders'), east.codes()]).toEqual([['new'], []]);
    expect(east.replication.deletableUpTo(topic)).toBeUndefined();
  });

  it('a deleted topic leaves the status', async () => {
    const { east, pass } = newStage(['east', 'west']);
    east.create('orders');
    const replication = east.start();
    await pass(5_000);
    east.store.delete('orders');
    await pass(1_000);
    expect([replication.topicStatus('orders'), east.peerStatus('west')?.topics.caughtUp]).toEqual([undefined, 0]);
  });
});
