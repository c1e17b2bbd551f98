/** The status of a shard is true or unknown, and no wait or restore passes without a report. */
import { describe, expect, it, vi } from 'vitest';
import { EXACT, KEYS, shardOf, stageOf } from './stage.js';

const never = () => new Promise<never>(() => undefined);

describe('the end of a log', () => {
  it('is unknown without lastPosition, until the shard has ended', async () => {
    const { topic, start, pass, log } = stageOf(1, 1);
    topic.produce(30);
    const { lastPosition: _, ...shard } = shardOf(log(0));
    const sender = start(() => [shard]);
    await pass(2_000);
    expect(sender.status).toMatchObject([{ confirmed: 29n, last: undefined }]);
    log(0).isSealed = true;
    await pass(2_000);
    expect(sender.status).toMatchObject([{ confirmed: 29n, last: 29n }]);
  });

  it('becomes unknown while lastPosition hangs, and idle segments are still checked', async () => {
    const { topic, start, pass, log, time, store, faults } = stageOf(1, 1);
    const restore = store.backUp();
    topic.produce(30);
    const sender = start(() => [shardOf(log(0), { lastPosition: async () => (time.nowMs === 10_000 ? never() : 29) })]);
    await pass(22_000);
    expect(sender.status).toMatchObject([{ confirmed: 29n, last: undefined }]);
    restore();
    await pass(10_000);
    expect(faults()).toEqual(EXACT);
  });
});

it('the status of a stopped shard follows its log, and a restore of the store', async () => {
  const { topic, start, pass, log, store } = stageOf(1, [0x8000]);
  const restore = store.backUp();
  topic.produce(30);
  const sender = start();
  await pass(1_000);
  topic.produce(30);
  log(0).first = 50;
  await pass(1_000);
  topic.produce(40);
  await pass(10_000);
  expect(sender.status).toMatchObject([{ state: 'stopped', confirmed: 29n, last: 99n }]);
  restore(1);
  await pass(10_000);
  expect(sender.status).toMatchObject([{ state: 'stopped', confirmed: undefined, last: 99n }]);
});

it('a restore is reported although another segment lags further, and the shard starts again before it sees the loss', async () => {
  const { topic, start, pass, store, reports, faults } = stageOf(1, [0x8000]);
  start();
  await pass(1_000);
  const restore = store.backUp();
  const storeSpans = vi.spyOn(store, 'storeSpans');
  storeSpans.mockImplementation(async (...given) => (given[0] === 1 ? 'sealed' : store.write(...given)));
  topic.produceKeys(
    10,
    KEYS.filter((key) => store.hashOf({ key }) < 0x8000),
  );
  await pass(500);
  restore();
  store.change([0x8000, 0xc000]);
  await pass(3_000);
  expect(reports).toMatchObject([{ code: 'restored', segmentId: 0, after: -1n, upTo: 9n }]);
  expect(faults()).toEqual(EXACT);
});

it.each([
  ['parents that lack their ranges', [{ source: 's0' }, { source: 's1' }], true, /give each parent the sourceRange/],
  ['a parent that never ends', [{ source: 's0' }], false, /"s0" has not ended/],
  ['itself', [{ source: 's2' }], true, /"s2" has not ended/],
])('a child that waits for %s reports that once', async (_, parents, isSealed, message) => {
  const { topic, start, pass, log, reports } = stageOf([0x8000], []);
  topic.change([]);
  log(0).isSealed = isSealed;
  start(() => [shardOf(log(0)), shardOf(log(1)), shardOf(log(2), { parents })]);
  await pass(135_000);
  expect(reports).toMatchObject([{ code: 'stalled', source: 's2', message: expect.stringMatching(message) }]);
});

it('a child reports nothing while its grandparent moves', async () => {
  const { topic, start, pass, log, reports } = stageOf([], []);
  topic.change([0x8000]);
  topic.change([]);
  log(0).isSealed = false;
  start();
  for (let round = 0; round < 5; round++) {
    topic.produce(1, log(0));
    await pass(30_000);
  }
  expect(reports).toEqual([]);
});

it('a child whose first read hangs no longer counts as waiting for its parents', async () => {
  const { topic, start, pass, log } = stageOf([], []);
  topic.change([0x8000]);
  const sender = start(() => [shardOf(log(0)), shardOf(log(1), { read: never })]);
  await pass(2_000);
  expect(sender.states()).toEqual(['ended', 'starting']);
});

it('each hung segment is reported, and so is the shard that cannot start', async () => {
  const { start, pass, store, reports } = stageOf(1, 2);
  vi.spyOn(store, 'storeSpans').mockImplementation(never);
  start();
  await pass(75_000);
  expect(reports).toMatchObject([
    { code: 'callOverdue', segmentId: 0 },
    { code: 'callOverdue', segmentId: 1 },
    { code: 'stalled', source: 's0' },
  ]);
});

it('a starting shard shows no end before the position that another process has reached', async () => {
  const { topic, start, pass, store, log, time } = stageOf(1, []);
  topic.produce(10);
  const lastPosition = () => (time.nowMs < 1_000 ? Promise.resolve(9) : new Promise<number>(() => undefined));
  const read = async () => ({ records: [], bytes: 0 });
  const slow = start(() => [shardOf(log(0), { lastPosition, read })], { checkEveryMs: 2_000 });
  await pass(1_000);
  topic.produce(10);
  start();
  store.change([0x8000]);
  await pass(3_000);
  expect(slow.status).toMatchObject([{ state: 'starting', confirmed: 19n, last: undefined }]);
});
