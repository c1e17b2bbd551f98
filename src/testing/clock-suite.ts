/** Acceptance suites for `Clock` and `Random`. Pass `it` or `test`, and a `setup`. Failures name the broken rule. */
import type { Clock, Random } from '../supervisor/ports/index.js';
import { check, type RegisterTest, rejects, type SuiteSetup, testsOf, watched } from './suite/index.js';

/** What `testClock` needs for one test. */
export interface ClockSetup extends SuiteSetup {
  readonly clock: Clock;
  /** Lets `ms` milliseconds pass on a clock that a test controls; omit it if time passes by itself. */
  pass?(ms: number): Promise<void> | void;
}

/** Creates a clock for one test. */
export type ClockFactory = () => Promise<ClockSetup> | ClockSetup;

const SHORT_MS = 20;
const FOR_EVER_MS = 600_000;

/** Registers the tests of `Clock`. */
export function testClock(setup: ClockFactory, test: RegisterTest): void {
  const it = testsOf('Clock', setup, test);

  it('a sleep takes the requested time, and the clock never goes back', async ({ clock, pass, eventually }) => {
    const begunMs = clock.now();
    check(Number.isFinite(begunMs), `the time is ${begunMs}`);
    let lastMs = begunMs;
    const sleeping = watched(clock.sleep(SHORT_MS, new AbortController().signal));
    for (let passed = 0; pass !== undefined && passed < SHORT_MS; passed++) await pass(1);
    const isAwake = () => {
      const nowMs = clock.now();
      check(nowMs >= lastMs, `the clock went back from ${lastMs} to ${nowMs}`);
      lastMs = nowMs;
      return sleeping.isSettled();
    };
    await eventually(isAwake, 'a sleep does not end');
    await sleeping.promise;
    // Accept a timer that fires up to one millisecond early, because the clock reports only whole milliseconds.
    check(clock.now() - begunMs >= SHORT_MS - 1, `a sleep of ${SHORT_MS} ms took ${clock.now() - begunMs} ms`);
  });

  it('a sleep rejects when its signal aborts, and immediately if it was aborted before', async (made) => {
    const { clock, eventually } = made;
    for (const isEarly of [false, true]) {
      const stop = new AbortController();
      if (isEarly) stop.abort();
      const sleeping = watched(rejects(clock.sleep(FOR_EVER_MS, stop.signal)));
      stop.abort();
      const when = isEarly ? 'has aborted already' : 'aborts';
      await eventually(sleeping.isSettled, `a sleep does not end although its signal ${when}`);
      check(await sleeping.promise, `a sleep resolves instead of rejecting when its signal ${when}`);
    }
  });

  it('aborting one sleep does not end another', async ({ clock, pass, eventually }) => {
    const stop = new AbortController();
    const begunMs = clock.now();
    const ended = rejects(clock.sleep(SHORT_MS, stop.signal));
    const other = watched(clock.sleep(SHORT_MS, new AbortController().signal));
    stop.abort();
    await ended;
    // If the abort takes long, the other sleep may be over first.
    const isOver = clock.now() - begunMs >= SHORT_MS - 1;
    check(isOver || !other.isSettled(), 'a sleep ends with the signal of another sleep');
    await pass?.(SHORT_MS);
    await eventually(other.isSettled, 'a sleep never ends after another one was aborted');
    await other.promise;
  });
}

/** Creates a random source for one test. */
export type RandomFactory = () => Random;

/** Registers the test of `Random`. */
export function testRandom(setup: RandomFactory, test: RegisterTest): void {
  test('Random: all numbers are in [0, 1) and spread over that range', async () => {
    const random = setup();
    const numbers = Array.from({ length: 1_000 }, () => random.next());
    const wrong = numbers.find((number) => !(number >= 0 && number < 1));
    check(wrong === undefined, `${wrong} is not in [0, 1)`);
    // With 1,000 uniform samples, the probability that a given tenth of [0, 1) stays empty is only about 10^-45.
    const tenths = new Set(numbers.map((number) => Math.floor(number * 10)));
    check(tenths.size === 10, `1,000 numbers lie in ${tenths.size} tenths of [0, 1)`);
  });
}
