import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import type { ManualOperation } from '../../../src/replication/index.js';
import { type Batch, defined, layoutStage, type Stage } from './layouts-stage.js';
import type { Call, MemoryStore } from './memory-store.js';

const TWO = ['east', 'west'] as const;
const THREE = ['east', 'west', 'north'] as const;
const HALVES = { boundaries: [0x8000] };
const MERGE: ManualOperation = { type: 'merge', boundary: 0x8000 };

const agree = (stage: Stage, shape: string, withinMs?: number) =>
  stage.until(() => stage.shapes().every((one) => one === shape), withinMs);
const failing = (wanted: Call) => (call: Call) => {
  if (call === wanted) throw new Error('the disk is full');
};

describe('the convergence of layouts', () => {
  it('joins concurrent splits and bucket changes of three clusters, and then costs nothing again', async () => {
    const stage = layoutStage(THREE, HALVES);
    const { east, west, north } = stage;
    await Promise.all([
      east.split(0),
      west.split(1),
      north.change({ type: 'rebucket', segmentId: 0, splits: [0x8000] }),
    ]);
    await agree(stage, '0/2 4000/2 8000/1 c000/1');
    await stage.pass(3_000);
    expect(east.convergence()).toBeUndefined();
    expect(east.counts('west')).toMatchObject({ divergedTopics: 0, divergedRanges: 0, lagMs: 0, failedExchanges: 0 });
    expect(east.counts('west').exchanges).toBe(
      stage.exchanges.filter((one) => one.from === 'east' && one.to === 'west').length,
    );

    const { length } = stage.exchanges;
    const term = () => JSON.parse(defined(east.store.records('t').get('convergence'))).term;
    const first = term();
    await stage.pass(130_000);
    expect(stage.exchanges).toHaveLength(length);
    // The controller has ended, so the next change begins another term.
    await east.split(0);
    expect(term()).toBeGreaterThan(first);
    expect(stage.all.flatMap(({ reports }) => reports)).toEqual([]);
  });

  it('makes no exchange and stores no record for a thousand topics with equal shapes', async () => {
    const stage = layoutStage(TWO, HALVES);
    for (const one of stage.all) for (let i = 0; i < 1_000; i++) one.create(`t${i}`);
    stage.east.create('last', [0x4000, 0x8000]);
    stage.west.create('last');
    for (const one of stage.all) one.start();
    await stage.until(() => stage.west.shape('last') === '0/1 4000/1 8000/1', 120_000);
    await stage.pass(5_000);
    expect(new Set(stage.exchanges.map(({ topic }) => topic))).toEqual(new Set(['last']));
    expect(stage.east.store.records('t999').has('convergence')).toBe(false);
  });

  it('shows the difference to a peer that is down, and ends it after a restart of both', async () => {
    const stage = layoutStage(THREE, HALVES);
    stage.north.stop();
    await stage.east.split(0);
    await stage.pass(5_000);
    expect(stage.shapes()).toEqual(['0/1 4000/1 8000/1', '0/1 4000/1 8000/1', '0/1 8000/1']);
    expect(stage.east.counts('north')).toMatchObject({ divergedTopics: 1, divergedRanges: 1 });
    expect(stage.east.counts('north').lagMs).toBeGreaterThanOrEqual(4_900);
    expect(stage.east.counts('west').divergedTopics).toBe(0);
    expect(stage.east.convergence()?.unheard).toEqual(['north']);
    for (const one of stage.all) one.start();
    await agree(stage, '0/1 4000/1 8000/1');
  });

  it('retries a change that the store of the peer refuses, and counts the failed exchanges', async () => {
    const stage = layoutStage(TWO);
    stage.west.store.before = failing('saveLayout');
    await stage.east.split();
    await stage.pass(3_000);
    expect(stage.west.convergence()).toMatchObject({ changing: true, changeError: 'the disk is full' });
    expect(stage.west.reports[0]).toMatchObject({ code: 'callFailed', topic: 't' });
    expect(stage.east.counts('west').failedExchanges).toBeGreaterThan(0);
    stage.west.store.before = undefined;
    await agree(stage, '0/1 8000/1');
  });

  it('changes a layout although the transactions of forty other topics hang', async () => {
    const stage = layoutStage(TWO);
    let hanging = 0;
    stage.east.store.before = (call, topic) => call === 'transaction' && topic !== 't' && new Promise(() => hanging++);
    for (let i = 0; i < 40; i++) {
      stage.east.create(`t${i}`);
      stage.east.replication.changeLayout(`t${i}`, { type: 'split', segmentId: 0 }).catch(() => undefined);
    }
    await stage.pass(400);
    expect(hanging).toBe(32);
    await stage.east.split();
    await agree(stage, '0/1 8000/1');
  });

  it.each([
    ['a right clock', 0],
    ['a clock that has gone back by an hour', -3_600_000],
  ])('makes the peers accept a restored cluster at once, with %s', async (_, clockErrorMs) => {
    const stage = layoutStage(TWO, HALVES);
    const { east, west } = stage;
    const snapshot = east.store.snapshot();
    // The mark keeps the controller of west, which remembers the term and the epoch of east.
    await west.change(MERGE);
    for (const splits of [[1], [1, 2], [1, 2, 3]]) {
      await east.change({ type: 'rebucket', segmentId: defined(east.layout().active[0]).segmentId, splits });
    }
    await stage.pass(2_000);
    east.store.restore(snapshot);
    east.clockErrorMs = clockErrorMs;
    if (clockErrorMs !== 0) east.start();
    await east.change(MERGE);
    await stage.until(() => east.layout().active.length === 1 && east.shape() === west.shape(), 10_000);
  });

  it('brings a split back to a store that has failed over under its running controller', async () => {
    const stage = layoutStage(TWO);
    const snapshot = stage.west.store.snapshot();
    await stage.east.split();
    await agree(stage, '0/1 8000/1');
    await stage.pass(2_000);
    stage.west.store.restore(snapshot);
    await agree(stage, '0/1 8000/1', 20_000);
  });

  it('leaves a peer without saveLayout alone, and stops asking it', async () => {
    const stage = layoutStage(TWO, { stores: { west: { without: ['saveLayout'] } } });
    await stage.east.split();
    await expect(stage.west.split()).rejects.toThrow('the store must have saveLayout');
    await stage.pass(10_000);
    const { length } = stage.exchanges;
    await stage.pass(140_000);
    expect(stage.exchanges).toHaveLength(length);
    expect(stage.shapes()).toEqual(['0/1 8000/1', '0/1']);
    expect(stage.east.counts('west').divergedTopics).toBe(0);
  });

  it('never carries a shape into another generation', async () => {
    const stage = layoutStage(TWO);
    stage.west.store.delete('t');
    stage.west.create();
    await stage.east.split();
    await stage.pass(10_000);
    expect(stage.shapes()).toEqual(['0/1 8000/1', '0/1']);
    expect(stage.east.counts('west').divergedTopics).toBe(0);
    stage.east.store.delete('t');
    stage.east.create();
    await stage.east.change({ type: 'split', segmentId: 0, at: [0x1000] });
    await agree(stage, '0/1 1000/1');
  });

  it('refuses a request beyond its caps, and reports a peer that is beyond their multiple', async () => {
    const stage = layoutStage(TWO, { options: { west: { caps: { maxSegments: 2, maxEntryBucketsPerSegment: 2 } } } });
    const { east, west } = stage;
    await expect(west.change({ type: 'split', segmentId: 0, at: [1, 2] })).rejects.toThrow('maxSegments is 2');
    await expect(west.change({ type: 'rebucket', segmentId: 0, splits: [1, 2] })).rejects.toThrow(
      'maxEntryBucketsPerSegment is 2',
    );
    await east.change({ type: 'split', segmentId: 0, at: [0x4000, 0x8000, 0xc000] });
    await agree(stage, '0/1 4000/1 8000/1 c000/1');
    await east.split();
    await stage.until(() => west.codes().includes('capsExceeded'));
    expect(west.layout().active).toHaveLength(4);
    expect(west.convergence()?.peers).toMatchObject([{ cluster: 'east', leftOut: true }]);
    expect(east.convergence()?.effectiveCaps.maxSegments).toBe(2);
  });
});

describe('a requested merge', () => {
  it('happens when all clusters have asked for it, although each has restarted after asking', async () => {
    const stage = layoutStage(THREE, HALVES);
    for (const one of stage.all) {
      expect(stage.shapes()).toEqual(Array(3).fill('0/1 8000/1'));
      one.isDown = true;
      await one.change(MERGE);
      one.start();
      await stage.pass(1_000);
    }
    await agree(stage, '0/1');
    for (const one of stage.all) one.start();
    await stage.pass(10_000);
    expect(stage.shapes()).toEqual(['0/1', '0/1', '0/1']);
    // The marks have gone with the boundary, so they do not undo the next split.
    await stage.east.split();
    await stage.pass(10_000);
    expect(stage.shapes()).toEqual(Array(3).fill('0/1 8000/1'));
  });

  it('happens after a restart of all clusters, although no cluster had heard of the other request', async () => {
    const stage = layoutStage(TWO, HALVES);
    for (const one of stage.all) one.isDown = true;
    for (const one of stage.all) await one.change(MERGE);
    for (const one of stage.all) one.stop();
    await stage.pass(1_000);
    for (const one of stage.all) one.start();
    await agree(stage, '0/1');
  });

  it('is in the status while it waits, and can be withdrawn', async () => {
    const stage = layoutStage(TWO, HALVES);
    await stage.east.change(MERGE);
    await stage.pass(130_000);
    expect(stage.east.convergence()?.coldMarks.segments).toEqual([0x8000]);
    await stage.east.change({ type: 'withdraw', boundary: 0x8000 });
    stage.east.start();
    await stage.west.change(MERGE);
    await stage.pass(10_000);
    expect(stage.shapes()).toEqual(['0/1 8000/1', '0/1 8000/1']);
  });

  it('survives a failover that loses its record', async () => {
    const stage = layoutStage(TWO, HALVES);
    const snapshot = stage.east.store.snapshot();
    await stage.east.change(MERGE);
    await stage.pass(1_000);
    stage.east.store.restore(snapshot);
    await stage.pass(61_000);
    stage.east.start();
    await stage.west.change(MERGE);
    await agree(stage, '0/1');
  });

  it('is reported if a split makes it impossible', async () => {
    const stage = layoutStage(TWO, HALVES);
    await stage.east.change(MERGE);
    await stage.west.split(0);
    await agree(stage, '0/1 4000/1 8000/1');
    expect(stage.east.reports).toMatchObject([{ code: 'mergeDropped', topic: 't' }]);
  });

  it('waits for a peer that is down, until that peer is removed', async () => {
    const stage = layoutStage(THREE, HALVES);
    const { east, west, north } = stage;
    north.stop();
    for (const one of [east, west]) await one.change(MERGE);
    await stage.pass(10_000);
    expect([east.shape(), west.shape()]).toEqual(['0/1 8000/1', '0/1 8000/1']);
    for (const one of [east, west]) await stage.time.run(one.replication.removePeer('north'));
    await stage.until(() => east.shape() === '0/1' && west.shape() === '0/1');
  });

  it('waits for a peer that lacks the topic, and says so', async () => {
    const stage = layoutStage(TWO, { ...HALVES, stores: { west: { without: ['createTopic'] } } });
    stage.east.create('only');
    stage.east.replication.wake('only');
    await stage.east.change(MERGE, 'only');
    await stage.pass(5_000);
    expect(stage.east.shape('only')).toBe('0/1 8000/1');
    expect(stage.east.convergence('only')?.peers[0]?.lastError).toContain('the peer does not have the topic');
  });

  it('stops waiting for a peer that deletes the topic', async () => {
    const stage = layoutStage(TWO, HALVES);
    await stage.east.change(MERGE);
    await stage.pass(2_000);
    stage.west.store.delete('t');
    await stage.until(() => stage.east.shape() === '0/1', 70_000);
  });

  it('does not wait for a peer whose layout is fixed', async () => {
    const stage = layoutStage(TWO, { ...HALVES, stores: { west: { without: ['saveLayout'] } } });
    await stage.east.change(MERGE);
    await stage.until(() => stage.east.shape() === '0/1');
  });

  it('does not pass to the next generation, even if the host keeps the records', async () => {
    const stage = layoutStage(TWO, { ...HALVES, stores: { east: { keepsRecords: true } } });
    await stage.east.change(MERGE);
    for (const one of stage.all) {
      one.store.delete('t');
      one.create();
    }
    await stage.west.change(MERGE);
    await stage.pass(10_000);
    expect(stage.shapes()).toEqual(['0/1 8000/1', '0/1 8000/1']);
  });
});

describe('changeLayout', () => {
  it.each([
    [undefined, 'invalidArgument', 'operation'],
    [{ type: 'join' }, 'invalidArgument', 'operation.type is "join"'],
    [{ type: 'split', segmentId: 7 }, 'invalidOperation', 'segment 7 does not exist'],
    [{ type: 'merge', boundary: 5 }, 'invalidOperation', 'boundary is 5'],
    [{ type: 'rebucket', segmentId: 0 }, 'invalidArgument', 'operation.splits'],
    [{ type: 'withdraw' }, 'invalidArgument', 'operation.range'],
  ])('refuses %j', async (operation, code, text) => {
    const { east } = layoutStage(TWO);
    await expect(east.change(operation as never)).rejects.toMatchObject({
      code,
      message: expect.stringContaining(text),
    });
    expect(east.layout().epoch).toBe(0);
  });

  it('refuses a topic that is missing or has no layout', async () => {
    const { east } = layoutStage(TWO);
    east.store.create('plain');
    for (const topic of ['missing', 'plain']) {
      await expect(east.change({ type: 'split', segmentId: 0 }, topic)).rejects.toThrow(
        'must exist with a stored layout',
      );
    }
  });

  it('names a store that lacks put', async () => {
    const { east } = layoutStage(['east'], { stores: { east: { without: ['put' as never] } } });
    await expect(east.split()).rejects.toThrow('the topic of the store.put is undefined');
  });

  it('rejects if its transaction fails, and does not make the change later', async () => {
    const stage = layoutStage(TWO);
    stage.east.store.before = failing('saveLayout');
    await expect(stage.east.split()).rejects.toThrow('the disk is full');
    stage.east.store.before = undefined;
    await stage.pass(5_000);
    expect(stage.shapes()).toEqual(['0/1', '0/1']);
  });

  it.each([
    [
      'a restore to another layout with the same epoch',
      (store: MemoryStore<Batch>) => store.setLayout('t', createLayout({ ...HALVES, buckets: 1, nowMs: 5 })),
    ],
    [
      'a deletion and a creation',
      (store: MemoryStore<Batch>) => {
        store.delete('t');
        store.create('t', createLayout({ ...HALVES, buckets: 1, nowMs: 5 }));
      },
    ],
  ])('does not overwrite the result of %s that overlaps its transaction', async (_, interfere) => {
    const { east } = layoutStage(['east']);
    east.store.before = (call) => {
      if (call !== 'saveLayout') return;
      east.store.before = undefined;
      interfere(east.store);
    };
    await east.change({ type: 'split', segmentId: 0, at: [0x1000] });
    expect(east.shape()).toBe('0/1 1000/1 8000/1');
  });

  it('stops at a record of a later version, and changes nothing', async () => {
    const { east } = layoutStage(TWO);
    east.store.records('t').set('convergence', '{"version":2}');
    await expect(east.split()).rejects.toThrow('upgrade this process');
    expect(east.store.records('t').get('convergence')).toBe('{"version":2}');
  });

  it('rejects when the replication ends', async () => {
    const { east } = layoutStage(TWO);
    east.store.before = (call) => call === 'saveLayout' && new Promise(() => east.stop());
    await expect(east.split()).rejects.toThrow();
  });
});
