import { describe, expect, it } from 'vitest';
import { formatRequest } from '../../../src/replication/cluster/wire/index.js';
import { createLayout, createReceiver } from '../../../src/replication/index.js';
import type { MemoryStoreOptions } from './memory-store.js';
import { fail, hang, MINUTE, SECOND } from './operator-stage.js';
import { newStage, type Options } from './stage.js';

const ORDERS = { name: 'orders', generation: 0 };
const PROBE = formatRequest<string>('north', 'west', [{ job: { kind: 'probe' }, batches: [] }]);
const FORGOTTEN = {
  health: 'unhealthy',
  problems: [expect.stringMatching(/"north" sends.*addPeer.*receivesOnlyFrom/)],
};

interface Setup {
  /** With false, west has no peer at all. */
  readonly hasPeer?: boolean;
  /** The process of west that gets the requests of north. */
  readonly reaches?: 'replicateCluster' | 'createReceiver';
  readonly store?: MemoryStoreOptions<string>;
}

/** North sends to west, and is not its peer. */
function northForgotten({ hasPeer = false, reaches = 'replicateCluster', store }: Setup = {}) {
  const stage = newStage(['east', 'west', 'north'], store);
  const { west, north } = stage;
  const startWest = (options: Options = {}) => west.start(options, hasPeer ? { east: west.peer('east') } : {});
  const send = reaches === 'createReceiver' ? west.receiver : north.to('west').send;
  const startNorth = () => north.start({}, { west: { send } });

  /** Deletes what `deletableUpTo` allows. */
  function trimWest(): void {
    const upTo = west.replication.deletableUpTo(ORDERS);
    if (upTo !== undefined) west.store.trim('orders', upTo);
  }
  return { ...stage, startWest, startNorth, trimWest };
}

/** West has one message of its own, and has received from north for five seconds. */
async function withOwnMessage(setup?: Setup, options?: Options) {
  const stage = northForgotten(setup);
  stage.west.create('orders');
  stage.startWest(options);
  stage.west.produce('orders', 'own');
  await stage.pass(0);
  stage.startNorth();
  await stage.pass(5 * SECOND);
  return stage;
}

describe('a cluster with own messages and a sender that is not its peer', () => {
  it.each([
    { hasPeer: true, reaches: 'replicateCluster' },
    { hasPeer: true, reaches: 'createReceiver' },
    { hasPeer: false, reaches: 'replicateCluster' },
    { hasPeer: false, reaches: 'createReceiver' },
  ] as const)('keeps them until addPeer (another peer: $hasPeer, requests to $reaches)', async (setup) => {
    const { west, north, pass, settle, trimWest } = await withOwnMessage(setup);
    for (let i = 1; i < 120; i++) {
      west.produce('orders', `own${i}`);
      await pass(1_500);
      trimWest();
    }
    expect(west.reports).toMatchObject([{ code: 'forgottenPeer', peer: 'north' }]);
    expect(west.replication.status()).toMatchObject(FORGOTTEN);

    await settle(west.replication.addPeer('north', west.peer('north')));
    await pass(90 * SECOND);
    expect(north.store.data('orders')).toHaveLength(120);
    expect(west.replication.status().health).toBe('healthy');
    trimWest();
    expect(west.store.data('orders')).toEqual([]);
  });

  it('keeps them from the first request on, also while the sender cannot be stored', async () => {
    const { west, pass, startWest } = northForgotten();
    west.produce(west.create('orders').name, 'own');
    startWest();
    await pass(SECOND);
    expect(west.replication.deletableUpTo(ORDERS)).toBeDefined();
    west.store.before = (call) => call === 'saveState' && hang();
    await west.receive(PROBE);
    expect(west.replication.deletableUpTo(ORDERS)).toBeUndefined();
  });

  it('is healthy and reports nothing if addPeer follows within a minute', async () => {
    const { west, pass, settle } = await withOwnMessage();
    await pass(50 * SECOND);
    expect(west.replication.status().health).toBe('healthy');
    await settle(west.replication.addPeer('north', west.peer('north')));
    await pass(MINUTE);
    expect(west.reports).toEqual([]);
  });

  it.each([-10, 10])('reports after a minute, although its clock has jumped by %i minutes', async (minutes) => {
    const { west, time, pass, startWest } = northForgotten();
    let offsetMs = 10 * MINUTE;
    west.produce(west.create('orders').name, 'own');
    startWest({ now: () => time.nowMs + offsetMs });
    await west.receive(PROBE);
    await pass(SECOND);
    offsetMs += minutes * MINUTE;
    await pass(55 * SECOND);
    expect(west.codes()).toEqual([]);
    await pass(10 * SECOND);
    expect(west.codes()).toEqual(['forgottenPeer']);
  });

  it('keeps them and is never healthy after a restart, although the sender is down', async () => {
    const { west, north, pass, startWest } = await withOwnMessage();
    await pass(MINUTE);
    north.stop();
    startWest();
    for (let tick = 0; tick < 10; tick++) {
      await pass(50);
      expect(west.replication.deletableUpTo(ORDERS)).toBeUndefined();
      expect(west.replication.status().health).not.toBe('healthy');
    }
    expect(west.replication.status()).toMatchObject(FORGOTTEN);
  });

  it('stays unhealthy while the search fails in a new life', async () => {
    const { west, pass } = await withOwnMessage({ store: { hasLives: true } });
    await pass(2 * MINUTE);
    west.store.before = (call) => call === 'get' && fail('the store is down');
    west.store.beginLife();
    await pass(10 * SECOND);
    expect(west.replication.status().problems).toContainEqual(FORGOTTEN.problems[0]);
  });

  it('keeps them after a failover has removed the sender from the record', async () => {
    const { west, pass, startWest, trimWest } = northForgotten();
    west.produce(west.create('orders').name, 'own');
    startWest();
    await pass(SECOND);
    const snapshot = west.store.snapshot();
    await west.receive(PROBE);
    await pass(SECOND);
    west.store.restore(snapshot);
    await pass(10 * SECOND);
    startWest();
    await pass(SECOND);
    trimWest();
    expect(west.store.data('orders')).toEqual(['own']);
  });

  it.each(['receivesOnlyFrom', 'removePeer'])('releases them and is healthy after %s', async (way) => {
    const { west, pass, settle, startWest, trimWest } = await withOwnMessage();
    await pass(MINUTE);
    if (way === 'removePeer') await settle(west.replication.removePeer('north'));
    startWest(way === 'removePeer' ? {} : { receivesOnlyFrom: ['north'] });
    await pass(70 * SECOND);
    trimWest();
    expect(west.store.data('orders')).toEqual([]);
    expect(west.replication.status().health).toBe('healthy');
    expect(west.codes()).toEqual(['forgottenPeer']);
  });

  it.each([
    { way: 'on a new store', reaches: 'replicateCluster' },
    { way: 'on a new store', reaches: 'createReceiver' },
    { way: 'after ten minutes', reaches: 'replicateCluster' },
    { way: 'after ten minutes', reaches: 'createReceiver' },
  ] as const)('keeps them if a removed peer starts $way, and its requests reach $reaches', async ({ way, reaches }) => {
    const { west, north, pass, settle, startNorth, trimWest } = await withOwnMessage({ reaches });
    await pass(10 * SECOND);
    await settle(west.replication.removePeer('north'));
    // A quick restart is no return.
    startNorth();
    await pass(2 * MINUTE);
    expect(west.replication.status()).toMatchObject({ health: 'healthy', removedPeers: ['north'] });

    north.stop();
    if (way === 'on a new store') north.store.restore({ topics: new Map(), state: undefined });
    else await pass(10 * MINUTE);
    startNorth();
    await pass(10 * SECOND);
    trimWest();
    west.produce('orders', 'later');
    await pass(2 * MINUTE);
    trimWest();
    expect(west.store.data('orders')).toContain('later');
    expect(west.replication.status()).toMatchObject({ ...FORGOTTEN, removedPeers: [] });

    await settle(west.replication.removePeer('north'));
    await pass(2 * MINUTE);
    trimWest();
    expect(west.store.data('orders')).toEqual([]);
    expect(west.replication.status().health).toBe('healthy');
  });

  it('prunes a sealed segment with only copies, and keeps a sealed segment with an own message', async () => {
    const { west, north, pass, settle, startWest, startNorth } = northForgotten();
    const names = ['copies', 'mixed'];
    for (const name of names) north.produce(north.create(name, createLayout({ buckets: 1, nowMs: 1 })).name, 'a');
    const replication = startWest();
    startNorth();
    await pass(5 * SECOND);
    west.produce('mixed', 'own');
    for (const name of names) await settle(replication.changeLayout(name, { type: 'split', segmentId: 0 }));
    await pass(5 * SECOND);
    expect(await settle(replication.pruneSegments('copies', () => true))).toEqual([0]);
    expect(await settle(replication.pruneSegments('mixed', () => true))).toEqual([]);
    await settle(replication.removePeer('north'));
    expect(await settle(replication.pruneSegments('mixed', () => true))).toEqual([0]);
  });

  it('is not healthy, and releases nothing, while its topics cannot be searched', async () => {
    const { west, pass, startWest } = await withOwnMessage();
    west.store.before = (call) => call === 'read' && Promise.reject(new Error('timeout'));
    startWest();
    await pass(70 * SECOND);
    expect(west.replication.deletableUpTo(ORDERS)).toBeUndefined();
    expect(west.replication.status().health).toBe('unknown');
    expect(west.codes()).toContain('callFailed');
  });
});

describe('a standby that only receives', () => {
  async function standby(setup?: Setup) {
    const stage = northForgotten(setup);
    stage.startWest();
    stage.startNorth();
    stage.north.create('orders');
    for (let i = 0; i < 600; i++) stage.north.produce('orders', `${i}`);
    await stage.pass(90 * SECOND);
    return stage;
  }

  it.each([
    { hasPeer: true, reaches: 'replicateCluster' },
    { hasPeer: false, reaches: 'replicateCluster' },
    { hasPeer: false, reaches: 'createReceiver' },
  ] as const)('is healthy, and deletes its copies (a peer: $hasPeer, requests to $reaches)', async (setup) => {
    const { west, trimWest } = await standby(setup);
    expect(west.store.data('orders')).toHaveLength(600);
    trimWest();
    expect(west.store.data('orders')).toEqual([]);
    expect(west.replication.status().health).toBe('healthy');
    expect(west.reports).toEqual([]);
  });

  it('notices its first own write without wake, and deletes only the copies before that write', async () => {
    const { west, north, pass, trimWest } = await standby();
    west.store.produce('orders', 'own');
    trimWest();
    north.produce('orders', 'later');
    await pass(5 * SECOND);
    trimWest();
    expect(west.store.data('orders')).toEqual(['own', 'later']);
    expect(west.replication.status()).toMatchObject(FORGOTTEN);
  });

  it('notices an own write at a position that a copy had before a failover', async () => {
    const { west, north, pass, startWest, startNorth, trimWest } = northForgotten({ store: { hasLives: true } });
    west.create('orders');
    startWest();
    startNorth();
    await pass(MINUTE);
    const snapshot = west.store.snapshot();
    north.produce(north.create('orders').name, 'copy');
    await pass(5 * SECOND);
    north.stop();
    west.store.restore(snapshot);
    west.store.skewMs = -MINUTE;
    west.produce('orders', 'own');
    await pass(5 * SECOND);
    trimWest();
    expect(west.store.data('orders')).toEqual(['own']);
  });

  it('reads its copies only once, although it restarts in new lives', async () => {
    const { west, north, pass, startWest, startNorth, trimWest } = northForgotten({ store: { hasLives: true } });
    north.create('orders');
    for (let i = 0; i < 10_000; i++) north.produce('orders', `${i}`);
    startWest({ receivesOnlyFrom: ['north'] });
    startNorth();
    await pass(10 * SECOND);
    const readsAfterStart = async () => {
      let reads = 0;
      west.store.beginLife();
      west.store.before = (call) => {
        if (call === 'read') reads++;
      };
      startWest();
      await pass(SECOND);
      return reads;
    };
    // A read of the search has 1,000 batches.
    expect((await readsAfterStart()) - (await readsAfterStart())).toBe(10);
    trimWest();
    expect(west.store.data('orders')).toEqual([]);
  });

  it('ignores the search of a deleted topic whose records the store has kept', async () => {
    const { west, north, pass, startWest, startNorth } = northForgotten({ store: { keepsRecords: true } });
    west.store.skewMs = 30 * MINUTE;
    north.produce(north.create('orders').name, 'copy');
    startWest({ receivesOnlyFrom: ['north'] });
    startNorth();
    await pass(5 * SECOND);
    startWest();
    await pass(5 * SECOND);
    west.store.delete('orders');
    west.create('orders');
    west.store.skewMs = 0;
    west.produce('orders', 'own');
    await pass(10 * SECOND);
    expect(west.replication.deletableUpTo({ ...ORDERS, generation: 1 })).toBeUndefined();
  });

  it('makes about ten more calls in a second for 200 quiet topics than with a declared sender', async () => {
    async function callsPerSecond(options: Options): Promise<number> {
      const { west, pass, startWest } = northForgotten();
      for (let i = 0; i < 200; i++) west.create(`t${i}`);
      startWest(options);
      await west.receive(PROBE);
      await pass(10 * SECOND);
      const before = west.store.callCount;
      await pass(20 * SECOND);
      return (west.store.callCount - before) / 20;
    }
    expect((await callsPerSecond({})) - (await callsPerSecond({ receivesOnlyFrom: ['north'] }))).toBeCloseTo(10, 0);
  });
});

describe('the note of createReceiver about a new sender', () => {
  it('undoes no operation of the replication, and draws no report, if it overwrites the record', async () => {
    const { west, time, pass, settle, startWest } = northForgotten({ hasPeer: true });
    startWest();
    await pass(SECOND);
    const saveState = (text: string) => time.wait(2 * SECOND).then(() => west.store.saveState(text));
    const slowStore = new Proxy(west.store, {
      get: (store, name) => (name === 'saveState' ? saveState : Reflect.get(store, name)?.bind(store)),
    });
    await createReceiver(slowStore, { cluster: 'west', now: () => time.nowMs })(PROBE);
    await settle(west.replication.pause('east'));
    await pass(10 * SECOND);
    const expected = { peers: [{ name: 'east', isPaused: true }], otherSenders: [{ name: 'north' }] };
    expect(JSON.parse(west.store.state ?? '')).toMatchObject(expected);
    expect(west.reports).toEqual([]);
  });

  it('is written once the first replication has made a record', async () => {
    const { west, pass, startWest, startNorth } = northForgotten({ reaches: 'createReceiver' });
    startNorth();
    await pass(10 * SECOND);
    expect(west.store.state).toBeUndefined();
    west.produce(west.create('orders').name, 'own');
    startWest();
    await pass(80 * SECOND);
    expect(west.replication.status()).toMatchObject(FORGOTTEN);
  });

  it('is not written for a peer', async () => {
    const { west, pass, startNorth } = northForgotten({ reaches: 'createReceiver' });
    west.start();
    await pass(SECOND);
    const saves = west.store.calls.get('saveState');
    startNorth();
    await pass(30 * SECOND);
    expect(west.store.calls.get('saveState')).toBe(saves);
  });
});

describe('the option receivesOnlyFrom', () => {
  it.each([
    ['north', 'options.receivesOnlyFrom is "north": must be an array'],
    [[''], 'a name in options.receivesOnlyFrom is "": must be the name of another cluster'],
    [[7], 'a name in options.receivesOnlyFrom is 7'],
    [['west'], 'a name in options.receivesOnlyFrom is "west"'],
  ])('refuses %j before any call of the store', async (value, message) => {
    const { west, pass, startWest } = northForgotten();
    expect(() => startWest({ receivesOnlyFrom: value as string[] })).toThrow(message);
    await pass(SECOND);
    expect(west.store.callCount).toBe(0);
  });
});
