import { describe, expect, it } from 'vitest';
import { topicsOn } from './loads.js';
import { MINUTE, SECOND } from './operator-stage.js';
import { newStage, type StageCluster } from './stage.js';
import { callsForStart, callsForWrite, mesh } from './store-calls.js';

describe('a write to a quiet topic', () => {
  it.each([1, 2])('costs at most 12 calls for each of %i peers until it is deletable', async (peers) => {
    expect(await callsForWrite(peers, {})).toBeLessThanOrEqual(12);
  });

  // No poll or check in turn can then do the work of the release.
  it.each([1, 2])('costs at most 32 calls for each of %i peers if the stores name their changes', async (peers) => {
    expect(await callsForWrite(peers, { namesChanges: true })).toBeLessThanOrEqual(32);
  });

  it('arrives after half a round trip, and is confirmed after one', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('orders');
    east.produce('orders', 'first');
    east.to('west').delayMs = 40;
    const replication = east.start();
    await pass(5 * MINUTE + SECOND);
    const waited = replication.untilCopied(east.produce('orders', 'second')).then(() => 'copied');
    await pass(45);
    expect(west.store.data('orders')).toEqual(['first', 'second']);
    await pass(40);
    expect(await Promise.race([waited, pass(0)])).toBe('copied');
  });

  it('shares its save of the progress with the other writes of half a minute', async () => {
    const { east, pass } = newStage(['east', 'west']);
    east.create('orders');
    east.start();
    for (let second = 0; second < 300; second++) {
      east.produce('orders', `${second}`);
      await pass(SECOND);
    }
    expect(east.store.calls.get('put')).toBeLessThanOrEqual(10);
  });
});

// All peers share the transaction of the first save.
it.each([
  [17, 1],
  [16, 2],
])('the first start of a topic costs at most %i calls for each of %i peers', async (calls, peers) => {
  expect(await callsForStart(peers)).toBeLessThanOrEqual(calls);
});

describe('received copies', () => {
  async function receiverReads(peers: number): Promise<number> {
    const { clusters, first, start, pass } = mesh(peers, { namesChanges: true });
    const { store } = clusters[1] as StageCluster;
    first.create('orders');
    first.produce('orders', 'first');
    start();
    await pass(2 * MINUTE);
    const before = store.calls.get('read') ?? 0;
    for (let i = 0; i < 5_000; i++) first.produce('orders', `${i}`);
    await pass(10 * SECOND);
    expect(store.data('orders')).toHaveLength(5_001);
    return (store.calls.get('read') ?? 0) - before;
  }

  it('are read once, however many peers their receiver has', async () => {
    expect(await receiverReads(5)).toBeLessThanOrEqual((await receiverReads(1)) + 2);
  });

  it('are read in large pages by a receiver whose store leaves out their data', async () => {
    const { east, west, pass } = newStage(['east', 'west'], { namesChanges: true });
    const topicOf = west.store.topic.bind(west.store);
    west.store.topic = (name) => ({
      ...topicOf(name),
      async read(segmentId, after, limit) {
        const result = await topicOf(name).read(segmentId, after, limit);
        const batches = result.batches.map((batch) => (limit.ignoresCopyData ? { ...batch, data: '' } : batch));
        return { ...result, batches };
      },
    });
    east.create('orders');
    for (let i = 0; i < 5_000; i++) east.produce('orders', `order ${i}`);
    east.start();
    west.start();
    await pass(4 * SECOND);
    expect(west.store.data('orders')).toHaveLength(5_000);
    expect(west.store.calls.get('read')).toBeLessThanOrEqual(20);
  });
});

it('1,000 waits for one burst of writes make at most 32 reads at a time', async () => {
  const { east, time, pass, settle } = newStage(['east', 'west']);
  east.create('orders');
  const replication = east.start();
  await pass(5 * SECOND);
  const reads = { open: 0, most: 0 };
  east.store.before = async (call) => {
    if (call !== 'read') return;
    reads.most = Math.max(reads.most, ++reads.open);
    await time.wait(2);
    reads.open--;
  };
  await settle(Promise.all(Array.from({ length: 1_000 }, () => replication.untilCopied(east.produce('orders', 'a')))));
  expect(reads.most).toBe(32);
});

describe('topicsAtOnce of a store', () => {
  it.each([4, 200])('lets the sender and the receiver each work on %i topics at a time', async (topicsAtOnce) => {
    const { east, west, time, pass } = newStage(['east', 'west']);
    const names = topicsOn(east, 1_000);
    for (const name of names) east.produce(name, 'a');
    const most = [east, west].map(({ store }) => {
      const calls = { open: 0, most: 0 };
      Object.assign(store, { topicsAtOnce });
      store.before = async (_, topic) => {
        if (topic === undefined) return;
        calls.most = Math.max(calls.most, ++calls.open);
        await time.wait(1);
        calls.open--;
      };
      return calls;
    });
    west.start({}, {});
    east.start();
    await pass(10 * SECOND);

    expect(names.filter((name) => west.store.data(name).length !== 1)).toEqual([]);
    expect(most[0]?.most).toBe(topicsAtOnce);
    // West also polls its own topics.
    expect(most[1]?.most).toBeGreaterThanOrEqual(topicsAtOnce);
    expect(most[1]?.most).toBeLessThanOrEqual(2 * topicsAtOnce);
  });
});

it('a first join that waits for the polls of many topics reports no earlier deletion as a loss', async () => {
  const { east, west, time, pass } = newStage(['east', 'west']);
  const names = topicsOn(east, 600);
  for (const name of names) {
    east.store.trim(name, east.store.produce(name, 'deleted'));
    east.store.produce(name, 'kept');
  }
  east.store.before = (call) => call === 'facts' && time.wait(100);
  east.start();
  await pass(MINUTE);
  expect(names.filter((name) => west.store.data(name).join() !== 'kept')).toEqual([]);
  expect(east.codes()).toEqual([]);
});
