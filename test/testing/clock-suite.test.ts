/** All clocks and random sources of the package must pass their suites, and broken ones must fail them. */
import { systemClock } from 'isthmus';
import { seededRandom, testClock, testRandom } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../src/supervisor/ports/index.js';
import { HandClock } from '../support/hand-clock.js';
import { verdictOf } from '../support/verdict.js';

describe('system clock', () => testClock(() => ({ clock: systemClock }), it));
describe('default clock of the Pulsar adapter', () => testClock(() => ({ clock: systemClock }), it));
describe('manual clock', () => {
  testClock(() => {
    const clock = new HandClock();
    return { clock, pass: (ms) => clock.advance(ms) };
  }, it);
});

const never = () => new AbortController().signal;
const { now, sleep } = systemClock;

it.each<[string, Clock, RegExp]>([
  ['without a time', { now: () => Number.NaN, sleep }, /the time is NaN/],
  ['that goes backwards', { now: () => -now(), sleep }, /the clock went back from/],
  ['whose sleeps take no time', { now: () => 0, sleep: async () => undefined }, /a sleep of 20 ms took 0 ms/],
  ['whose sleeps never end', { now, sleep: (_, signal) => sleep(60_000, signal) }, /a sleep does not end/],
  ['whose sleeps ignore their signal', { now, sleep: (ms) => sleep(Math.min(ms, 400), never()) }, /its signal aborts/],
  [
    'whose sleeps ignore a signal that was aborted before',
    { now, sleep: (ms, signal) => sleep(Math.min(ms, 400), signal.aborted ? never() : signal) },
    /its signal has aborted already/,
  ],
  [
    'whose sleeps resolve when their signal aborts',
    { now, sleep: (ms, signal) => sleep(ms, signal).catch(() => undefined) },
    /a sleep resolves instead of rejecting when its signal aborts/,
  ],
  [
    'that loses all other sleeps when one is aborted',
    oneTimer('left'),
    /a sleep never ends after another one was aborted/,
  ],
  ['that ends all other sleeps when one is aborted', oneTimer('rung'), /a sleep ends with the signal of another sleep/],
])('the Clock suite rejects a clock %s', async (_, clock, rule) => {
  expect(await verdictOf((test) => testClock(() => ({ clock, patienceMs: 200 }), test))).toMatch(rule);
});

/** A faulty clock: aborting one `sleep` call makes all other pending calls hang or return early. */
function oneTimer(others: 'left' | 'rung'): Clock {
  const sleepers = new Set<() => void>();
  return {
    now,
    sleep: (ms, signal) =>
      new Promise((resolve, reject) => {
        sleepers.add(resolve);
        setTimeout(() => sleepers.has(resolve) && resolve(), Math.min(ms, 400));
        const abort = () => {
          reject(signal.reason);
          if (others === 'rung') for (const wake of sleepers) wake();
          sleepers.clear();
        };
        if (signal.aborted) abort();
        else signal.addEventListener('abort', abort, { once: true });
      }),
  };
}

describe('seeded random source', () => testRandom(() => ({ next: seededRandom(1) }), it));
describe('Math.random', () => testRandom(() => ({ next: Math.random }), it));

it.each<[string, () => number, RegExp]>([
  ['that returns 1', () => 1, /1 is not in \[0, 1\)/],
  ['that returns negative numbers', () => Math.random() - 0.5, /-0\.\d+ is not in \[0, 1\)/],
  ['that returns NaN', () => Number.NaN, /NaN is not in \[0, 1\)/],
  ['that always returns the same number', () => 0.5, /lie in 1 tenths/],
])('the Random suite rejects a random source %s', async (_, next, rule) => {
  expect(await verdictOf((test) => testRandom(() => ({ next }), test))).toMatch(rule);
});

it('a clock passes although an abort takes longer than another sleep', async () => {
  const sleep: typeof systemClock.sleep = (ms, signal) =>
    systemClock.sleep(ms, signal).catch(async (error: unknown) => {
      await systemClock.sleep(60, new AbortController().signal);
      throw error;
    });
  const clock = { now: () => systemClock.now(), sleep };
  expect(await verdictOf((test) => testClock(() => ({ clock }), test))).toBe('accepted');
});
