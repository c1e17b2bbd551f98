/** The loop of a topic, in virtual time: its list, its parents, its stops and its status. */
import { forwardTopic, type TopicShard } from 'isthmus/forwarding';
import { describe, expect, it, vi } from 'vitest';
import { EXACT, type Row, shardOf, stageOf } from './stage.js';

describe('forwardTopic', () => {
  it.each([
    [[0x8000], [0x4000, 0xc000]],
    [[0x8000], 3],
    [3, [0x8000]],
    [3, 5],
    [3, 3],
  ])('copies the topic %j to the store %j', async (from, to) => {
    const { topic, start, pass, faults, reports } = stageOf(from, to);
    topic.produce(500);
    start();
    await pass(1_000);
    topic.produce(500);
    await pass(1_000);
    expect([faults(), reports]).toEqual([EXACT, []]);
  });

  it('follows its list, so two processes can hand a partition over', async () => {
    const { topic, start, pass, faults, store, log } = stageOf(2, [0x8000]);
    let owner = 'first';
    const first = start(() => (owner === 'first' ? [shardOf(log(0))] : []));
    const second = start(() => (owner === 'second' ? topic.logs.map((one) => shardOf(one)) : []));
    topic.produce(200);
    await pass(2_000);
    expect(store.data.rows).toHaveLength(log(0).rows.length);
    owner = 'nobody';
    await pass(2_000);
    const before = store.data.rows.length;
    topic.produce(200);
    await pass(2_000);
    expect(store.data.rows).toHaveLength(before);
    owner = 'second';
    await pass(3_000);
    expect([faults(), first.states(), second.states()]).toEqual([EXACT, [], ['copying', 'copying']]);
  });

  it('starts a shard again, and resolves, only when its last read has ended', async () => {
    const { start, pass, time, log } = stageOf(1, 1);
    const spans: number[][] = [];
    const read = async () => {
      spans.push([time.nowMs, time.nowMs + 5_000]);
      return time.wait(5_000).then(() => ({ records: [], bytes: 0 }));
    };
    const sender = start(() => (time.nowMs === 1_000 ? [] : [shardOf(log(0), { read })]));
    await pass(7_000);
    sender.signal.aborted = true;
    await time.run(sender.done);
    expect([spans.flat(), time.nowMs, time.nextAtMs]).toEqual([[0, 5_000, 5_000, 10_000], 10_000, undefined]);
  });

  it('shows the state, the position, the end and the stillness of each shard, and reports a stall once', async () => {
    const { topic, start, pass, log, reports } = stageOf(2, [0x8000]);
    topic.produce(30, log(0));
    topic.produce(30, log(1));
    const read = async (after: bigint) => ({ records: log(1).rows.slice(Number(after) + 1, 10), bytes: 1 });
    const sender = start(() => [shardOf(log(0)), shardOf(log(1), { read })]);
    await pass(200_500);
    expect(sender.status).toEqual([
      { source: 's0', state: 'copying', confirmed: 29n, last: 29n, stillMs: 199_000, stop: undefined },
      { source: 's1', state: 'copying', confirmed: 9n, last: 29n, stillMs: 199_000, stop: undefined },
    ]);
    expect(reports).toMatchObject([{ code: 'stalled', source: 's1', after: 9n, upTo: 29n }]);
  });

  it('reports a shard that gets records after its end', async () => {
    const { topic, start, pass, log, reports } = stageOf(1, 1);
    topic.produce(10);
    log(0).isSealed = true;
    start();
    await pass(1_000);
    topic.produce(5);
    await pass(75_000);
    expect(reports).toMatchObject([{ code: 'stalled', after: 9n, upTo: 14n }]);
  });

  it('stops only the shard that breaks a rule', async () => {
    const { topic, start, pass, log, store, reports } = stageOf(2, 1);
    topic.produce(100);
    const read = async () => ({ records: log(0).rows.toReversed(), bytes: 1 });
    const sender = start(() => [shardOf(log(0), { read }), shardOf(log(1))]);
    await pass(2_000);
    expect([sender.states(), store.data.rows.length]).toEqual([['stopped', 'copying'], log(1).rows.length]);
    expect(reports).toMatchObject([{ code: 'invalid', source: 's0', cause: { code: 'invalidArgument' } }]);
    expect(sender.status[0]?.stop).toBe(reports[0]);
  });

  it('keeps a shard stopped after its log went back, also when that has grown again', async () => {
    const { topic, start, pass, log, heard, store } = stageOf(1, 1);
    topic.produce(100);
    const sender = start();
    await pass(2_000);
    log(0).rows.length = 50;
    await pass(10_000);
    topic.produce(100);
    await pass(60_000);
    expect([sender.states(), heard(), store.data.rows.length]).toEqual([['stopped'], ['ahead s0'], 100]);
  });

  it('starts a trimmed shard again when its startAfter is corrected', async () => {
    const { topic, start, pass, log, heard, faults } = stageOf(1, [0x8000]);
    topic.produce(200);
    log(0).first = 100;
    let startAfter = -1;
    start(() => [shardOf(log(0), { cursor: { startAfter } })]);
    await pass(2_000);
    startAfter = 99;
    await pass(2_000);
    expect([heard(), faults()]).toEqual([['trimmed s0'], { ...EXACT, lost: 100 }]);
  });

  it.each([
    ['copies a shard again if it saves no cursor', {}, ['restored s0'], 0],
    ['stops a shard that saves cursors', { saveCursor: () => undefined }, ['unknownSource s0'], 100],
  ])('after a restore to a time before its window, %s', async (_, more, reports, lost) => {
    const { topic, start, pass, log, heard, store, faults } = stageOf(1, [0x8000]);
    const restore = store.backUp();
    topic.produce(100);
    start(() => [shardOf(log(0), more)]);
    await pass(2_000);
    restore();
    await pass(11_000);
    expect([heard(), faults()]).toEqual([reports, { ...EXACT, lost }]);
  });

  it('does not move the start of a shard to the earliest record when it heals a restore', async () => {
    const { topic, start, pass, log, heard, store } = stageOf(1, 1);
    const restore = store.backUp();
    topic.produce(100);
    start(() => [shardOf(log(0), { firstPosition: async () => log(0).first })]);
    await pass(2_000);
    log(0).first = 50;
    restore();
    await pass(12_000);
    expect([heard(), store.data.rows]).toEqual([['trimmed s0'], []]);
  });

  it('retries a list that fails, and goes on with the last one', async () => {
    const { topic, start, pass, time, heard, faults } = stageOf(2, 1);
    start(() => (time.nowMs === 0 ? topic.logs.map((log) => shardOf(log)) : expect.unreachable()));
    await pass(3_000);
    topic.produce(100);
    await pass(1_000);
    expect([heard(), faults()]).toEqual([['callFailed undefined'], EXACT]);
  });

  it.each<[RegExp, (shard: TopicShard<Row>) => unknown, object?]>([
    [/the number of shards is 20001: must be an integer of 0..20000/, (shard) => Array(20_001).fill(shard)],
    [/source is "s0": must be in the list only once/, (shard) => [shard, shard]],
    [/the list of shards is undefined/, () => undefined],
    [/log.read is undefined/, () => [undefined]],
    [/a new source needs/, (shard) => [{ ...shard, cursor: undefined }]],
    [/source is undefined: must be a text/, (shard) => [{ ...shard, parents: ['s1'] }]],
    [/isDeleted of a parent is "no"/, (shard) => [{ ...shard, parents: [{ source: 'p', isDeleted: 'no' }] }]],
    [/options.onStatus is 1/, (shard) => [shard], { onStatus: 1 }],
    [/maxBytesInFlight is 0/, (shard) => [shard], { maxBytesInFlight: 0 }],
  ])('rejects with %s before it calls the store', async (message, listOf, options) => {
    const { start, time, log, store } = stageOf(1, 1);
    const storeSpans = vi.spyOn(store, 'storeSpans');
    await expect(time.run(start(() => listOf(shardOf(log(0))) as never, options).done)).rejects.toThrow(message);
    expect(storeSpans).not.toHaveBeenCalled();
  });

  it('rejects if the store answers with a wrong number of answers, or if onError throws for a shard', async () => {
    const { start, time, store, log } = stageOf(1, 1);
    const onError = () => expect.unreachable('thrown by the host');
    const shards = () => [shardOf(log(0), { read: async () => 'trimmed' })];
    await expect(time.run(forwardTopic(shards, store, { wait: time.wait, onError }))).rejects.toThrow(/by the host/);
    vi.spyOn(store, 'storeSpans').mockResolvedValue([]);
    await expect(time.run(start().done)).rejects.toThrow(
      /storeSpans is of the type object: must be `sealed`, or the `answers`/,
    );
  });
});

describe.each([[[0x4000, 0xa000]], [3]])('in the store %j, a child', (to) => {
  /** The shard s0 is split into s1 and s2, which are merged into s3. */
  function family() {
    const stage = stageOf([], to);
    for (const boundaries of [[0x8000], [], []]) {
      stage.topic.produce(100);
      stage.topic.change(boundaries);
    }
    return stage;
  }

  it('begins as soon as its parents have ended, whatever the order of the list', async () => {
    const { topic, start, pass, faults, reports } = family();
    const sender = start(() => topic.logs.map((log) => shardOf(log)).reverse());
    await pass(1_500);
    expect([faults(), sender.states(), reports]).toEqual([EXACT, ['copying', 'ended', 'ended', 'ended'], []]);
  });

  it('waits for a parent that is not listed, says so, and begins when another process has copied that', async () => {
    const { start, pass, faults, log, reports, store } = family();
    const sender = start(() => [0, 1, 3].map((index) => shardOf(log(index))));
    await pass(75_000);
    expect(sender.states()).toEqual(['ended', 'ended', 'waiting']);
    expect(store.data.rows).toHaveLength(100 + log(1).rows.length);
    expect(reports).toMatchObject([{ code: 'stalled', source: 's3', message: expect.stringContaining('"s2"') }]);
    start(() => [shardOf(log(2))]);
    await pass(11_000);
    expect(faults()).toEqual(EXACT);
  });

  it('begins after a parent that the source has deleted since it was copied', async () => {
    const { start, pass, faults, log } = family();
    const first = start(() => [shardOf(log(0))]);
    await pass(1_000);
    first.signal.aborted = true;
    start(() => [1, 2, 3].map((index) => shardOf(log(index))));
    await pass(1_000);
    expect(faults()).toEqual(EXACT);
  });

  it('goes on after the store has forgotten its parents', async () => {
    const { topic, start, pass, faults, log, store } = family();
    const first = start();
    await pass(1_000);
    first.signal.aborted = true;
    for (const source of ['s0', 's1', 's2']) store.forget(source);
    topic.produce(50);
    start(() => [shardOf(log(3))]);
    await pass(1_000);
    expect(faults()).toEqual(EXACT);
  });

  it('is held by a parent that is stopped, and no other shard is', async () => {
    const { start, pass, log, heard } = family();
    log(1).first = 5;
    const sender = start();
    await pass(75_000);
    expect([sender.states(), heard()]).toEqual([['ended', 'stopped', 'ended', 'waiting'], ['trimmed s1']]);
  });

  it('comes after its parent although the store is restored between the end of one and the start of the other', async () => {
    const { topic, start, pass, faults, store } = stageOf([], to);
    let listed = 1;
    start(() => topic.logs.slice(0, listed).map((log) => shardOf(log)));
    topic.produce(100);
    await pass(1_000);
    const restore = store.backUp();
    topic.produce(100);
    topic.change([0x8000]);
    topic.produce(100);
    await pass(1_500);
    restore();
    listed = 3;
    await pass(11_000);
    expect(faults()).toEqual(EXACT);
  });
});
