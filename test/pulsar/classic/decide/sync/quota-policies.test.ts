import { describe, expect, it } from 'vitest';
import { fullUnknownQuota, withQuotas } from '../../../../../src/pulsar/classic/decide/index.js';

const backlog = (bytes: number, ageMs: number, quota = { bytes: 100, ageMs: 100 }) => ({
  ...{ partition: 'orders', subscription: 'billing', entries: 1 },
  ...{ bytes, ageMs, quota },
});

describe('withQuotas', () => {
  it.each([
    ['yes', { bytes: 100, ageMs: 0 }],
    ['unknown', { bytes: 0, ageMs: 100 }],
    ['no', { bytes: 0, ageMs: 0 }],
  ] as const)('keeps only the limits whose policy blocks: %s', (blocks, quota) => {
    expect(withQuotas(backlog(1, 1), { sizeBlocks: 'yes', ageBlocks: 'unknown' }, blocks).quota).toEqual(quota);
  });
});

describe('fullUnknownQuota', () => {
  it.each([
    [99, 99, 'unknown', 'unknown', undefined],
    [100, 99, 'unknown', 'unknown', 'sizeBlocks'],
    [99, 100, 'unknown', 'unknown', 'ageBlocks'],
    [100, 100, 'unknown', 'unknown', 'sizeBlocks'],
    [100, 100, 'yes', 'unknown', undefined],
    [100, 100, 'no', 'unknown', 'ageBlocks'],
    [99, 100, 'unknown', 'no', undefined],
  ] as const)(
    'at %i of 100 bytes and %i of 100 ms, with the policies %s and %s, it is %s',
    (bytes, ageMs, sizeBlocks, ageBlocks, quota) => {
      expect(fullUnknownQuota(backlog(bytes, ageMs), { sizeBlocks, ageBlocks })).toBe(quota);
    },
  );

  it('a quota without a limit is never full', () => {
    const unlimited = backlog(100, 100, { bytes: 0, ageMs: 0 });
    expect(fullUnknownQuota(unlimited, { sizeBlocks: 'unknown', ageBlocks: 'unknown' })).toBeUndefined();
  });
});
