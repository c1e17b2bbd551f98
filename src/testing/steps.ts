/** Interrupts a call of an adapter before each of its statements in turn: with a failure, or with a call of another process. */
import { check, needed, pause, type Work } from './suite/index.js';

export interface StepSetup {
  /**
   * Makes the adapter call `step` before each statement that it sends to its database, including the commit. If `step` throws, the
   * statement must fail with that error. If it returns a promise, the statement must wait for it; a synchronous database ignores
   * the promise. With this hook, the suites fail and delay each statement of a call in turn.
   */
  readonly intercept?: (step: () => Promise<void> | undefined) => void;
}

const MAX_STEPS = 200;
/** How long a delayed statement waits for the rival, in milliseconds. A rival that takes longer is waiting for a lock. */
const RIVAL_MS = 100;

/** Runs a call whose statement fails. Returns undefined if the call has rejected. */
export type Failing = <Result>(call: () => Promise<Result>) => Promise<{ readonly result: Result } | undefined>;

/** Returns a test that runs once for each statement of a call, and then once more without a failure. */
export function failEachStep<Made extends StepSetup>(
  test: (made: Made, failing: Failing) => Promise<void>,
): Work<Made> {
  const fail = () => {
    throw new Error('the suite has made this statement fail');
  };
  return eachStep((made, interrupted) =>
    test(made, (call) => interrupted(call, fail).then((result) => ({ result }), noResult)),
  );
}

/** Runs a call, and starts the rival in the middle of it. Returns both results. */
export type Racing = <A, B>(call: () => Promise<A>, rival: () => Promise<B>) => Promise<readonly [A, B]>;

/** Returns a test that runs once for each statement of a call, and then once more with the rival after the call. */
export function raceEachStep<Made extends StepSetup>(test: (made: Made, racing: Racing) => Promise<void>): Work<Made> {
  return eachStep((made, interrupted) =>
    test(made, async (call, rival) => {
      let started: ReturnType<typeof rival> | undefined;
      const start = () => {
        started ??= Promise.resolve().then(rival);
        return started;
      };
      const first = await interrupted(call, () => Promise.race([start().then(noResult, noResult), pause(RIVAL_MS)]));
      return [first, await start()];
    }),
  );
}

type Interrupted = <Result>(call: () => Promise<Result>, interrupt: () => Promise<void>) => Promise<Result>;

/** In round n, `interrupted` interrupts statement n. The rounds end with the first call that has fewer statements. */
function eachStep<Made extends StepSetup>(test: (made: Made, interrupted: Interrupted) => Promise<void>): Work<Made> {
  return async (made, round): Promise<'again' | undefined> => {
    check(round < MAX_STEPS, `one call has sent more than ${MAX_STEPS} statements`);
    let onStep: (() => Promise<void> | undefined) | undefined;
    needed(made.intercept, 'intercept')(() => onStep?.());
    let steps = 0;
    await test(made, async (call, interrupt) => {
      onStep = () => (steps++ === round ? interrupt() : undefined);
      try {
        return await call();
      } finally {
        onStep = undefined;
      }
    });
    check(steps > 0, 'the hook `intercept` does not report the statements of a call');
    return steps > round ? 'again' : undefined;
  };
}

const noResult = (): undefined => undefined;
