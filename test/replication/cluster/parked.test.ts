import { describe, expect, it } from 'vitest';
import { formatSourcePosition } from '../../../src/modules/dedup-keys/index.js';
import { createLayout, splitSegment } from '../../../src/modules/layout/index.js';
import { createReceiver } from '../../../src/replication/index.js';
import { newStage, type Options } from './stage.js';

async function started(options: Options = {}) {
  const stage = newStage(['east', 'west', 'north']);
  const topic = stage.east.create('orders');
  const replication = stage.east.start(options);
  await stage.pass(1_000);
  return { ...stage, topic, replication };
}

describe('deletableUpTo', () => {
  it.each([60_000, 0])('reaches a parked topic without further writes, after a replica lag of %i ms', async (lagMs) => {
    const { east, pass, topic, replication } = await started({ maxReplicaLagMs: lagMs });
    const { position } = east.produce('orders', 'a');
    await pass(lagMs);
    expect(replication.deletableUpTo(topic)).toBeUndefined();
    await pass(8_000);
    expect(replication.deletableUpTo(topic)).toEqual(position);
    expect(replication.deletableUpTo({ ...topic, generation: 1 })).toBeUndefined();
  });

  it('follows a topic with a write every 10 s in steps of half the replica lag, and never falls', async () => {
    const { east, pass, topic, replication } = await started();
    const positions = [];
    const indexes = [];
    for (let i = 0; i < 20; i++) {
      positions.push(formatSourcePosition(east.produce('orders', `${i}`).position));
      const deletable = replication.deletableUpTo(topic);
      indexes.push(deletable === undefined ? -1 : positions.indexOf(formatSourcePosition(deletable)));
      await pass(10_000);
    }
    expect(indexes).toEqual([-1, -1, -1, -1, -1, -1, -1, 0, 0, 0, 3, 3, 3, 6, 6, 6, 9, 9, 9, 12]);
  });

  it('waits for the slowest peer, and for a check after the lag', async () => {
    const { east, north, pass, topic, replication } = await started();
    const { position } = east.produce('orders', 'a');
    await pass(50_000);
    north.isDown = true;
    await pass(100_000);
    expect(replication.deletableUpTo(topic)).toBeUndefined();
    north.isDown = false;
    await pass(10_000);
    expect(replication.deletableUpTo(topic)).toEqual(position);
  });

  it('begins again for copies that were sent again after a failover', async () => {
    const { east, west, pass, topic, replication } = await started();
    const replica = west.store.snapshot();
    const { position } = east.produce('orders', 'a');
    await pass(50_000);
    west.store.restore(replica);
    await pass(55_000);
    expect([west.store.data('orders'), replication.deletableUpTo(topic)]).toEqual([['a'], undefined]);
    await pass(20_000);
    expect(replication.deletableUpTo(topic)).toEqual(position);
  });

  it('passes the copies from other clusters', async () => {
    const { east, west, pass, topic, replication } = await started();
    west.start();
    west.produce('orders', 'a');
    await pass(75_000);
    expect(east.store.data('orders')).toEqual(['a']);
    expect(replication.deletableUpTo(topic)).toEqual(east.store.batches('orders')[0]?.position);
  });

  it('covers all batches of a cluster without a peer', async () => {
    const { east, pass } = newStage(['east']);
    const topic = east.create('orders');
    const replication = east.start();
    await pass(1_000);
    for (const batch of ['a', 'b']) east.produce('orders', batch);
    const deletable = replication.deletableUpTo(topic);
    expect(deletable).toBeDefined();
    east.store.trim('orders', deletable);
    expect(east.store.data('orders')).toEqual([]);
  });
});

describe('a parked topic', () => {
  it('follows a split without wake, and its sealed segment is pruned only after the lag', async () => {
    const { east, west, pass, settle, time } = newStage(['east', 'west'], { without: ['createTopic'] });
    const layout = createLayout({ buckets: 1, nowMs: 1 });
    east.create('orders', layout);
    west.create('orders');
    const replication = east.start();
    east.produce('orders', 'anna=1');
    await pass(10_000);
    east.store.produce('orders', 'anna=2');
    east.store.setLayout('orders', splitSegment(layout, 0, { nowMs: time.nowMs }));
    east.store.produce('orders', 'anna=3', 1);
    await pass(50_000);
    expect(west.store.data('orders')).toEqual(['anna=1', 'anna=2', 'anna=3']);
    expect(east.peerStatus('west')?.pinnedSegments).toBe(1);
    expect(await settle(replication.pruneSegments('orders', () => true))).toEqual([]);

    await pass(25_000);
    expect(east.peerStatus('west')?.pinnedSegments).toBe(0);
    expect(await settle(replication.pruneSegments('orders', () => true))).toEqual([0]);
    east.produce('orders', 'anna=4', 1);
    await pass(10_000);
    expect([west.store.data('orders').length, east.codes()]).toEqual([4, []]);
  });

  it('is created and filled again on a peer that has lost it', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    const empty = west.store.snapshot();
    east.create('orders');
    east.produce('orders', 'a');
    east.start();
    await pass(200_000);
    west.store.restore(empty);
    await pass(5_000);
    expect([west.store.data('orders'), east.codes()]).toEqual([['a'], ['restored']]);
  });

  it('keeps the pause for a peer that forgets its windows, so that the peer does not fill up', async () => {
    const { east, west, pass } = await started();
    east.produce('orders', 'a');
    for (let i = 0; i < 100; i++) {
      await pass(500);
      west.store.records('orders').clear();
    }
    west.store.before = (call) => call === 'get' && west.store.records('orders').clear();
    await pass(600_000);
    expect(west.store.data('orders').length).toBeLessThan(25);
    expect(east.codes()).toContain('refused');
  });

  it('reports a restore of its own store once, however often its loop opens', async () => {
    const { east, west, pass, replication } = await started();
    east.produce('orders', 'a');
    await pass(10_000);
    const replica = east.store.snapshot();
    east.produce('orders', 'b');
    await pass(10_000);
    east.store.restore(replica);
    for (let i = 0; i < 5; i++) {
      replication.wake('orders');
      await pass(10_000);
    }
    east.produce('orders', 'c');
    await pass(1_000);
    expect(east.reports.filter(({ peer }) => peer === 'west').map(({ code }) => code)).toEqual(['sourceRestored']);
    expect(west.store.data('orders')).toEqual(['a', 'b', 'c']);
  });
});

describe('retention', () => {
  it.each([
    [240, false],
    [240, true],
    [30, true],
  ])(
    'an outage of %i s, with a restart %s, draws reports of exactly the lost batches',
    async (downSeconds, restarts) => {
      const { east, west, pass } = newStage(['east', 'west']);
      east.create('orders');
      east.start();
      const positions = [east.produce('orders', '0').position];
      await pass(5_000);
      for (let second = 1; second < 300; second++) {
        west.isDown = second < downSeconds;
        if (restarts && second === 3) east.start();
        positions.push(east.produce('orders', `${second}`).position);
        await pass(1_000);
        if (second >= 60) east.store.trim('orders', positions[second - 60]);
      }

      const indexOf = (text?: string) => positions.findIndex((position) => formatSourcePosition(position) === text);
      const reports = east.reports.filter(({ code }) => code !== 'unreachable');
      const named = (i: number) =>
        reports.some(({ code, after, upTo }) => code === 'trimmed' && i > indexOf(after) && i <= indexOf(upTo));
      expect(west.store.data('orders')).toEqual(positions.flatMap((_, i) => (named(i) ? [] : `${i}`)));
      expect(reports.length).toBe(downSeconds > 60 ? 1 : 0);
    },
  );
});

describe('a cluster with two processes', () => {
  it('sends each message once if one process sends, although the other process writes and receives', async () => {
    const { east, west, pass, time } = newStage(['east', 'west']);
    east.create('orders');
    east.to('west').delayMs = 20;
    east.start();
    west.start({}, { east: { send: createReceiver(east.store, { cluster: 'east', now: () => time.nowMs }) } });
    for (let i = 0; i < 200; i++) {
      (i % 2 === 0 ? east : east.store).produce('orders', 'e');
      await pass(30);
    }
    west.produce('orders', 'w');
    await pass(2_000);
    expect([east.store.data('orders').length, west.store.data('orders').length]).toEqual([201, 201]);
    expect(east.to('west').batchBytes).toBe(200);
  });
});
