/** Simulates whole clusters with production replicators and layout controllers. `npm run simulate` runs more simulations. */
import type { SimulateOptions } from 'isthmus/simulator';
import { describe, expect, it } from 'vitest';
import { cases } from '../support/cases.js';
import { buildSimulator } from './mutated.js';

// A bundle runs much faster than the same modules in the test runner.
const { describeFailure, runSimulation, SIMULATION_FAULTS, simulate } = await buildSimulator();

const TIMEOUT_MS = 400_000;
const SEEDS = cases(100);

/** Coverage thresholds: for each kind of simulated event, the minimum number of occurrences in 100 simulations. */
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
  mergedInOutage: 10,
  prunedInOutage: 5,
  'answered sealed': 10,
  consumersMoved: 5,
  moveInterrupted: 2,
};
const WITH_CONTROLLERS: Witnesses = {
  ...ALWAYS,
  layoutWritten: 100,
  changeFailed: 10,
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

/** Among all kinds of faults, these are too rare, so they have simulations of their own. */
const OF_LEADERS: readonly (typeof SIMULATION_FAULTS)[number][] = ['leaderClock', 'leaderThrows'];

function rareIn(counts: ReadonlyMap<string, number>, witnesses: Witnesses): string[] {
  const rare = Object.entries(witnesses).filter(([what, least]) => (counts.get(what) ?? 0) < least);
  return rare.map(([what, least]) => `${what}: ${counts.get(what) ?? 0} of ${least}`);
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
    const { failure, counts, faults } = await simulate({ seeds: SEEDS, steps: 25 });
    expect(failure === undefined ? 'none' : describeFailure(failure)).toBe('none');
    // Fewer simulations need not contain the rare events.
    if (SEEDS < 100) return;
    expect(rareIn(counts, WITH_CONTROLLERS)).toEqual([]);
    expect(SIMULATION_FAULTS.filter((fault) => !faults.has(fault) && !OF_LEADERS.includes(fault))).toEqual([]);
  });

  it('layout controllers break no invariant if their ports throw and their clocks jump', {
    timeout: TIMEOUT_MS,
  }, async () => {
    const { failure, counts } = await simulate({ seeds: SEEDS, steps: 25, faults: [...OF_LEADERS, 'elect'] });
    expect(failure === undefined ? 'none' : describeFailure(failure)).toBe('none');
    if (SEEDS < 100) return;
    expect(rareIn(counts, { controllerPortThrew: 10, controllerClockSetBack: 2 })).toEqual([]);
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
      const { failure, counts } = await simulate({ seeds: SEEDS, steps: 25, hosts: 'none', remotes });
      expect(failure === undefined ? 'none' : describeFailure(failure)).toBe('none');
      if (SEEDS < 100) return;
      expect(rareIn(counts, { ...WITHOUT_CONTROLLERS, ...witnesses })).toEqual([]);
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

describe('simulate', () => {
  it('simulate returns the same result for the same seeds', async () => {
    const once = await simulate({ seeds: [7, 8] });
    expect(await simulate({ seeds: 2, firstSeed: 7 })).toEqual(once);
    expect(once.schedules).toBe(2);
  });

  it('if an invariant breaks, simulate() reports it with a shrunk schedule of events that reproduces the failure', {
    timeout: TIMEOUT_MS,
  }, async () => {
    const broken = await buildSimulator({
      file: 'core/replication/planner.ts',
      from: 'this.lanes.enqueue(lane, laneSend);',
      to: 'this.lanes.enqueue(lane, laneSend); this.state.settle(record);',
    });
    const { failure } = await broken.simulate({ seeds: 50, steps: 10 });
    if (failure === undefined) throw new Error('the mutant is not caught');
    const { shortest, schedule, invariant } = failure;
    expect(invariant).toBe('cursor');
    expect(shortest.schedule.happenings.length).toBeLessThan(6);
    expect(shortest.schedule.happenings.length).toBeLessThanOrEqual(schedule.happenings.length);
    await expect(broken.runSimulation(shortest.schedule)).rejects.toThrow(shortest.message);
    await runSimulation(shortest.schedule);
    expect(describeFailure(failure)).toMatch(
      /^seed \d+ breaks cursor: .*\nin a world of seed .*,\n\d+ of \d+ happenings/,
    );
  });

  it.each([
    [{ clusters: 1 }, /clusters is 1: must be an integer of 2..6/],
    [{ seeds: 0 }, /seeds is 0: must be a safe integer of 1/],
    [{ seeds: [1, 0.5] }, /a seed is 0.5: must be/],
    [{ steps: -1 }, /steps is -1/],
    [{ faults: ['fire' as 'crash'] }, /"fire" is no fault: they are crash, cut/],
  ])('simulate refuses the invalid options %j', async (options, rule) => {
    await expect(simulate(options)).rejects.toThrow(rule);
  });
});
