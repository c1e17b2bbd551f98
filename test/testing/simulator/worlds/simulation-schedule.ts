/** Random schedules for a simulation of whole clusters: its settings, and the events with their times. */

import * as fc from 'fast-check';
import { detached } from '../../../../src/platform/index.js';
import { checkIdleMove, checkReported, checkVerbatim, collectGarbage } from '../checks/settling.js';
import { moveConsumers } from '../cluster/consumers.js';
import {
  CONTROLLER_FAULTS,
  type ControllerHappeningType,
  happenToController,
  REQUESTS,
} from '../controllers/controller-happenings.js';
import { HARMLESS, simulateCutover } from '../cutover/index.js';
import { MoveWorld } from '../moves/world.js';
import {
  AMID_CHUNKS_HAPPENINGS,
  CHUNK_HAPPENINGS,
  PRUNING_HAPPENINGS,
  RESTORE_HAPPENINGS,
  SLOW_RESTORE_HAPPENINGS,
  simulateRestores,
} from '../restores/index.js';
import { simulateSwitches } from '../switching/index.js';
import { ClusterWorld } from './cluster-world.js';
import { FreeWorld } from './free-world.js';
import { CHANGES, FAULTS, type HappeningType, happen, MOVE_WRITES, WRITES } from './replication-happenings.js';
import type { SimulationHappening, SimulationSchedule, SimulationSettings } from './schedule.js';

/** Relative frequencies of the changes to a topic that bypass its layout controller. */
const OUTSIDE_CHANGES = { split: 1, merge: 1, rebucket: 1, rollover: 1, sealEarly: 2, coarsen: 1, prune: 3, trim: 2 };

const MOVE_ENDS = [
  { from: 'classic', to: 'classic' },
  { from: 'classic', to: 'classic' },
  { from: 'classic', to: 'scalable' },
  { from: 'scalable', to: 'classic' },
] as const;

/** How long the simulation continues after the last event, in milliseconds, so that delayed faults can still occur. */
const LAST_MS = 150;

const ALL_FAULTS = { ...FAULTS, ...CONTROLLER_FAULTS };

/** All kinds of faults that a simulation can contain. */
export const SIMULATION_FAULTS = Object.freeze(Object.keys(ALL_FAULTS) as (keyof typeof ALL_FAULTS)[]);

/** A kind of fault that a simulation can cause. */
export type SimulationFault = (typeof SIMULATION_FAULTS)[number];

/** True if `type` is the name of a kind of fault. */
export function isFault(type: string): type is SimulationFault {
  return Object.hasOwn(ALL_FAULTS, type);
}

/** The size of a simulation, and the faults that may happen in it. */
export interface SimulationScheduleOptions {
  /** The number of clusters, from 2 to 6; default 2. */
  readonly clusters?: number;
  /** The largest number of events in a schedule; default 60. */
  readonly steps?: number;
  /** The kinds of faults that may happen; default all. */
  readonly faults?: readonly SimulationFault[];
  /**
   * How the layout controllers change the layouts: they store whole layouts (`atomic`), or perform single splits and merges
   * (`plan`). Default `mixed`. With `none`, there are no controllers, layouts change at random, and some topics begin as classic
   * ones.
   */
  readonly hosts?: 'atomic' | 'plan' | 'mixed' | 'none';
  /**
   * How simulated remotes avoid duplicates: by dedup state (`window`), by read-back (`readBack`), or either (`mixed`, default).
   */
  readonly remotes?: SimulationSchedule['remotes'] | 'mixed';
  /**
   * The task of the clusters; default `replication`. With `move`, the topic of one cluster is moved to another, and at least one of the
   * two is classic. With `cutover`, an operator also cuts that move over. Both ignore `clusters` and `hosts`, and
   * `cutover` also `remotes`. With `restore`, two clusters are backed up and restored; it ignores `clusters`, `hosts` and `faults`.
   */
  readonly scenario?: 'replication' | 'move' | 'cutover' | 'restore';
  /** If true, the scenario `restore` also has chunked messages, and so other schedules for the same seeds. @internal */
  readonly chunks?: boolean;
}

/** Generates random schedules. */
export function arbSimulationSchedule(options: SimulationScheduleOptions = {}): fc.Arbitrary<SimulationSchedule> {
  if (options.scenario === 'restore') return arbRestoreSchedule(options);
  if (options.scenario === 'move' || options.scenario === 'cutover') return arbMoveSchedule(options);
  const { clusters = 2, steps = 60, faults = SIMULATION_FAULTS, hosts = 'mixed', remotes = 'mixed' } = options;
  const ofEach = <T>(value: fc.Arbitrary<T>) => fc.array(value, { minLength: clusters, maxLength: clusters });
  const counts = (max: number) => ofEach(fc.integer({ min: 1, max }));
  const isFree = hosts === 'none';
  const kinds = hosts === 'mixed' || isFree ? (['atomic', 'atomic', 'plan'] as const) : [hosts];
  const allowed = faults.filter((fault) => !isFree || Object.hasOwn(FAULTS, fault));
  const weights = {
    ...WRITES,
    ...(isFree ? weightsOf(CHANGES) : { ...OUTSIDE_CHANGES, ...weightsOf(REQUESTS) }),
    ...Object.fromEntries(allowed.map((fault) => [fault, ALL_FAULTS[fault].weight])),
  };
  return fc.record({
    seed: fc.integer(),
    segments: counts(3),
    buckets: counts(4),
    hosts: isFree ? fc.constant([]) : ofEach(fc.constantFrom(...kinds)),
    classic: isFree ? fc.constantFrom(-1, -1, -1, 0, 1) : fc.constant(-1),
    remotes: remotes === 'mixed' ? fc.constantFrom('window' as const, 'readBack' as const) : fc.constant(remotes),
    directions: fc.constantFrom('first' as const, 'all' as const),
    failStop: fc.boolean(),
    tellsTogether: fc.boolean(),
    tellsWatermarks: fc.boolean(),
    processes: fc.constantFrom(1, 1, 1, 2),
    begunMs: fc.constantFrom(0, 60, 300),
    delayMs: fc.constantFrom(12, 3, 40),
    ttlMs: fc.constantFrom(0, 0, 0, 400),
    happenings: fc.array(arbHappening(weights, clusters), { maxLength: steps, size: 'max' }),
  });
}

function arbMoveSchedule(options: SimulationScheduleOptions): fc.Arbitrary<SimulationSchedule> {
  const { steps = 60, faults = SIMULATION_FAULTS, scenario } = options;
  const cutsOver = scenario === 'cutover';
  const allowed = faults.filter((fault) => Object.hasOwn(FAULTS, fault));
  const weights = Object.entries({
    ...MOVE_WRITES,
    ...weightsOf(CHANGES),
    ...Object.fromEntries(allowed.map((fault) => [fault, ALL_FAULTS[fault].weight])),
  }).filter(([type]) => !cutsOver || HARMLESS.some((one) => one === type));
  // A cut-over objects to the duplicates that a remote with dedup state may store after a merge.
  const remotes = cutsOver ? 'readBack' : (options.remotes ?? 'mixed');
  const settings = fc.record({
    // Remotes that detect duplicates are rare, because no classic topic of Pulsar does.
    remotes: fc.constantFrom(
      ...(remotes === 'mixed' ? (['readBack', 'readBack', 'readBack', 'window'] as const) : [remotes]),
    ),
    segments: fc.tuple(fc.constantFrom(1, 2, 3, 4, 6), fc.constantFrom(1, 2, 3, 5)),
    ends: fc.constantFrom(...MOVE_ENDS),
    hash: fc.constantFrom('java' as const, 'go' as const, 'murmur3' as const),
    happenings: fc.array(arbHappening(Object.fromEntries(weights), 2), { maxLength: steps, size: 'max' }),
  });
  return fc.tuple(arbSimulationSchedule({ hosts: 'none', steps: 0 }), settings).map(
    ([base, { ends, hash, happenings, ...rest }]): SimulationSchedule => ({
      ...base,
      ...rest,
      classic: -1,
      directions: 'first',
      ttlMs: cutsOver ? 0 : base.ttlMs,
      move: { ...ends, hash, cutsOver },
      // Only the source has producers.
      happenings: happenings.map((one) => (Object.hasOwn(MOVE_WRITES, one.type) ? { ...one, at: 0 } : one)),
    }),
  );
}

function arbRestoreSchedule({ steps = 60, remotes = 'mixed', chunks }: SimulationScheduleOptions) {
  const happenings = fc.array(arbHappening(weightsOf({ ...RESTORE_HAPPENINGS, ...(chunks && CHUNK_HAPPENINGS) }), 2), {
    minLength: steps >> 1,
    maxLength: steps,
    size: 'max',
  });
  const slow = fc.array(arbHappening(weightsOf(SLOW_RESTORE_HAPPENINGS), 2), { maxLength: Math.floor(steps / 12) });
  const pruning = fc.array(arbHappening(weightsOf(PRUNING_HAPPENINGS), 2), { maxLength: Math.floor(steps / 30) });
  const amidChunks = fc.array(arbHappening(weightsOf(AMID_CHUNKS_HAPPENINGS), 2), {
    maxLength: Math.floor(steps / 20),
  });
  return fc
    .tuple(
      arbSimulationSchedule({ hosts: 'none', steps: 0, remotes }),
      ...(chunks ? [amidChunks] : []),
      happenings,
      slow,
      pruning,
    )
    .map(([base, ...parts]): SimulationSchedule => ({ ...base, restores: true, happenings: parts.flat() }));
}

function weightsOf(kinds: Readonly<Record<string, { readonly weight: number }>>): Record<string, number> {
  return Object.fromEntries(Object.entries(kinds).map(([type, { weight }]) => [type, weight]));
}

function arbHappening(weights: Readonly<Record<string, number>>, clusters: number): fc.Arbitrary<SimulationHappening> {
  return fc.record({
    type: fc.oneof(...Object.entries(weights).map(([type, weight]) => ({ weight, arbitrary: fc.constant(type) }))),
    at: fc.nat({ max: clusters * (clusters - 1) * 3 - 1 }),
    pick: fc.nat({ max: 99 }),
    afterMs: fc.oneof(
      { weight: 8, arbitrary: fc.nat({ max: 6 }) },
      { weight: 3, arbitrary: fc.nat({ max: 40 }) },
      { weight: 1, arbitrary: fc.nat({ max: 400 }) },
    ),
  });
}

/** The result of a simulation that broke no invariant. */
export interface SettledWorld {
  /** The number of occurrences of each kind of event in the simulation, keyed by event name. */
  readonly counts: ReadonlyMap<string, number>;
  readonly steps: number;
}

/** Runs a schedule's events, then waits until replication and layouts are stable. Rejects if an invariant breaks. */
export async function runSimulation(
  given: SimulationSchedule,
  settings: SimulationSettings = {},
): Promise<SettledWorld> {
  const schedule = detached(given);
  if (schedule.restores) return simulateRestores(schedule, settings);
  const { hosts, begunMs, happenings, move } = schedule;
  const world = new (move ? MoveWorld : hosts.length === 0 ? FreeWorld : ClusterWorld)(schedule, settings);
  const { timeline } = world;
  await timeline.advance(begunMs);
  for (const { type, at, pick, afterMs } of happenings) {
    await timeline.advance(afterMs);
    if (world instanceof ClusterWorld && isControllers(type)) happenToController(world, { type, at, pick });
    else happen(world, { type: type as HappeningType, at, pick });
  }
  if (move?.cutsOver) await simulateCutover(world);
  await timeline.advance(LAST_MS);
  world.calm();
  await world.settle();
  if (move === undefined) {
    await checkVerbatim(world);
    await moveConsumers(world);
  } else await checkIdleMove(world);
  await collectGarbage(world);
  // Pruning has changed the layouts, so wait for convergence again and repeat the final checks.
  await world.settle();
  checkReported(world);
  if (move === undefined && Math.abs(schedule.seed) % 16 === 2)
    await simulateSwitches(schedule.seed, (what) => world.count(what));
  return { counts: world.counts, steps: world.clock.steps };
}

function isControllers(type: string): type is ControllerHappeningType {
  return Object.hasOwn(REQUESTS, type) || Object.hasOwn(CONTROLLER_FAULTS, type);
}
