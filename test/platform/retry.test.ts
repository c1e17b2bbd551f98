import { expect, it } from 'vitest';
import { type RetryOptions, type RetryPolicy, retry } from '../../src/platform/index.js';

/** Plays outcomes on a clock that jumps: a number is the duration of a call that rejects, and a text is a result. */
async function play(outcomes: (number | string)[], policy: RetryPolicy, options: RetryOptions<string> = {}) {
  let nowMs = 0;
  const delays: number[] = [];
  const sleep = async (ms: number) => {
    delays.push(ms);
    nowMs += ms;
  };
  const call = async () => {
    const outcome = outcomes.shift() ?? 'too many calls';
    if (typeof outcome === 'string') return outcome;
    nowMs += outcome;
    throw new Error('down');
  };
  const timing = { clock: { now: () => nowMs, sleep }, random: { next: () => 0 } };
  return { outcome: await retry(call, policy, { ...timing, ...options }).catch(String), delays };
}

const POLICY = { initialMs: 100, maxMs: 300 };
const isFailure = (result: string) => result === 'busy';

it.each<[string, Parameters<typeof play>, string, number[]]>([
  ['the delays grow up to their limit', [[0, 0, 0, 0, 'ok'], POLICY], 'ok', [100, 200, 300, 300]],
  ['jitter shortens them', [[0, 0, 'ok'], POLICY, { random: { next: () => 0.5 } }], 'ok', [75, 150]],
  ['they start again after a call that worked for long', [[0, 0, 301, 'ok'], POLICY], 'ok', [100, 200, 100]],
  ['the last error is given when the time is over', [[0, 0, 0], { ...POLICY, forMs: 250 }], 'Error: down', [100, 200]],
  ['so is the last result', [['busy', 'busy'], { ...POLICY, forMs: 100 }, { isFailure }], 'busy', [100]],
  [
    'a call that returns its failures is not repeated if it rejects',
    [['busy', 0], POLICY, { isFailure }],
    'Error: down',
    [100],
  ],
  ['an aborted signal ends it', [[0], POLICY, { signal: AbortSignal.abort('stopped') }], 'stopped', []],
])('retry: %s', async (_, given, outcome, delays) => {
  expect(await play(...given)).toEqual({ outcome, delays });
});
