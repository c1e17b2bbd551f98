/** Simulates whole clusters with production replicators and layout controllers. `npm run simulate` runs more simulations. */
import type { SimulateOptions } from 'isthmus/simulator';
import { describe, expect, it } from 'vitest';
import { clientHash } from '../../../src/simulator/moves/client-hashes.js';
import { buildSimulator } from '../../mutants/mutated.js';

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

async function failureIn(options: SimulateOptions): Promise<string> {
  const { failure } = await simulate(options);
  return failure === undefined ? 'none' : describeFailure(failure);
}

describe('simulated clusters', () => {
  it('a trace lists the stored copies with their times, and does not change the simulation', async () => {
    const lines: string[] = [];
    expect(await simulate({ seeds: 1, onTrace: (line) => lines.push(line) })).toEqual(await simulate({ seeds: 1 }));
    expect(lines).toContainEqual(expect.stringMatching(/^\d+ \S+ stores \d+:\d+/));
  });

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

  it.each([
    ['three clusters', { clusters: 3, seeds: 5, steps: 30 }],
    [
      'clusters whose hosts perform one layout operation at a time (C22, operation plans)',
      { hosts: 'plan', seeds: 8, steps: 30 },
    ],
    ['clusters without faults', { faults: [], seeds: 8, steps: 30 }],
  ] as const)('%s break no invariant in random simulations', { timeout: TIMEOUT_MS }, async (_what, options) => {
    expect(await failureIn(options)).toBe('none');
  });
});

it.each(['window', 'readBack'] as const)(
  'clusters that are restored from backups lose no message in silence, with dedup by %s',
  { timeout: TIMEOUT_MS },
  async (remotes) => {
    expect(await problemsIn({ steps: 40, scenario: 'restore', remotes }, OF_RESTORES)).toEqual([]);
  },
);

it('a restored source loses nothing when the remote and its cursors then go back to an earlier time', async () => {
  const events = [
    ['backUp', 0, 0, 0],
    ['single', 0, 0, 0],
    ['single', 0, 0, 0],
    ['backUp', 1, 0, 394],
    ['restore', 0, 95, 0],
    ['single', 0, 0, 0],
    ['rest', 0, 0, 0],
    ['restore', 1, 0, 0],
  ] as const;
  const { counts } = await runSimulation({
    ...{ seed: 714670510, segments: [1, 1], buckets: [1, 1], hosts: [], classic: -1, processes: 1, restores: true },
    ...{ failStop: true, tellsTogether: false, tellsWatermarks: true, begunMs: 0, delayMs: 3, ttlMs: 0 },
    remotes: 'readBack',
    directions: 'first',
    happenings: events.map(([type, at, pick, afterMs]) => ({ type, at, pick, afterMs })),
  });
  expect(counts.get('noticed source')).toBe(2);
});

it.each([
  ['has forgotten the checkpoint of an idle segment', 827],
  ['gives the ids of its lost segments to new ones', 957],
])('nothing is lost or doubled if a restored remote %s', async (_, seed) => {
  const { failure, counts } = await simulate({ seeds: [seed], steps: 60, scenario: 'restore', remotes: 'readBack' });
  expect([failure, counts.has('noticed remote')]).toEqual([undefined, true]);
});

it.each([
  ['an entry that the source deletes while it is sent again is reported as lost', 1332, 'restore of b'],
  [
    'the children of a segment that a restored source has sealed again wait for its new entries',
    1780,
    'noticed source',
  ],
  ['a restored source is noticed although the replicator has only skipped deleted entries', 2829, 'noticed source'],
])('%s', async (_, seed, witness) => {
  const { failure, counts } = await simulate({ seeds: [seed], steps: 60, scenario: 'restore', remotes: 'readBack' });
  expect([failure, counts.has(witness)]).toEqual([undefined, true]);
});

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

it('a replaced process reports no loss for a segment that its successor has drained', async () => {
  const types = ['single', 'takeover', 'split', 'single', ...Array<'prune'>(10).fill('prune')] as const;
  let pruned = 0;
  for (let seed = 1; seed <= 40; seed++) {
    const { counts } = await runSimulation({
      ...{ seed, segments: [1, 1], buckets: [1, 1], hosts: [], classic: -1, processes: 1 },
      ...{ failStop: true, tellsTogether: false, tellsWatermarks: true, begunMs: 300, delayMs: 12, ttlMs: 0 },
      remotes: 'window',
      directions: 'first',
      happenings: [...types, ...types, ...types].map((type, pick) => ({ type, pick, at: 0, afterMs: 30 })),
    });
    pruned += counts.get('prune') ?? 0;
  }
  expect(pruned).toBeGreaterThan(100);
});

describe('simulated moves', () => {
  it('moves between classic and scalable topics break no invariant with all kinds of faults', {
    timeout: TIMEOUT_MS,
  }, async () => {
    expect(await problemsIn({ steps: 40, scenario: 'move' }, OF_MOVES)).toEqual([]);
  });

  it('cut-overs that fail, are repeated and are undone break no invariant', { timeout: TIMEOUT_MS }, async () => {
    expect(await problemsIn({ steps: 10, scenario: 'cutover' }, OF_CUTOVERS, 60)).toEqual([]);
  });

  it('a loss report covers the entries that a process had read, and not sent before it died', async () => {
    const events = [
      ['wideBatch', 0, 0],
      ['single', 10, 0],
      ['evict', 0, 75],
      ['cut', 5, 0],
      ['chunk', 6, 0],
      ['startTwo', 0, 0],
    ] as const;
    const { counts } = await runSimulation({
      ...{ seed: -1210086514, segments: [2, 2], buckets: [1, 1], hosts: [], classic: -1, processes: 1 },
      ...{ failStop: true, tellsTogether: false, tellsWatermarks: true, begunMs: 300, delayMs: 12, ttlMs: 0 },
      remotes: 'window',
      directions: 'first',
      move: { from: 'classic', to: 'classic', hash: 'go', cutsOver: false },
      happenings: events.map(([type, afterMs, pick]) => ({ type, afterMs, pick, at: 0 })),
    });
    expect(counts.get('evicted')).toBe(2);
  });

  // The numbers for java and murmur3 come from the classes of Pulsar 4.0.8, those for go from a model of that client.
  it.each([
    ['', 0, 0, undefined],
    ['abcde', 92599395, 1755028214, 92599395],
    ['customer-42', 375372493, 220234549, 2522856141],
    ['Müller', 293012732, 1461628130, 1082970259],
    ['😀', 1772899, 1051995898, 7307479],
  ])('the simulator hashes the key "%s" as the clients do', (text, ...expected) => {
    expect((['java', 'murmur3', 'go'] as const).map((hash) => clientHash(hash, { text }))).toEqual(expected);
  });
});

describe('simulate', () => {
  it('simulate returns the same result for the same seeds', async () => {
    const once = await simulate({ seeds: [7, 8] });
    expect(await simulate({ seeds: 2, firstSeed: 7 })).toEqual(once);
    expect(once.schedules).toBe(2);
  });

  it.each([
    [{ clusters: 1 }, /clusters is 1: must be an integer of 2..6/],
    [{ seeds: 0 }, /seeds is 0: must be a safe integer of 1/],
    [{ seeds: [1, 0.5] }, /a seed is 0.5: must be/],
    [{ steps: -1 }, /steps is -1/],
    [{ scenario: 'copy' as 'move' }, /scenario is "copy": replication, move, cutover or restore/],
    [{ faults: ['fire' as 'crash'] }, /"fire" is no fault: they are crash, cut/],
  ])('simulate refuses the invalid options %j', async (options, rule) => {
    await expect(simulate(options)).rejects.toThrow(rule);
  });
});

it('after a restart, a chunk may wait for its turn while the replicator gives its message up', async () => {
  const events = [
    ['chunk', 4, 18, 0],
    ['wideBatch', 2, 0, 237],
    ['chunk', 4, 0, 0],
    ['cold', 2, 0, 0],
    ['rebuild', 3, 0, 0],
  ] as const;
  const lines: string[] = [];
  await runSimulation(
    {
      ...{ seed: -29, segments: [3, 2], buckets: [1, 1], classic: -1, processes: 1 },
      ...{ failStop: true, tellsTogether: false, tellsWatermarks: true, begunMs: 300, delayMs: 40, ttlMs: 0 },
      hosts: ['atomic', 'plan'],
      remotes: 'window',
      directions: 'all',
      happenings: events.map(([type, at, pick, afterMs]) => ({ type, at, pick, afterMs })),
    },
    { onTrace: (line) => lines.push(line) },
  );
  expect(lines).toContainEqual(expect.stringContaining('chunksGivenUp'));
});
