/** What the shards of a topic share: transactions, memory, and a store that fails. */
import type { SpanOffer } from 'isthmus/forwarding';
import { expect, it, vi } from 'vitest';
import { spanRate } from '../../../bench/spans/virtual-link.js';
import { EXACT, evenCuts, type Row, shardOf, stageOf } from './stage.js';

const MIB = 2 ** 20;
const hasRows = (offers: readonly SpanOffer<Row>[]) => offers.some(({ records }) => records.length > 0);

it('an idle topic costs one transaction for each segment and check, and writes no window', async () => {
  const { topic, start, pass, store, time } = stageOf(100, evenCuts(16));
  topic.produce(1_000);
  // The shards start at different times.
  start(() => topic.logs.slice(0, 20 + time.nowMs / 50).map((log) => shardOf(log)));
  await pass(15_000);
  const storeSpans = vi.spyOn(store, 'storeSpans');
  store.writtenWindows = 0;
  await pass(30_000);
  expect([storeSpans.mock.calls.length, store.writtenWindows]).toEqual([3 * 16, 0]);
  store.nowMs = 3_600_000;
  await pass(20_000);
  expect(store.writtenWindows).toBe(100 * 16);
});

it('the records of all shards share one transaction for each segment', async () => {
  const { topic, start, pass, store, faults } = stageOf(100, evenCuts(4));
  start();
  await pass(2_050);
  const storeSpans = vi.spyOn(store, 'storeSpans');
  topic.produce(97);
  await pass(100);
  expect([storeSpans.mock.calls.length, faults()]).toEqual([4, EXACT]);
});

it.each([
  ['ignore maxBytes', () => MIB, 64],
  ['keep to maxBytes', (maxBytes: number) => maxBytes, 32],
])('500 backlogs whose reads %s hold a bounded number of bytes', async (_, sizeOf, mostMib) => {
  const { topic, start, pass, store, time } = stageOf(500, evenCuts(4));
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) => {
    if (hasRows(given[1])) await time.wait(20_000);
    return store.write(...given);
  });
  let held = 0;
  const read = async (after: bigint, maxBytes: number) => {
    held += sizeOf(maxBytes);
    return { records: [{ key: 0, id: 0, position: Number(after) + 1 }], bytes: sizeOf(maxBytes) };
  };
  start(() => topic.logs.map((log) => shardOf(log, { read })));
  await pass(5_000);
  expect(held / MIB).toBeGreaterThanOrEqual(16);
  expect(held / MIB).toBeLessThanOrEqual(mostMib);
});

it('idle shards whose reads wait for seconds do not use up the budget', async () => {
  const { topic, start, pass, time } = stageOf(500, 1);
  const reading = new Set<string>();
  const wait = (source: string) => () =>
    reading.add(source) && time.wait(5_000).then(() => ({ records: [], bytes: 0 }));
  start(() => topic.logs.map((log) => shardOf(log, { read: wait(log.source) })));
  await pass(2_000);
  expect(reading.size).toBe(500);
});

it('a small shard does not wait for a backlog, and backlogs take turns', async () => {
  const { topic, start, pass, store, time, log } = stageOf(21, 1);
  for (let index = 0; index < 20; index++) topic.produce(1_500, log(index));
  let freeAtMs = 0;
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) => {
    freeAtMs = Math.max(freeAtMs, time.nowMs) + 10 * given[1].flatMap(({ records }) => records).length;
    return time.wait(freeAtMs - time.nowMs).then(() => store.write(...given));
  });
  const sender = start(undefined, { maxBytesInFlight: 50_000, maxJoinedBytes: 15_000 });
  await pass(10_000);
  topic.produce(1, log(20));
  await pass(500);
  expect(store.data.rows.some(({ id }) => id === 30_000)).toBe(true);
  for (const { confirmed } of sender.status.slice(0, 20)) expect(confirmed).toBeGreaterThan(35n);
});

it('a record that the store refuses holds only its shard, which names its span and keeps no budget', async () => {
  const { topic, start, pass, store, log, reports, faults } = stageOf(20, [0x8000]);
  topic.produce(2_000, log(0));
  let poison: number | undefined = 25;
  const storeSpans = vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) => {
    if (given[1].some(({ records }) => records.some(({ id }) => id === poison))) throw new Error('byte 0');
    return store.write(...given);
  });
  start(undefined, { maxBytesInFlight: 100_000 });
  await pass(5_000);
  for (let index = 1; index < 20; index++) topic.produce(100, log(index));
  storeSpans.mockClear();
  await pass(15_000);
  expect(store.data.rows.filter(({ id }) => id >= 2_000)).toHaveLength(1_900);
  const failed = storeSpans.mock.calls.filter((_, i) => storeSpans.mock.settledResults[i]?.type === 'rejected');
  expect(new Set(failed.map(([, , sources]) => `${sources}`))).toEqual(new Set(['s0']));
  expect(failed.length).toBeLessThan(10);
  expect(reports.at(-1)).toMatchObject({ code: 'callFailed', source: 's0', after: 19n, upTo: 29n });
  poison = undefined;
  await pass(10_000);
  expect(faults()).toMatchObject({ lost: 0, doubled: 0 });
});

it('a segment that is down costs few calls and reports, and holds no shard of another segment', async () => {
  const { topic, start, pass, store, reports, faults } = stageOf(evenCuts(64), [0x8000]);
  start(undefined, { maxBytesInFlight: 20_000 });
  await pass(2_000);
  const storeSpans = vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) => {
    if (given[0] === 1) throw new Error('down');
    return store.write(...given);
  });
  topic.produce(5_000);
  await pass(55_000);
  expect(store.data.rows).toHaveLength(topic.logs.slice(0, 32).flatMap(({ rows }) => rows).length);
  expect(storeSpans.mock.calls.filter(([segmentId]) => segmentId === 1).length).toBeLessThan(50);
  expect(reports.length).toBeLessThan(25);
  expect(reports[0]).toMatchObject({ code: 'callFailed', segmentId: 1, cause: { message: 'down' } });
  storeSpans.mockRestore();
  await pass(15_000);
  expect(faults()).toEqual(EXACT);
});

it.each([1, 16])(
  'a topic gets 90 percent of a virtual link with 40 ms of jitter, to %i segments',
  async (partitions) => {
    const load = { batchBytes: 100_000, totalBytes: 1e8, partitions, jitterMs: 40 };
    expect(await spanRate(load, 'forwardTopic')).toBeGreaterThan(90);
  },
);
