import { describe, expect, it } from 'vitest';
import { callsForStart, callsForWrite } from './store-calls.js';

describe('a cluster with 10 peers', { timeout: 300_000 }, () => {
  it('makes at most 12 calls for each peer until a write is deletable', async () => {
    expect(await callsForWrite(10, {})).toBeLessThanOrEqual(12);
  });

  it('makes at most 15 calls for each peer at the first start of a topic', async () => {
    expect(await callsForStart(10)).toBeLessThanOrEqual(15);
  });
});
