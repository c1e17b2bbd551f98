import { describe, expect, it } from 'vitest';
import { replicateCluster } from '../../../src/replication/index.js';
import { type ForkStage, newForkStage, OFFSETS, WHOLE } from './fork-stage.js';
import { FORMAT } from './stage.js';

const LIVES = { hasLives: true };

/** West has each batch that east's store has kept, once and in order, and each of their waits has resolved. */
async function expectWhole(stage: ForkStage, kept: readonly string[]): Promise<void> {
  await stage.pass(30_000);
  expect(stage.arrivalOf(kept)).toEqual(WHOLE);
  expect(kept.filter((batch) => stage.waitsIn('rejected').includes(batch))).toEqual([]);
  expect(stage.waitsIn('pending')).toEqual([]);
}

describe('a running clone of a store with lives', () => {
  it.each([
    ['now and then', 7, 20],
    ['in the same milliseconds', 0, 200],
  ])('takes no message of the real store away if it writes %s', async (_, offsetMs, everyMs) => {
    const stage = await newForkStage(LIVES);
    const real = await stage.writeMany(10, 100);
    const clone = stage.startTwin(stage.east.store.snapshot());
    const cloned: string[] = [];
    for (let i = 0; i < 100; i++) {
      real.push(stage.write());
      await stage.pass(offsetMs);
      if (i % 10 === 5) cloned.push(stage.write(clone));
      await stage.pass(everyMs - offsetMs);
    }

    await expectWhole(stage, real);
    expect(stage.arrivalOf(cloned)).toEqual(WHOLE);
    expect(stage.east.codes()).toEqual([]);
  });

  it('does not make the peer drop a backlog with one write', async () => {
    const stage = await newForkStage(LIVES);
    const real = await stage.writeMany(10, 100);
    const clone = stage.startTwin(stage.east.store.snapshot());
    await stage.settle(stage.east.replication.pause('west'));
    real.push(...(await stage.writeMany(50, 10)));
    stage.write(clone);
    await stage.pass(5_000);
    await stage.settle(stage.east.replication.resume('west'));

    await expectWhole(stage, real);
  });
});

describe('two stores with lives and one name', () => {
  it('both get all their messages to the peer', async () => {
    const stage = await newForkStage(LIVES);
    const twin = stage.startTwin();
    const real: string[] = [];
    const other: string[] = [];
    for (let i = 0; i < 100; i++) {
      real.push(stage.write());
      await stage.pass(5);
      other.push(stage.write(twin));
      await stage.pass(5 + (i % 7) * 30);
    }

    await expectWhole(stage, real);
    await expectWhole(stage, other);
  });
});

describe('a store with lives whose positions return', () => {
  it('loses nothing if it begins empty with a clock that is behind', async () => {
    const stage = await newForkStage(LIVES);
    const { east } = stage;
    east.store.skewMs = 1_800_000;
    await stage.writeMany(10, 200);
    east.stop();
    east.store.restore({ topics: new Map(), state: undefined });
    east.store.skewMs = 0;
    east.create('t');
    east.start();

    await expectWhole(stage, await stage.writeMany(20, 1_000));
    expect(east.codes()).toEqual(['sourceRestored']);
  });

  it.each([
    ['a clock that is behind', 'goes on', {}],
    ['a clock that is behind', 'restarts', {}],
    ['plain offsets', 'goes on', OFFSETS],
    ['plain offsets', 'restarts', OFFSETS],
  ])('loses nothing after a failover with %s, if the process %s', async (_, process, options) => {
    const stage = await newForkStage({ ...LIVES, ...options });
    const { east } = stage;
    east.store.skewMs = options === OFFSETS ? 0 : 30_000;
    const kept = await stage.writeMany(10, 500);
    const replica = east.store.snapshot();
    await stage.writeMany(20, 500);
    if (process === 'restarts') east.stop();
    east.store.restore(replica);
    east.store.skewMs = 0;
    kept.push(...(await stage.writeMany(30, 100, { waits: process === 'goes on' })));
    if (process === 'restarts') east.start();
    kept.push(...(await stage.writeMany(30, 1_000)));

    await expectWhole(stage, kept);
    expect(east.codes()).not.toContain('reusedPositions');
  });

  it('heals a re-batching peer that then loses copies from both sides of the fork', async () => {
    const stage = await newForkStage({ ...LIVES, ...OFFSETS, isRebatched: true });
    const { east, west } = stage;
    const kept = await stage.writeMany(10, 500);
    const replicaOfWest = west.store.snapshot();
    kept.push(...(await stage.writeMany(10, 500)));
    const replica = east.store.snapshot();
    await stage.writeMany(20, 500);
    east.store.restore(replica);
    kept.push(...(await stage.writeMany(10, 500)));
    west.store.restore(replicaOfWest);
    kept.push(...(await stage.writeMany(10, 500)));

    await expectWhole(stage, kept);
  });

  it('finds a woken write before its cursor at once, among many topics', async () => {
    const stage = await newForkStage({ ...LIVES, ...OFFSETS });
    const { east, west } = stage;
    for (let i = 0; i < 500; i++) east.create(`quiet${i}`);
    await stage.pass(20_000);
    const replica = east.store.snapshot();
    await stage.writeMany(3, 50, { waits: false });
    await stage.pass(200);
    east.store.restore(replica);
    east.produce('t', 'new');
    await stage.pass(500);

    expect(west.store.data('t').at(-1)).toBe('new');
  });

  it('sends the new writes to a peer whose starting point the failover has undone', async () => {
    const { east, west, pass, settle } = await newForkStage(LIVES);
    await settle(east.replication.removePeer('west'));
    east.produce('t', 'excluded');
    const replica = east.store.snapshot();
    east.store.skewMs = 600_000;
    east.produce('t', 'lost');
    await settle(east.replication.addPeer('west', east.peer('west', { startAt: 'latest' })));
    east.store.restore(replica);
    east.store.skewMs = 0;
    await pass(10_000);
    east.produce('t', 'new');
    await pass(5_000);

    expect(west.store.data('t')).toEqual(['new']);
  });

  it('confirms a write that has outlasted a failover which no loop has noticed', async () => {
    const stage = await newForkStage(LIVES);
    const { east } = stage;
    const write = east.produce('t', 'kept');
    const replica = east.store.snapshot();
    await stage.writeMany(3, 100);
    await stage.pass(10_000);
    east.store.restore(replica);

    await expect(stage.settle(east.replication.untilCopied(write))).resolves.toBeUndefined();
  });

  it('does not confirm a lost write for the new batch that has its position', async () => {
    const stage = await newForkStage({ ...LIVES, ...OFFSETS });
    const { east, west } = stage;
    await stage.writeMany(3, 1_000);
    const replica = east.store.snapshot();
    const lost = east.produce('t', 'lost');
    east.store.restore(replica);
    expect(east.produce('t', 'new').position).toEqual(lost.position);
    await stage.pass(5_000);

    expect(west.store.data('t').slice(3)).toEqual(['new']);
    await expect(stage.settle(east.replication.untilCopied(lost))).rejects.toThrow('the store does not have it');
  });
});

describe.each([
  ['with lives', LIVES],
  ['without lives', {}],
])('an ordinary event on a store %s', (_, options) => {
  it('draws no report if two senders run on the store', async () => {
    const stage = await newForkStage(options);
    const { east, time } = stage;
    const stop = new AbortController();
    const second = replicateCluster(
      east.store,
      { west: east.peer('west') },
      {
        cluster: 'east',
        format: FORMAT,
        wait: time.wait,
        now: () => time.nowMs,
        onError: (report) => east.reports.push(report),
        signal: stop.signal,
      },
    );
    const batches: string[] = [];
    for (let i = 0; i < 200; i++) {
      batches.push(stage.write());
      second.wake('t');
      await stage.pass(20 + (i % 5) * 90);
    }
    await stage.pass(300_000);

    await expectWhole(stage, batches);
    expect(east.codes()).toEqual([]);
    expect(stage.west.codes()).toEqual([]);
    stop.abort();
  });

  it('repeats no message if responses are lost', async () => {
    const stage = await newForkStage({ ...options, isRebatched: true });
    const { east } = stage;
    const { send } = east.to('west');
    let requests = 0;
    const lossy: typeof send = async (request) => {
      const response = await send(request);
      if (++requests % 4 === 0) throw new Error('the response is lost');
      return response;
    };
    await stage.settle(east.replication.addPeer('west', { send: lossy }));

    await expectWhole(stage, await stage.writeMany(100, 200));
    expect(east.codes().filter((code) => code !== 'callFailed' && code !== 'unreachable')).toEqual([]);
  });

  it.each(['goes on', 'restarts'])('reports only the restore after a failover, if the process %s', async (process) => {
    const stage = await newForkStage(options);
    const { east } = stage;
    const kept = await stage.writeMany(20, 170);
    const replica = east.store.snapshot();
    await stage.writeMany(10, 170);
    east.store.restore(replica);
    if (process === 'restarts') east.start();
    await stage.pass(1_000);
    kept.push(...(await stage.writeMany(20, 170)));
    await stage.pass(120_000);
    stage.retain();

    await expectWhole(stage, kept);
    expect(new Set(east.codes())).toEqual(new Set(['sourceRestored']));
    expect(east.store.data('t')).toEqual([]);
    await expect(stage.settle(east.replication.untilAllCopied())).resolves.toBeUndefined();
  });
});

describe('the lives of one segment', () => {
  async function live(stage: ForkStage, lives: number, afterEach = (): unknown => undefined): Promise<string[]> {
    const batches: string[] = [];
    for (let i = 0; i < lives; i++) {
      stage.east.store.beginLife();
      batches.push(...(await stage.writeMany(2, 1_000)));
      await afterEach();
    }
    return batches;
  }

  const pastOf = ({ east }: ForkStage) => JSON.parse(east.store.records('t').get('segment/0/progress/west') ?? '').past;
  const windowsOf = ({ west }: ForkStage) =>
    [...west.store.records('t').keys()].filter((key) => key.includes('/window/'));

  it('cost no further round trip for the first batch of a new topic', async () => {
    const requestsFor = async (options: object) => {
      const stage = await newForkStage(options);
      const before = stage.east.to('west').requests;
      await stage.writeMany(1, 500);
      return stage.east.to('west').requests - before;
    };

    expect(await requestsFor(LIVES)).toBe(await requestsFor({}));
  });

  it('leave a bounded progress and a bounded number of windows once their batches are deleted', async () => {
    const stage = await newForkStage(LIVES);
    const { east } = stage;
    east.start({ maxReplicaLagMs: 0 });
    const batches = await live(stage, 100, stage.retain);

    await expectWhole(stage, batches);
    expect(east.codes()).toEqual([]);
    expect(pastOf(stage).length).toBeLessThanOrEqual(3);
    expect(windowsOf(stage).length).toBeLessThanOrEqual(36);
  });

  it.each([false, true])(
    'repeat nothing of a backup that is 40 deleted lives old (re-batched: %s)',
    async (isRebatched) => {
      const stage = await newForkStage({ ...LIVES, isRebatched });
      const { east } = stage;
      east.start({ maxReplicaLagMs: 0 });
      const batches = await live(stage, 3);
      const backup = east.store.snapshot();
      batches.push(...(await live(stage, 40, stage.retain)));
      east.stop();
      east.store.restore(backup);
      east.start();
      batches.push(...(await live(stage, 2)));

      await expectWhole(stage, batches);
      expect(new Set(east.codes())).toEqual(new Set(['sourceRestored']));
    },
  );

  it('heal a peer whose backup has the trace of older lives', async () => {
    const stage = await newForkStage(LIVES);
    stage.east.start({ maxReplicaLagMs: 0 });
    const batches = await live(stage, 40, stage.retain);
    const backup = stage.west.store.snapshot();
    batches.push(...(await live(stage, 3)));
    stage.west.store.restore(backup);

    await expectWhole(stage, batches);
    expect(new Set(stage.east.codes())).toEqual(new Set(['restored']));
  });

  it.each([
    ['deleted', ['restored', 'trimmed']],
    ['kept', ['restored']],
  ])('notice the lost copies of a %s life, while the first batch of the next life is blocked', async (fate, codes) => {
    const stage = await newForkStage(LIVES);
    const { east, west } = stage;
    const backup = west.store.snapshot();
    const batches = await live(stage, 1);
    west.store.reasonToReject = () => 'not now';
    await live(stage, 1, () => stage.pass(180_000));
    if (fate === 'deleted') stage.retain();
    west.store.restore(backup);
    west.store.reasonToReject = () => undefined;
    await stage.pass(600_000);

    expect([...new Set(east.codes())]).toEqual(['blocked', ...codes]);
    expect(stage.arrivalOf(batches).missing).toEqual(fate === 'deleted' ? batches : []);
  });

  it('confirm no lost batch that a failover has brought back', async () => {
    const stage = await newForkStage(LIVES);
    const { east, pass, settle } = stage;
    await settle(east.replication.pause('west'));
    const lost = east.produce('t', 'anna=lost');
    const replica = east.store.snapshot();
    east.store.trim('t', lost.position);
    await settle(east.replication.resume('west'));
    await stage.writeMany(1, 2_000);
    east.store.restore(replica);
    await pass(10_000);
    await settle(east.replication.resume('west'));

    await expect(settle(east.replication.untilCopied(lost))).rejects.toThrow('lost');
  });

  it('draw a report if a restore has removed the last life whole', async () => {
    const stage = await newForkStage(LIVES);
    const { east } = stage;
    const batches = await live(stage, 2);
    east.stop();
    const backup = east.store.snapshot();
    east.start();
    batches.push(...(await live(stage, 1)));
    east.stop();
    east.store.restore(backup);
    east.start();
    batches.push(...(await live(stage, 2)));

    expect(east.codes()).toEqual(['sourceRestored']);
    expect(east.replication.status().health).toBe('unhealthy');
    await expectWhole(stage, batches);
  });

  it('leave a bounded progress if no batch is deleted, and still heal a peer that has lost most of them', async () => {
    const stage = await newForkStage(LIVES);
    const batches = await live(stage, 5);
    const backup = stage.west.store.snapshot();
    batches.push(...(await live(stage, 45)));
    expect(pastOf(stage)).toHaveLength(32);
    stage.west.store.restore(backup);

    await expectWhole(stage, batches);
    expect(new Set(stage.east.codes())).toEqual(new Set(['restored']));
  });

  it('keep their windows while the source has their batches, so that a peer can be healed from any of them', async () => {
    const stage = await newForkStage({ ...LIVES, isRebatched: true });
    const { east, west } = stage;
    const deleted = await live(stage, 1, () => stage.pass(80_000));
    stage.retain();
    expect(east.store.data('t')).toEqual([]);
    const batches = await live(stage, 40);
    const backup = west.store.snapshot();
    batches.push(...(await live(stage, 20)));
    west.store.restore(backup);
    await stage.pass(60_000);

    await expectWhole(stage, [...deleted, ...batches]);
    expect(windowsOf(stage).filter((key) => key.startsWith('segment/0/')).length).toBeGreaterThanOrEqual(60);
    expect(new Set(east.codes())).toEqual(new Set(['restored']));
  });

  it('bring no excluded message after newer ones if the peer joins again at the earliest message', async () => {
    const { east, west, pass, settle } = await newForkStage(LIVES);
    await settle(east.replication.removePeer('west'));
    east.produce('t', 'excluded');
    east.store.beginLife();
    await settle(east.replication.addPeer('west', east.peer('west', { startAt: 'latest' })));
    east.produce('t', 'first');
    await pass(5_000);
    await settle(east.replication.removePeer('west'));
    east.produce('t', 'second');
    await settle(east.replication.addPeer('west', east.peer('west')));
    await pass(5_000);

    expect(west.store.data('t')).toEqual(['first', 'second']);
  });

  it('all reach a peer that joins again with an empty store', async () => {
    const { east, west, pass, settle } = await newForkStage(LIVES);
    await settle(east.replication.removePeer('west'));
    east.produce('t', 'excluded');
    east.store.beginLife();
    await settle(east.replication.addPeer('west', east.peer('west', { startAt: 'latest' })));
    east.produce('t', 'first');
    await pass(5_000);
    await settle(east.replication.removePeer('west'));
    west.stop();
    west.store.restore({ topics: new Map(), state: undefined });
    await settle(east.replication.addPeer('west', east.peer('west')));
    await pass(5_000);

    expect(west.store.data('t')).toEqual(['excluded', 'first']);
  });

  it('draw a report with the rule if a transaction names no life, and the batches still arrive', async () => {
    const stage = await newForkStage(LIVES);
    const { store } = stage.east;
    const transaction = store.transaction.bind(store);
    const withoutLife = async () => ({ exists: true, generation: 0 });
    store.transaction = (name, work) => transaction(name, (topic) => work({ ...topic, facts: withoutLife }));

    await expectWhole(stage, await stage.writeMany(3, 500));
    expect(stage.east.reports[0]?.message).toContain('all connections to one store must name the same life');
  });

  it('are refused with the rule if a life is no valid text', async () => {
    const { east, west, pass } = await newForkStage(LIVES);
    east.store.life = 'two words';
    east.produce('t', 'a');
    await pass(2_000);

    expect(west.store.data('t')).toEqual([]);
    expect(east.reports[0]?.message).toMatch(/"two words".*letters, digits/);
  });
});
