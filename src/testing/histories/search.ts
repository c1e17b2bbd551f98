/** What `testHost` and `testBroker` share: they run one random history for each seed, and shrink the first failure. */
import { IsthmusError, messageOf } from '../../modules/errors.js';
import { BrokenInvariant } from './broken-invariant.js';
import { seedsOf } from './seeds.js';
import { leaveOutSteps } from './shrink.js';

/** Shrinking ends after this time, so that the failure is reported before the runner's time limit. */
const SHRINK_MS = 45_000;

/** A run in a hurry can break these invariants only because it gives up too early. */
const NEED_PATIENCE: readonly string[] = ['loss', 'progress', 'convergence', 'error'];

interface WithSteps {
  readonly steps: readonly unknown[];
}

export interface Failure<History> {
  readonly history: History;
  readonly error: unknown;
}

/** The shortest failing history so far, and the ways to replace it. */
export interface Shrinking<History> {
  best(): History;
  /** Takes the change if the history still breaks the same invariant. */
  accepts(change: Partial<History>): Promise<boolean>;
  leaveOutSteps(): Promise<void>;
}

export interface Search<History> {
  /** The name of the suite's function. */
  readonly suite: string;
  historyOf(seed: number): Promise<History> | History;
  /** Runs a history on new clusters. In a hurry, it gives up a wait early. */
  failureOf(history: History, isInHurry: boolean): Promise<Failure<History> | undefined>;
  /** Simplifies a history whose needless steps are gone. */
  simplify(shrinking: Shrinking<History>): Promise<void>;
  describe(history: History): readonly string[];
}

/** The seeds of the option `seeds`. Throws `invalidArgument`. */
export function checkedSeeds(seeds: number | readonly number[]): readonly number[] {
  const list = seedsOf({ seeds });
  if (list.length === 0) throw new IsthmusError('invalidArgument', 'seeds is []: must list at least one seed');
  return list;
}

/** Rejects with the first failure, its shrunk history and its seed. */
export async function searchHistories<History extends WithSteps>(
  search: Search<History>,
  seeds: readonly number[],
): Promise<void> {
  for (const seed of seeds) {
    const failure = await search.failureOf(await search.historyOf(seed), false);
    if (failure === undefined) continue;
    if (isInvalidSetup(failure.error)) throw failure.error;
    const { history, error } = await shrunk(search, failure);
    const again = `To run it again, give ${search.suite} the option { seeds: [${seed}] }.`;
    throw new Error([messageOf(error), ...search.describe(history), again].join('\n'), { cause: error });
  }
}

export function isInvalidSetup(error: unknown): boolean {
  return error instanceof IsthmusError && error.code === 'invalidArgument';
}

function invariantOf(error: unknown): string {
  return error instanceof BrokenInvariant ? error.message.replace(/:.*/s, '') : 'error';
}

/** Looks for a shorter history that breaks the same invariant. It tries each in a hurry, and confirms the last one without. */
async function shrunk<History extends WithSteps>(
  search: Search<History>,
  failure: Failure<History>,
): Promise<Failure<History>> {
  const endMs = performance.now() + SHRINK_MS;
  const invariant = invariantOf(failure.error);
  let best = failure;
  const accepts = async (change: Partial<History> | WithSteps) => {
    if (performance.now() > endMs) return false;
    const found = await search.failureOf({ ...best.history, ...change }, true);
    if (found === undefined || invariantOf(found.error) !== invariant) return false;
    best = found;
    return true;
  };
  const leaveOut = () => leaveOutSteps(best.history.steps, (steps) => accepts({ steps }));
  await leaveOut();
  await search.simplify({ best: () => best.history, accepts, leaveOutSteps: leaveOut });
  if (!NEED_PATIENCE.includes(invariant)) return best;
  return (await search.failureOf(best.history, false)) ?? failure;
}
