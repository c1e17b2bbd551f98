/** A shard opens its windows while the store or the log changes. */
import type { SpanOffer } from 'isthmus/forwarding';
import { expect, it, vi } from 'vitest';
import { EXACT, type Row, type Store, shardOf, stageOf } from './stage.js';

const DELETED = { source: 'gone', isDeleted: true };

/** Runs `change` once, just before the first call that is chosen. */
function before(store: Store, isChosen: (offer: SpanOffer<Row>) => boolean, change: () => void) {
  const changed = vi.fn(change);
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) => {
    if (changed.mock.calls.length === 0 && given[1].some(isChosen)) changed();
    return store.write(...given);
  });
  return changed;
}

it.each<[string, (offer: SpanOffer<Row>) => boolean]>([
  ['its first question', () => true],
  ['its question whether a deleted parent has ended', ({ parents }) => parents !== undefined],
  ['its question for the window of a deleted parent', ({ source }) => source === DELETED.source],
  ['its opening', ({ isFirst }) => isFirst],
])('a new shard copies all records if one of two segments is split just before %s', async (_, isChosen) => {
  const { topic, start, pass, store, log, faults, heard } = stageOf([], [0x8000]);
  const split = () => store.change([0x8000, 0xc000]);
  const changed = before(store, (offer) => offer.segmentId === 1 && isChosen(offer), split);
  topic.produce(20);
  start(() => [shardOf(log(0), { parents: [DELETED] })]);
  await pass(1_000);
  expect(changed).toHaveBeenCalled();
  expect([faults(), heard()]).toEqual([EXACT, ['skipped s0']]);
});

it.each([
  ['its only parent', []],
  ['the parent that the source has not deleted', [DELETED]],
])('a child does not pass %s if a restore comes between its question and its opening', async (_, others) => {
  const { topic, start, pass, store, log } = stageOf([], 1);
  const restore = store.backUp();
  topic.produce(20);
  topic.change([0x8000]);
  const first = start(() => [shardOf(log(0))]);
  await pass(500);
  first.signal.aborted = true;
  topic.produce(20);
  const changed = before(store, ({ isFirst }) => isFirst, restore);
  const child = start(() => [shardOf(log(1), { parents: [log(0), ...others] })]);
  await pass(2_000);
  expect(changed).toHaveBeenCalled();
  expect([store.data.rows, child.states()]).toEqual([[], ['waiting']]);
});

it('a child stops if its deleted parent has ended in only one of the segments', async () => {
  const { topic, start, pass, store, log, reports } = stageOf([], [0x8000]);
  const first = start(() => [shardOf(log(0))]);
  await pass(500);
  const restore = store.backUp();
  topic.produce(20);
  topic.change([0x4000]);
  await pass(1_000);
  first.signal.aborted = true;
  restore(1);
  start(() => [shardOf(log(2), { parents: [{ source: 's0', isDeleted: true }] })]);
  await pass(1_000);
  expect(reports).toMatchObject([{ code: 'trimmed', source: 's2', parent: 's0' }]);
});

it('a new process stops at once for a log that has lost its end, before that log can grow back', async () => {
  const { topic, start, pass, log, heard } = stageOf(1, 1);
  topic.produce(20);
  const first = start();
  await pass(500);
  first.signal.aborted = true;
  log(0).rows.length = 10;
  start();
  await pass(300);
  expect(heard()).toEqual(['ahead s0']);
});

it.each([0, 1])('a log that has lost its end stops also if segment %i was restored to before that end', async (id) => {
  const { topic, start, pass, store, log, heard } = stageOf([], [0x8000]);
  topic.produce(10);
  const first = start();
  await pass(2_000);
  const restore = store.backUp();
  topic.produce(20);
  await pass(2_000);
  first.signal.aborted = true;
  await pass(500);
  restore(id);
  log(0).rows.length = 20;
  start();
  await pass(300);
  expect(heard()).toEqual(['ahead s0']);
});

it('a shard whose first read says that the log went back stops, and opens no window', async () => {
  const { start, pass, store, log, reports } = stageOf(1, 1);
  start(() => [shardOf(log(0), { read: async () => ({ records: [], bytes: 0, wentBack: true }) })]);
  await pass(500);
  expect([reports, store.writtenWindows]).toMatchObject([[{ code: 'ahead', upTo: -1n }], 0]);
});

it('a shard stops if its store drops isFirst', async () => {
  const { start, pass, store, reports } = stageOf(1, 1);
  vi.spyOn(store, 'storeSpans').mockImplementation(async (segmentId, offers, sources) => {
    const dropped = offers.map((offer) => ({ ...offer, isFirst: false }));
    return store.write(segmentId, dropped, sources);
  });
  start();
  await pass(500);
  expect(reports).toMatchObject([{ code: 'unknownSource', segmentId: 0 }]);
});

/** No process runs. The window of `s0` in partition 0 is at its start again, and its other windows have 20 records. */
async function unevenStage(partitions: number) {
  const stage = stageOf(1, partitions);
  const { topic, start, pass, store } = stage;
  const first = start();
  await pass(500);
  const restore = store.backUp();
  topic.produce(20);
  await pass(1_000);
  first.signal.aborted = true;
  restore(0);
  return stage;
}

it('a process with an outdated number of partitions does not replace a window that has records', async () => {
  const { start, pass, store, faults } = await unevenStage(3);
  vi.spyOn(store, 'layout').mockResolvedValueOnce({ partitions: 2 });
  start();
  await pass(1_000);
  expect(faults()).toEqual(EXACT);
});

it('a start at the lowest window loses no record if the store now has fewer partitions', async () => {
  const { start, pass, store, faults } = await unevenStage(3);
  store.partitions = 2;
  start();
  await pass(1_000);
  expect(faults().lost).toBe(0);
});

it('old partitions are levelled by key, although the source now has their number', async () => {
  const { topic, start, pass, store, faults, heard } = await unevenStage(2);
  topic.grow(2);
  store.partitions = 3;
  start();
  await pass(1_000);
  expect([faults(), heard()]).toEqual([EXACT, ['repartitioned s0']]);
});

it('a new shard of a topic with as many partitions as the store opens a window only in its own partition', async () => {
  const { start, pass, store, log } = stageOf(3, 3);
  start(() => [shardOf(log(1))]);
  await pass(500);
  expect(store.data.segments.filter(({ windows }) => windows.size > 0)).toMatchObject([{ segmentId: 1 }]);
});
