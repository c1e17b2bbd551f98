/**
 * Lets Stryker test a mutant with the stored vectors alone, for `npm run mutation -- modules`. Each mutant gets a fresh copy of one
 * bundle, and only the vectors that reach it. Starting a test runner for each would take hours.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';

/** No vector passes this many branches, so a mutant that does is in an endless loop. */
const MAX_STEPS = 200_000;

function createRunner() {
  const bundle = new Function('module', readFileSync('built/operations.cjs', 'utf8'));
  const vectors = readdirSync('test/vectors')
    .filter((file) => file.endsWith('.json'))
    .flatMap((file) => Object.entries(JSON.parse(readFileSync(`test/vectors/${file}`, 'utf8'))))
    .flatMap(([operation, cases]) => cases.map((vector) => ({ operation, ...vector })));
  let steps = 0;

  /** Returns a function that checks a vector, and the counts of the mutants that the code has reached. */
  function load(activeMutant) {
    const mutantCoverage = { static: {} };
    globalThis.__stryker__ = {
      activeMutant,
      mutantCoverage,
      // The instrumented code reads this at each branch.
      get currentTestId() {
        if (++steps > MAX_STEPS) throw new Error('an endless loop');
        return undefined;
      },
    };
    const module = {};
    steps = 0;
    bundle(module);
    const passes = ({ operation, input, expected }) => {
      steps = 0;
      return isDeepStrictEqual(module.exports.resultOf(operation, input), expected);
    };
    return { passes, mutantCoverage };
  }

  const { passes, mutantCoverage } = load(undefined);
  const reaching = new Map(Object.keys(mutantCoverage.static).map((id) => [id, [...vectors]]));
  for (const vector of vectors) {
    mutantCoverage.static = {};
    if (!passes(vector)) throw new Error(`${vector.operation} fails without a mutant: ${vector.name}`);
    for (const id in mutantCoverage.static) (reaching.get(id) ?? reaching.set(id, []).get(id)).push(vector);
  }

  function survives({ id }) {
    try {
      return (reaching.get(id) ?? []).every(load(id).passes);
    } catch {
      return false;
    }
  }

  return {
    capabilities: () => ({ reloadEnvironment: true }),
    dryRun: async () => ({
      status: 'complete',
      tests: [{ id: 'all', name: 'the vectors', status: 0, timeSpentMs: 1 }],
    }),
    mutantRun: async ({ activeMutant }) =>
      survives(activeMutant)
        ? { status: 'survived', nrOfTests: 1 }
        : { status: 'killed', nrOfTests: 1, killedBy: ['all'], failureMessage: 'a vector fails' },
  };
}

export const strykerPlugins = [{ kind: 'TestRunner', name: 'vectors', factory: createRunner }];
