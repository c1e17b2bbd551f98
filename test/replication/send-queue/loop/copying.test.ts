import { SharedLimit } from 'isthmus';
import { type CopyRequest, replicateTopic } from 'isthmus/send-queue';
import { describe, expect, it } from 'vitest';
import { type Batch, FORMAT } from './cluster.js';
import { type Call, HALVES, never, newStage, numbers, type Ports } from './stage.js';

const MB = 2 ** 20;
const QUARTERS = [0x4000, 0x8000];
type Stage = ReturnType<typeof newStage>;

/** Records the bytes of each request, and delays it. */
function watchRequests(stage: Stage, delayMs = 0) {
  const seen = { bytes: [] as number[], mostInFlight: 0 };
  let inFlight = 0;
  stage.faults.store = async (request) => {
    seen.bytes.push(bytesOf(request));
    seen.mostInFlight = Math.max(seen.mostInFlight, ++inFlight);
    await stage.time.wait(delayMs);
    inFlight--;
    return stage.real.store(request);
  };
  return seen;
}

function bytesOf({ copies }: CopyRequest<Batch>): number {
  return copies.reduce((sum, { data }) => sum + FORMAT.sizeOf(data) + 256, 0);
}

describe('the loop', () => {
  it('counts the stored copies and their bytes by path, and shows its status as JSON', async () => {
    const stage = newStage(HALVES, QUARTERS);
    const loop = stage.start();
    expect(loop.status()).toMatchObject({ isCaughtUp: false, segments: [] });
    await stage.copy('0', ['carla', 'anna', 'dan', 'lena']);
    expect(JSON.parse(JSON.stringify(loop.status()))).toEqual({
      isCaughtUp: true,
      verbatim: { copies: 1, bytes: 20 },
      rebatched: { copies: 2, bytes: 20 },
      segments: [0, 1].map((segmentId) => ({ segmentId, state: 'copying', confirmed: '1000:0', unconfirmedBytes: 0 })),
    });
  });

  it('never decodes a verbatim batch, and encodes each part once', async () => {
    const stage = newStage(HALVES, QUARTERS);
    const calls: string[] = [];
    const format: typeof FORMAT = {
      ...FORMAT,
      decode: (batch) => (calls.push(`decode ${batch.length}`) ? FORMAT.decode(batch) : []),
      encode: (messages) => (calls.push(`encode ${messages[0]?.key}`) ? FORMAT.encode(messages) : []),
    };
    stage.start({ format });
    await stage.copy('0', ['carla', 'anna', 'dan']);
    expect(calls).toEqual(['decode 2', 'encode carla', 'encode anna']);
  });

  it('passes 2,000 copies between two messages without any timer or wake, and sends none of them on', async () => {
    const stage = newStage();
    stage.east.produce(['anna'], 'ordered');
    for (let i = 0; i < 2_000; i++) stage.east.append(0, [{ key: 'ben', value: `${i}`, origin: 'north' }]);
    stage.east.produce(['anna'], 'paid');
    stage.start({ wait: never });
    await stage.pass(0);
    expect(stage.west.messages().map(({ value }) => value)).toEqual(['ordered', 'paid']);
  });

  it.each([
    ['wake()', undefined],
    ['wake(id) with the id of a new segment', 1],
  ])('follows a split and copies without any timer after %s', async (_, segmentId) => {
    const stage = newStage();
    const loop = stage.start({ wait: never });
    await stage.pass(0);
    stage.east.produce(['anna'], '0');
    stage.east.reshape(HALVES);
    stage.east.produce(['anna'], '1');
    expect(loop.status().isCaughtUp).toBe(true);
    loop.wake(segmentId);
    expect(loop.status().isCaughtUp).toBe(false);
    await stage.pass(0);
    expect([stage.west.values(), loop.status().isCaughtUp]).toEqual([numbers(2), true]);
  });

  it('finds a batch that is written during a read, if the host wakes it', async () => {
    const stage = newStage();
    const loop = stage.start({ wait: never });
    stage.faults.read = async () => {
      stage.faults = {};
      stage.east.produce(['anna'], '0');
      loop.wake(0);
      return [];
    };
    await stage.pass(0);
    expect(stage.west.values()).toEqual(['0']);
  });

  it('copies a batch that is written between an empty read and the seal', async () => {
    const stage = newStage();
    stage.faults.read = async () => {
      stage.faults = {};
      stage.east.produce(['anna'], '0');
      stage.east.reshape(HALVES);
      await stage.time.wait(500);
      return [];
    };
    stage.start();
    await stage.pass(1_000);
    expect(stage.west.values()).toEqual(['0']);
  });

  it('continues after a cursor of another loop, and after its own stored progress', async () => {
    const stage = newStage();
    for (const value of ['sent before', '0']) stage.east.produce(['anna'], value);
    stage.east.rows.progress.set('0 west', { cursor: '1000:0' });
    const first = stage.start();
    await stage.pass(1_500);
    first.stop();
    await stage.pass(100);
    await first.done;
    expect(stage.east.rows.progress.get('0 west')?.cursor).toBe('1000:1');
    stage.start();
    await stage.copy('1');
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(2), []]);
  });

  it('reads the progress as version 1 has stored it', async () => {
    const stage = newStage();
    stage.east.produce(['anna'], '0');
    const range = { start: 0, end: 0xffff };
    const progress = {
      version: 1,
      producer: 'pulsar.repl.east.0@1000',
      cursor: '1000:0',
      first: '1000:0',
      evidence: [{ range, upTo: '1000:0' }],
      inherited: [],
    };
    stage.east.rows.progress.set('0 west', progress);
    stage.start();
    await stage.pass(2_000);
    expect([stage.west.values(), stage.codes()]).toEqual([['0'], ['restored']]);
    expect(stage.east.rows.progress.get('0 west')).toEqual({
      ...progress,
      heals: 1,
      takenOver: [{ start: 0, end: 0xffff }],
    });
  });

  it('stores its progress about once a second under traffic, and not at all while it is idle', async () => {
    const stage = newStage();
    stage.start();
    const busy = await stage.count('saveProgress', async () => {
      for (let i = 0; i < 100; i++) await stage.pass(100).then(() => stage.east.produce(['anna'], `${i}`));
      await stage.pass(1_200);
    });
    expect(busy).toBe(11);
    expect(await stage.count('saveProgress', () => stage.pass(60_000))).toBe(0);
  });

  it('starts no call after its signal, and then calls nothing drained or caught up', async () => {
    const stage = newStage();
    stage.east.reshape(HALVES);
    const loop = stage.start();
    await stage.copy('0');
    loop.stop();
    stage.calls.length = 0;
    loop.wake();
    await stage.copy('1');
    await loop.done;
    expect([stage.calls, stage.time.nextAtMs]).toEqual([[], undefined]);
    expect([loop.isDrained(stage.east.segment(0)), loop.status().isCaughtUp]).toEqual([false, false]);
  });

  it('rejects `done` if onError throws', async () => {
    const stage = newStage();
    stage.faults.describe = () => Promise.reject(new Error('down'));
    const onError = () => {
      throw new Error('fatal');
    };
    await expect(stage.start({ onError }).done).rejects.toThrow('fatal');
  });

  it.each([
    [{ format: { ...FORMAT, sizeOf: undefined } }, 'options.format.sizeOf is undefined: must be a function'],
    [{ destinationCluster: 'east' }, 'options.destinationCluster is "east": must be the name of another cluster'],
    [{ wait: undefined }, 'options.wait is undefined'],
    [{ budget: {} }, 'options.budget.acquire is undefined'],
    [{ signal: new AbortController() }, 'must be an AbortSignal'],
    [{ maxRequestBytes: 0 }, 'maxRequestBytes is 0'],
    [{ maxRequestsInFlight: 65 }, 'maxRequestsInFlight is 65: must be an integer of 1..64'],
    [{ pollMs: 20 }, 'pollMs is 20'],
    [{ maxReplicaLagMs: -1 }, 'maxReplicaLagMs is -1'],
  ])('refuses the options %o before any call', (options, message) => {
    const stage = newStage();
    expect(() => stage.start(options as object)).toThrow(message);
    expect(stage.calls).toEqual([]);
  });

  it('refuses a source without a name', () => {
    const { real, time } = newStage();
    const options = { destinationCluster: 'west', format: FORMAT, wait: time.wait, onError() {} };
    expect(() => replicateTopic({ ...real, cluster: '' }, real, options)).toThrow('source.cluster is ""');
  });
});

describe('requests', () => {
  it('are sent one at a time with maxRequestsInFlight 1, and each carries what waits, up to the limit', async () => {
    const stage = newStage();
    const seen = watchRequests(stage, 50);
    for (let i = 0; i < 200; i++) stage.east.produce(['anna'], `${i}`, 100_000);
    stage.start({ maxRequestsInFlight: 1 });
    await stage.pass(1_000);
    expect([stage.west.values(), seen.mostInFlight]).toEqual([numbers(200), 1]);
    expect(new Set(seen.bytes.slice(1, -1))).toEqual(new Set([26 * 100_256]));
    expect(Math.max(...seen.bytes) * (4 / 3)).toBeLessThan(4_000_000);
  });

  it('overlap up to maxRequestsInFlight, and stay exact if they overtake each other', async () => {
    const stage = newStage();
    let count = 0;
    let mostInFlight = 0;
    let inFlight = 0;
    stage.faults.store = async (request) => {
      mostInFlight = Math.max(mostInFlight, ++inFlight);
      await stage.time.wait(count++ > 12 && count % 3 === 0 ? 30 : 10);
      inFlight--;
      return stage.real.store(request);
    };
    for (let i = 0; i < 100; i++) stage.east.produce(['anna'], `${i}`);
    stage.start({ maxRequestsInFlight: 4, maxRequestBytes: 1_000, maxBytesInFlight: MB });
    await stage.pass(5_000);
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(100), []]);
    expect(mostInFlight).toBe(4);
  });

  it('are rarely sent twice if they overtake each other, also if large batches leave them half empty', async () => {
    const stage = newStage();
    let [count, bytes] = [0, 0];
    stage.faults.store = async (request) => {
      bytes += bytesOf(request);
      await stage.time.wait(count++ % 2 === 0 ? 300 : 10);
      return stage.real.store(request);
    };
    for (let i = 0; i < 400; i++) stage.east.produce(['anna'], `${i}`, 1.5 * MB);
    stage.start();
    await stage.pass(120_000);
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(400), []]);
    expect(bytes).toBeLessThan(1.05 * 400 * 1.5 * MB);
  });

  it('draw no report from a store that fails one of two requests that meet, and are soon sent one at a time', async () => {
    const stage = newStage();
    let [inFlight, conflicts] = [0, 0];
    stage.faults.store = async (request) => {
      const hasConflict = ++inFlight > 1;
      await stage.time.wait(30);
      inFlight--;
      if (!hasConflict) return stage.real.store(request);
      conflicts++;
      throw new Error('conflict');
    };
    const loop = stage.start();
    for (let i = 0; i < 500; i++) {
      stage.east.produce(['anna'], `${i}`);
      loop.wake(0);
      await stage.pass(10);
    }
    await stage.pass(1_000);
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(500), []]);
    expect(conflicts).toBeGreaterThan(0);
    expect(conflicts).toBeLessThan(10);
  });

  it('stay within a named limit, because a larger batch is re-batched and spread over several requests', async () => {
    const stage = newStage();
    const seen = watchRequests(stage);
    stage.east.produce(numbers(50), 'large', 1_000);
    stage.start({ maxRequestBytes: 5_000 });
    await stage.pass(1_000);
    expect(stage.west.messages()).toHaveLength(50);
    expect(Math.max(...seen.bytes)).toBeLessThanOrEqual(5_000);
  });

  it('carry a message above the default limit alone, whereas a named limit blocks it', async () => {
    const stage = newStage();
    const seen = watchRequests(stage);
    for (const bytes of [10, 3 * MB, 10]) stage.east.produce(['anna'], `${bytes}`, bytes);
    const strict = stage.start({ maxRequestBytes: 2.5 * MB });
    await stage.pass(1_000);
    expect(stage.reports[0]).toMatchObject({ code: 'blocked', cause: { code: 'tooLarge' } });
    strict.stop();
    stage.start();
    await stage.pass(1_000);
    expect(seen.bytes).toEqual([266, 3 * MB + 256, 266]);
  });
});

describe('a slow link', () => {
  /** A request that needs more than 10 s fails at its timeout. */
  function limitLink(stage: Stage, bytesPerMs: number): void {
    stage.faults.store = async (request) => {
      const neededMs = Math.ceil(bytesOf(request) / bytesPerMs);
      await stage.time.wait(Math.min(neededMs, 10_000));
      if (neededMs > 10_000) throw new Error('timeout');
      return stage.real.store(request);
    };
  }

  it('gets smaller requests after a timeout, and a backlog uses most of it', async () => {
    const stage = newStage();
    limitLink(stage, 125);
    for (let i = 0; i < 3_000; i++) stage.east.produce(['anna'], `${i}`, 10_000);
    stage.start();
    // The link needs 246 s for these batches.
    await stage.pass(360_000);
    expect(stage.west.values()).toEqual(numbers(3_000));
  });

  it('gets full requests again soon after its failures have ended', async () => {
    const stage = newStage();
    stage.faults.store = () => Promise.reject(new Error('down'));
    for (let i = 0; i < 300; i++) stage.east.produce(['anna'], `${i}`, 100_000);
    stage.start();
    await stage.pass(60_000);
    const seen = watchRequests(stage, 50);
    await stage.pass(7_000);
    expect(seen.bytes.slice(0, 9).map((bytes) => bytes / 100_256)).toEqual([1, 2, 2, 4, 8, 16, 26, 26, 26]);
  });
});

describe('a failure', () => {
  it('to carry a message above the limit says why the request is so large', async () => {
    const stage = newStage();
    stage.faults.store = () => Promise.reject(new Error('too large'));
    stage.east.produce(['anna'], '0', 5 * MB);
    stage.start();
    await stage.pass(0);
    expect(stage.reports[0]?.message).toMatch(/5243136 bytes of one key, which cannot be divided/);
  });

  it('to reach the right cluster is reported, and no other cluster confirms a copy', async () => {
    const stage = newStage();
    stage.faults = stage.east.destination();
    const loop = stage.start();
    await stage.copy('0');
    expect([stage.east.values(), loop.status().isCaughtUp]).toEqual([['0'], false]);
    expect(stage.reports[0]?.message).toMatch(/for the cluster "west", and has reached "east"/);
  });

  it('to answer a poll ends isCaughtUp long before the report', async () => {
    const stage = newStage();
    const loop = stage.start();
    await stage.copy('0');
    stage.faults.read = never;
    await stage.pass(6_000);
    expect(loop.status().isCaughtUp).toBe(false);
  });

  const isOfFirst = (call: Call, [argument]: unknown[]) =>
    call === 'store' || call === 'describe'
      ? JSON.stringify(argument).includes('east.0@') && !JSON.stringify(argument).includes('east.1@')
      : (argument as { segmentId: number }).segmentId === 0;

  /** The call misbehaves for segment 0, which has the key anna. */
  function breakFirst(stage: Stage, call: Call, fault: () => unknown): void {
    const port = (...args: unknown[]) =>
      isOfFirst(call, args) ? fault() : Reflect.apply(stage.real[call], undefined, args);
    stage.faults = { [call]: port } as Partial<Ports>;
  }

  const CALLS = [
    ['read', 'source'],
    ['loadProgress', 'source'],
    ['saveProgress', 'source'],
    ['describe', 'destination'],
    ['store', 'destination'],
  ] as const;

  it.each(CALLS)('of %s is reported and retried, and blocks only its segment', async (call, blockedBy) => {
    const stage = newStage(HALVES);
    breakFirst(stage, call, () => {
      throw new Error('down');
    });
    const loop = stage.start();
    stage.east.produce(['anna', 'dan'], '0');
    await stage.pass(60_000);
    const failure = `replicating segment 0: ${call} has failed: down`;
    expect(loop.status()).toMatchObject({
      isCaughtUp: false,
      segments: [{ blockedBy, failure }, { blockedBy: undefined }],
    });
    expect(stage.west.values('dan')).toEqual(['0']);
    expect(new Set(stage.reports.map(({ message }) => message))).toEqual(new Set([failure]));
    expect(stage.reports.length, 'the retries of a minute').toBeLessThan(30);
    stage.faults = {};
    await stage.pass(6_000);
    expect([stage.west.values(), loop.status().isCaughtUp]).toEqual([['0'], true]);
  });

  it.each(CALLS)(
    'of %s that hangs is reported after a minute, and blocks only its segment',
    async (call, blockedBy) => {
      const stage = newStage(HALVES);
      breakFirst(stage, call, never);
      const loop = stage.start({ maxBytesInFlight: MB });
      for (let i = 0; i < 50; i++) stage.east.produce(['anna', 'dan'], `${i}`, 100_000);
      await stage.pass(61_000);
      expect(stage.west.values('dan')).toEqual(numbers(50));
      expect(stage.reports).toMatchObject([{ code: 'callOverdue', segmentId: 0 }]);
      expect(loop.status().segments).toMatchObject([{ blockedBy }, { blockedBy: undefined }]);
    },
  );

  it('of the layout is shown for the whole topic, and calls that hang are overtaken less and less often', async () => {
    const stage = newStage();
    const loop = stage.start();
    await stage.copy('0');
    stage.faults.layout = never;
    expect(await stage.count('layout', () => stage.pass(100_000))).toBe(7);
    expect(loop.status()).toMatchObject({
      isCaughtUp: false,
      failure: expect.stringContaining('layout has not answered'),
    });
    stage.faults = {};
    await stage.pass(30_000);
    await stage.copy('1');
    expect([stage.west.values(), loop.status().isCaughtUp]).toEqual([numbers(2), true]);
  });

  it('of the idle check keeps an idle topic from looking healthy', async () => {
    const stage = newStage();
    const loop = stage.start();
    await stage.copy('0');
    stage.faults.describe = () => Promise.reject(new Error('down'));
    await stage.pass(10_000);
    expect(loop.status()).toMatchObject({
      isCaughtUp: false,
      failure: 'replicating a topic: describe has failed: down',
    });
  });

  it('to open a batch blocks its segment and its children, until the destination has a segment that it fits', async () => {
    const stage = newStage(HALVES, QUARTERS);
    const decode = () => {
      throw new Error('encrypted');
    };
    stage.east.produce(['carla', 'anna', 'dan'], '0');
    stage.east.reshape(QUARTERS);
    const loop = stage.start({ format: { ...FORMAT, decode } });
    await stage.copy('1', ['anna', 'dan']);
    expect([stage.west.values('anna'), stage.west.values('dan')]).toEqual([[], numbers(2)]);
    expect(loop.status().segments.map(({ blockedBy }) => blockedBy)).toEqual([
      'batch',
      undefined,
      'parents',
      'parents',
    ]);
    expect(stage.reports[0]?.message).toMatch(
      /the batch 1000:0 of pulsar.repl.east.0@1000 blocks its queue: encrypted/,
    );
    stage.west.reshape(HALVES);
    await stage.pass(6_000);
    expect([stage.west.values(), loop.status().isCaughtUp]).toEqual([numbers(2), true]);
  });

  it('of a layout change on the destination is reported only if its seal lasts', async () => {
    const stage = newStage();
    stage.faults.store = async ({ copies }) => [{ segmentId: 0, answers: copies.map(() => 'sealed') }];
    const loop = stage.start();
    await stage.copy('0');
    await stage.pass(3_000);
    expect(stage.codes()).toEqual([]);
    await stage.pass(10_000);
    expect(loop.status().segments[0]?.failure).toMatch(/segment 0 of the destination keeps answering "sealed"/);
  });

  const position = { ledgerId: 1n, entryId: 1n };
  it.each<[Call, unknown, RegExp]>([
    ['layout', { segments: {} }, /must be a Layout/],
    ['read', undefined, /its result is undefined: must be an array/],
    ['read', [{ position, data: [] }], /isCopy is undefined: must be true or false/],
    ['read', [1, 2].map(() => ({ position, data: [], isCopy: false })), /the position 1:1: must be after 1:1/],
    ['loadProgress', '{"cursor":"1:1"}', /must be the object that saveProgress has got/],
    ['loadProgress', { version: 3 }, /A later version of isthmus wrote it/],
    ['describe', [], /describe has failed/],
    ['store', ['stored'], /must be a list with the `response` of admitCopies/],
    ['store', [], /one answer of admitCopies for each of the 1 copies/],
    ['store', [{ segmentId: 0, answers: ['ok'] }], /one answer of admitCopies/],
  ])('is reported if %s returns %o, and confirms nothing', async (call, result, message) => {
    const stage = newStage();
    stage.faults = { [call]: async () => result };
    const loop = stage.start();
    await stage.copy('0');
    expect(stage.reports[0]).toMatchObject({ code: 'callFailed', message: expect.stringMatching(message) });
    expect(loop.status().segments[0]?.confirmed).toBeUndefined();
    stage.faults = {};
    await stage.pass(6_000);
    expect(stage.west.values()).toEqual(['0']);
  });
});

describe('the budget', () => {
  function limitOf({ time }: Stage, bytesPerSecond: number): SharedLimit {
    return new SharedLimit({ bytesPerSecond }, { now: () => time.nowMs, sleep: time.wait });
  }

  it('pauses re-batching at its rate, and no verbatim copy of another segment', async () => {
    const stage = newStage(HALVES, QUARTERS);
    for (let i = 0; i < 200; i++) stage.east.produce(['anna', 'dan'], `${i}`, 100);
    const budget = limitOf(stage, 1_000);
    const loop = stage.start({ budget });
    await stage.pass(5_000);
    expect(loop.status()).toMatchObject({ verbatim: { copies: 200 }, segments: [{ blockedBy: 'budget' }, {}] });
    expect(loop.status().rebatched.copies).toBeGreaterThanOrEqual(50);
    expect(loop.status().rebatched.copies).toBeLessThanOrEqual(53);
    await stage.pass(20_000);
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(200), []]);
  });

  it('is shared equally by two loops, and a loop that ends gives up its place', async () => {
    const stage = newStage(HALVES, QUARTERS);
    const other = newStage(HALVES, QUARTERS);
    for (let i = 0; i < 200; i++) for (const { east } of [stage, other]) east.produce(['anna'], `${i}`, 100);
    const budget = limitOf(stage, 1_000);
    const loops = [stage, other].map((one) => one.start({ budget, wait: stage.time.wait }));
    await stage.pass(10_000);
    const [first = 0, second = 0] = loops.map((loop) => loop.status().rebatched.copies);
    expect(Math.abs(first - second)).toBeLessThanOrEqual(2);
    expect(first + second).toBeLessThanOrEqual(104);
    budget.configure({ bytesPerSecond: 1 });
    for (const loop of loops) loop.stop();
    await stage.pass(100);
    expect(budget.report()).toMatchObject({ waiting: 0, holding: 0 });
  });
});

describe('isDrained', () => {
  it('waits for no timer if no replica lags', async () => {
    const stage = newStage();
    const loop = stage.start();
    await stage.copy('0');
    stage.east.reshape(HALVES);
    loop.wake();
    await stage.pass(0);
    expect(loop.isDrained(stage.east.segment(0))).toBe(true);
  });

  it('is false for an empty sealed segment while its parent is not drained', async () => {
    const stage = newStage();
    stage.faults.store = never;
    stage.east.produce(['anna'], '0');
    stage.east.reshape([], 2);
    stage.east.reshape([]);
    const loop = stage.start();
    await stage.pass(1_000);
    expect([0, 1, 2].map((id) => loop.isDrained(stage.east.segment(id)))).toEqual([false, false, false]);
  });

  it.each([0, 1])('waits until segment %i has stored what shows a later loss', async (segmentId) => {
    const stage = newStage();
    stage.faults.saveProgress = async (segment, progress) => {
      if (segment.segmentId === segmentId) await stage.time.wait(2_000);
      return stage.real.saveProgress(segment, progress);
    };
    stage.east.produce(['anna'], '0');
    stage.east.reshape([], 2);
    const loop = stage.start();
    await stage.pass(1_000);
    expect([loop.status().segments[0]?.state, loop.isDrained(stage.east.segment(0))]).toEqual(['drained', false]);
    await stage.pass(6_000);
    expect(loop.isDrained(stage.east.segment(0))).toBe(true);
  });

  it('waits by default for a minute and a check, so a failover during an outage is still healed', async () => {
    const stage = newStage();
    const restore = stage.west.backUp();
    const loop = stage.start({ maxReplicaLagMs: undefined });
    await stage.copy('0');
    stage.east.reshape(HALVES);
    await stage.pass(1_000);
    restore();
    stage.faults.describe = () => Promise.reject(new Error('down'));
    await stage.pass(120_000);
    expect(loop.isDrained(stage.east.segment(0))).toBe(false);
    stage.faults = {};
    await stage.pass(59_000);
    expect([stage.west.values(), loop.isDrained(stage.east.segment(0))]).toEqual([['0'], false]);
    await stage.pass(20_000);
    expect(loop.isDrained(stage.east.segment(0))).toBe(true);
  });
});

describe('the cost', () => {
  async function callsWith(sealedCount: number) {
    const stage = newStage();
    const first = stage.start();
    for (let i = 0; i < sealedCount; i++) {
      stage.east.produce(['anna', 'dan'], `${i}`);
      stage.east.reshape([], 2 - (i % 2));
    }
    await stage.pass(2_000);
    first.stop();
    const callsOf = async (work: () => Promise<unknown>) => {
      stage.calls.length = 0;
      await work();
      return stage.calls.filter((call) => call !== 'loadProgress').sort();
    };
    const start = await callsOf(() => Promise.resolve(stage.start()).then(() => stage.pass(1_000)));
    const copy = await callsOf(() => stage.copy('new'));
    const idleMinute = await callsOf(() => stage.pass(60_000));
    expect(stage.west.values()).toEqual([...numbers(sealedCount), 'new']);
    return { start, copy, idleMinute };
  }

  it('of a start, a copy and an idle minute is the same with 100 sealed segments as with 10', async () => {
    const young = await callsWith(10);
    expect(await callsWith(100)).toEqual(young);
    expect(young.idleMinute.filter((call) => call === 'describe' || call === 'store')).toHaveLength(6);
  });

  it('in stored progress does not grow with the number of generations', async () => {
    const stage = newStage([], QUARTERS);
    stage.start();
    const sizes: number[] = [];
    for (let i = 0; i < 200; i++) {
      stage.east.produce(i === 0 ? ['carla', 'anna', 'dan'] : ['anna'], `${i}`);
      stage.east.reshape([], 2 - (i % 2));
      await stage.pass(200);
      sizes.push(JSON.stringify(stage.east.rows.progress.get(`${i + 1} west`)).length);
    }
    expect(sizes[199]).toBeLessThan((sizes[10] ?? 0) + 10);
  });

  it('of a read stays small when large batches follow a small batch', async () => {
    const stage = newStage();
    let mostBytes = 0;
    stage.faults.read = async (...args) => {
      const batches = await stage.real.read(...args);
      mostBytes = Math.max(mostBytes, FORMAT.sizeOf(batches.flatMap(({ data }) => data)));
      return batches;
    };
    stage.start();
    await stage.copy('small');
    for (let i = 0; i < 300; i++) stage.east.produce(['anna'], `${i}`, MB);
    await stage.pass(1_000);
    expect([stage.west.values().length, mostBytes]).toEqual([301, 8 * MB]);
  });

  it('in memory ends with a segment that is pruned, so the other segments read ahead as before', async () => {
    const stage = newStage();
    stage.faults.store = never;
    const loop = stage.start({ maxBytesInFlight: MB });
    const fill = async (keys: readonly string[]) => {
      for (let i = 0; i < 200; i++) stage.east.produce(keys, `${i}`, 10_000);
      await stage.pass(1_000);
    };
    await fill(['anna']);
    stage.east.reshape(HALVES);
    stage.east.prune(0);
    await stage.pass(1_000);
    await fill(['anna']);
    expect(loop.status().segments[0]?.unconfirmedBytes).toBeGreaterThan(0.7 * MB);
  });

  it('in memory stays within twice maxBytesInFlight through a backlog and an outage', async () => {
    const stage = newStage([0x2000, 0x4000, 0x6000, 0x8000, 0xa000, 0xc000, 0xe000]);
    let readBytes = 0;
    stage.faults.read = async (...args) => {
      const batches = await stage.real.read(...args);
      for (const { data } of batches) readBytes += FORMAT.sizeOf(data);
      return batches;
    };
    stage.faults.store = () => Promise.reject(new Error('down'));
    const loop = stage.start({ maxBytesInFlight: MB });
    const heldBytes = () => loop.status().segments.reduce((sum, one) => sum + one.unconfirmedBytes, 0);
    for (let second = 0; second < 100; second++) {
      stage.east.produce(numbers(64), `${second}`, 2_000);
      await stage.pass(1_000);
    }
    const readBefore = readBytes;
    expect(heldBytes()).toBeLessThanOrEqual(2 * MB);
    await stage.pass(5_000);
    expect(readBytes, 'a full segment reads nothing').toBe(readBefore);
    delete stage.faults.store;
    await stage.pass(6_000);
    expect([stage.west.messages().length, heldBytes()]).toEqual([6_400, 0]);
  });
});
