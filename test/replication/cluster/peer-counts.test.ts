import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import { type PeerStatus, RateBudget } from '../../../src/replication/index.js';
import { hang, SECOND } from './operator-stage.js';
import { newStage } from './stage.js';

/** East copies one topic as it is, and re-batches another one. The link and the budget hold both back. */
async function afterCopies() {
  const stage = newStage(['east', 'west'], { without: ['saveLayout'] });
  const { east, west, time } = stage;
  east.create('plain');
  east.create('split');
  west.create('split', createLayout({ segments: 4, buckets: 1, nowMs: 1 }));
  const budget = new RateBudget({ messagesPerSecond: 20, wait: time.wait, now: () => time.nowMs });
  const replication = east.start({ budget }, { west: east.peer('west', { maxBytesPerSecond: 2_000 }) });
  for (let i = 0; i < 10; i++) {
    east.produce('plain', 'x'.repeat(500));
    east.produce('split', 'anna,bert,carl,dora,emil,fred');
  }
  await stage.pass(20 * SECOND);
  const counts = () => {
    const { verbatim, rebatched, rateLimitedMs, throttledMs } = east.peerStatus('west') as PeerStatus;
    return { verbatim, rebatched, rateLimitedMs, throttledMs };
  };
  return { ...stage, replication, counts };
}

describe('the counts of a peer', () => {
  it('go on after addPeer with a new send', async () => {
    const { east, pass, settle, replication, counts } = await afterCopies();
    const before = counts();
    expect(before.verbatim).toEqual({ copies: 10, bytes: 5_000 });
    expect(before.rebatched.copies).toBeGreaterThan(0);
    expect(before.rateLimitedMs).toBeGreaterThan(0);
    expect(before.throttledMs).toBeGreaterThan(0);
    await settle(replication.addPeer('west', { send: (request) => east.to('west').send(request) }));
    east.produce('plain', 'y');
    await pass(5 * SECOND);
    expect(counts()).toEqual({ ...before, verbatim: { copies: 11, bytes: 5_001 } });
  });

  it('do not fall while the peer has no sender', async () => {
    const { east, replication, counts } = await afterCopies();
    const before = counts();
    east.store.before = hang;
    void replication.removePeer('west');
    expect(east.peerStatus('west')?.state).toBe('absent');
    expect(counts()).toEqual(before);
  });
});

describe('the times for which a peer is held back', () => {
  it('count the whole wait for the rate of the link if each timer takes three times as long', async () => {
    const { east, pass, time } = newStage(['east', 'west']);
    east.create('plain');
    for (let i = 0; i < 100; i++) east.produce('plain', 'x'.repeat(1_000));
    east.start({ wait: (ms) => time.wait(3 * ms) }, { west: east.peer('west', { maxBytesPerSecond: 1_000 }) });
    await pass(30 * SECOND);
    expect(east.peerStatus('west')?.rateLimitedMs).toBeGreaterThan(28 * SECOND);
  });

  it('count the whole wait for the budget if each timer takes three times as long', async () => {
    const { east, west, pass, time } = newStage(['east', 'west'], { without: ['saveLayout'] });
    east.create('split');
    west.create('split', createLayout({ segments: 4, buckets: 1, nowMs: 1 }));
    east.start({ wait: (ms) => time.wait(3 * ms), budget: { acquire: () => undefined, release: () => undefined } });
    await pass(3 * SECOND);
    east.produce('split', 'anna,bert,carl,dora,emil,fred');
    east.produce('split', 'anna,bert,carl,dora,emil,fred');
    await pass(30 * SECOND);
    expect(east.peerStatus('west')?.throttledMs).toBeCloseTo(30 * SECOND, -3);
  });
});
