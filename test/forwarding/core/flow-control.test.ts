/** The five promises of flow control, each against a service with a limit. */
import { forwardLog, type SpanOffer } from 'isthmus/forwarding';
import { expect, it, vi } from 'vitest';
import { EXACT, evenCuts, hashOf, KEYS, type Log, type Row, shardOf, stageOf } from './stage.js';

const LOW_KEYS = KEYS.filter((key) => hashOf({ key }) < 0x8000);
const rowsOf = (offers: readonly SpanOffer<Row>[]) => offers.flatMap(({ records }) => records);

/** A shard whose reads respect `maxBytes`. */
function carefulShard(log: Log, sizeOf = (_: Row): number => 1_000) {
  return shardOf(log, {
    async read(after, maxBytes) {
      const records: Row[] = [];
      let bytes = 0;
      for (const row of log.rows.slice(Number(after) + 1)) {
        if (bytes > 0 && bytes + sizeOf(row) > maxBytes) break;
        records.push(row);
        bytes += sizeOf(row);
      }
      return { records, bytes };
    },
  });
}

it('no write exceeds maxJoinedBytes, although all large records go to one segment', async () => {
  const { topic, start, pass, store, faults } = stageOf(3, evenCuts(4));
  const sizeOf = (row: Row) => (hashOf(row) < 0x4000 ? 5_000 : 10);
  const storeSpans = vi.spyOn(store, 'storeSpans');
  topic.produce(1_000);
  start(() => topic.logs.map((log) => carefulShard(log, sizeOf)), { maxJoinedBytes: 50_000 });
  await pass(2_000);
  const sizes = storeSpans.mock.calls.map(([, offers]) => rowsOf(offers).reduce((sum, row) => sum + sizeOf(row), 0));
  expect(Math.max(...sizes)).toBeLessThanOrEqual(50_000);
  expect(faults()).toEqual(EXACT);
});

it('reads that a source holds back for 30 s are granted no more than twice the limit together', async () => {
  const { topic, start, pass, time } = stageOf(50, 1);
  let granted = 0;
  const read = async (after: bigint, bytes: number) => {
    const isPaused = time.nowMs >= 1_000;
    if (isPaused) granted += bytes;
    await time.wait(isPaused ? 30_000 : 100);
    return { records: [{ key: 0, id: 0, position: Number(after) + 1 }], bytes };
  };
  start(() => topic.logs.map((log) => shardOf(log, { read, lastPosition: async () => 999 })), {
    maxBytesInFlight: 1e6,
  });
  await pass(30_000);
  expect(granted).toBeGreaterThanOrEqual(1e6);
  expect(granted).toBeLessThanOrEqual(2e6);
});

it.each([
  ['hangs', () => new Promise<never>(() => undefined)],
  ['is down', () => Promise.reject(new Error('down'))],
  ['stays sealed', async () => 'sealed' as const],
])('a segment that %s delays no shard that has no records for it', async (_, answer) => {
  const { topic, start, pass, store, log } = stageOf(3, [0x8000]);
  const shards = () => [carefulShard(log(0)), carefulShard(log(1)), shardOf(log(2))];
  const sender = start(shards, { maxBytesInFlight: 60_000, maxJoinedBytes: 8_000 });
  await pass(1_000);
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) =>
    given[0] === 1 ? answer() : store.write(...given),
  );
  topic.produce(500, log(0));
  for (let second = 0; second < 20; second++) {
    for (const index of [1, 2]) topic.produceKeys(30, LOW_KEYS, log(index));
    await pass(1_000);
  }
  await pass(500);
  expect(sender.status.slice(1)).toMatchObject([{ confirmed: 599n }, { confirmed: 599n }]);
});

it('a shard that reads again keeps its back-off for each segment with a full disk', async () => {
  const { topic, start, pass, store } = stageOf(1, 4);
  const storeSpans = vi.spyOn(store, 'storeSpans');
  storeSpans.mockImplementation(async (...given) =>
    rowsOf(given[1]).length > 0 ? expect.unreachable() : store.write(...given),
  );
  topic.produce(100);
  start();
  await pass(20_000);
  storeSpans.mockClear();
  await pass(50_000);
  // The pauses last for 2.5 s or more, and an attempt is a question and a write.
  expect(storeSpans.mock.calls.length).toBeLessThanOrEqual(4 * 20 * 2);
});

it('many shards with rejected records delay no other shard, and one goes on when its reader corrects the record', async () => {
  const { topic, start, pass, store, log } = stageOf(6, 1);
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) =>
    rowsOf(given[1]).some(({ id }) => id < 4) ? expect.unreachable() : store.write(...given),
  );
  for (const index of [0, 1, 2, 3]) topic.produce(1, log(index));
  const sender = start();
  await pass(30_000);
  topic.produce(5, log(5));
  await pass(200);
  expect(store.data.rows).toHaveLength(5);
  log(2).rows[0] = { key: 0, id: 99, position: 0 };
  await pass(120_000);
  expect(sender.status[2]).toMatchObject({ confirmed: 0n });
});

it('an occasional failure repeats the write, and no read', async () => {
  const { topic, start, pass, store, log, faults } = stageOf(1, evenCuts(16));
  let calls = 0;
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) =>
    ++calls % 20 === 0 ? expect.unreachable() : store.write(...given),
  );
  topic.produce(500);
  log(0).isSealed = true;
  const read = vi.fn(shardOf(log(0)).read);
  start(() => [shardOf(log(0), { read })], { maxBytesInFlight: 50_000 });
  await pass(10_000);
  expect([read.mock.calls.length, faults()]).toEqual([50, EXACT]);
});

it.each(['forwardTopic', 'forwardLog'])(
  'an idle segment does not hold the cursor of %s back beyond one save',
  async (loop) => {
    const { topic, start, pass, store, log, time, onError } = stageOf(1, evenCuts(64));
    const saveCursor = vi.fn();
    const shard = { ...shardOf(log(0)), saveCursor };
    if (loop === 'forwardTopic') start(() => [shard]);
    else void forwardLog<Row>({ ...shard, read: (after) => shard.read(after, 1) }, store, { wait: time.wait, onError });
    await pass(500);
    topic.produceKeys(30, [0]);
    await pass(700);
    expect(saveCursor.mock.lastCall).toEqual([29n]);
  },
);

it('a stop soon after a write leads to no trimmed when the stored records expire', async () => {
  const { topic, start, pass, log, reports, faults } = stageOf(1, evenCuts(4));
  const first = start();
  await pass(1_000);
  topic.produceKeys(30, [0]);
  await pass(400);
  first.signal.aborted = true;
  log(0).first = 30;
  topic.produce(30);
  start();
  await pass(1_000);
  expect([reports, faults()]).toEqual([[], EXACT]);
});

it('the saved cursor does not pass the window of an idle segment that cannot follow', async () => {
  const { topic, start, pass, store, log } = stageOf(1, [0x8000]);
  const saveCursor = vi.fn();
  topic.produce(10);
  const sender = start(() => [shardOf(log(0), { saveCursor })]);
  await pass(2_000);
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) =>
    given[0] === 1 ? expect.unreachable() : store.write(...given),
  );
  topic.produceKeys(30, LOW_KEYS);
  await pass(3_000);
  expect([sender.status[0]?.confirmed, saveCursor.mock.lastCall]).toEqual([39n, [9n]]);
});

it('the cursor that all segments have reached is saved, although an idle segment then cannot follow', async () => {
  const { topic, start, pass, store, log } = stageOf(1, [0x8000]);
  const saved: bigint[] = [];
  start(() => [shardOf(log(0), { saveCursor: (cursor) => saved.push(cursor) })]);
  await pass(1_100);
  topic.produce(10);
  await pass(300);
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) =>
    given[0] === 1 ? Promise.reject(new Error('down')) : store.write(...given),
  );
  topic.produceKeys(10, LOW_KEYS);
  await pass(2_000);
  expect(saved).toEqual([-1n, 9n]);
});

it('a small offer does not pass an earlier offer of its own shard', async () => {
  const { topic, start, pass, store } = stageOf(1, 1);
  const storeSpans = vi.spyOn(store, 'storeSpans');
  // The first transaction has room for the third read, but not for the second.
  topic.produce(21);
  start(undefined, { maxJoinedBytes: 15_000 });
  await pass(1_000);
  const offered = storeSpans.mock.calls.flatMap(([, offers]) => rowsOf(offers).map(({ id }) => id));
  expect(offered).toEqual([...Array(21).keys()]);
});

it.each([3, 7, 12])('%i shards are copied with both limits at the largest safe integer', async (shards) => {
  const { topic, start, pass, time, faults } = stageOf(shards, 1);
  const polling = topic.logs.map((log) => {
    const { read } = carefulShard(log, () => 1_111);
    return shardOf(log, { read: (after, maxBytes) => time.wait(300).then(() => read(after, maxBytes)) });
  });
  const limits = { maxBytesInFlight: Number.MAX_SAFE_INTEGER, maxJoinedBytes: Number.MAX_SAFE_INTEGER };
  const onRejection = vi.fn();
  start(() => polling, limits).done.catch(onRejection);
  for (let second = 0; second < 12; second++) {
    topic.produce(20);
    await pass(1_000);
  }
  expect([onRejection.mock.calls, faults()]).toEqual([[], EXACT]);
});
