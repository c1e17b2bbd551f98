import type { BatchFormat, Layout, RebatchBudget } from 'isthmus/send-queue';
import { describe, expect, it } from 'vitest';
import { LoopRun } from '../../../../src/replication/send-queue/loop/loop-run.js';
import { SharedCall } from '../../../../src/replication/send-queue/loop/shared-call.js';
import { type Batch, FORMAT, type Hashed } from './cluster.js';
import { type Call, HALVES, newStage, numbers, type Options, Time } from './stage.js';

type Stage = ReturnType<typeof newStage>;

const untyped = (value: unknown) => value as never;

function fail(): never {
  throw new Error('broken');
}

/** The loop must report the fault, confirm nothing, and copy the batch after `repair`. */
async function expectReport(stage: Stage, message: RegExp, repair: () => void, options: Options = {}) {
  const loop = stage.start(options);
  await stage.copy('0', ['anna', 'dan']);
  await stage.pass(10_000);
  expect(stage.reports[0]?.message).toMatch(message);
  const { isCaughtUp, failure, segments } = loop.status();
  expect(isCaughtUp).toBe(false);
  expect(failure ?? segments.find((one) => one.failure !== undefined)?.failure).toMatch(message);
  expect(stage.calls.filter((name) => name === 'describe').length).toBeLessThan(40);
  repair();
  await stage.pass(6_000);
  expect([stage.west.values('anna'), stage.west.values('dan'), loop.status().isCaughtUp]).toEqual([['0'], ['0'], true]);
}

describe('a wrong layout', () => {
  const change = (segmentId: number, fields: object) => (layout: Layout) => {
    return new Map(layout.segments).set(segmentId, untyped({ ...layout.segments.get(segmentId), ...fields }));
  };
  const without = (segmentId: number) => (layout: Layout) => {
    return new Map([...layout.segments].filter(([id]) => id !== segmentId));
  };

  // Segment 0 is split into the segments 1 and 2.
  it.each<[string, (layout: Layout) => unknown, RegExp]>([
    ['a creation time as text', change(1, { createdAtMs: '1000' }), /segments\[1\].createdAtMs is "1000"/],
    ['a creation time as a Date', change(1, { createdAtMs: new Date(0) }), /createdAtMs is "1970/],
    ['an id as text', change(1, { segmentId: '1' }), /segmentId is "1"/],
    [
      'keys as text',
      ({ segments }) => new Map(Object.entries(Object.fromEntries(segments))),
      /segment 0 has the key "0"/,
    ],
    ['a range as text', change(1, { range: { start: '0', end: '32767' } }), /segments\[1\].range is/],
    ['the state of the stored record', change(0, { state: 'SEALED' }), /state is "SEALED"/],
    ['a seal without a time', change(0, { sealedAtMs: undefined }), /sealedAtMs of a sealed segment is undefined/],
    ['parents as text', change(1, { parentIds: ['0'] }), /parentIds is "0"/],
    ['no list of children', change(1, { childIds: null }), /childIds is null/],
    ['a child that does not name its parent', change(1, { parentIds: [] }), /segment 0 has child 1/],
    ['a parent that does not name its children', change(0, { childIds: [] }), /segment 1 has parent 0/],
    ['an active parent', change(0, { state: 'active' }), /segment 0 is active with childIds/],
    ['only the active segments', without(0), /segment 1 has parent 0/],
    ['no segment', () => new Map(), /no active segment holds 0..65535/],
    ['null as a segment', ({ segments }) => new Map(segments).set(1, untyped(null)), /segments\[1\] is null/],
  ])('with %s is reported, and is never caught up', async (_, segmentsOf, message) => {
    const stage = newStage();
    stage.east.reshape(HALVES);
    const { layout } = stage.east.rows;
    const wrong = untyped({ ...layout, segments: segmentsOf(layout) });
    stage.faults.layout = async () => wrong;
    await expectReport(stage, message, () => (stage.faults = {}));
    expect(new Set(stage.codes())).toEqual(new Set(['callFailed']));
  });
});

describe('a wrong result', () => {
  const first = (fields: object) => (list: object[]) => list.map((one, i) => (i === 0 ? { ...one, ...fields } : one));

  it.each<[Call, string, (real: object[]) => unknown, RegExp]>([
    ['read', 'numbers as a position', first({ position: { ledgerId: 1, entryId: 0 } }), /read has failed.*position/],
    ['read', 'a position as text', first({ position: '1:0' }), /read has failed.*position/],
    ['read', 'a promise as data', first({ data: Promise.resolve([]) }), /data is of the type Promise/],
    ['read', 'a number as isCopy', first({ isCopy: 0 }), /isCopy is 0/],
    ['read', 'a stamp as text', first({ stamp: { min: '0', max: '1' } }), /read has failed.*stamp/],
    ['read', 'null as a batch', () => [null], /the batch is null/],
    ['loadProgress', 'a number as the cursor', () => ({ cursor: 5 }), /loadProgress has failed.*position 5/],
    ['loadProgress', 'a list of rows', () => [{}], /must be the object that saveProgress has got/],
    ['loadProgress', 'bytes', () => Buffer.from('{}'), /must be the object that saveProgress has got/],
    ['loadProgress', 'a seal as text', () => ({ drainedSeal: '1' }), /drainedSeal is "1"/],
    ['describe', 'an id as text', first({ segmentId: '0' }), /describe has failed.*segmentId is "0"/],
    ['describe', 'a creation time as text', first({ createdAtMs: '1' }), /createdAtMs is "1"/],
    ['describe', 'no windows', first({ windows: undefined }), /windows is undefined/],
    ['describe', 'a window as text', first({ windows: [{ producer: 'a', snapshot: '{}' }] }), /dedup snapshot "{}"/],
    ['describe', 'a window without its producer', first({ windows: [{ snapshot: { producers: {} } }] }), /producer/],
    ['describe', 'a body that is not parsed', (real) => JSON.stringify(real), /must be an array/],
    ['store', 'an id as text', first({ segmentId: '0' }), /one answer of admitCopies/],
    ['store', 'a promise for each segment', (real) => real.map(async (one) => one), /must be a list with/],
    ['store', 'nothing', () => undefined, /the response is undefined/],
  ])('of %s with %s is reported, and is never caught up', async (call, _, spoil, message) => {
    const stage = newStage();
    stage.faults[call] = untyped(async (...args: unknown[]) => {
      const before = stage.west.backUp();
      const real = await Reflect.apply(stage.real[call], undefined, args);
      // A stored copy would show in the next view.
      before();
      return spoil(real);
    });
    await expectReport(stage, message, () => (stage.faults = {}));
  });

  it.each<Call>(['layout', 'read', 'loadProgress', 'describe', 'store'])(
    'of %s that rejects with an object without a prototype is reported',
    async (call) => {
      const stage = newStage();
      stage.faults = { [call]: () => Promise.reject(Object.assign(Object.create(null), { status: 503 })) };
      await expectReport(stage, /has failed: {"status":503}/, () => (stage.faults = {}));
    },
  );
});

describe('a wrong format', () => {
  const FORMATS: [string, Partial<Record<keyof BatchFormat<Batch, Hashed>, (value: never) => unknown>>, RegExp][] = [
    ['decode is async', { decode: async (data) => FORMAT.decode(data) }, /result of decode is of the type Promise/],
    ['decode gives no hashes', { decode: (data) => data }, /bucketHash is undefined/],
    ['encode returns nothing', { encode: () => undefined }, /result of encode is undefined/],
    [
      'encode is async',
      { encode: async (messages) => FORMAT.encode(messages), sizeOf: () => 3 * 2 ** 20 },
      /result of encode is of the type Promise/,
    ],
    ['encode throws', { encode: fail }, /broken/],
  ];

  it.each<(typeof FORMATS)[number]>([
    ...FORMATS,
    ['sizeOf returns nothing', { sizeOf: () => undefined }, /result of sizeOf is undefined/],
    ['sizeOf returns a bigint', { sizeOf: () => 1n }, /result of sizeOf is "1n"/],
  ])('whose %s is reported, and is never caught up', async (_, wrong, message) => {
    const format = { ...FORMAT, ...wrong };
    await expectReport(newStage([], HALVES), message, () => Object.assign(format, FORMAT), { format: untyped(format) });
  });

  it.each(FORMATS)(
    'whose %s is reported for a large batch that fits, which goes verbatim',
    async (_, wrong, message) => {
      const stage = newStage();
      stage.east.produce(['anna', 'dan'], '0', 2 * 2 ** 20);
      const loop = stage.start({ format: untyped({ ...FORMAT, ...wrong }) });
      await stage.pass(1_000);
      expect(stage.reports).toMatchObject([{ code: 'callFailed', message: expect.stringMatching(message) }]);
      expect([stage.west.values(), loop.status().verbatim.copies]).toEqual([['0'], 1]);
    },
  );
});

describe('a wrong budget', () => {
  const GENEROUS: RebatchBudget = { acquire: (_key, _cost, onGranted) => onGranted(), release: () => undefined };

  function withBatches(count: number): Stage {
    const stage = newStage([], HALVES);
    for (const value of numbers(count)) stage.east.produce(['anna', 'dan'], value);
    return stage;
  }

  it.each([
    ['throws', 1, fail],
    ['throws', 3, fail],
    ['rejects', 3, async () => fail()],
  ])('whose acquire %s is reported and retried, with %i batches', async (_, count, acquire) => {
    const stage = withBatches(count);
    const budget: RebatchBudget = { ...GENEROUS, acquire };
    const loop = stage.start({ budget });
    await stage.pass(10_000);
    expect(stage.reports[0]).toMatchObject({ code: 'callFailed', cause: new Error('broken') });
    const failure = 'replicating segment 0: budget.acquire has failed: broken';
    expect(loop.status()).toMatchObject({ isCaughtUp: false, segments: [{ blockedBy: 'budget', failure }] });
    expect(stage.west.values()).toEqual(['0']);
    budget.acquire = GENEROUS.acquire;
    await stage.pass(6_000);
    expect([stage.west.values(), loop.status().isCaughtUp]).toEqual([numbers(count), true]);
  });

  it('whose release throws is reported, and the loop goes on', async () => {
    const stage = withBatches(3);
    stage.start({ budget: { ...GENEROUS, release: fail } });
    await stage.pass(1_000);
    expect(stage.reports[0]?.message).toMatch(/budget.release has failed: broken/);
    expect(stage.west.values()).toEqual(numbers(3));
  });

  it('that grants a request twice pays for no later batch', async () => {
    const stage = withBatches(5);
    const grants: (() => void)[] = [];
    stage.start({ budget: { ...GENEROUS, acquire: (_key, _cost, onGranted) => grants.push(onGranted) } });
    for (let i = 0; i < 3; i++) {
      await stage.pass(1_000);
      grants[0]?.();
    }
    expect(stage.west.values()).toEqual(numbers(2));
  });
});

describe('an exception of the loop itself', () => {
  const newRun = () => new LoopRun({ wait: new Time().wait, onError: () => undefined });

  it('rejects `done` if it comes from the listener of a shared call', async () => {
    const run = newRun();
    new SharedCall(run, { name: 'layout', patienceMs: 1_000, work: async () => 1, onValue: fail }).refresh();
    await expect(run.done).rejects.toThrow('broken');
  });

  it('rejects `done` if its job has just ended', async () => {
    const run = newRun();
    const job = run.job(0);
    job.start(async () => {
      job.end();
      fail();
    });
    await expect(run.done).rejects.toThrow('broken');
  });
});
