import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { TimedCache } from '../../../../src/pulsar/adapter/admin/index.js';

const [east, west] = [{}, {}];
let nowMs: number;
let requests: number;
const ask = async () => ++requests;

beforeEach(() => {
  [nowMs, requests] = [0, 0];
  vi.spyOn(systemClock, 'now').mockImplementation(() => nowMs);
});
afterEach(() => void vi.restoreAllMocks());

it.for([
  ['shares a young answer', 99, east, 'x', undefined, 1],
  ['asks again for an old answer', 100, east, 'x', undefined, 2],
  ['asks again if the caller needs a younger answer', 10, east, 'x', 10, 2],
  ['keeps no answer for longer because a caller allows it', 100, east, 'x', 500, 2],
  ['keeps the keys apart', 0, east, 'y', undefined, 2],
  ['keeps the clusters apart', 0, west, 'x', undefined, 2],
] as const)('a timed cache %s', async ([, atMs, cluster, key, maxAgeMs, expected]) => {
  const cache = new TimedCache<number>(100);
  void cache.get(east, 'x', ask);
  nowMs = atMs;
  expect(await cache.get(cluster, key, ask, maxAgeMs)).toBe(expected);
});

it('a timed cache asks again after a rejection, unless a later request has replaced the rejected one', async () => {
  const cache = new TimedCache<number>(100);
  const fail = () => cache.get(east, 'x', () => Promise.reject(new Error('down')), 0).catch(() => undefined);
  await fail();
  expect(await cache.get(east, 'x', ask)).toBe(1);
  await Promise.all([fail(), cache.get(east, 'x', ask, 0)]);
  expect(await cache.get(east, 'x', ask)).toBe(2);
});
