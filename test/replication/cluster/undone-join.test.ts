import { describe, expect, it } from 'vitest';
import type { BlockedBatch } from '../../../src/replication/index.js';
import { newStage } from './stage.js';

/** East has an old message, and has no peer yet. */
async function beforeJoin() {
  const stage = newStage(['east', 'west']);
  const { east, pass, settle } = stage;
  for (const name of ['quiet', 't']) {
    east.create(name);
    east.produce(name, 'old');
  }
  east.start({}, {});
  await pass(10_000);
  const atLatest = () => east.peer('west', { startAt: 'latest' });
  const join = async () => {
    await settle(east.replication.addPeer('west', atLatest()));
    await pass(1_000);
  };
  return { ...stage, atLatest, join };
}

/** A failover undoes the join, the process ends, and producers write three batches before the next process joins again. */
async function afterUndoneJoin(stage: Awaited<ReturnType<typeof beforeJoin>>) {
  const { east, pass, atLatest, join } = stage;
  const replica = east.store.snapshot();
  await join();
  east.stop();
  east.store.restore(replica);
  await pass(5_000);
  const missed = ['a', 'b', 'c'].map((batch) => east.produce('t', batch));
  east.start({}, { west: atLatest() });
  return { ...stage, missed };
}

describe('a join at the latest message that a failover has undone after the end of its process', () => {
  it('is never healthy, keeps the missed batches, and lets no wait for them resolve', async () => {
    const { east, west, pass, settle, missed } = await afterUndoneJoin(await beforeJoin());
    const { replication } = east;
    await expect(settle(replication.untilAllCopied())).rejects.toThrow('the peer lacks some or all batches');
    for (const write of missed) await expect(settle(replication.untilCopied(write))).rejects.toThrow();
    await settle(replication.untilCopied(east.produce('t', 'new')));
    await pass(1_200_000);
    const upTo = replication.deletableUpTo({ name: 't', generation: 0 });
    if (upTo !== undefined) east.store.trim('t', upTo);

    expect(west.store.data('t')).toEqual(['new']);
    expect(east.store.data('t')).toEqual(['a', 'b', 'c', 'new']);
    expect(east.reports).toMatchObject([
      { code: 'trimmed', topic: 't', message: expect.stringContaining('undone the join') },
    ]);
    expect(replication.status()).toMatchObject({
      health: 'unhealthy',
      peers: [{ topics: { blocked: 1, caughtUp: 1 } }],
    });
  });

  it('is healthy again after the operator has produced the messages again and has called skip', async () => {
    const { east, west, pass, settle } = await afterUndoneJoin(await beforeJoin());
    await pass(5_000);
    for (const batch of ['a', 'b', 'c']) east.produce('t', batch);
    await settle(east.replication.skip(east.peerStatus('west')?.blocked[0] as BlockedBatch));
    await pass(1_000_000);

    expect(west.store.data('t')).toEqual(['a', 'b', 'c']);
    expect(east.replication.status().health).toBe('healthy');
  });

  it('is noticed if it was the second join of that peer', async () => {
    const stage = await beforeJoin();
    await stage.join();
    await stage.settle(stage.east.replication.removePeer('west'));
    const { east, pass } = await afterUndoneJoin(stage);
    await pass(5_000);

    expect(east.codes()).toEqual(['trimmed']);
  });
});

describe('a peer that is removed and joins again at the latest message', () => {
  it('draws no report for the messages in between', async () => {
    const { east, pass, settle, join } = await beforeJoin();
    await join();
    await settle(east.replication.removePeer('west'));
    await pass(5_000);
    east.produce('t', 'excluded');
    await join();
    await pass(5_000);

    expect(east.codes()).toEqual([]);
    expect(east.replication.status().health).toBe('healthy');
  });
});

describe('a cluster that begins again on a new store, with a peer at the latest message', () => {
  it('draws no report for the messages before its join', async () => {
    const { east, west, pass, atLatest } = await beforeJoin();
    for (const message of ['first', 'second']) {
      east.stop();
      east.store.restore({ topics: new Map(), state: undefined });
      east.create('t');
      east.produce('t', 'excluded');
      east.start({}, { west: atLatest() });
      await pass(5_000);
      east.produce('t', message);
      await pass(5_000);
    }

    expect(west.store.data('t')).toEqual(['first', 'second']);
    expect(east.codes()).not.toContain('trimmed');
    expect(east.peerStatus('west')?.blocked).toEqual([]);
  });
});

describe.each(['earliest', 'latest'] as const)(
  'a join at the %s message that a failover has undone under its process',
  (startAt) => {
    it('excludes no later write, although the clock is behind the batches from before the join', async () => {
      const { east, west, pass, settle } = newStage(['east', 'west'], { hasLives: true });
      east.create('t');
      east.start({}, {});
      await pass(10_000);
      const replica = east.store.snapshot();
      east.store.skewMs = 1_800_000;
      east.store.trim('t', east.produce('t', 'old').position);
      await settle(east.replication.addPeer('west', east.peer('west', { startAt })));
      east.store.restore(replica);
      east.store.skewMs = 0;
      await pass(10_000);
      east.produce('t', 'new');
      await pass(10_000);

      expect(west.store.data('t')).toEqual(['new']);
    });
  },
);
