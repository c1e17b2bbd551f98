import { describe, expect, it } from 'vitest';
import { createLayout, splitSegment } from '../../../src/modules/layout/index.js';
import type { MemoryStoreOptions } from './memory-store.js';
import { fail, hang } from './operator-stage.js';
import { newStage, watch } from './stage.js';

async function started(storeOptions: MemoryStoreOptions<string> = {}) {
  const stage = newStage(['east', 'west', 'north'], storeOptions);
  const topic = stage.east.create('orders');
  const replication = stage.east.start();
  await stage.pass(5_000);
  return { ...stage, topic, replication };
}

describe('untilCopied', () => {
  it('resolves when each peer that it names has the write, and needs no wake', async () => {
    const { east, north, pass, topic, replication } = await started();
    north.isDown = true;
    const write = { topic, position: east.store.produce('orders', 'a') };
    const [all, one] = [watch(replication.untilCopied(write)), watch(replication.untilCopied(write, { peer: 'west' }))];
    await pass(0);
    expect([all.state, one.state]).toEqual(['pending', 'resolved']);
    await pass(30_000);
    expect(all.state).toBe('pending');
    north.isDown = false;
    await pass(6_000);
    expect([all.state, north.store.data('orders')]).toEqual(['resolved', ['a']]);
  });

  it('waits for a topic that the replication has not listed yet', async () => {
    const { east, west, settle, replication } = await started();
    const topic = east.store.create('new');
    await settle(replication.untilCopied({ topic, position: east.store.produce('new', 'a') }));
    expect(west.store.data('new')).toEqual(['a']);
  });

  it('does not trust stored progress before a comparison with the peer', async () => {
    const { east, west, pass } = await started();
    const replica = west.store.snapshot();
    const write = east.produce('orders', 'a');
    await pass(5_000);
    west.store.restore(replica);
    east.to('west').delayMs = 500;
    let stored: string[] = [];
    void east
      .start()
      .untilCopied(write)
      .then(() => (stored = west.store.data('orders')));
    await pass(10_000);
    expect(stored).toEqual(['a']);
  });

  it('does not trust the stored progress of a drained segment', async () => {
    const { east, west, pass, settle } = await started({ without: ['saveLayout'] });
    const layout = createLayout({ buckets: 1, nowMs: 1 });
    east.create('split', layout);
    await pass(5_000);
    const replica = west.store.snapshot();
    const write = east.produce('split', 'a');
    east.store.setLayout('split', splitSegment(layout, 0, { nowMs: 2 }));
    await pass(5_000);
    west.store.restore(replica);
    east.to('west').delayMs = 500;
    const replication = east.start();
    expect(await settle(replication.untilCopied(write).then(() => west.store.data('split')))).toEqual(['a']);
  });

  it('sends a write again that a failover of the peer has removed before the call', async () => {
    const { east, west, pass, settle, replication } = await started();
    const replica = west.store.snapshot();
    const write = east.produce('orders', 'a');
    await pass(5_000);
    west.store.restore(replica);
    expect(await settle(replication.untilCopied(write).then(() => west.store.data('orders')))).toEqual(['a']);
  });

  it('rejects for a write that retention has deleted before its copy, also after a restart', async () => {
    const { east, west, pass, settle } = await started();
    west.isDown = true;
    await pass(10_000);
    const lost = east.produce('orders', 'a');
    await pass(100);
    const kept = east.produce('orders', 'b');
    east.store.trim('orders', lost.position);
    west.isDown = false;
    await expect(settle(east.replication.untilCopied(lost))).rejects.toThrow('batches that were lost');
    await pass(5_000);
    await expect(settle(east.start().untilCopied(lost))).rejects.toThrow('batches that were lost');
    await settle(east.replication.untilCopied(kept));
  });

  it.each([true, false])(
    'rejects for a write that a failover of its own store has removed (later write: %s)',
    async (hasLater) => {
      const { east, pass, settle, topic, replication } = await started();
      const replica = east.store.snapshot();
      const write = { topic, position: east.store.produce('orders', 'a') };
      east.store.restore(replica);
      await pass(100);
      if (hasLater) east.produce('orders', 'b');
      await expect(settle(replication.untilCopied(write))).rejects.toThrow('the store does not have it');
    },
  );

  it('resolves for a copied write that retention deletes while the wait asks a peer that is down', async () => {
    const { east, west, pass, settle, replication } = await started();
    const write = east.produce('orders', 'a');
    east.produce('orders', 'b');
    await pass(120_000);
    west.isDown = true;
    const copied = replication.untilCopied(write).then(() => west.store.data('orders'));
    await pass(1_000);
    east.store.trim('orders');
    west.isDown = false;
    expect(await settle(copied)).toEqual(['a', 'b']);
  });

  it('rejects for a deleted topic, an unknown peer or segment, its signal, and the end of the replication', async () => {
    const { east, west, pass, settle, replication } = await started();
    west.isDown = true;
    east.create('other');
    const write = east.produce('orders', 'a');
    const controller = new AbortController();
    const waits = [
      replication.untilCopied(east.produce('other', 'a')),
      replication.untilCopied(write, { peer: 'south' }),
      replication.untilCopied({ ...write, segmentId: 5 }),
      replication.untilCopied(write, { signal: controller.signal }),
      replication.untilCopied(write),
      replication.untilAllCopied(),
    ].map(watch);
    await pass(1_000);
    east.delete('other');
    controller.abort(new Error('too late'));
    await pass(1_000);
    east.stop();
    await pass(200);
    const texts = ['has been deleted', 'options.peer', 'its segment', 'too late', 'has ended', 'has ended'];
    expect(waits.map(({ error }) => `${error}`)).toEqual(texts.map((text) => expect.stringContaining(text)));
    await expect(settle(replication.untilCopied(write))).rejects.toThrow('has ended');
  });
});

describe('untilAllCopied', () => {
  it('includes the writes and topics for which wake was not called', async () => {
    const { east, west, north, pass, replication } = await started();
    east.to('north').delayMs = 200;
    east.store.produce('orders', 'a');
    east.store.create('new');
    east.store.produce('new', 'b');
    let stored: string[] = [];
    void replication.untilAllCopied().then(() => {
      stored = [west, north].flatMap(({ store }) => [...store.data('orders'), ...store.data('new')]);
    });
    await pass(3_000);
    expect(stored).toEqual(['a', 'b', 'a', 'b']);
  });

  it.each([
    ['its loop is still open', 100],
    ['the topic is quiet', 5_000],
  ])('sends the copies again that a failover of the peer has removed before the call, while %s', async (_, ms) => {
    const { east, west, pass, settle, replication } = await started();
    const replica = west.store.snapshot();
    east.produce('orders', 'a');
    await pass(ms);
    west.store.restore(replica);
    expect(await settle(replication.untilAllCopied().then(() => west.store.data('orders')))).toEqual(['a']);
  });

  it('sends a topic again that a failover of the peer has removed as a whole', async () => {
    const { east, west, pass, settle, replication } = await started();
    const replica = west.store.snapshot();
    east.create('new');
    east.produce('new', 'a');
    await pass(5_000);
    west.store.restore(replica);
    expect(await settle(replication.untilAllCopied().then(() => west.store.data('new')))).toEqual(['a']);
  });

  it.each([
    ['a write', 'orders'],
    ['a check', undefined],
  ])('finds a failover of one peer that happens while another peer is down and needs %s', async (_, written) => {
    const { east, west, north, pass, settle, replication } = await started();
    east.create('old');
    await pass(5_000);
    const replica = west.store.snapshot();
    east.produce('old', 'a');
    await pass(5_000);
    north.isDown = true;
    await pass(5_000);
    if (written !== undefined) east.produce(written, 'b');
    const stored = replication.untilAllCopied().then(() => west.store.data('old'));
    await pass(5_000);
    west.store.restore(replica);
    // West takes no copies until long after the return of north.
    west.store.before = (call) => call === 'append' && fail('the disk is full');
    north.isDown = false;
    await pass(20_000);
    west.store.before = undefined;
    expect(await settle(stored)).toEqual(['a']);
  });

  it('asks about a thousand quiet topics in a few requests, and rejects if its topic is deleted before the answer', async () => {
    const { east, west, pass, settle, replication } = await started();
    for (let i = 0; i < 1_000; i++) east.produce(east.create(`topic${i}`).name, 'a');
    await pass(6_000);
    const before = east.to('west').requests;
    await settle(replication.untilAllCopied());
    expect(east.to('west').requests - before).toBeLessThan(20);

    west.isDown = true;
    const wait = watch(replication.untilAllCopied({ topic: 'topic0' }));
    await pass(1_000);
    east.delete('topic0');
    await pass(1_000);
    expect(`${wait.error}`).toContain('was deleted before it was copied');
  });

  it('draws no report of an overdue call while its check waits for a peer that is down', async () => {
    const { east, west, pass, replication } = await started();
    east.produce('orders', 'a');
    await pass(5_000);
    west.isDown = true;
    const wait = watch(replication.untilAllCopied());
    await pass(70_000);
    expect([wait.state, [...new Set(east.codes())]]).toEqual(['pending', ['unreachable']]);
  });

  it('waits for a peer that is down only if the topics have had a write', async () => {
    const { east, north, pass, settle, replication } = await started();
    east.create('quiet');
    await pass(5_000);
    north.isDown = true;
    await pass(10_000);
    east.store.produce('orders', 'a');
    const all = watch(replication.untilAllCopied());
    await settle(replication.untilAllCopied({ topic: 'quiet' }));
    await settle(replication.untilAllCopied({ peer: 'west' }));
    await pass(10_000);
    expect(all.state).toBe('pending');
    await settle(replication.removePeer('north'));
    await pass(200);
    expect(all.state).toBe('resolved');
  });

  it('waits for a topic that the peer refuses, and refuses a topic that does not exist', async () => {
    const { east, west, pass, settle, replication } = await started();
    west.store.delete('orders');
    east.produce('orders', 'a');
    const all = watch(replication.untilAllCopied());
    await pass(20_000);
    expect(all.state).toBe('pending');
    await expect(settle(replication.untilAllCopied({ topic: 'typo' }))).rejects.toThrow('options.topic is "typo"');
  });
});

describe('the lag', () => {
  it.each([[[]], [['lastPosition']]] as const)(
    'stays short under writes that never let a read be empty, without %j',
    async (without) => {
      const { east, west, pass, time, replication } = await started({ without });
      east.to('west').delayMs = 20;
      east.store.before = async (call) => {
        if (call !== 'read') return;
        await time.wait(10);
        east.produce('orders', 'x');
      };
      east.produce('orders', 'first');
      await pass(2_000);
      const written = east.store.data('orders').length;
      let copied = 0;
      void replication.untilAllCopied().then(() => (copied = west.store.data('orders').length));
      const lags = [];
      for (let i = 0; i < 30; i++) lags.push(await pass(100).then(() => east.peerStatus('west')?.lagMs ?? Infinity));
      expect(Math.max(...lags)).toBeLessThan(1_000);
      expect(copied).toBeGreaterThanOrEqual(written);
    },
  );

  it('is unknown after a start, counts from the oldest wake, and is zero after the copy', async () => {
    const { east, west, pass } = await started({ without: ['backlog'] });
    west.isDown = true;
    east.produce('orders', 'a');
    await pass(10_000);
    east.produce('orders', 'b');
    await pass(10_000);
    expect([east.peerStatus('west')?.lagMs, east.peerStatus('north')?.lagMs]).toEqual([20_000, 0]);

    east.start();
    await pass(10_000);
    expect(east.statusOf('orders', 'west')).toMatchObject({ state: 'starting', lagMs: undefined, backlog: undefined });
    expect(east.peerStatus('west')?.lagMs).toBeUndefined();
    west.isDown = false;
    await pass(6_000);
    expect(east.statusOf('orders', 'west')).toMatchObject({ state: 'caughtUp', lagMs: 0 });
  });

  it('includes the time for which the store was down at the start', async () => {
    const { east, pass } = await started({ without: ['backlog'] });
    east.stop();
    east.produce('orders', 'a');
    east.store.before = () => fail('the store is down');
    east.to('west').before = ({ batches }) => batches.length > 0 && hang();
    const replication = east.start();
    await pass(80_000);
    east.store.before = undefined;
    await pass(10_000);
    expect(replication.status().problems.join()).toContain('is 90 s behind');
  });

  it('has the counts and the true age after a start if the store has backlog', async () => {
    const { east, west, pass, time } = await started();
    east.produce('orders', 'copied');
    await pass(5_000);
    west.isDown = true;
    const oldestAtMs = time.nowMs;
    for (const batch of ['ab', 'cde']) east.produce('orders', batch);
    await pass(60_000);
    east.start();
    await pass(10_000);
    expect(east.statusOf('orders', 'west')).toMatchObject({
      lagMs: 70_000,
      backlog: { batches: 2, bytes: 5, oldestAtMs },
    });
  });

  it('of a dead peer counts from the last look before a write without wake', async () => {
    const { east, west, pass } = await started({ without: ['backlog'] });
    west.isDown = true;
    await pass(10_000);
    east.store.produce('orders', 'a');
    await pass(10_100);
    expect(east.peerStatus('west')?.lagMs).toBe(10_100);
  });
});

describe('a wait for two peers', () => {
  it('resolves while the second peer gets a new loop whose stored cursor is before the write', async () => {
    const { east, north, pass, settle, time } = newStage(['east', 'west', 'north']);
    east.create('orders');
    const replication = east.start();
    await pass(5_000);
    const replica = north.store.snapshot();
    east.to('west').delayMs = 100;
    east.store.before = (call) => call === 'put' && fail('the store is full');
    const wait = watch(replication.untilCopied(east.produce('orders', 'a')));
    await pass(50);
    await settle(replication.pause('north'));
    north.store.restore(replica);
    east.store.before = undefined;
    // Only the first read of the new loop is slow.
    let reads = 0;
    const topicOf = east.store.topic.bind(east.store);
    east.store.topic = (name) => ({
      ...topicOf(name),
      async read(segmentId, after, limit) {
        if (after === undefined && reads++ === 0) await time.wait(10_000);
        return topicOf(name).read(segmentId, after, limit);
      },
    });
    await settle(replication.resume('north'));
    await pass(40_000);

    expect(wait.state).toBe('resolved');
  });
});
