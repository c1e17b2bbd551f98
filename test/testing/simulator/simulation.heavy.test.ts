/** Simulates whole clusters until each kind of event has happened often enough. */

import { expect, it } from 'vitest';
import { buildSimulator } from '../../mutants/mutated.js';
import type { SimulateOptions } from './simulate.js';

// A bundle runs much faster than the same modules in the test runner.
const { describeFailure, runSimulation, SIMULATION_FAULTS, simulate } = await buildSimulator();

const TIMEOUT_MS = 400_000;
const SEEDS = 100;
/** Each change of the code gives the seeds other events, so a rare one may need further rounds of seeds. */
const MAX_ROUNDS = 4;

/** Coverage thresholds: for each kind of simulated event, the minimum number of occurrences. */
type Witnesses = Readonly<Record<string, number>>;

const ALWAYS: Witnesses = {
  delivered: 500,
  opened: 30,
  prune: 10,
  takeover: 3,
  ambiguous: 3,
  recreated: 5,
  rebuilt: 5,
  clockSetBack: 5,
  startedTogether: 2,
  replicatorPortThrew: 10,
  mergedInOutage: 5,
  prunedInOutage: 5,
  'answered sealed': 10,
  consumersMoved: 5,
  moveInterrupted: 2,
};
const WITH_CONTROLLERS: Witnesses = {
  ...ALWAYS,
  layoutWritten: 100,
  changeFailed: 5,
  askedTooMuch: 1,
  readBack: 50,
  shapesMet: 40,
};
const WITHOUT_CONTROLLERS: Witnesses = {
  ...ALWAYS,
  split: 10,
  merge: 5,
  migrate: 5,
  crash: 10,
  restart: 2,
  sealedInFlight: 3,
};

const OF_MOVES: Witnesses = {
  'moved classic to classic by number': 100,
  'moved classic to classic by java': 20,
  'moved classic to classic by go': 20,
  'moved classic to classic by murmur3': 20,
  'moved classic to scalable by range': 100,
  'moved scalable to classic by java': 20,
  'moved scalable to classic by go': 20,
  'moved scalable to classic by murmur3': 20,
  'wrote replicatedBatch': 20,
  'wrote listed': 10,
  cutForSize: 10,
  torn: 10,
  readBack: 150,
};
const OF_RESTORES: Witnesses = {
  'restore of a': 10,
  'restore of b': 10,
  prune: 10,
  'prune on b': 2,
  'noticed source': 5,
  'noticed remote': 2,
};
const OF_CUTOVERS: Witnesses = {
  'cut-over from the start succeeded': 15,
  'cut-over from the start failed': 3,
  'cut-over from the start killed': 2,
  'cut-over from done succeeded': 5,
  'dry run succeeded': 2,
  'undo from done succeeded': 2,
  'undo from done failed': 2,
  'undo from terminated failed': 1,
  partlyAcknowledged: 10,
  fenceLifted: 2,
  fenceGaveWay: 10,
  storedUnderFence: 2,
  'group killed while preparing': 1,
  'group killed while stopping': 1,
  'group killed while committing': 1,
  'group killed while undoing': 1,
  groupPartlyDone: 1,
  'backlog searched on the source': 10,
  'backlog searched on the destination': 5,
  'address destination': 3,
  'address source': 1,
};

/** Among all kinds of faults, these are too rare, so they have simulations of their own. */
const OF_LEADERS: readonly (typeof SIMULATION_FAULTS)[number][] = ['leaderClock', 'leaderThrows'];

/** Simulates until all witnesses have occurred. Returns the first broken invariant, or those that stay too rare. */
async function problemsIn(options: SimulateOptions, witnesses: Witnesses, seeds = SEEDS): Promise<string[]> {
  const missing = new Map(Object.entries(witnesses));
  for (let round = 0; round < MAX_ROUNDS && missing.size > 0; round++) {
    const { failure, counts, faults } = await simulate({ ...options, seeds, firstSeed: 1 + round * seeds });
    if (failure !== undefined) return [describeFailure(failure)];
    const seen = new Map([...counts, ...Array.from(faults.keys(), (fault) => [`fault ${fault}`, 1] as const)]);
    for (const [what, count] of missing) {
      const left = count - (seen.get(what) ?? 0);
      if (left > 0) missing.set(what, left);
      else missing.delete(what);
    }
  }
  return Array.from(missing, ([what, left]) => `${what}: ${left} too few`);
}

it('clusters break no invariant in random simulations with all kinds of faults', {
  timeout: TIMEOUT_MS,
}, async () => {
  const faults = SIMULATION_FAULTS.filter((fault) => !OF_LEADERS.includes(fault));
  const eachFault = Object.fromEntries(faults.map((fault) => [`fault ${fault}`, 1]));
  expect(await problemsIn({ steps: 25 }, { ...WITH_CONTROLLERS, ...eachFault })).toEqual([]);
});

it('an event that never occurs is reported as too rare', async () => {
  const witnesses = { delivered: 1, 'fault crash': 1, takeover: 2 };
  const problems = await problemsIn({ steps: 10, faults: [] }, witnesses, 1);
  expect(problems).toEqual(['fault crash: 1 too few', 'takeover: 2 too few']);
});

it('layout controllers break no invariant if their ports throw and their clocks jump', {
  timeout: TIMEOUT_MS,
}, async () => {
  expect(
    await problemsIn(
      { steps: 25, faults: [...OF_LEADERS, 'elect'] },
      { controllerPortThrew: 10, controllerClockSetBack: 2 },
    ),
  ).toEqual([]);
});

it.each([
  ['detect duplicates', 'window', { 'answered duplicate': 5 }],
  ['do not detect duplicates', 'readBack', { readBack: 200, pinMoved: 50 }],
] as const)(
  'clusters without layout controllers break no invariant in random simulations with remotes that %s',
  {
    timeout: TIMEOUT_MS,
  },
  async (_what, remotes, witnesses) => {
    expect(await problemsIn({ steps: 25, hosts: 'none', remotes }, { ...WITHOUT_CONTROLLERS, ...witnesses })).toEqual(
      [],
    );
  },
);

it.each(['window', 'readBack'] as const)(
  'clusters that are restored from backups lose no message in silence, with dedup by %s',
  { timeout: TIMEOUT_MS },
  async (remotes) => {
    expect(await problemsIn({ steps: 40, scenario: 'restore', remotes }, OF_RESTORES)).toEqual([]);
  },
);

it(
  'lanes rest and open together while applications keep writing to their remote segments',
  async () => {
    const happenings = Array.from({ length: 200 }, (_, pick) => ({
      ...(pick % 20 === 0 ? ({ type: 'wideBatch', at: 0 } as const) : ({ type: 'single', at: 1 } as const)),
      ...{ pick, afterMs: 40 },
    }));
    let pinMoves = 0;
    for (let seed = 1; seed <= 150; seed++) {
      const { counts } = await runSimulation({
        ...{ seed, segments: [1, 3], buckets: [1, 1], hosts: [], classic: -1, processes: 1, happenings },
        ...{ failStop: true, tellsTogether: false, tellsWatermarks: true, begunMs: 300, delayMs: 40, ttlMs: 0 },
        remotes: 'readBack',
        directions: 'first',
      });
      pinMoves += counts.get('pinMoved') ?? 0;
    }
    expect(pinMoves).toBeGreaterThan(500);
  },
  TIMEOUT_MS,
);

it('moves between classic and scalable topics break no invariant with all kinds of faults', {
  timeout: TIMEOUT_MS,
}, async () => {
  expect(await problemsIn({ steps: 40, scenario: 'move' }, OF_MOVES)).toEqual([]);
});

it('cut-overs that fail, are repeated and are undone break no invariant', { timeout: TIMEOUT_MS }, async () => {
  expect(await problemsIn({ steps: 10, scenario: 'cutover' }, OF_CUTOVERS, 60)).toEqual([]);
});
