import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { RateLimit, type RateLimitEffect, type RateLimitSettings } from '../../../src/modules/rate-limit/index.js';

class Bench {
  nowMs = 0;
  wakeAtMs: number | undefined;
  readonly granted: { readonly key: string; readonly atMs: number }[] = [];
  readonly limit: RateLimit;
  onGranted: (key: string) => void = (key) => this.release(key);

  constructor(settings: RateLimitSettings) {
    this.limit = new RateLimit(settings, 0);
  }

  acquire(key: string, bytes: number, messages = 1): void {
    this.take(this.limit.acquire(key, { bytes, messages }, this.nowMs));
  }

  release(key: string): void {
    this.take(this.limit.release(key, this.nowMs));
  }

  until(untilMs: number): void {
    while (this.wakeAtMs !== undefined && this.wakeAtMs <= untilMs) {
      expect(this.wakeAtMs).toBeGreaterThan(this.nowMs);
      this.nowMs = this.wakeAtMs;
      this.wakeAtMs = undefined;
      this.take(this.limit.tick(this.nowMs));
    }
    this.nowMs = untilMs;
  }

  take(effects: readonly RateLimitEffect[]): void {
    for (const effect of effects) {
      if (effect.type === 'wake') this.wakeAtMs = effect.atMs;
      else {
        this.granted.push({ key: String(effect.key), atMs: this.nowMs });
        this.onGranted(String(effect.key));
      }
    }
  }

  get told(): string[] {
    return this.granted.map(({ key, atMs }) => `${key}@${atMs}`);
  }
}

describe('RateLimit', () => {
  it.each<[string, RateLimitSettings]>([
    ['bytesPerSecond is 0', { bytesPerSecond: 0 }],
    ['messagesPerSecond is NaN', { messagesPerSecond: Number.NaN }],
    ['slots is 0.5', { slots: 0.5 }],
  ])('a rate limit that could block forever is refused, and the old limits stay: %s', (text, settings) => {
    expect(() => new RateLimit(settings, 0)).toThrow(text);
    const bench = new Bench({ slots: 1 });
    expect(() => bench.limit.configure(settings, 0)).toThrow(text);
    bench.onGranted = () => undefined;
    for (const key of ['a', 'b']) bench.acquire(key, 1);
    expect(bench.told).toEqual(['a@0']);
  });

  it('without rate limits, every operation starts immediately', () => {
    const bench = new Bench({});
    for (const key of ['a', 'b', 'c']) bench.acquire(key, 1e12, 1e9);
    expect(bench.told).toEqual(['a@0', 'b@0', 'c@0']);
    expect(bench.limit.share).toEqual({ bytes: Number.POSITIVE_INFINITY, messages: Number.POSITIVE_INFINITY });
  });

  it('the rate limiter grants a request that exceeds its bytes per second, and delays the next request proportionally (B52, larger than the budget)', () => {
    const bench = new Bench({ bytesPerSecond: 1_000 });
    bench.acquire('huge', 5_000);
    bench.acquire('empty', 0);
    bench.until(10_000);
    expect(bench.told).toEqual(['huge@0', 'empty@5000']);
  });

  it('the rates of bytes and of messages are limited independently, and an operation waits for both', () => {
    const bench = new Bench({ bytesPerSecond: 1_000, messagesPerSecond: 10 });
    bench.acquire('many messages', 1, 20);
    bench.acquire('many bytes', 3_000, 1);
    bench.acquire('last', 1, 1);
    bench.until(10_000);
    expect(bench.told).toEqual(['many messages@0', 'many bytes@2000', 'last@4900']);
  });

  it('the rate limiter keeps a concurrency slot occupied until its holder releases it, and throws if the same requester asks twice', () => {
    const bench = new Bench({ slots: 1 });
    bench.onGranted = () => undefined;
    for (const key of ['a', 'b', 'c']) bench.acquire(key, 1);
    for (const key of ['a', 'b']) expect(() => bench.acquire(key, 1)).toThrow(`"${key}"`);
    bench.release('b');
    bench.release('a');
    bench.release('a');
    expect(bench.told).toEqual(['a@0', 'c@0']);
    expect(bench.limit.report(0)).toMatchObject({ holding: 1, waiting: 0 });
  });

  it('a new rate limit applies immediately, also to an operation that already waits', () => {
    const bench = new Bench({ bytesPerSecond: 1 });
    bench.acquire('a', 1_000);
    bench.acquire('b', 1);
    bench.until(500_000);
    bench.take(bench.limit.configure({ bytesPerSecond: 1_000 }, bench.nowMs));
    bench.until(600_000);
    expect(bench.told).toEqual(['a@0', 'b@500500']);
  });

  it('the reported use of a rate limit is 0 without operations, and approaches 1 under full load', () => {
    const bench = new Bench({ bytesPerSecond: 1_000, slots: 2 });
    expect(bench.limit.report(0)).toMatchObject({ utilisation: 0, slotUtilisation: 0 });
    bench.onGranted = () => undefined;
    bench.acquire('a', 1e6);
    bench.until(600_000);
    const { utilisation, slotUtilisation } = bench.limit.report(600_000);
    expect(utilisation).toBeCloseTo(1, 2);
    expect(slotUtilisation).toBeCloseTo(0.5, 2);
    bench.release('a');
    expect(bench.limit.report(9e6).slotUtilisation).toBeCloseTo(0, 2);
  });

  it('busy segments that share a rate limit are served equally often, and together stay within the limit (B53, starved requests)', async () => {
    const arbSizes = fc.array(fc.integer({ min: 0, max: 3_000 }), { minLength: 2, maxLength: 20 });
    await fc.assert(
      fc.property(arbSizes, fc.integer({ min: 0, max: 2_000 }), (sizes, idleMs) => {
        const bench = new Bench({ bytesPerSecond: 1_000 });
        bench.until(idleMs);
        const again: string[] = [];
        bench.onGranted = (key) => again.push(key);
        for (const [key, bytes] of sizes.entries()) bench.acquire(String(key), bytes);
        while (bench.granted.length < 100) {
          for (const key of again.splice(0)) {
            bench.release(key);
            bench.acquire(key, sizes[Number(key)] ?? 0);
          }
          if (again.length === 0) bench.until(bench.wakeAtMs ?? bench.nowMs);
        }
        const counts = sizes.map((_, key) => bench.granted.filter((one) => one.key === String(key)).length);
        expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1);
        const bytes = bench.granted.reduce((sum, { key }) => sum + (sizes[Number(key)] ?? 0), 0);
        expect(bytes).toBeLessThanOrEqual(bench.nowMs - idleMs + Math.max(...sizes) + 100);
      }),
    );
  });
});
