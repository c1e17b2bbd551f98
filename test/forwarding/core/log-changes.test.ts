/** What happens around `forwardLog`: restarts, first starts, logs that go back, and added partitions. */
import { forwardLog, type SourceLog } from 'isthmus/forwarding';
import { describe, expect, it, vi } from 'vitest';
import { EXACT, hashOf, type Row, shardOf, stageOf } from './stage.js';

const never = () => new Promise<never>(() => undefined);

function logStageOf(...given: Parameters<typeof stageOf>) {
  const stage = stageOf(...given);
  const cursors = new Map<number, bigint>();
  function copy(more: Partial<SourceLog<Row>> = {}, index = 0) {
    const signal = { aborted: false };
    const log = {
      ...shardOf(stage.log(index)),
      cursor: cursors.get(index) ?? { startAfter: -1 },
      saveCursor: (at: bigint) => cursors.set(index, at),
      ...more,
    } as SourceLog<Row>;
    const result = forwardLog(log, stage.store, { wait: stage.time.wait, signal, onError: stage.onError });
    return { signal, result };
  }
  return { ...stage, copy };
}

describe('a new call of forwardLog', () => {
  it.each([
    ['with another destination, after the result of the aborted one', true],
    ['with the same destination, at once', false],
  ])('%s, loses nothing to a reader that seeks and then polls', async (_, waits) => {
    const { topic, copy, pass, time, log, faults, store, onError } = logStageOf(1, 1);
    let next = 0;
    const read = async (after: bigint) => {
      next = Number(after) + 1;
      await time.wait(2_000);
      const records = log(0).rows.slice(next, next + 100);
      next += records.length;
      return { records, bytes: 1 };
    };
    const first = copy({ read });
    await pass(2_500);
    first.signal.aborted = true;
    if (waits) await time.run(first.result);
    const again = { ...shardOf(log(0)), read, saveCursor: () => undefined };
    void forwardLog<Row>(again, waits ? Object.create(store) : store, { wait: time.wait, onError });
    await pass(500);
    topic.produce(300);
    await pass(10_000);
    expect(faults()).toEqual(EXACT);
  });

  it('asks for the layout again if the call of an aborted one hangs', async () => {
    const { topic, copy, pass, store, faults } = logStageOf(1, 1);
    vi.spyOn(store, 'layout').mockImplementationOnce(never);
    topic.produce(10);
    const first = copy();
    await pass(1_000);
    first.signal.aborted = true;
    copy();
    await pass(1_000);
    expect(faults()).toEqual(EXACT);
  });
});

describe('a first start on a log whose first records have expired', () => {
  it('can be repeated with the right startAfter', async () => {
    const { topic, copy, pass, time, log, faults } = logStageOf(1, [0x8000]);
    topic.produce(200);
    log(0).first = 100;
    expect(await time.run(copy().result)).toEqual({ type: 'trimmed', after: -1n });
    expect(await time.run(copy({ cursor: { startAfter: 500 } }).result)).toEqual({ type: 'ahead', has: 500n });
    copy({ cursor: { startAfter: 99 } });
    await pass(1_000);
    expect(faults()).toEqual({ ...EXACT, lost: 100 });
  });

  it('begins at firstPosition, which never lets a later start skip records', async () => {
    const { topic, copy, pass, time, log, faults } = logStageOf(1, [0x8000]);
    const more = { cursor: { startAfter: -1 }, firstPosition: async () => log(0).first };
    topic.produce(200);
    log(0).first = 100;
    const first = copy(more);
    await pass(1_000);
    first.signal.aborted = true;
    expect(faults()).toEqual({ ...EXACT, lost: 100 });
    topic.produce(200);
    log(0).first = 300;
    expect(await time.run(copy(more).result)).toEqual({ type: 'trimmed', after: 199n });
  });
});

describe('forwardLog', () => {
  it('stops when a read says that the log went back', async () => {
    const { topic, copy, time, log, reports } = logStageOf(1, 1);
    topic.produce(10);
    const read = async (after: bigint) => ({ records: after < 0 ? log(0).rows : [], bytes: 1, wentBack: after >= 0 });
    expect(await time.run(copy({ read }).result)).toEqual({ type: 'ahead', has: 9n });
    expect(reports).toMatchObject([{ code: 'ahead', source: 's0', upTo: 9n }]);
  });

  it('names the span of a failed offer and of a restore, and reports a log that is behind without moving', async () => {
    const { topic, copy, pass, store, reports } = logStageOf(1, 1);
    topic.produce(10);
    copy({ lastPosition: async () => 99 });
    await pass(1_000);
    const restore = store.backUp();
    topic.produce(5);
    vi.spyOn(store, 'storeSpan').mockRejectedValueOnce(new Error('down'));
    await pass(1_000);
    restore();
    await pass(200_000);
    expect(reports).toMatchObject([
      { code: 'callFailed', source: 's0', segmentId: 0, after: 9n, upTo: 14n, cause: { message: 'down' } },
      { code: 'restored', segmentId: 0, after: 9n, upTo: 14n },
      { code: 'stalled', after: 14n, upTo: 99n },
    ]);
  });

  it('retries the calls of logs that have failed together at different times', async () => {
    const { copy, pass, time } = logStageOf(20, 1);
    const lastTimes: number[] = [];
    for (let index = 0; index < 20; index++) {
      const read = () => {
        lastTimes[index] = time.nowMs;
        return Promise.reject(new Error('down'));
      };
      copy({ read }, index);
    }
    await pass(20_000);
    expect(new Set(lastTimes).size).toBeGreaterThan(10);
  });

  it('passes nearly all reads verbatim although one offer is late', async () => {
    const { copy, time, store } = logStageOf(1, 1);
    const write = store.storeSpan.bind(store);
    let freeAtMs = 0;
    const storeSpan = vi.spyOn(store, 'storeSpan').mockImplementation(async (offer) => {
      freeAtMs = Math.max(freeAtMs, time.nowMs) + 1.28 * (Number(offer.upTo) - Number(offer.after));
      await time.wait(freeAtMs - time.nowMs + (storeSpan.mock.calls.length === 100 ? 45 : 40));
      return write(offer).then((answer) => time.wait(40).then(() => answer));
    });
    const read = async (after: bigint) => {
      const position = Number(after) + 1;
      return { records: [{ key: 0, id: position, position }], bytes: 16_000, ended: position === 2_999 };
    };
    await time.run(copy({ read, lastPosition: async () => 2_999 }).result);
    const joined = storeSpan.mock.calls.flatMap(([{ records }]) => (records.length > 1 ? records : []));
    expect(store.data.rows).toHaveLength(3_000);
    expect(joined.length).toBeGreaterThan(0);
    expect(joined.length).toBeLessThan(300);
  });
});

describe('after partitions are added to the destination, forwardLog', () => {
  const repartitioned = (startAfter: bigint) => ({ type: 'unknownSource', cause: 'repartitioned', startAfter });

  it('stops although it is idle, refuses any other start, and goes on from the one that it names', async () => {
    const { topic, copy, pass, time, store, faults, reports } = logStageOf([], 5);
    topic.produce(1_000);
    const { result } = copy();
    await pass(1_000);
    store.partitions = 6;
    expect(await time.run(result)).toMatchObject(repartitioned(999n));
    expect(reports).toMatchObject([{ code: 'repartitioned', after: 999n }]);
    topic.produce(100);
    for (const startAfter of [-1, 1_050])
      expect(await time.run(copy({ cursor: { startAfter } }).result)).toMatchObject(repartitioned(999n));
    copy({ cursor: { startAfter: 999 } });
    await pass(1_000);
    expect(faults()).toEqual(EXACT);
    expect(store.data.rows.slice(1_000).filter((row) => row.segmentId !== hashOf(row) % 6)).toEqual([]);
  });

  it('first lets an old partition catch up, so that its remedy neither loses nor doubles a record', async () => {
    const { topic, copy, pass, time, store, faults } = logStageOf([], 5);
    const write = store.storeSpan.bind(store);
    const lags = vi.spyOn(store, 'storeSpan');
    lags.mockImplementation((offer) => (offer.segmentId === 3 && offer.records.length > 0 ? never() : write(offer)));
    topic.produce(1_000);
    const first = copy();
    await pass(1_000);
    first.signal.aborted = true;
    lags.mockRestore();
    store.partitions = 6;
    topic.produce(100);
    expect(await time.run(copy().result)).toMatchObject(repartitioned(999n));
    copy({ cursor: { startAfter: 999 } });
    await pass(1_000);
    expect(faults()).toEqual(EXACT);
  });
});

describe('after partitions are added to the source', () => {
  it('a log that now has as many as the destination is still placed by its keys', async () => {
    const { topic, copy, pass, store, faults, log } = logStageOf(3, 5);
    const write = store.storeSpan.bind(store);
    const lags = vi.spyOn(store, 'storeSpan');
    lags.mockImplementation((offer) => (offer.segmentId === 3 && offer.records.length > 0 ? never() : write(offer)));
    topic.produce(500, log(0));
    const first = copy();
    await pass(2_000);
    first.signal.aborted = true;
    lags.mockRestore();
    topic.produce(500, log(0));
    topic.grow(5);
    copy();
    await pass(2_000);
    expect(faults()).toEqual(EXACT);
    expect(store.data.rows.filter((row) => row.segmentId !== hashOf(row) % 5)).toEqual([]);
  });

  it('a running forwardLog reports misplaced keys, and the next call names the cause and the start', async () => {
    const { topic, copy, pass, time, heard, log } = logStageOf(3, 3);
    topic.produce(300);
    const first = copy();
    await pass(11_000);
    topic.grow(5);
    topic.produce(300);
    await pass(2_000);
    first.signal.aborted = true;
    expect(heard()).toEqual(['misplaced s0']);
    const startAfter = BigInt(log(0).rows.length - 1);
    expect(await time.run(copy().result)).toMatchObject({ cause: 'repartitioned', startAfter });
  });

  it.each([
    ['learns the new number', 5],
    ['keeps the old number', 3],
  ])('forwardTopic misplaces no record if its list %s, and goes on from the starts that it names', async (_, told) => {
    const { topic, start, pass, store, faults, reports } = stageOf(3, 3);
    let known = 3;
    const startOf = (source: string) => reports.findLast((one) => one.source === source)?.after ?? -1;
    const more = (source: string, i: number) => ({
      cursor: { startAfter: startOf(source) },
      sourcePartitions: i < 3 ? known : 5,
    });
    start(() => topic.logs.map((log, i) => shardOf(log, more(log.source, i))));
    topic.produce(300);
    await pass(1_500);
    topic.grow(5);
    topic.produce(300);
    known = told;
    await pass(5_000);
    expect(new Set(reports.map(({ code }) => code))).toEqual(new Set(['repartitioned']));
    expect(faults()).toEqual(EXACT);
    expect(store.data.rows.filter((row) => row.segmentId !== hashOf(row) % 3)).toEqual([]);
  });
});

it('forwardTopic takes a restore between the openings of two partitions for no change of their number', async () => {
  const { topic, start, pass, store, faults, reports, log } = stageOf(3, 2);
  const restore = store.backUp();
  const write = store.write.bind(store);
  let isRestored = false;
  vi.spyOn(store, 'write').mockImplementation((segmentId, offers, sources) => {
    if (segmentId === 1 && offers[0]?.isFirst && !isRestored) {
      isRestored = true;
      restore();
    }
    return write(segmentId, offers, sources);
  });
  topic.produce(100, log(1));
  start(() => [shardOf(log(1))]);
  await pass(15_000);
  expect(isRestored).toBe(true);
  expect(reports.map(({ code }) => code)).not.toContain('repartitioned');
  expect(faults()).toEqual(EXACT);
});
