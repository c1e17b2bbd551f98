/** A store rejects the records of some shards, or of all. Time is virtual. */
import { expect, it, vi } from 'vitest';
import { EXACT, type Row, shardOf, stageOf } from './stage.js';

/** One segment, which takes one transaction at a time. */
function rejectingStage(shards: number, callMs: number, isRejected: (row: Row) => boolean) {
  const stage = stageOf(shards, 1);
  const { store, time } = stage;
  const link = { calls: 0, isDown: false };
  let freeAtMs = 0;
  store.storeSpans = async (...given) => {
    link.calls++;
    freeAtMs = Math.max(freeAtMs, time.nowMs) + callMs;
    await time.wait(freeAtMs - time.nowMs);
    if (link.isDown || given[1].some(({ records }) => records.some(isRejected))) throw new Error('rejected');
    return store.write(...given);
  };
  /** The id of each row, modulo the number of shards, is the index of its shard. */
  function produceInEach() {
    for (const log of stage.topic.logs) stage.topic.produce(1, log);
  }
  return { ...stage, link, produceInEach };
}

it.each([
  ['every second of 200', 200, (index: number) => index % 2 === 0, 100],
  ['180 of 200', 200, (index: number) => index % 10 !== 0, 20],
  ['all but the last of 200', 200, (index: number) => index < 199, 1],
  ['the first 300 of 400', 400, (index: number) => index < 300, 100],
])('if %s shards are rejected, the others wait for seconds, and only once', async (_, shards, isBad, healthy) => {
  const { start, pass, store, produceInEach } = rejectingStage(shards, 10, ({ id }) => isBad(id % shards));
  start();
  await pass(2_000);
  produceInEach();
  await pass(6_000);
  expect(store.data.rows).toHaveLength(healthy);
  produceInEach();
  await pass(300);
  expect(store.data.rows).toHaveLength(2 * healthy);
});

it('blocked shards with batches above their share leave most transactions and memory to healthy shards', async () => {
  const { start, pass, store, topic, reports } = rejectingStage(100, 50, ({ id, position }) => id < 40 && position > 0);
  const shards = topic.logs.map((log, id) =>
    shardOf(log, {
      lastPosition: async () => 1e9,
      read: async (after) => ({ records: [{ key: 0, id, position: Number(after) + 1 }], bytes: 2 ** 20 }),
    }),
  );
  start(() => shards);
  await pass(90_000);
  const stalled = reports.filter(({ code }) => code === 'stalled').map(({ source }) => source);
  expect(new Set(stalled)).toEqual(new Set(shards.slice(0, 40).map(({ source }) => source)));
  expect(store.data.rows.length).toBeGreaterThan((0.75 * 90_000) / 50);
});

it.each([40, 400])(
  'a full disk gets a few calls a second from %i shards, after their first attempts',
  async (shards) => {
    let isFull = true;
    const { start, pass, link, faults, produceInEach } = rejectingStage(shards, 1, () => isFull);
    start();
    await pass(2_000);
    link.calls = 0;
    produceInEach();
    await pass(2_000);
    // Only its own write shows whether a shard is healthy. The search and its probes need some more.
    expect(link.calls).toBeLessThanOrEqual(1.2 * Math.min(shards, 256) + 15);
    link.calls = 0;
    await pass(20_000);
    expect(link.calls).toBeLessThanOrEqual(4 * 20);
    isFull = false;
    await pass(6_000);
    expect(faults()).toMatchObject({ lost: 0, doubled: 0 });
  },
);

it('a shard that fails once does not wait for the turns of shards that keep failing', async () => {
  let failuresLeft = 1;
  const { start, pass, topic, log, store } = rejectingStage(31, 1, ({ id }) => id < 30 || failuresLeft-- > 0);
  for (let index = 0; index < 30; index++) topic.produce(1, log(index));
  start();
  await pass(5_000);
  topic.produce(1, log(30));
  await pass(2_000);
  expect(store.data.rows).toHaveLength(1);
});

it('an outage that begins during the search for a rejected record does not blame each shard', async () => {
  const { start, pass, link, produceInEach, reports } = rejectingStage(100, 100, ({ id }) => id === 0);
  start();
  await pass(2_000);
  produceInEach();
  await pass(350);
  link.isDown = true;
  await pass(10_000);
  expect(new Set(reports.map(({ source }) => source)).size).toBeLessThan(8);
});

it('a reader that leaves out rejected records needs one attempt for each further record of a read', async () => {
  const rejected: number[] = [];
  const { start, pass, topic, log, faults } = rejectingStage(1, 1, ({ id }) => id < 4 && rejected.push(id) > 0);
  topic.produce(10);
  const read = async (after: bigint) => {
    const records = log(0).rows.filter(({ id, position }) => position > after && !rejected.includes(id));
    return { records, bytes: records.length };
  };
  start(() => [shardOf(log(0), { read })]);
  await pass(20_000);
  expect([rejected, faults()]).toEqual([[0, 0, 0, 0, 0, 1, 2, 3], { ...EXACT, lost: 4 }]);
});

it('a blocked shard does not read its backlog again for each attempt', async () => {
  const { start, pass, topic, log } = rejectingStage(1, 50, () => true);
  topic.produce(500);
  const read = vi.fn(shardOf(log(0)).read);
  start(() => [shardOf(log(0), { read })]);
  await pass(10_000);
  read.mockClear();
  await pass(20_000);
  expect(new Set(read.mock.calls.map(([after]) => after))).toEqual(new Set([-1n]));
});

it('the retries of a blocked shard fail no transaction of a busy shard', async () => {
  const { start, pass, topic, log, reports } = rejectingStage(2, 1, ({ id }) => id === 0);
  topic.produce(1, log(0));
  start();
  await pass(200);
  for (let tick = 0; tick < 30; tick++) {
    topic.produce(1, log(1));
    await pass(100);
  }
  // The failure of a shared transaction would be reported without a source.
  expect(new Set(reports.map(({ source }) => source))).toEqual(new Set(['s0']));
});

it('after a full disk, the blocked shards share transactions again', async () => {
  let isFull = true;
  const { start, pass, link, store, produceInEach } = rejectingStage(200, 100, () => isFull);
  start();
  produceInEach();
  await pass(30_000);
  isFull = false;
  link.calls = 0;
  await pass(8_000);
  expect(store.data.rows).toHaveLength(200);
  expect(link.calls).toBeLessThan(30);
});

it('a corrected shard does not lose its turn by sharing a retry with a shard that stays blocked', async () => {
  let isFull = true;
  const stage = rejectingStage(100, 10, ({ id }) => isFull || id % 10 === 0);
  const { start, pass, store, produceInEach, reports } = stage;
  start();
  produceInEach();
  await pass(10_000);
  isFull = false;
  reports.length = 0;
  await pass(5_000);
  expect(store.data.rows).toHaveLength(90);
  expect(reports.filter(({ source }) => !source?.endsWith('0'))).toEqual([]);
});

it('a shard that has been blocked for long gets turns beside shards that were blocked later', async () => {
  let isCorrected = false;
  const { start, pass, topic, log, store } = rejectingStage(11, 1, ({ id }) => id > 0 || !isCorrected);
  topic.produce(1, log(0));
  start();
  await pass(120_000);
  for (let index = 1; index <= 10; index++) topic.produce(1, log(index));
  await pass(70_000);
  isCorrected = true;
  await pass(20_000);
  expect(store.data.rows).toHaveLength(1);
});

it('a short outage does not inherit the pause of an earlier, long one', async () => {
  const { start, pass, link, store, produceInEach } = rejectingStage(1, 1, () => false);
  link.isDown = true;
  start();
  await pass(30_000);
  link.isDown = false;
  await pass(15_000);
  link.isDown = true;
  produceInEach();
  await pass(300);
  link.isDown = false;
  await pass(1_000);
  expect(store.data.rows).toHaveLength(1);
});
