import { expect, it } from 'vitest';
import { judgeBoundedRead } from '../../../../src/pulsar/adapter/reading/bounded-read.js';

const entry = (entryId: number) => ({ ledgerId: 1n, entryId: BigInt(entryId) });

it.each([
  ['reached', 5, 0, false, 'ends'],
  ['reached', 4, 0, false, 'endsUnlessMoved'],
  ['reached', undefined, 6, true, 'endsUnlessMoved'],
  ['due', 4, 6, true, 'waits'],
  ['heldBack', 4, 5, true, 'waits'],
  ['heldBack', 4, 6, false, 'waits'],
  ['heldBack', 4, 6, true, 'endsEarly'],
] as const)(
  'a read through entry 5 that is %s at entry %s after %i polls, with an early end allowed: %s, %s',
  (state, at, polls, mayEndEarly, verdict) => {
    const read = { through: entry(5), at: at === undefined ? undefined : entry(at), state, polls, mayEndEarly };
    expect(judgeBoundedRead(read)).toBe(verdict);
  },
);
