import * as fc from 'fast-check';
import type { CopyRequest } from 'isthmus/send-queue';
import { describe, expect, it } from 'vitest';
import { type Batch, FORMAT } from './cluster.js';
import { newStage, numbers } from './stage.js';

type Stage = ReturnType<typeof newStage>;

const MB = 2 ** 20;
const KEYS = numbers(200);

const bytesOf = ({ copies }: CopyRequest<Batch>) => copies.reduce((sum, { data }) => sum + FORMAT.sizeOf(data), 0);

function encrypted(): never {
  throw new Error('the batch is encrypted');
}

/** A link of 1 Mbit/s with a timeout of 10 s. A request that is too slow goes to `onTimeout`. */
function slowLink(stage: Stage, onTimeout?: (request: CopyRequest<Batch>) => void): void {
  stage.faults.store = async (request) => {
    const neededMs = Math.ceil(bytesOf(request) / 125);
    await stage.time.wait(Math.min(neededMs, 10_000));
    if (neededMs <= 10_000) return stage.real.store(request);
    onTimeout?.(request);
    throw new Error('timeout');
  };
}

function proxy(stage: Stage, maxBytes: number): void {
  stage.faults.store = (request) => {
    return bytesOf(request) > maxBytes ? Promise.reject(new Error('status 413')) : stage.real.store(request);
  };
}

function expectEachOnce(stage: Stage): void {
  for (const key of KEYS) expect(stage.west.values(key), key).toEqual(stage.east.values(key));
}

describe('a batch above the default limit', () => {
  it.each([
    ['throws', encrypted],
    ['returns no message', () => []],
  ])('is copied verbatim if it fits, and decode %s', async (_, decode) => {
    const stage = newStage();
    for (const [i, bytes] of [10, 3 * MB, 10].entries()) stage.east.produce(['anna', 'dan'], `${i}`, bytes);
    const loop = stage.start({ format: { ...FORMAT, decode } });
    await stage.pass(1_000);
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(3), []]);
    expect(loop.status()).toMatchObject({ isCaughtUp: true, verbatim: { copies: 3 } });
  });

  it('is divided without a failure if it can be opened', async () => {
    const stage = newStage();
    proxy(stage, 2.5 * MB);
    stage.east.produce(KEYS, '0', 20_000);
    stage.start();
    await stage.pass(1_000);
    expectEachOnce(stage);
    expect(stage.codes()).toEqual([]);
  });

  it('blocks if it cannot be opened, and the host has set the limit', async () => {
    const stage = newStage();
    stage.east.produce(['anna', 'dan'], '0', 2 * MB);
    const loop = stage.start({ format: { ...FORMAT, decode: encrypted }, maxRequestBytes: 2.5 * MB });
    await stage.pass(1_000);
    expect([stage.calls.includes('store'), loop.status().segments[0]?.blockedBy]).toEqual([false, 'batch']);
  });
});

describe('a batch that the link cannot carry', () => {
  const LINKS: [string, (stage: Stage) => void][] = [
    ['a slow link', slowLink],
    ['a proxy with a limit of 1 MiB', (stage) => proxy(stage, MB)],
    ['a proxy with a limit of 100 kB', (stage) => proxy(stage, 100_000)],
  ];

  it.each(LINKS)('is divided for %s, and later batches go verbatim', async (_, limit) => {
    const stage = newStage();
    limit(stage);
    stage.east.produce(KEYS, 'large', 10_000);
    for (const key of KEYS.slice(0, 50)) stage.east.produce([key], 'small');
    const loop = stage.start();
    await stage.pass(120_000);
    expectEachOnce(stage);
    expect(loop.status()).toMatchObject({ isCaughtUp: true, verbatim: { copies: 50 } });
  });

  it('is divided below a limit that the host has set', async () => {
    const stage = newStage();
    slowLink(stage);
    stage.east.produce(KEYS, 'large', 10_000);
    stage.start({ maxRequestBytes: 4 * MB });
    await stage.pass(120_000);
    expectEachOnce(stage);
  });

  it('uses most of a slow link in a backlog of such batches', async () => {
    const stage = newStage();
    slowLink(stage);
    for (const value of numbers(30)) stage.east.produce(KEYS, value, 10_000);
    stage.start();
    // The link needs 480 s for these batches.
    await stage.pass(800_000);
    expectEachOnce(stage);
  });

  it.each([0, 1, 2])('is stored once if its whole copy arrives late, after %i parts', async (partsBefore) => {
    const stage = newStage();
    const late: CopyRequest<Batch>[] = [];
    slowLink(stage, (request) => late.push(request));
    const send = stage.faults.store ?? stage.real.store;
    let parts = 0;
    stage.faults.store = async (request) => {
      const isPart = bytesOf(request) < 2_000_000;
      if (isPart && parts++ === partsBefore) for (const whole of late) await stage.real.store(whole);
      return send(request);
    };
    stage.east.produce(KEYS, '0', 10_000);
    stage.start();
    await stage.pass(120_000);
    expect(parts).toBeGreaterThan(partsBefore);
    expectEachOnce(stage);
  });

  it('is stored once and in order, while the limit changes, requests come late and the destination splits', async () => {
    const arbStep = fc.record({
      maxBytes: fc.constantFrom(0, 30_000, 100_000, 250_000, MB),
      late: fc.array(fc.nat(), { maxLength: 4 }),
      boundaries: fc.option(fc.subarray([0x4000, 0x8000]), { freq: 2 }),
      ms: fc.integer({ min: 100, max: 8_000 }),
    });
    const arbSteps = fc.array(arbStep, { minLength: 3, maxLength: 8 });
    const property = fc.asyncProperty(arbSteps, fc.constantFrom(1, 3), async (steps, maxRequestsInFlight) => {
      const stage = newStage();
      const failed: CopyRequest<Batch>[] = [];
      const loop = stage.start({ maxRequestsInFlight, pollMs: 1_000 });
      for (const [i, { maxBytes, late, boundaries, ms }] of steps.entries()) {
        stage.faults.store = async (request) => {
          if (bytesOf(request) <= maxBytes) return stage.real.store(request);
          failed.push(request);
          throw new Error('timeout');
        };
        stage.east.produce(KEYS.slice(0, 40), `${i}`, 10_000);
        loop.wake();
        await stage.pass(ms);
        for (const request of late.flatMap((pick) => failed[pick % failed.length] ?? []))
          await stage.real.store(request);
        if (boundaries !== null) stage.west.reshape(boundaries);
      }
      stage.faults = {};
      await stage.pass(6_000);
      expectEachOnce(stage);
      expect(stage.codes().filter((code) => code !== 'callFailed')).toEqual([]);
    });
    await fc.assert(property, { numRuns: process.env.ISTHMUS_CASES === 'all' ? 2_000 : 30 });
  }, 600_000);

  it('is named with its size if it cannot be opened, and goes verbatim once the link carries it', async () => {
    const stage = newStage();
    proxy(stage, MB);
    stage.east.produce(KEYS, '0', 10_000);
    const loop = stage.start({ format: { ...FORMAT, decode: encrypted } });
    await stage.pass(10_000);
    expect(loop.status().segments[0]?.failure).toMatch(/for 2000256 bytes .* cannot be opened.*: status 413/);
    stage.faults = {};
    await stage.pass(6_000);
    expectEachOnce(stage);
  });
});

describe('a batch that the destination keeps refusing', () => {
  it('is named, is sent ever more rarely, and passes within five minutes of a fix', async () => {
    const stage = newStage();
    stage.east.produce(['anna'], '0', 300_000);
    proxy(stage, 100_000);
    stage.start();
    await stage.pass(1_200_000);
    expect(await stage.count('store', () => stage.pass(900_000))).toBeLessThanOrEqual(4);
    expect(stage.reports.at(-1)).toMatchObject({ code: 'callFailed', upTo: expect.any(String) });
    delete stage.faults.store;
    await stage.pass(301_000);
    expect(stage.west.values()).toEqual(['0']);
  });
});

describe('an outage', () => {
  async function rebatchedAfter(failures: number, messageBytes: number, responseMs: number) {
    const stage = newStage();
    let left = failures;
    stage.faults.store = async (request) => {
      await stage.time.wait(responseMs);
      if (left-- > 0) throw new Error('the disk is full');
      return stage.real.store(request);
    };
    for (const value of numbers(40)) stage.east.produce(KEYS, value, messageBytes);
    const loop = stage.start();
    await stage.pass(400_000);
    expectEachOnce(stage);
    return 40 - loop.status().verbatim.copies;
  }

  it('of three requests divides no batch', async () => {
    expect(await rebatchedAfter(3, 2_000, 10)).toBe(0);
  });

  it('divides no small batch, however long it lasts', async () => {
    expect(await rebatchedAfter(40, 70, 10)).toBe(0);
  });

  it.each([5, 6, 8, 12, 30].flatMap((failures) => [10, 1_500].map((responseMs) => [failures, responseMs])))(
    'of %i requests divides at most three batches, with responses after %i ms',
    async (failures, responseMs) => {
      expect(await rebatchedAfter(failures, 2_000, responseMs)).toBeLessThanOrEqual(3);
    },
  );
});
