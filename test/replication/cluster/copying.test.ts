import { describe, expect, it, vi } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import { replicateCluster } from '../../../src/replication/index.js';
import { FORMAT, newStage, watch } from './stage.js';

describe('replicateCluster', () => {
  it('copies the topics of three clusters to each other once, and sends no copy on', async () => {
    const { east, west, north, pass } = newStage(['east', 'west', 'north']);
    for (const cluster of [east, west, north]) {
      cluster.create('shared');
      cluster.produce('shared', `old ${cluster.name}`);
      cluster.start();
    }
    east.create('own');
    east.produce('own', 'a');
    await pass(20_000);

    for (const cluster of [east, west, north]) {
      expect(cluster.store.data('shared').sort()).toEqual(['old east', 'old north', 'old west']);
      expect(cluster.store.data('own')).toEqual(['a']);
      expect(cluster.reports).toEqual([]);
      expect(cluster.replication.status().health).toBe('healthy');
    }
  });

  it('copies a write to a parked topic without a timer after wake, and by polling without wake', async () => {
    const { east, west, pass } = newStage(['east', 'west'], { without: ['lastPosition', 'backlog'] });
    east.create('orders');
    east.start({ format: { sizeOf: FORMAT.sizeOf } });
    await pass(10_000);

    east.produce('orders', 'a');
    await pass(0);
    expect(west.store.data('orders')).toEqual(['a']);
    await pass(10_500);
    east.store.produce('orders', 'b');
    await pass(1_000);
    expect(west.store.data('orders')).toEqual(['a', 'b']);
  });

  it('polls a topic at each tick until the host wakes it, and then once a second', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.store.create('orders');
    east.start();
    for (const batch of ['a', 'b']) {
      await pass(10_000);
      east.store.produce('orders', batch);
      await pass(200);
      expect(west.store.data('orders').at(-1)).toBe(batch);
    }

    east.produce('orders', 'c');
    await pass(200_000);
    const topic = vi.spyOn(east.store, 'topic');
    await pass(10_000);
    expect(topic.mock.calls.length).toBeLessThan(40);
  });

  it('finds a new topic without wake, and does not copy a topic that the list leaves out', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    const listAll = east.store.listTopics.bind(east.store);
    east.store.listTopics = async () => (await listAll()).filter((name) => name !== 'local');
    east.start();
    await pass(1_000);
    east.store.create('orders');
    east.store.produce('orders', 'a');
    east.create('local');
    east.produce('local', 'b');
    await pass(2_000);

    expect(west.store.data('orders')).toEqual(['a']);
    expect(west.store.factsOf('local')).toBeUndefined();
  });

  it('copies a burst of new topics without waiting for a second list of the topics', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    const names = ['orders', 'payments', 'returns'];
    // This store answers without I/O, so its list is from the moment of the call.
    east.store.listTopics = async () => names.filter((name) => east.store.factsOf(name) !== undefined);
    east.start();
    await pass(1_500);
    for (const name of names) {
      east.create(name);
      east.produce(name, 'a');
    }
    await pass(0);

    expect(names.map((name) => west.store.data(name))).toEqual([['a'], ['a'], ['a']]);
  });

  it('re-batches for a peer with another layout, and counts both paths', async () => {
    const { east, west, pass } = newStage(['east', 'west'], { without: ['saveLayout'] });
    east.create('orders');
    west.create('orders', createLayout({ boundaries: [0x8000], buckets: 1, nowMs: 5 }));
    east.create('plain');
    east.start();
    east.produce('orders', 'anna=1,dan=1');
    east.produce('plain', 'anna=1,dan=1');
    await pass(1_000);

    expect(west.store.data('orders')).toEqual(['anna=1', 'dan=1']);
    expect(east.peerStatus('west')).toMatchObject({ verbatim: { copies: 1 }, rebatched: { copies: 2 } });
  });

  it.each(['read', 'facts', 'get', 'transaction'])(
    'a topic whose %s hangs or fails holds up no other topic',
    async (call) => {
      const { east, west, pass } = newStage(['east', 'west']);
      const names = Array.from({ length: 40 }, (_, i) => `bad ${i}`);
      for (const name of [...names, 'good']) east.create(name);
      east.store.before = (called, topic) => {
        if (called !== call || !topic?.startsWith('bad')) return undefined;
        return topic === 'bad 0' ? Promise.reject(new Error('broken')) : new Promise(() => undefined);
      };
      east.start();
      for (const name of [...names, 'good']) east.produce(name, 'a');
      await pass(3_000);

      expect(west.store.data('good')).toEqual(['a']);
      expect(east.replication.status().health).not.toBe('healthy');
      expect([...new Set(east.reports.map(({ code, topic }) => `${code} in ${topic}`))]).toEqual([
        'callFailed in bad 0',
      ]);
    },
  );

  it('starts no call after its signal, and then resolves done', async () => {
    const { east, pass } = newStage(['east', 'west']);
    east.create('orders');
    const replication = east.start();
    const write = east.produce('orders', 'a');
    await pass(70_000);
    expect(replication.deletableUpTo(write.topic)).toEqual(write.position);
    east.stop();
    const before = [east.store.callCount, east.to('west').requests];
    const done = watch(replication.done);
    replication.wake('orders');
    replication.wake('unknown');
    await pass(10_000);

    expect(done.state).toBe('resolved');
    expect([east.store.callCount, east.to('west').requests]).toEqual(before);
    expect(replication.deletableUpTo(write.topic)).toBeUndefined();
  });

  it('rejects done if onError throws for the report of a loop', async () => {
    const { east, settle } = newStage(['east', 'west']);
    east.create('orders');
    east.store.before = (call) => (call === 'read' ? Promise.reject(new Error('broken')) : undefined);
    const onError = () => {
      throw new Error('stop');
    };
    await expect(settle(east.start({ onError }).done)).rejects.toThrow('stop');
  });

  it.each([
    [{ cluster: '' }, 'options.cluster'],
    [{ now: () => 1.5 }, 'the result of options.now is 1.5'],
    [{ wait: undefined }, 'options.wait'],
    [{ format: {} }, 'options.format.sizeOf'],
    [{ format: { sizeOf: FORMAT.sizeOf, decode: FORMAT.decode } }, 'options.format.encode'],
    [{ createTopics: 'no' }, 'options.createTopics'],
    [{ caps: { maxSegments: 0, maxEntryBucketsPerSegment: 1 } }, 'caps.maxSegments is 0'],
    [{ maxBytesInFlight: 0 }, 'maxBytesInFlight is 0'],
    [{ maxReplicaLagMs: -1 }, 'maxReplicaLagMs is -1'],
  ])('refuses the option %j before any call', async (options, text) => {
    const { east, pass } = newStage(['east', 'west']);
    expect(() => east.start(options as never)).toThrow(text);
    await pass(1_000);
    expect(east.store.callCount).toBe(0);
  });

  it('refuses a store without a function, and a peer with the name of this cluster', async () => {
    const { east, pass } = newStage(['east', 'west']);
    expect(() => replicateCluster({} as never, {}, {} as never)).toThrow('store.listTopics');
    expect(() => east.start({}, { east: east.peer('west') })).toThrow('the name of another cluster');
    await pass(1_000);
    expect(east.store.callCount).toBe(0);
  });
});
