/**
 * `simulate` runs whole simulated clusters, one simulation for each seed. The production code of replicators and layout
 * controllers runs on simulated ports and a virtual clock. Network messages are lost, repeated and delayed, stores fail,
 * processes die between any two calls, and clocks jump. The simulation checks the invariants of replication, and that all layouts
 * converge. If an invariant breaks, `simulate` looks for a shorter schedule of events that breaks it too. You can run this
 * schedule again.
 */
import type { Codecs } from '../../../src/modules/entry/index.js';
import { checkInteger, IsthmusError, messageOf, show } from '../../../src/modules/errors.js';
import { BrokenInvariant } from '../../../src/testing/simulator/broken-invariant.js';
import { sampled } from '../../../src/testing/simulator/sampled.js';
import { seedsOf } from './seeds.js';
import { type SimulationFailure, shortened } from './simulation-failure.js';
import { MAX_CLUSTERS } from './worlds/replication-world.js';
import type { SimulationSchedule, SimulationSettings } from './worlds/schedule.js';
import {
  arbSimulationSchedule,
  isFault,
  runSimulation,
  type SettledWorld,
  SIMULATION_FAULTS,
  type SimulationFault,
  type SimulationScheduleOptions,
} from './worlds/simulation-schedule.js';

/** The options of `simulate`. */
export interface SimulateOptions
  extends SimulationScheduleOptions,
    Pick<SimulationSettings, 'onTrace' | 'maxReplicaLagMs'> {
  /** The number of simulations, or a list of their seeds; default 100. A seed is a safe integer. */
  readonly seeds?: number | readonly number[];
  /** The seed of the first simulation; default 1. Used only if the option `seeds` is a count instead of a list. */
  readonly firstSeed?: number;
  /** The codecs with which producers compress. By default, payloads are marked as compressed but left unchanged. */
  readonly codecs?: Codecs;
  /** If true (default), a failing schedule of events is shrunk to a shorter one that breaks the same invariant. */
  readonly shrinks?: boolean;
  /** Called after every simulation. */
  readonly onWorld?: (report: SimulationReport) => void;
}

/** What all simulations of one call of `simulate` have done. */
export interface SimulationReport {
  /** The number of simulations that ended without a broken invariant. */
  readonly schedules: number;
  /** The total number of scheduled events (writes, layout changes, faults) in all simulations that passed. */
  readonly happenings: number;
  /** The total number of virtual clock timers that fired in the simulations. */
  readonly steps: number;
  /** How often each kind of fault happened. */
  readonly faults: ReadonlyMap<SimulationFault, number>;
  /** Statistics of the simulations: the number of occurrences of each kind of event, keyed by event name. */
  readonly counts: ReadonlyMap<string, number>;
  /** The first simulation that broke an invariant. No further one was run. */
  readonly failure?: SimulationFailure;
}

/**
 * Runs simulations until one breaks an invariant, or all have ended. The same seed and options always give the same simulation.
 * Rejects with `invalidArgument` if an option is out of range. A broken invariant does not reject: it is returned as `failure`.
 *
 * @example
 * ```ts
 * const { failure } = await simulate({ seeds: 100 });
 * if (failure !== undefined) throw new Error(describeFailure(failure));
 * ```
 */
export async function simulate(options: SimulateOptions = {}): Promise<SimulationReport> {
  const seeds = seedsOf(options);
  checkOptions(options);
  const { codecs = {}, maxReplicaLagMs = 0, onWorld, shrinks = true } = options;
  const schedules = arbSimulationSchedule(options);
  const tally = new Tally();
  for (const seed of seeds) {
    const schedule = await sampled(schedules, seed);
    const broken = await breakOf(schedule, { ...options, codecs }, (world) => tally.add(schedule, world));
    if (broken !== undefined) {
      const isSame = async (other: SimulationSchedule) => {
        const again = await breakOf(other, { codecs, maxReplicaLagMs });
        return again?.invariant === broken.invariant ? again.message : undefined;
      };
      const shortest = shrinks
        ? await shortened(schedule, broken.message, isSame)
        : { schedule, message: broken.message };
      return tally.report({ seed, ...broken, schedule, shortest });
    }
    onWorld?.(tally.report());
  }
  return tally.report();
}

/** Runs a schedule. Returns the invariant that it breaks, or undefined if it breaks none. */
async function breakOf(
  schedule: SimulationSchedule,
  settings: SimulationSettings,
  onSettled: (world: SettledWorld) => void = () => undefined,
): Promise<{ readonly invariant: string; readonly message: string } | undefined> {
  try {
    onSettled(await runSimulation(schedule, settings));
    return undefined;
  } catch (error) {
    const message = messageOf(error);
    return { invariant: error instanceof BrokenInvariant ? (message.split(':')[0] ?? '') : 'error', message };
  }
}

function checkOptions({ clusters = 2, steps = 0, faults = [], scenario = 'replication' }: SimulateOptions): void {
  if (!['replication', 'move', 'cutover', 'restore'].includes(scenario))
    throw new IsthmusError('invalidArgument', `scenario is ${show(scenario)}: replication, move, cutover or restore`);
  checkInteger('clusters', clusters, 2, MAX_CLUSTERS);
  checkInteger('steps', steps, 0, 10_000);
  const unknown = faults.find((fault) => !isFault(fault));
  if (unknown === undefined) return;
  throw new IsthmusError('invalidArgument', `${show(unknown)} is no fault: they are ${SIMULATION_FAULTS.join(', ')}`);
}

class Tally {
  private schedules = 0;
  private happenings = 0;
  private steps = 0;
  private readonly faults = new Map<SimulationFault, number>();
  private readonly counts = new Map<string, number>();

  add({ happenings }: SimulationSchedule, { steps, counts }: SettledWorld): void {
    this.schedules++;
    this.happenings += happenings.length;
    this.steps += steps;
    for (const { type } of happenings) if (isFault(type)) this.faults.set(type, (this.faults.get(type) ?? 0) + 1);
    for (const [what, times] of counts) this.counts.set(what, (this.counts.get(what) ?? 0) + times);
  }

  report(failure?: SimulationFailure): SimulationReport {
    const { schedules, happenings, steps, faults, counts } = this;
    return { schedules, happenings, steps, faults, counts, ...(failure === undefined ? {} : { failure }) };
  }
}
