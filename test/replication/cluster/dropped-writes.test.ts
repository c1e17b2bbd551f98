import { describe, expect, it } from 'vitest';
import { formatSourcePosition } from '../../../src/modules/entry/index.js';
import { type BlockedBatch, createLayout } from '../../../src/replication/index.js';
import { type ForkStage, newForkStage, WHOLE } from './fork-stage.js';
import type { MemoryStoreOptions } from './memory-store.js';
import { fail } from './operator-stage.js';
import { newStage } from './stage.js';

const AHEAD_MS = 1_800_000;

/** East has written with a clock that was ahead, and begins again with the right time. The peer drops its next writes. */
async function afterLostStore(options: MemoryStoreOptions<string> = {}): Promise<ForkStage> {
  const stage = await newForkStage(options);
  const { east } = stage;
  const { life } = east.store;
  east.store.skewMs = AHEAD_MS;
  await stage.writeMany(1, 5_000, { waits: false });
  east.stop();
  east.store.restore({ topics: new Map(), state: undefined });
  // A store with lives forgets to take a new life.
  east.store.life = life;
  east.store.skewMs = 0;
  east.create('t');
  east.start();
  return stage;
}

/** East writes one batch, and then fails over under its process. That removes the result of `lose`, whose clock was ahead. */
async function afterFailover(
  lose = (stage: ForkStage): Promise<unknown> => stage.writeMany(1, 200),
): Promise<ForkStage> {
  const stage = await newForkStage({});
  const { store } = stage.east;
  await stage.writeMany(1, 1_000);
  const replica = store.snapshot();
  store.skewMs = AHEAD_MS;
  await lose(stage);
  store.restore(replica);
  store.skewMs = 0;
  return stage;
}

function receiveCopy({ west, pass }: ForkStage): Promise<void> {
  west.produce('t', 'copy');
  return pass(2_500);
}

/** A call of `wake` for an unknown segment opens a loop, whose cursor passes the copy. */
async function passCopyInLoop(stage: ForkStage): Promise<void> {
  await receiveCopy(stage);
  stage.east.replication.wake('t', 1);
  await stage.pass(500);
}

const blockedOf = ({ east }: ForkStage) => east.peerStatus('west')?.blocked ?? [];

describe.each([
  ['has no life', {}],
  ['has kept its life', { hasLives: true }],
])('a write that the peer drops, because the restored store %s,', (_, options) => {
  it('is never confirmed, released or green', async () => {
    const stage = await afterLostStore(options);
    const { east } = stage;
    const dropped: string[] = [];
    for (let i = 0; i < 40; i++) {
      dropped.push(...(await stage.writeMany(1, 30_000)));
      stage.retain();
      expect(east.replication.status().health).toBe('unhealthy');
    }
    expect(east.peerStatus('west')).toMatchObject({ lagMs: undefined, backlog: undefined });

    expect(stage.arrivalOf(dropped).missing).toEqual(dropped);
    expect(stage.waitsIn('rejected')).toEqual(dropped);
    expect(east.store.data('t')).toEqual(dropped);
    expect(east.codes()).toEqual(['sourceRestored', 'reusedPositions']);
    await expect(stage.settle(east.replication.untilAllCopied())).rejects.toThrow('the peer lacks some or all batches');
  });
});

describe('the writes that a peer has dropped', () => {
  it('stay blocked through a restart, while later writes pass', async () => {
    const stage = await afterLostStore();
    const { east } = stage;
    const dropped = await stage.writeMany(3, 5_000);
    await stage.pass(AHEAD_MS);
    east.start();
    const later = await stage.writeMany(3, 60_000);
    stage.retain();

    expect(stage.arrivalOf(later)).toEqual(WHOLE);
    expect(stage.waitsIn('resolved')).toEqual(later);
    expect(east.store.data('t')).toEqual([...dropped, ...later]);
    expect(east.replication.status()).toMatchObject({ health: 'unhealthy', peers: [{ topics: { blocked: 1 } }] });
  });

  it('arrive once if the operator produces them again and calls skip, which ends the hold', async () => {
    const stage = await afterLostStore();
    const { east } = stage;
    const dropped = await stage.writeMany(3, 5_000);
    await stage.pass(AHEAD_MS);
    for (const batch of dropped) east.produce('t', batch);
    await stage.settle(east.replication.skip(blockedOf(stage)[0] as BlockedBatch));
    await stage.settle(east.replication.untilAllCopied());
    await stage.pass(90_000);
    stage.retain();

    expect(stage.arrivalOf(dropped)).toEqual(WHOLE);
    expect(east.store.data('t')).toEqual([]);
    expect(east.replication.status()).toMatchObject({ health: 'healthy', peers: [{ skippedBatches: 1 }] });
  });

  it('are reported again if the peer drops more after the skip', async () => {
    const stage = await afterLostStore();
    const { east } = stage;
    await stage.writeMany(3, 5_000);
    await stage.settle(east.replication.skip(blockedOf(stage)[0] as BlockedBatch));
    await stage.pass(90_000);
    const dropped = await stage.writeMany(1, 0);
    stage.retain();
    await stage.pass(90_000);
    stage.retain();

    expect(east.store.data('t')).toEqual(dropped);
    expect(east.codes()).toEqual(['sourceRestored', 'reusedPositions', 'reusedPositions']);
    expect(blockedOf(stage)).toHaveLength(1);
  });

  it('are found by a poll, and by the next process, without a call of wake', async () => {
    for (const restarts of [false, true]) {
      const stage = await afterLostStore();
      const { east } = stage;
      await stage.pass(20_000);
      if (restarts) east.stop();
      east.store.produce('t', 'dropped');
      if (restarts) east.start();
      await stage.pass(5_000);

      expect(east.codes()).toEqual(['sourceRestored', 'reusedPositions']);
    }
  });

  it('do not exist if the failover has removed only a copy from another cluster that no loop has passed', async () => {
    const stage = await afterFailover(receiveCopy);
    const written = await stage.writeMany(1, 5_000);

    expect(stage.arrivalOf(written).missing).toEqual([]);
    expect(stage.waitsIn('rejected')).toEqual([]);
  });

  it('are not confirmed if the failover has removed only a copy from another cluster', async () => {
    const stage = await afterFailover(passCopyInLoop);
    const dropped = await stage.writeMany(1, 5_000);

    expect(stage.arrivalOf(dropped).missing).toEqual(dropped);
    expect(stage.waitsIn('rejected')).toEqual(dropped);
  });

  it('are all named at once if a new process finds them among lost copies', async () => {
    const key = 'segment/0/progress/west';
    let progress = '';
    const stage = await afterFailover(async (early) => {
      await passCopyInLoop(early);
      await early.pass(10_000);
      progress = early.east.store.records('t').get(key) ?? '';
    });
    const { east, pass } = stage;
    east.stop();
    // The last write of the old process arrives after the failover.
    await east.store.transaction('t', (topic) => topic.put(key, progress));
    east.produce('t', 'a');
    east.produce('t', 'b');
    const last = east.produce('t', 'c');
    east.start();
    const named = new Set<string>();
    for (let i = 0; i < 300; i++) {
      await pass(100);
      for (const { position } of blockedOf(stage)) named.add(position);
    }
    expect([...named]).toEqual([formatSourcePosition(last.position)]);
  });

  it('keep the lag of their peer unknown while their topic is paused', async () => {
    const stage = await afterLostStore();
    await stage.writeMany(3, 5_000);
    await stage.settle(stage.east.replication.pause('west', 't'));
    await stage.pass(5_000);
    expect(stage.east.peerStatus('west')).toMatchObject({ lagMs: undefined, backlog: undefined });
  });

  it('are not released before the sender has looked at them', async () => {
    const stage = await afterFailover();
    const { store } = stage.east;
    await stage.pass(180_000);
    store.produce('t', 'dropped');
    stage.retain();
    expect(store.data('t')).toEqual(['dropped']);
  });

  it('are not caught up while the sender searches for them', async () => {
    const stage = await afterFailover();
    const { east, time } = stage;
    await stage.pass(20_000);
    east.store.before = () => time.wait(100);
    stage.write();
    const states = new Set<string | undefined>();
    for (let i = 0; i < 100; i++) {
      await stage.pass(50);
      states.add(east.replication.topicStatus('t')?.peers[0]?.state);
    }
    expect([...states]).toEqual(['copying', 'blocked']);
  });

  it('keep their sealed segment from being pruned until the skip', async () => {
    const { east, pass, settle } = newStage(['east', 'west']);
    await pass(AHEAD_MS);
    east.create('t', createLayout({ buckets: 1, nowMs: 1 }));
    const replica = east.store.snapshot();
    east.store.skewMs = AHEAD_MS;
    east.start();
    await settle(east.replication.untilCopied(east.produce('t', 'anna=lost')));
    east.stop();
    east.store.restore(replica);
    east.store.skewMs = 0;
    const replication = east.start();
    await pass(5_000);
    east.produce('t', 'anna=dropped');
    await pass(5_000);
    await settle(replication.changeLayout('t', { type: 'split', segmentId: 0 }));
    await pass(180_000);
    expect(await settle(replication.pruneSegments('t', () => true))).toEqual([]);

    await settle(replication.skip(east.peerStatus('west')?.blocked[0] as BlockedBatch));
    await pass(180_000);
    expect(await settle(replication.pruneSegments('t', () => true))).toEqual([0]);
  });

  it('keep the lag unknown while the sender goes over to a new life', async () => {
    const stage = await afterLostStore();
    const { east } = stage;
    await stage.writeMany(3, 5_000);
    const lags = new Set<number | undefined>();
    east.store.before = () => void lags.add(east.replication.topicStatus('t')?.peers[0]?.lagMs);
    east.store.life = 'new';
    await stage.writeMany(1, 5_000);
    expect([...lags]).toEqual([undefined]);
  });

  it('stay blocked if the store takes a life before their record is stored', async () => {
    const stage = await afterLostStore();
    const { east } = stage;
    east.store.before = (call) => call === 'put' && fail('the store is full');
    await stage.pass(10_000);
    await stage.writeMany(1, 5_000);
    east.store.before = undefined;
    east.store.life = 'new';
    east.store.produce('t', 'later');
    await stage.pass(60_000);
    expect(blockedOf(stage)).toHaveLength(1);
  });

  it('end as soon as the store takes a life, although its clock is still behind', async () => {
    const stage = await afterFailover(({ writeMany }) => writeMany(2, 200));
    const { east } = stage;
    const dropped = await stage.writeMany(3, 15_000);
    east.store.life = 'new';
    const later = await stage.writeMany(3, 5_000);

    expect(stage.arrivalOf([...dropped, ...later])).toEqual({ ...WHOLE, missing: dropped });
    expect(stage.waitsIn('rejected')).toEqual(dropped);
  });

  it.each(['goes on', 'restarts'])(
    'are not confirmed after a failover to a clock that is behind, if the process %s',
    async (process) => {
      const stage = await newForkStage({});
      const { east } = stage;
      const replica = east.store.snapshot();
      east.store.skewMs = 30_000;
      await stage.writeMany(20, 500, { waits: false });
      east.store.restore(replica);
      east.store.skewMs = 0;
      if (process === 'restarts') east.start();
      const batches = await stage.writeMany(50, 1_000);

      const { missing } = stage.arrivalOf(batches);
      expect(missing).toHaveLength(30);
      expect(stage.waitsIn('rejected')).toEqual(missing);
    },
  );
});

describe('a second store without a life, under the same name,', () => {
  it('lets no dropped write be confirmed or released while both write all the time', async () => {
    const stage = await newForkStage({});
    const { east } = stage;
    const twin = stage.startTwin();
    const batches: string[] = [];
    for (let i = 0; i < 200; i++) {
      batches.push(stage.write());
      await stage.pass(5 + (i % 7) * 30);
      stage.write(twin, { waits: false });
      await stage.pass(5);
    }
    await stage.pass(1_200_000);
    stage.retain();

    const { missing } = stage.arrivalOf(batches);
    expect(missing.length).toBeGreaterThan(20);
    expect(stage.waitsIn('resolved').filter((batch) => missing.includes(batch))).toEqual([]);
    expect(east.store.data('t')).toEqual(expect.arrayContaining(missing));
    expect(east.reports.find(({ code }) => code === 'reusedPositions')?.message).toContain('another store sends');
    expect(east.replication.status().health).toBe('unhealthy');
  });

  it('lets no dropped write be confirmed if a later request covers its one copy at once', async () => {
    const stage = await newForkStage({});
    const batches = await stage.writeMany(10, 100);
    await stage.pass(2_000);
    const clone = stage.startTwin(stage.east.store.snapshot());
    for (let i = 0; i < 100; i++) {
      batches.push(stage.write());
      await stage.pass(7);
      if (i === 50) stage.write(clone, { waits: false });
      await stage.pass(13);
    }
    await stage.pass(5_000);

    const { missing } = stage.arrivalOf(batches);
    expect(missing).not.toEqual([]);
    expect(stage.waitsIn('rejected')).toEqual(expect.arrayContaining(missing));
    expect(stage.east.reports[0]?.message).toContain('a second store sends under the name of this cluster');
  });
});
