/** What `forwardTopic` does when the source has deleted records or whole shards. */
import { describe, expect, it, vi } from 'vitest';
import { EXACT, type Log, shardOf, stageOf } from './stage.js';

const withFirst = (log: Log, more = {}) => shardOf(log, { firstPosition: async () => log.first, ...more });

describe('a shard with firstPosition', () => {
  it('reports the span that it skips at its first start, once', async () => {
    const { topic, start, pass, log, reports, faults } = stageOf(1, [0x8000]);
    topic.produce(100);
    log(0).first = 60;
    start(() => [withFirst(log(0))]);
    await pass(11_000);
    expect(reports).toMatchObject([{ code: 'skipped', source: 's0', after: -1n, upTo: 59n }]);
    expect(faults()).toEqual({ ...EXACT, lost: 60 });
  });

  it.each([
    ['the process has seen its windows', 1_000, undefined],
    ['another segment has a window', 0, 1],
  ])('stops after a restart and a restore if %s', async (_, seenForMs, segmentId) => {
    const { topic, start, pass, log, heard, store } = stageOf(1, [0x8000]);
    const restore = store.backUp();
    topic.produce(100);
    const first = start();
    await pass(1_000);
    first.signal.aborted = true;
    log(0).first = 60;
    start(() => [withFirst(log(0))]);
    if (seenForMs > 0) await pass(seenForMs);
    restore(segmentId);
    await pass(12_000);
    expect(heard()).toEqual(['trimmed s0']);
  });

  it('stops if its records expire while it waits, although the deletion of its parent starts it again', async () => {
    const { topic, start, pass, log, heard } = stageOf(1, 1);
    topic.produce(100);
    const parent = { source: 'p', isDeleted: false };
    const child = withFirst(log(0), { parents: [parent] });
    start(() => [child]);
    await pass(2_000);
    log(0).first = 60;
    parent.isDeleted = true;
    await pass(2_000);
    expect(heard()).toEqual(['trimmed s0']);
  });
});

describe.each([[[0x4000]], [3]])('in the store %j, the child of a deleted parent', (to) => {
  async function family(copied: 'not at all' | 'in part' | 'to its end') {
    const stage = stageOf([], to);
    const { topic, start, pass, log } = stage;
    topic.produce(100);
    log(0).isSealed = copied === 'to its end';
    const first = start(() => (copied === 'not at all' ? [] : [shardOf(log(0))]));
    await pass(1_000);
    first.signal.aborted = true;
    if (copied === 'in part') topic.produce(30);
    topic.change([0x8000]);
    topic.produce(100);
    const parents = [{ source: 's0', isDeleted: true }];
    const sender = start(() => [shardOf(log(1), { parents }), shardOf(log(2), { parents })]);
    await pass(2_000);
    return { ...stage, sender, parents };
  }

  it('starts without a report if the parent has ended', async () => {
    const { faults, reports } = await family('to its end');
    expect([faults(), reports]).toEqual([EXACT, []]);
  });

  it('starts and reports the parent if that has no window', async () => {
    const { faults, reports } = await family('not at all');
    expect(reports).toMatchObject(Array(2).fill({ code: 'skipped', parent: 's0' }));
    expect(faults()).toEqual({ ...EXACT, lost: 100 });
  });

  it('stops if the window of the parent is open, until the host removes the parent', async () => {
    const { faults, reports, sender, parents, pass } = await family('in part');
    expect(reports).toMatchObject(Array(2).fill({ code: 'trimmed', parent: 's0' }));
    expect([sender.states(), faults().lost]).toEqual([['stopped', 'stopped'], 130]);
    parents.pop();
    await pass(2_000);
    expect(faults()).toEqual({ ...EXACT, lost: 30 });
  });
});

it('a new process heals the restore of one partition to a time before the shard, and sees no change of partitions', async () => {
  const { topic, start, pass, store, faults, reports } = stageOf(3, 2);
  const restore = store.backUp();
  topic.produce(300);
  const first = start();
  await pass(1_000);
  first.signal.aborted = true;
  restore(1);
  start();
  await pass(1_000);
  expect([faults(), reports]).toEqual([EXACT, []]);
});

it('a parent whose offers are retried after its last read does not end before its last record', async () => {
  const { topic, start, pass, store } = stageOf([], 1);
  topic.produce(30);
  topic.change([0x8000]);
  topic.produce(30);
  let seals = 1;
  vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) => {
    const ids = given[1].flatMap(({ records }) => records.map(({ id }) => id));
    if (ids.length > 0 && seals-- > 0) return 'sealed';
    if (ids.includes(29)) throw new Error('rejected');
    return store.write(...given);
  });
  start();
  await pass(12_000);
  expect(store.data.rows).toHaveLength(20);
});

it('a child stops if its deleted parent has an open window in only one of the segments', async () => {
  const { topic, start, pass, store, log, reports } = stageOf([], [0x8000]);
  const restore = store.backUp();
  topic.produce(100);
  const first = start();
  await pass(1_000);
  first.signal.aborted = true;
  restore(1);
  topic.change([0x4000]);
  start(() => [shardOf(log(2), { parents: [{ source: 's0', isDeleted: true }] })]);
  await pass(1_000);
  expect(reports).toMatchObject([{ code: 'trimmed', source: 's2', parent: 's0' }]);
});
