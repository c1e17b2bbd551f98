/** The requests of one busy topic on a long link, and the reads that fill them. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { type ClusterRequest, createReceiver, replicateCluster } from '../../../src/replication/index.js';
import type { Time } from '../send-queue/loop/stage.js';
import type { MemoryStore } from './memory-store.js';
import { newStage } from './stage.js';

const MB = 2 ** 20;
const batchesOf = (count: number, bytes: number) => Array.from({ length: count }, (_, i) => `${i}`.padEnd(bytes));

function withBacklog(batches: readonly string[]) {
  const stage = newStage(['east', 'west']);
  stage.east.create('orders');
  for (const batch of batches) stage.east.produce('orders', batch);
  stage.west.start({}, {});
  async function msUntilCopied(): Promise<number> {
    let ms = 0;
    for (; stage.west.store.data('orders').length < batches.length && ms < 60_000; ms += 50) await stage.pass(50);
    expect(stage.west.store.data('orders').map(Number)).toEqual(batches.map(Number));
    expect(stage.east.codes()).toEqual([]);
    return ms;
  }
  return { ...stage, route: stage.east.to('west'), msUntilCopied };
}

describe('a backlog of 100 MB over a round trip of 100 ms, which takes 4 s with one request in flight', () => {
  const batches = batchesOf(1_000, 100_000);
  /** Each second request overtakes the one before it. */
  function overtaking(time: Time) {
    let count = 0;
    return () => time.wait(count++ % 2 === 0 ? 20 : 1);
  }

  it.each(['keeps', 'changes'])('fills a link that %s the order, and sends nothing twice', async (order) => {
    const { east, route, time, msUntilCopied } = withBacklog(batches);
    route.delayMs = 50;
    if (order === 'changes') route.before = overtaking(time);
    east.start();
    expect(await msUntilCopied()).toBeLessThan(2_200);
    expect(route.batchBytes).toBe(100_000_000);
  });

  it('lets the backlog of a second topic fill the link at once', async () => {
    const { east, west, route, pass, msUntilCopied } = withBacklog(batches);
    route.delayMs = 50;
    east.start();
    await msUntilCopied();
    await pass(5_000);
    east.create('returns');
    for (const batch of batches) east.produce('returns', batch);

    // The first round trip asks for the windows, and the second has the first copies.
    await pass(190);
    expect(route.batchBytes - 100_000_000).toBeGreaterThan(10 * MB);
    await pass(2_000);
    expect(west.store.data('returns').map(Number)).toEqual(batches.map(Number));
    expect(route.batchBytes).toBe(200_000_000);
  });

  it('sends little twice to a receiver that cannot let a request wait', async () => {
    const { east, west, route, time, msUntilCopied } = withBacklog([...batches, ...batches]);
    west.stop();
    Object.assign(route, { delayMs: 50, before: overtaking(time) });
    east.start();
    await msUntilCopied();
    expect(route.batchBytes).toBeLessThan(1.05 * 200_000_000);
  });

  it('goes on if each third request reaches another process', async () => {
    const { east, west, time, msUntilCopied } = withBacklog(batches);
    const other = createReceiver(west.store, { cluster: 'west', now: () => time.nowMs });
    const delay = overtaking(time);
    let count = 0;
    async function send(request: ClusterRequest<string>) {
      await time.wait(50).then(delay);
      return (count++ % 3 === 0 ? other(request) : west.receive(request)).finally(() => time.wait(50));
    }
    east.start({}, { west: { send } });
    expect(await msUntilCopied()).toBeLessThan(10_000);
  });
});

describe('two nodes behind a balancer that takes them in turn', () => {
  /** Each second request is 8 ms late, so the next one overtakes it. */
  function withTwoNodes(batches: readonly string[]) {
    const stage = withBacklog(batches);
    const { east, west, time } = stage;
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const host = { wait: (ms: number) => time.wait(ms), now: () => time.nowMs, onError: () => undefined };
    const format = { sizeOf: (batch: string) => batch.length };
    const other = replicateCluster(west.store, {}, { ...host, cluster: 'west', format, signal: stop.signal });
    const sent: string[] = [];
    let count = 0;
    async function send(request: ClusterRequest<string>) {
      const isFirstNode = request.batches.length === 0 || count++ % 2 === 0;
      sent.push(...request.batches);
      await time.wait(isFirstNode ? 58 : 50);
      return (isFirstNode ? west.receive(request) : other.receive(request)).finally(() => time.wait(50));
    }
    east.start({}, { west: { send } });
    return { ...stage, sent };
  }

  it('fill a long link with one backlog, and get nothing twice', async () => {
    const { sent, msUntilCopied } = withTwoNodes(batchesOf(1_000, 100_000));
    expect(await msUntilCopied()).toBeLessThan(2_500);
    expect(sent).toHaveLength(1_000);
  });

  it('get no small write twice', async () => {
    const { east, west, sent, pass } = withTwoNodes(['first']);
    await pass(2_000);
    for (const batch of batchesOf(300, 100)) {
      east.produce('orders', batch);
      await pass(5);
    }
    await pass(1_000);
    expect([west.store.data('orders').length, sent.length]).toEqual([301, 301]);
  });
});

it('a request that waits for a lost one is answered at the end of the replication', async () => {
  const { east, west, route, pass } = withBacklog(batchesOf(1_000, 100_000));
  let open = 0;
  let isLost = false;
  async function send(request: ClusterRequest<string>) {
    if (!isLost && request.header.includes('"mayWait":true') && west.store.data('orders').length > 200) {
      isLost = true;
      await new Promise(() => {});
    }
    open++;
    return route.send(request).finally(() => open--);
  }
  route.delayMs = 10;
  east.start({}, { west: { send } });
  while (!isLost) await pass(10);
  await pass(200);
  expect(open).toBeGreaterThan(0);
  for (const cluster of [east, west]) cluster.stop();
  await pass(200);
  expect(open).toBe(0);
});

it.each([
  [1_000, '"briefly"'],
  [70_000, 'true'],
])('a request of %i bytes that follows an open request may wait at the receiver: %s', async (bytes, mayWait) => {
  const { east, route, pass, west } = withBacklog(['first']);
  const early: (string | undefined)[] = [];
  route.delayMs = 45;
  route.before = ({ header, batches }) => batches.length > 0 && early.push(/"mayWait":([^,}]+)/.exec(header)?.[1]);
  east.start();
  await pass(2_000);
  for (const batch of batchesOf(50, bytes)) {
    east.produce('orders', batch);
    await pass(20);
  }
  await pass(1_000);
  expect(west.store.data('orders')).toHaveLength(51);
  expect(early.length).toBeGreaterThan(25);
  expect(new Set(early)).toEqual(new Set([undefined, mayWait]));
});

it('a lost response causes one retry, and the next copy follows without a pause for a second sender', async () => {
  // A large batch opens a loop.
  const first = '0'.padEnd(MB / 2);
  const { east, west, route, pass } = withBacklog([first]);
  let isLost = false;
  async function send(request: ClusterRequest<string>) {
    const response = await route.send(request);
    if (isLost || !request.batches.includes('1')) return response;
    isLost = true;
    return new Promise<never>(() => {});
  }
  east.start({}, { west: { send } });
  await pass(1_000);
  east.produce('orders', '1');
  await pass(1_000);
  east.produce('orders', '2');
  await pass(1_200);
  expect(west.store.data('orders').map(Number)).toEqual([0, 1, 2]);
  expect(route.batchBytes).toBe(first.length + 3);
});

describe('100 writes a second', () => {
  async function delaysOf(setUp: (stage: ReturnType<typeof withBacklog>) => unknown): Promise<number[]> {
    const stage = withBacklog(['first']);
    const { east, west, pass } = stage;
    setUp(stage);
    east.start();
    await pass(2_000);
    const behind: number[] = [];
    for (let i = 1; i <= 1_000; i++) {
      east.produce('orders', `${i}`);
      await pass(10);
      behind.push(i + 1 - west.store.data('orders').length);
    }
    return behind.slice(600).map((count) => count * 10);
  }

  it('wait for no earlier response on a long link', async () => {
    expect(Math.max(...(await delaysOf(({ route }) => Object.assign(route, { delayMs: 45 }))))).toBeLessThan(50);
  });

  it.each([30, 200, 700])('are joined for a store whose commits take %i ms', async (commitMs) => {
    const delays = await delaysOf(({ west, time }) => {
      west.store.before = (call) => call === 'commit' && time.wait(commitMs);
    });
    // A commit below one tick looks like a long link, until a few requests have queued up.
    expect(Math.max(...delays)).toBeLessThanOrEqual(Math.max(250, 2 * commitMs + 10));
  });

  it('do not pile up behind a request that hangs', async () => {
    const { east, route, time, pass } = withBacklog(['first']);
    route.delayMs = 20;
    east.start();
    await pass(1_000);
    route.before = () => time.wait(1_500);
    const requests = route.requests;
    for (let i = 1; i <= 30; i++) {
      east.produce('orders', `${i}`);
      await pass(50);
    }
    expect(route.requests - requests).toBeLessThan(6);
  });
});

describe('the reads of a backlog', () => {
  /** Returns the bytes of each read. */
  function watchReads(store: MemoryStore<string>, keepsMaxBytes: boolean): number[] {
    const reads: number[] = [];
    const topicOf = store.topic.bind(store);
    store.topic = (name) => ({
      ...topicOf(name),
      async read(segmentId, after, limit) {
        const given = keepsMaxBytes ? limit : { ...limit, maxBytes: Number.POSITIVE_INFINITY };
        const result = await topicOf(name).read(segmentId, after, given);
        reads.push(result.batches.reduce((sum, { data }) => sum + data.length, 0));
        return result;
      },
    });
    return reads;
  }
  const smallThenLarge = [...batchesOf(30_000, 10), ...batchesOf(1_000, 50_000)];

  it('are few for small batches, and stay within one request when large batches follow', async () => {
    const { east, msUntilCopied } = withBacklog(smallThenLarge);
    const reads = watchReads(east.store, true);
    east.start();
    await msUntilCopied();
    expect(reads.filter((bytes) => bytes > 100 && bytes < 50_000).length).toBeLessThan(15);
    expect(Math.max(...reads)).toBeLessThanOrEqual(2.5 * MB);
  });

  it('ask a store that ignores maxBytes for at most 256 batches, also after bursts of any length', async () => {
    const { east, west, pass } = withBacklog([]);
    const reads = watchReads(east.store, false);
    east.start();
    const bursts = [40, 1, 40, 57, 2, 57, 64, 1, 64].map((count) => batchesOf(count, 10));
    for (const burst of [...bursts, smallThenLarge]) {
      await pass(200);
      for (const batch of burst) east.produce('orders', batch);
    }
    await pass(10_000);
    expect(west.store.data('orders')).toHaveLength(east.store.data('orders').length);
    expect(Math.max(...reads)).toBeLessThanOrEqual(256 * 50_000);
  });

  it('get all batches of a store that returns nothing if the first batch exceeds maxBytes', async () => {
    const { east, west, pass, msUntilCopied } = withBacklog([...batchesOf(100, 10), ...batchesOf(2, 300_000)]);
    const topicOf = east.store.topic.bind(east.store);
    east.store.topic = (name) => ({
      ...topicOf(name),
      async read(segmentId, after, limit) {
        const result = await topicOf(name).read(segmentId, after, limit);
        return (result.batches[0]?.data.length ?? 0) > limit.maxBytes ? { ...result, batches: [] } : result;
      },
    });
    east.start();
    await msUntilCopied();
    await pass(10_000);
    east.store.produce('orders', 'without wake'.padEnd(300_000));
    await pass(2_000);
    expect(west.store.data('orders')).toHaveLength(103);
  });
});
