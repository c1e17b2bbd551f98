/** Interrupts a call of an adapter before each of its statements in turn: with a failure, or with a call of another process. */
import { check, needed, pause, skip, type Work } from './suite/index.js';

/** The optional hook with which a suite interrupts a call of your adapter before each of its statements. */
export interface StepSetup {
  /**
   * Makes the adapter call `step` before each statement that it sends to its database, including the commit. If `step` throws, the
   * statement must fail with that error. If it returns a promise, the statement must wait for it; a synchronous database ignores
   * the promise. With this hook, the suites fail and delay each statement of a call in turn.
   */
  readonly intercept?: (step: () => Promise<void> | undefined) => void;
}

/** The optional hook with which `testHost` and `testBroker` take a cluster back to an earlier state. */
export interface BackUpSetup {
  /**
   * Copies all that the cluster stores, including the subscription of `consume`. The returned function puts the copy back.
   * `testHost` calls it between `close` and `open`. `testBroker` also calls it
   * under a running broker, as in a failover to a replica that lags.
   */
  readonly backUp?: () => Promise<() => Promise<void> | void> | (() => Promise<void> | void);
}

/** The hooks that report steps. Those of `interceptCommit` are the commits that have taken effect. */
interface StepHooks extends StepSetup {
  readonly interceptCommit?: StepSetup['intercept'] | undefined;
}

const MAX_STEPS = 200;
/**
 * How long a delayed statement waits for the rival, in milliseconds: `factor` times as long as the rival needs alone. A rival that
 * takes longer is waiting for a lock.
 */
const RIVAL = { factor: 3, leastMs: 100, mostMs: 3_000 };

/** Runs a call whose statement fails. Returns undefined if the call has rejected. */
export type Failing = <Result>(call: () => Promise<Result>) => Promise<{ readonly result: Result } | undefined>;

/** Returns a test that runs once for each statement of a call, and then once more without a failure. */
export function failEachStep<Made extends StepHooks>(
  test: (made: Made, failing: Failing) => Promise<void>,
  hook: keyof StepHooks = 'intercept',
): Work<Made> {
  return eachStep((made, interrupted) => test(made, failingWith(interrupted)), { hook });
}

/**
 * Returns a test for a call that may have thousands of statements. It first runs without a failure, to count them. Then the
 * statement in the middle fails, and each of the last two.
 */
export function failLateSteps<Made extends StepSetup>(
  test: (made: Made, failing: Failing) => Promise<void>,
): Work<Made> {
  let left: number[] = [];
  return async (made, round): Promise<'again' | undefined> => {
    const index = round === 0 ? undefined : left.shift();
    const steps = await interruptAt(index, needed(made.intercept, 'intercept'), (interrupted) =>
      test(made, failingWith(interrupted)),
    );
    if (round === 0) left = [...new Set([Math.floor(steps / 2), steps - 2, steps - 1])].filter((step) => step >= 0);
    return left.length > 0 ? 'again' : undefined;
  };
}

function failingWith(interrupted: Interrupted): Failing {
  const fail = (): never => {
    throw new Error('the suite has made this statement fail');
  };
  return (call) => interrupted(call, fail).then((result) => ({ result }), noResult);
}

/** Runs a call, and starts the rival in the middle of it. Returns both results. */
export type Racing = <A, B>(call: () => Promise<A>, rival: () => Promise<B>) => Promise<readonly [A, B]>;

/**
 * Returns a test that first runs with the rival after the call, to measure it, and then once for each statement of the call. The
 * test is skipped, with the reason, if no race can take place. With `ifUnseen`, that includes a call whose statements
 * `intercept` does not report.
 */
export function raceEachStep<Made extends StepSetup>(
  test: (made: Made, racing: Racing) => Promise<void>,
  ifUnseen?: string,
): Work<Made> {
  let aloneMs = 0;
  let hasWaited = false;
  const measuring: Racing = async (call, rival) => {
    const first = await call();
    const startMs = performance.now();
    const second = await rival();
    aloneMs = performance.now() - startMs;
    return [first, second];
  };
  const race = eachStep<Made>(
    (made, interrupted) =>
      test(made, async (call, rival) => {
        let started: ReturnType<typeof rival> | undefined;
        const start = () => {
          started ??= Promise.resolve().then(rival);
          return started;
        };
        let isOver = false;
        const wait = async () => {
          const waitMs = Math.min(RIVAL.mostMs, Math.max(RIVAL.leastMs, RIVAL.factor * aloneMs));
          await Promise.race([start().then(noResult, noResult), pause(waitMs)]);
          hasWaited ||= !isOver;
        };
        const first = await interrupted(call, wait);
        isOver = true;
        return [first, await start()];
      }),
    { ifUnseen },
  );
  return async (made, round): Promise<'again' | undefined> => {
    if (round === 0) {
      needed(made.intercept, 'intercept');
      hasWaited = false;
      await test(made, measuring);
      return 'again';
    }
    if ((await race(made, round - 1)) === 'again') return 'again';
    if (aloneMs > RIVAL.mostMs)
      skip(`the other process needs ${Math.round(aloneMs)} ms for one call, so no race has run`);
    if (!hasWaited) skip('no statement has waited for `step`, so no race has run; a synchronous database cannot wait');
    return undefined;
  };
}

type Interrupted = <Result>(call: () => Promise<Result>, interrupt: () => Promise<void>) => Promise<Result>;

/** In round n, `interrupted` interrupts statement n. The rounds end with the first call that has fewer statements. */
function eachStep<Made extends StepHooks>(
  test: (made: Made, interrupted: Interrupted) => Promise<void>,
  { hook = 'intercept', ifUnseen }: { readonly hook?: keyof StepHooks; readonly ifUnseen?: string | undefined },
): Work<Made> {
  return async (made, round): Promise<'again' | undefined> => {
    check(round < MAX_STEPS, `one call has sent more than ${MAX_STEPS} statements`);
    const steps = await interruptAt(round, needed(made[hook], hook), (interrupted) => test(made, interrupted));
    if (steps === 0 && ifUnseen !== undefined) skip(ifUnseen);
    check(steps > 0, `the hook \`${hook}\` does not report the statements of a call`);
    return steps > round ? 'again' : undefined;
  };
}

/** Runs a test whose call is interrupted at the statement with this index. Returns the number of statements that were reported. */
async function interruptAt(
  index: number | undefined,
  intercept: NonNullable<StepSetup['intercept']>,
  test: (interrupted: Interrupted) => Promise<void>,
): Promise<number> {
  let onStep: (() => Promise<void> | undefined) | undefined;
  intercept(() => onStep?.());
  let steps = 0;
  await test(async (call, interrupt) => {
    onStep = () => (steps++ === index ? interrupt() : undefined);
    try {
      return await call();
    } finally {
      onStep = undefined;
    }
  });
  return steps;
}

const noResult = (): undefined => undefined;
