import { expect, it } from 'vitest';
import { RoundTrip } from '../../../../src/replication/send-queue/loop/round-trip.js';

it.each([
  { elapsedMs: 30, isLeast: false, ageMs: 0, estimateMs: 30 },
  { elapsedMs: 80, isLeast: true, ageMs: 9_900, estimateMs: 50 },
  { elapsedMs: 80, isLeast: true, ageMs: 10_000, estimateMs: 80 },
  { elapsedMs: 80, isLeast: false, ageMs: 60_000, estimateMs: 50 },
])(
  'a response after $elapsedMs ms (smallest request: $isLeast) turns an estimate of 50 ms that is $ageMs ms old into $estimateMs ms',
  ({ elapsedMs, isLeast, ageMs, estimateMs }) => {
    const roundTrip = new RoundTrip();
    roundTrip.take(50, true, 1_000);
    roundTrip.take(elapsedMs, isLeast, 1_000 + ageMs);
    expect(roundTrip.ms).toBe(estimateMs);
  },
);
