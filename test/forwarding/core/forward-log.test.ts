/** The loop of a source, in virtual time: what the laws leave open. */
import { admitOffer, createForwarder, forwardLog, type SourceLog, type SpanOffer } from 'isthmus/forwarding';
import { describe, expect, it, vi } from 'vitest';
import { spanRate } from '../../../bench/spans/virtual-link.js';
import { type Order, OrderStore } from '../../support/forwarding-store.js';
import { VirtualTime } from '../../support/virtual-time.js';

const orderOf = (id: number) => ({ key: `k${id % 997}`, id });
const isOpener = ({ isFirst, isQuestion }: SpanOffer<Order>) => isFirst || isQuestion;
const never = () => new Promise<never>(() => undefined);

/** A log with the positions 0 to `length` - 1, which is read ten records at a time. */
function worldOf(cut: readonly number[] | number, length = 100) {
  const time = new VirtualTime();
  const store = new OrderStore(cut);
  const errors: string[] = [];
  const cursors: bigint[] = [];
  const stop = new AbortController();
  const log = { length, first: 0, isSealed: false };
  const read = vi.fn<SourceLog<Order>['read']>(async (after) => {
    const next = Number(after) + 1;
    if (next < log.first) return 'trimmed';
    const records = Array.from({ length: Math.min(10, log.length - next) }, (_, i) => orderOf(next + i));
    return { records, bytes: 1_000 * records.length, ended: log.isSealed && records.length === 0 };
  });
  const stored = () => store.shards.flatMap(({ batches }) => batches.flat());
  const byKey = (orders: Order[]) => orders.sort((a, b) => (a.id % 997) - (b.id % 997));
  return {
    time,
    store,
    errors,
    cursors,
    stop,
    log,
    read,
    stored,
    write: store.storeSpan.bind(store),
    storeSpan: vi.spyOn(store, 'storeSpan'),
    pass: (ms: number) => time.run(time.wait(ms)),
    expectAll: () => expect(byKey(stored())).toEqual(byKey(Array.from({ length: log.length }, (_, id) => orderOf(id)))),
    start: (more: Partial<SourceLog<Order>> = {}, options: object = {}) =>
      forwardLog(
        {
          source: 'a',
          cursor: cursors.at(-1) ?? { startAfter: -1 },
          read,
          saveCursor: (at) => cursors.push(at),
          ...more,
        },
        store,
        { wait: time.wait, signal: stop.signal, onError: ({ message }) => errors.push(message), ...options },
      ),
  };
}

describe.each([[[0x8000]], [3]])('after a restore of the store %j, forwardLog', (cut) => {
  async function restored() {
    const world = worldOf(cut);
    const result = world.start();
    await world.pass(2_000);
    const restore = world.store.backUp();
    world.log.length = 200;
    if (typeof cut !== 'number') world.store.change([0x4000]);
    await world.pass(2_000);
    restore();
    return { ...world, result };
  }

  it.each([
    ['with its next read', 300, 2_000],
    ['also while the log is idle', 200, 11_000],
  ])('reports and heals the loss %s', async (_, length, ms) => {
    const { log, pass, expectAll, errors } = await restored();
    log.length = length;
    await pass(ms);
    expectAll();
    expect(errors).toEqual([expect.stringMatching(/segment.* went back from 199 to 99/)]);
  });

  it('stops before the gap if the log is trimmed, and lowers the cursor', async () => {
    const { log, time, result, stored, cursors, errors } = await restored();
    Object.assign(log, { first: 150, length: 300 });
    expect(await time.run(result)).toEqual({ type: 'trimmed', after: 99n });
    expect([stored().length, cursors]).toEqual([100, [99n, 199n, 99n]]);
    expect(errors.at(-1)).toMatch(/after 99, but the log is trimmed/);
  });

  it('does not end before the loss is healed', async () => {
    const { log, time, result, expectAll } = await restored();
    log.isSealed = true;
    expect(await time.run(result)).toEqual({ type: 'ended' });
    expectAll();
  });
});

describe('forwardLog', () => {
  it('needs at most eleven writes for ten records to 256 segments, and its cursor follows', async () => {
    const { start, pass, storeSpan, expectAll, cursors } = worldOf(256, 3_000);
    void start();
    await pass(2_000);
    expectAll();
    expect(storeSpan.mock.calls.filter(([offer]) => !isOpener(offer)).length).toBeLessThanOrEqual(300 * 11);
    expect(cursors.at(-1)).toBeGreaterThanOrEqual(3_000 - 2_560);
    await pass(10_000);
    expect(cursors.at(-1)).toBe(2_999n);
  });

  it('reads only up to its limit while one segment is down, and retries with one offer at a time', async () => {
    const { start, pass, storeSpan, write, read, errors, expectAll } = worldOf(2, 5_000);
    const isDown = (offer: SpanOffer<Order>) => offer.segmentId === 1 && !isOpener(offer);
    storeSpan.mockImplementation((offer) => (isDown(offer) ? Promise.reject(new Error('down')) : write(offer)));
    void start({}, { maxBytesInFlight: 100_000 });
    await pass(60_000);
    expect(read).toHaveBeenCalledTimes(10);
    expect(storeSpan.mock.calls.filter(([offer]) => isDown(offer)).length).toBeLessThan(30);
    expect(errors[0]).toBe('forwarding "a": storeSpan has failed in segment 1: down');
    storeSpan.mockImplementation(write);
    await pass(6_000);
    expectAll();
  });

  it.each([
    [0, 90],
    [20, 70],
  ])('with a jitter of %i ms gets over %i percent of a virtual link', async (jitterMs, share) => {
    expect(await spanRate({ batchBytes: 100_000, totalBytes: 1e8, partitions: 2, jitterMs })).toBeGreaterThan(share);
  });

  it.each([
    [0, 10],
    [35_000, 30],
  ])('with maxJoinedBytes %i repeats overtaking offers with %i records at most', async (maxJoinedBytes, most) => {
    const { start, pass, time, storeSpan, write, expectAll, errors } = worldOf(1, 500);
    storeSpan.mockImplementation((offer) => time.wait(offer.after === '9' ? 20 : 10).then(() => write(offer)));
    void start({}, { maxJoinedBytes });
    await pass(2_000);
    expectAll();
    expect([Math.max(...storeSpan.mock.calls.map(([{ records }]) => records.length)), errors]).toEqual([most, []]);
  });

  it.each([
    [1, 100],
    [2, 5],
  ])('sends 100 reads to each of %i slow partitions in %i offers', async (partitions, offers) => {
    const { start, pass, time, storeSpan, write, expectAll } = worldOf(partitions, 1_000);
    storeSpan.mockImplementation((offer) => time.wait(10).then(() => write(offer)));
    void start({}, { maxJoinedBytes: 1e6 });
    await pass(100);
    expectAll();
    expect(storeSpan.mock.calls.filter(([offer]) => !isOpener(offer))).toHaveLength(partitions * offers);
  });

  it('shares a call of layout among logs, and goes on while the layout cannot be read', async () => {
    const { start, pass, store, storeSpan, log, stored } = worldOf(2);
    const layout = vi.spyOn(store, 'layout');
    for (const source of 'abc') void start({ source });
    await pass(500);
    // Each new log also confirms the number of partitions once, after it has opened its windows.
    expect(layout).toHaveBeenCalledTimes(1 + 3);
    layout.mockRejectedValue(new Error('throttled'));
    storeSpan.mockRejectedValueOnce(new Error('timeout'));
    log.length = 200;
    await pass(500);
    expect(stored()).toHaveLength(600);
  });

  it('retries and reports a failed layout, read and save', async () => {
    const { start, time, store, read, log, errors, expectAll } = worldOf(2);
    const saveCursor = vi.fn();
    for (const call of [vi.spyOn(store, 'layout'), read, saveCursor]) call.mockRejectedValueOnce(new Error('down'));
    log.isSealed = true;
    await time.run(start({ saveCursor }));
    expectAll();
    expect(saveCursor.mock.calls).toEqual([[99n], [99n]]);
    expect(errors).toEqual(['layout', 'read', 'saveCursor'].map((name) => `forwarding "a": ${name} has failed: down`));
  });

  it.each([
    ['a call without an answer', never, /storeSpan has not answered for 60 s/],
    ['a seal that lasts', async () => 'sealed' as const, /segment 0 is sealed, and no layout/],
    [
      'a store that calls admitOffer',
      async (offer: object) => admitOffer(offer as never, null, { hashOf: () => 0, nowMs: 0 }) as never,
      /position is undefined/,
    ],
  ])('reports %s, and leaves no timer after an abort', async (_, answer, message) => {
    const { start, pass, time, storeSpan, errors, stop, cursors } = worldOf(1);
    storeSpan.mockImplementation(answer);
    const result = start();
    await pass(61_000);
    expect(errors[0]).toMatch(message);
    stop.abort();
    storeSpan.mockClear();
    expect(await time.run(result)).toEqual({ type: 'aborted' });
    expect([time.nowMs <= 61_100, time.nextAtMs, storeSpan.mock.calls, cursors]).toEqual([true, undefined, [], []]);
  });

  it('does not report a log that was trimmed after another process had forwarded it', async () => {
    const { start, time, read, log, errors } = worldOf(2);
    log.isSealed = true;
    read.mockImplementationOnce(async () => {
      await start();
      log.first = 100;
      return 'trimmed';
    });
    expect([await time.run(start()), errors]).toEqual([{ type: 'ended' }, []]);
  });

  it('stops if the log ends before what the store has, while it runs and at a start', async () => {
    const { start, pass, time, log } = worldOf(2);
    const lastPosition = async () => log.length - 1;
    const result = start({ lastPosition });
    await pass(15_000);
    log.length = 50;
    expect(await time.run(result)).toEqual({ type: 'ahead', has: 99n });
    expect(await time.run(start({ lastPosition, cursor: { startAfter: -1 } }))).toEqual({ type: 'ahead', has: 99n });
  });

  it('stops if the store forgets the source in its first run, and sends nothing again', async () => {
    const { start, pass, time, store, expectAll } = worldOf([0x8000]);
    const result = start();
    await pass(500);
    await store.setup().forget?.('a');
    store.change([]);
    expect(await time.run(result)).toEqual({ type: 'unknownSource', segmentId: 2 });
    expectAll();
  });

  it('takes over from numbered batches only with startAfter, and ends them', async () => {
    const { start, time, store, log, expectAll } = worldOf(2);
    const batch = { source: 'a', position: 700, records: Array.from({ length: 25 }, (_, id) => orderOf(id)) };
    await createForwarder(store)(batch);
    log.isSealed = true;
    expect(await time.run(start({ cursor: 24 }))).toMatchObject({ type: 'unknownSource' });
    expect(await createForwarder(store)(batch)).toEqual({ type: 'stored' });
    await time.run(start({ cursor: { startAfter: 24 } }));
    expect(await createForwarder(store)(batch)).toMatchObject({
      cause: { message: expect.stringMatching(/has sent spans/) },
    });
    expectAll();
  });

  it('passes on an encoded read without decoding it, and counts records that were left out', async () => {
    const { start, time, store, cursors } = worldOf(1);
    const records = { [Symbol.iterator]: () => expect.unreachable() } as never;
    const read = async (after: bigint) =>
      after < 0 ? { records, upTo: 9, bytes: 1 } : { records: [], upTo: 20, bytes: 0, ended: true };
    await time.run(start({ read }));
    expect([store.shards[0]?.batches.map((one) => one === records), cursors]).toEqual([[true], [20n]]);
  });

  it('refuses a store that answers a span with a plain `stored`', async () => {
    const { start, time, storeSpan } = worldOf(1);
    storeSpan.mockResolvedValue('stored' as never);
    await expect(time.run(start())).rejects.toThrow(
      /storeSpan is of the type string: must be `sealed`, or the `answer` of admitSpan/,
    );
  });

  const reading = (ids: number[], more = {}) => ({
    read: async () => ({ records: ids.map(orderOf), bytes: 1, ...more }),
  });
  it.each<[RegExp, object, object?]>([
    [/cursor is undefined: a new source needs/, { cursor: undefined }],
    [/cursor is "5": must be a safe integer or a bigint/, { cursor: '5' }],
    [/startAfter is -2/, { cursor: { startAfter: -2 } }],
    [/log.saveCursor is undefined/, { saveCursor: undefined }],
    [/positionOf is 1: .* comes after 1/, reading([1, 1])],
    [/positionOf is 1: .* comes after 2/, reading([2, 1])],
    [/positionOf is 9007199254740992/, reading([2 ** 53])],
    [/upTo of a read is 1: .* of 2 or more/, reading([2], { upTo: 1 })],
    [/bytes of a read is undefined/, reading([2], { bytes: undefined })],
    [/records is undefined/, { read: async () => undefined }],
    [/maxBytesInFlight is 0/, {}, { maxBytesInFlight: 0 }],
    [/options.onError is undefined/, {}, { onError: undefined }],
    [/must be an AbortSignal/, {}, { signal: new AbortController() }],
    [/wait is undefined: must be a promise/, {}, { wait: () => undefined }],
  ])('rejects with %s, and stores no record', async (message, log, options) => {
    const { start, time, stored } = worldOf(2);
    await expect(time.run(start(log, options))).rejects.toThrow(message);
    expect(stored()).toEqual([]);
  });
});
