/** Helpers of the acceptance suites: a fresh adapter for each test, waits, and failures that name the broken rule. */
import { type Lack, lackOfHook, uncheckedOf } from './unchecked.js';

export { lackOfHook, printUnchecked } from './unchecked.js';

/**
 * Registers one test, like `test` of vitest, jest and node. A test that does not apply to your adapter is reported as skipped,
 * with the reason, if the runner passes an object with a method `skip`, as vitest and node do. Otherwise the reason is printed.
 * After its last test, a suite prints one line that names what it could not check because your setup lacks a hook.
 */
export type RegisterTest = (name: string, test: (...context: readonly unknown[]) => Promise<void>) => void;

/** What the setup of every acceptance suite may have. */
export interface SuiteSetup {
  /** Closes the adapter after the test. */
  readonly teardown?: () => Promise<void> | void;
  /** How long the suite waits for an asynchronous effect of the adapter, in milliseconds. Default 2,000. */
  readonly patienceMs?: number;
}

/** A setup whose hook `split` may be missing, as for a host with fixed partitions. Tests that need a split are then skipped. */
export type WithOptionalSplit<Setup> = Omit<Setup, 'split'> & {
  readonly split?: ((segmentId: number) => Promise<void> | void) | undefined;
};

/** Waits until a condition holds. If that takes too long, throws an error that names the broken rule. */
export type Eventually = (condition: () => boolean | Promise<boolean>, rule: string) => Promise<void>;

/** Throws an error that names the broken rule, unless the condition holds. */
export function check(condition: boolean, rule: string): asserts condition {
  if (!condition) throw new Error(rule);
}

/** Compares two values. If they differ, throws an error that names the broken rule and shows both. */
export function checkEqual(found: unknown, expected: unknown, rule: string): void {
  const [actual, wanted] = [textOfValue(found), textOfValue(expected)];
  if (actual === wanted) return;
  throw Object.assign(new Error(`${rule}: expected ${wanted}, found ${actual}`), { actual, expected: wanted });
}

class Skipped extends Error {
  constructor(
    reason: string,
    readonly lack?: Lack,
  ) {
    super(reason);
  }
}

/** Ends a test that does not apply to the adapter. */
export function skip(reason: string): never {
  throw new Skipped(reason);
}

/**
 * Returns an optional hook of an acceptance suite's setup. If the hook is missing, skips the rest of the test, and the suite's last
 * line names `duty` as unchecked. The common hooks have a default for it; otherwise it is the title of the test.
 */
export function needed<Hook>(hook: Hook | undefined, name: string, duty?: string): Hook {
  if (hook !== undefined && hook !== null) return hook;
  throw new Skipped(`the setup has no \`${name}\`, so the rest of this rule is not tested`, lackOfHook(name, duty));
}

/** Returns the id of a second active segment. On a host with one log for each topic, skips the rest of the test. */
export function secondSegment(segmentId: number | undefined): number {
  if (segmentId !== undefined) return segmentId;
  const lack = { what: 'two active segments', duty: 'rules for several segments' };
  throw new Skipped('the topic has only one active segment, so the rest of this rule is not tested', lack);
}

/** The body of a test. If it resolves with `again`, it runs once more with a fresh adapter and the next round number. */
export type Work<Made> = (made: Made, round: number) => Promise<void> | Promise<'again' | undefined>;

/**
 * Returns a function that registers one test of a port. Each test gets a fresh adapter, which is closed afterwards, and a function
 * that waits for a condition.
 */
export function testsOf<Setup extends SuiteSetup>(
  port: string,
  setup: () => Promise<Setup> | Setup,
  test: RegisterTest,
): (title: string, work: Work<Setup & { readonly eventually: Eventually }>) => void {
  const unchecked = uncheckedOf(port, setup);
  return (title, work) => {
    const ended = unchecked.add(title);
    test(`${port}: ${title}`, async (...[context]) => {
      let skipped: Skipped | undefined;
      try {
        for (let round = 0, isDone = false; !isDone; round++) {
          const made = await setup();
          try {
            const eventually = eventuallyWithin(made.patienceMs ?? 2_000);
            isDone = (await work({ ...made, eventually }, round)) !== 'again';
          } finally {
            await made.teardown?.();
          }
        }
      } catch (error) {
        if (!(error instanceof Skipped)) throw error;
        skipped = error;
      } finally {
        ended(skipped?.lack);
      }
      if (skipped === undefined) return;
      const runner = context as { skip?: (reason: string) => void } | undefined;
      if (typeof runner?.skip === 'function') runner.skip(skipped.message);
      else console.warn(`skipped: ${skipped.message}`);
    });
  };
}

/** Checks the condition in a few consecutive turns of the event loop, then every 10 ms. */
function eventuallyWithin(patienceMs: number): Eventually {
  return async (condition, rule) => {
    for (let tries = 0; !(await condition()); tries++) {
      check(tries < 20 + patienceMs / 10, rule);
      await pause(tries < 20 ? 0 : 10);
    }
  };
}

/** Waits `ms` milliseconds. Tests use it to show that something does not happen in this time. */
export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

export interface Watched<T> {
  readonly promise: Promise<T>;
  readonly isSettled: () => boolean;
}

export function watched<T>(promise: Promise<T>): Watched<T> {
  let settled = false;
  const done = () => {
    settled = true;
  };
  promise.then(done, done);
  return { promise, isSettled: () => settled };
}

export async function rejects(promise: Promise<unknown>): Promise<boolean> {
  try {
    await promise;
    return false;
  } catch {
    return true;
  }
}

/**
 * Changes a layout while watching it. Checks that the watch yields the current layout and every later one until its signal
 * aborts. Returns all layouts that it has yielded. Without `change`, only the start and the end of the watch are checked.
 */
export async function checkLayouts<T extends { readonly epoch: number }>(
  layouts: (signal: AbortSignal) => AsyncIterable<T>,
  change: (() => Promise<void> | void) | undefined,
  eventually: Eventually,
): Promise<readonly [T, ...T[]]> {
  const stop = new AbortController();
  const seen: T[] = [];
  const following = watched(follow(layouts(stop.signal), seen));
  try {
    const told = () => following.isSettled() || seen.length > 0;
    await eventually(told, 'the watch does not start with the current layout');
    const first = seen[0]?.epoch ?? -1;
    await change?.();
    const toldMore = () => following.isSettled() || (seen.at(-1)?.epoch ?? -1) > first;
    if (change !== undefined) await eventually(toldMore, 'the watch does not yield a changed layout');
    if (following.isSettled()) await following.promise;
    check(!following.isSettled(), 'the watch ends before its signal aborts');
  } finally {
    stop.abort();
  }
  await eventually(following.isSettled, 'the watch does not end when its signal aborts');
  check(ascends(seen), `the watch repeats or reorders epochs: ${seen.map(({ epoch }) => epoch)}`);
  return seen as [T, ...T[]];
}

/** Returns the current layout, the first one that a watch yields. */
export async function currentLayout<T>(layouts: (signal: AbortSignal) => AsyncIterable<T>): Promise<T> {
  const stop = new AbortController();
  try {
    for await (const layout of layouts(stop.signal)) return layout;
  } finally {
    stop.abort();
  }
  throw new Error('the watch does not start with the current layout');
}

async function follow<T>(sequence: AsyncIterable<T>, seen: T[]): Promise<void> {
  for await (const value of sequence) seen.push(value);
}

function ascends(layouts: readonly { readonly epoch: number }[]): boolean {
  return layouts.every(({ epoch }, i) => i === 0 || epoch > (layouts[i - 1]?.epoch ?? -1));
}

/** True if both values have the same properties in any order. Undefined properties count as missing. */
export function sameValue(a: unknown, b: unknown): boolean {
  return textOfValue(a) === textOfValue(b);
}

/** A value as JSON with sorted properties. */
export function textOfValue(value: unknown): string {
  return JSON.stringify(value, (_, member: unknown) => {
    if (typeof member === 'bigint') return String(member);
    if (typeof member !== 'object' || member === null || Array.isArray(member)) return member;
    return Object.fromEntries(Object.entries(member).sort(([x], [y]) => (x < y ? -1 : 1)));
  });
}
