/** How large the writes of `forwardTopic` are, with and without a named limit and the sizes of records. */
import { forwardLog, type LogRead } from 'isthmus/forwarding';
import { expect, it, vi } from 'vitest';
import { EXACT, evenCuts, hashOf, KEYS, type Row, shardOf, stageOf } from './stage.js';

const MIB = 2 ** 20;
const even = () => 50_000;
const skewed = (row: Row) => (hashOf(row) < 0x2000 ? 100_000 : 10);

interface Backlog {
  readonly sizeOf: (row: Row) => number;
  readonly recordBytes?: (sizes: number[]) => unknown;
  readonly maxJoinedBytes?: number;
  readonly storeLimit?: number;
  readonly segments?: number;
  readonly forMs?: number;
}

/** Copies three backlogs to eight segments by default, in reads of ten records. */
async function copy(backlog: Backlog) {
  const { sizeOf, recordBytes, maxJoinedBytes, storeLimit = Number.POSITIVE_INFINITY, segments = 8 } = backlog;
  const { topic, start, pass, store, time, faults, reports } = stageOf(3, evenCuts(segments));
  const bytesOf = (rows: readonly Row[]) => rows.reduce((sum, row) => sum + sizeOf(row), 0);
  let largest = 0;
  const refusedIn: number[] = [];
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) => {
    const bytes = bytesOf(given[1].flatMap(({ records }) => records));
    largest = Math.max(largest, bytes);
    await time.wait(50);
    if (bytes <= storeLimit) return store.write(...given);
    refusedIn.push(given[0]);
    throw new Error('too large');
  });
  const shards = topic.logs.map((log) =>
    shardOf(log, {
      async read(after) {
        const records = log.rows.slice(Number(after) + 1, Number(after) + 11);
        return { records, bytes: bytesOf(records), recordBytes: recordBytes?.(records.map(sizeOf)) } as LogRead<Row>;
      },
    }),
  );
  topic.produce(1_000);
  start(() => shards, { maxJoinedBytes });
  await pass(backlog.forMs ?? 10_000);
  return { largest, refusedIn, faults: faults(), reports };
}

it.each([even, skewed])('with recordBytes, writes fill a named limit and never exceed it (%#)', async (sizeOf) => {
  const { largest, faults } = await copy({ sizeOf, recordBytes: (sizes) => sizes, maxJoinedBytes: MIB });
  expect(largest).toBeGreaterThan(0.9 * MIB);
  expect(largest).toBeLessThanOrEqual(MIB);
  expect(faults).toEqual(EXACT);
});

it.each([
  ['is missing', () => undefined],
  ['belongs to an unfiltered read', (sizes: number[]) => [1, ...sizes]],
  ['has only zeros', (sizes: number[]) => sizes.map(() => 0)],
])('a named limit holds if recordBytes %s', async (_, recordBytes) => {
  const { largest, faults } = await copy({ sizeOf: skewed, recordBytes, maxJoinedBytes: MIB });
  expect(largest).toBeLessThanOrEqual(MIB);
  expect(faults).toEqual(EXACT);
});

it.each([
  [/recordBytes of a read is 7: must be a list/, () => 7],
  [/a size in recordBytes is -1/, (sizes: number[]) => sizes.map(() => -1)],
])('a shard stops with %s before it stores a record', async (message, recordBytes) => {
  const { largest, reports } = await copy({ sizeOf: even, recordBytes });
  expect(reports[0]).toMatchObject({ code: 'invalid', message: expect.stringMatching(message) });
  expect(largest).toBe(0);
});

it('without a named limit, writes do not shrink with the number of segments', async () => {
  expect((await copy({ sizeOf: even })).largest).toBeGreaterThan(0.9 * MIB);
});

it.each<[string, Backlog]>([
  ['guessed too low', { sizeOf: skewed, storeLimit: MIB }],
  ['known', { sizeOf: even, recordBytes: (sizes) => sizes, storeLimit: MIB / 2 }],
])('a store that takes any joined reads of 1 MiB causes no report if the sizes of parts are %s', async (_, backlog) => {
  const { largest, reports, faults } = await copy(backlog);
  expect(largest).toBeGreaterThan(backlog.storeLimit ?? 0);
  expect([reports, faults]).toEqual([[], EXACT]);
});

it('without a named limit, a store that refuses each record is reported', async () => {
  const { reports } = await copy({ sizeOf: even, storeLimit: 0 });
  expect(reports[0]).toMatchObject({ code: 'callFailed', cause: new Error('too large') });
});

it('without a named limit, a segment that has refused a write above 1 MiB gets no second one', async () => {
  const { refusedIn, faults } = await copy({ sizeOf: even, storeLimit: MIB });
  expect(refusedIn.length).toBeGreaterThan(0);
  expect([refusedIn, faults]).toEqual([[...new Set(refusedIn)], EXACT]);
});

it('without a named limit, a store that refuses more than 1.5 MiB causes no report', async () => {
  const { refusedIn, reports, faults } = await copy({ sizeOf: even, storeLimit: 1.5 * MIB, segments: 1 });
  expect([refusedIn.length > 0, reports, faults]).toEqual([true, [], EXACT]);
});

it('a shared write within a named limit is reported if it fails, although its parts succeed', async () => {
  const { topic, start, pass, store, time, reports, faults } = stageOf(12, evenCuts(4));
  let hasFailed = false;
  store.storeSpans = async (...given) => {
    await time.wait(50);
    if (hasFailed || given[1].filter(({ records }) => records.length > 0).length < 4) return store.write(...given);
    hasFailed = true;
    throw new Error('deadlock');
  };
  const shards = topic.logs.map((log) =>
    shardOf(log, {
      async read(after) {
        const records = log.rows.slice(Number(after) + 1, Number(after) + 11);
        return { records, bytes: records.length * even(), recordBytes: records.map(even) };
      },
    }),
  );
  topic.produce(1_000);
  start(() => shards, { maxJoinedBytes: MIB });
  await pass(10_000);
  expect(reports).toMatchObject([{ code: 'callFailed', cause: new Error('deadlock') }]);
  expect(faults()).toEqual(EXACT);
});

it('without a named limit, a write of at most 1 MiB that fails is reported, although its parts succeed', async () => {
  const { reports, faults } = await copy({ sizeOf: even, storeLimit: 0.6 * MIB, segments: 1, forMs: 20_000 });
  expect(reports[0]).toMatchObject({ code: 'callFailed', cause: new Error('too large') });
  expect(faults).toEqual(EXACT);
});

it.each([
  ['one offer', (row: Row) => (hashOf(row) < 0x4000 ? 100_000 : 10), 1],
  ['a shared transaction', (row: Row) => (hashOf(row) < 0x4000 ? 30_000 : 15_000), 12],
])('if the size of %s is often guessed too low, writes keep the default limit for a while', async (_, sizeOf, logs) => {
  const { topic, start, pass, store, time, reports } = stageOf(logs, evenCuts(4));
  const bytesOf = (rows: readonly Row[]) => rows.reduce((sum, row) => sum + sizeOf(row), 0);
  let storeLimit = MIB;
  let refusals = 0;
  let largest = 0;
  store.storeSpans = async (...given) => {
    const bytes = bytesOf(given[1].flatMap(({ records }) => records));
    await time.wait(200);
    if (bytes > storeLimit) throw new Error(`too large, as were ${refusals++} writes before`);
    largest = Math.max(largest, bytes);
    return store.write(...given);
  };
  async function read(after: bigint) {
    const positions = Array.from({ length: 10 }, (_, i) => Number(after) + 1 + i);
    const records = positions.map((position) => ({ key: position % KEYS.length, id: position, position }));
    return { records, bytes: bytesOf(records) };
  }
  start(() => topic.logs.map((log) => shardOf(log, { read, lastPosition: async () => 1e9 })));
  await pass(25_000);
  const early = refusals;
  await pass(30_000);
  expect([early > 0, refusals, reports]).toEqual([true, early, []]);
  storeLimit = Number.POSITIVE_INFINITY;
  await pass(20_000);
  expect(largest).toBeGreaterThan(MIB);
});

it('a single log keeps a named limit, however the sizes of its records differ', async () => {
  const { topic, log, pass, store, time, onError, faults } = stageOf(1, evenCuts(8));
  const bytesOf = (rows: readonly Row[]) => rows.reduce((sum, row) => sum + skewed(row), 0);
  const write = store.storeSpan.bind(store);
  const storeSpan = vi.spyOn(store, 'storeSpan').mockImplementation((offer) => time.wait(50).then(() => write(offer)));
  async function read(after: bigint) {
    const records = log(0).rows.slice(Number(after) + 1, Number(after) + 11);
    return { records, bytes: bytesOf(records) };
  }
  topic.produce(1_000);
  const options = { wait: time.wait, onError, maxJoinedBytes: MIB, maxBytesInFlight: 16 * MIB };
  void forwardLog({ source: 'a', cursor: { startAfter: -1 }, read, saveCursor: () => undefined }, store, options);
  await pass(5_000);
  expect(Math.max(...storeSpan.mock.calls.map(([{ records }]) => bytesOf(records)))).toBeLessThanOrEqual(MIB);
  expect(faults()).toEqual(EXACT);
});

it('a single log without a named limit causes no report if its store refuses an offer that was guessed too low', async () => {
  const { topic, log, pass, store, time, onError, faults, reports } = stageOf(1, evenCuts(8));
  const bytesOf = (rows: readonly Row[]) => rows.reduce((sum, row) => sum + skewed(row), 0);
  const write = store.storeSpan.bind(store);
  let refusals = 0;
  store.storeSpan = async (offer) => {
    await time.wait(50);
    if (bytesOf(offer.records) <= MIB / 2) return write(offer);
    throw new Error(`too large, as were ${refusals++} offers before`);
  };
  async function read(after: bigint) {
    const records = log(0).rows.slice(Number(after) + 1, Number(after) + 6);
    return { records, bytes: bytesOf(records) };
  }
  topic.produce(1_000);
  const options = { wait: time.wait, onError, maxBytesInFlight: 16 * MIB };
  void forwardLog({ source: 'a', cursor: { startAfter: -1 }, read, saveCursor: () => undefined }, store, options);
  await pass(20_000);
  expect([refusals > 0, reports, faults()]).toEqual([true, [], EXACT]);
});

it('without a named limit, a store that keeps failing now and then during a backlog is reported', async () => {
  const { topic, start, pass, store, time, reports } = stageOf(12, evenCuts(4));
  let calls = 0;
  store.storeSpans = async (...given) => {
    await time.wait(200);
    if (given[1].length > 1 && ++calls % 10 === 0) throw new Error('deadlock');
    return store.write(...given);
  };
  async function read(after: bigint) {
    const positions = Array.from({ length: 10 }, (_, i) => Number(after) + 1 + i);
    const records = positions.map((position) => ({ key: position % KEYS.length, id: position, position }));
    return { records, bytes: 200_000 };
  }
  start(() => topic.logs.map((log) => shardOf(log, { read, lastPosition: async () => 1e9 })));
  await pass(15_000);
  expect(reports[0]).toMatchObject({ code: 'callFailed', cause: new Error('deadlock') });
});
