/**
 * Shrinks a failing schedule of simulated events by delta debugging: removes halves, quarters and finally single events, then
 * simplifies the remaining events and the settings. A step is kept only if the same invariant still breaks.
 */
import { leaveOutSteps } from './shrink.js';
import type { SimulationHappening, SimulationSchedule } from './worlds/schedule.js';

/** The first simulation that broke an invariant. */
export interface SimulationFailure {
  readonly seed: number;
  /**
   * The invariant that was broken: `loss`, `order`, `affinity`, `loops`, `duplicates`, `verbatim`, `cursor`, `drained`,
   * `checkpoint`, `reading`, `budget`, `progress`, `garbage`, `convergence`, `theorem`, `ids`, `consumers`, `cutover` or `status`;
   * `error` if production code has thrown.
   */
  readonly invariant: string;
  readonly message: string;
  /** The full schedule of events of the failed simulation, before shrinking. */
  readonly schedule: SimulationSchedule;
  /** The failing schedule after shrinking, and the error message that it produces. */
  readonly shortest: { readonly schedule: SimulationSchedule; readonly message: string };
}

const MAX_TRIES = 600;

type Trial = (schedule: SimulationSchedule) => Promise<string | undefined>;

/** Shrinks a failing schedule of events to a shorter one that still breaks the same invariant. */
export async function shortened(
  schedule: SimulationSchedule,
  message: string,
  trial: Trial,
): Promise<SimulationFailure['shortest']> {
  let best = { schedule, message };
  let tries = 0;
  const accepts = async (change: Partial<SimulationSchedule>): Promise<boolean> => {
    if (++tries > MAX_TRIES) return false;
    const candidate = { ...best.schedule, ...change };
    const seen = await trial(candidate);
    if (seen !== undefined) best = { schedule: candidate, message: seen };
    return seen !== undefined;
  };
  const leaveOut = (firstSize?: number) =>
    leaveOutSteps(best.schedule.happenings, (happenings) => accepts({ happenings }), firstSize);
  await leaveOut();
  for (const change of plainer(best.schedule)) await accepts(change);
  for (const [i, { afterMs, pick }] of best.schedule.happenings.entries()) {
    const change = (part: Partial<SimulationHappening>) => ({
      happenings: best.schedule.happenings.map((happening, j) => (i === j ? { ...happening, ...part } : happening)),
    });
    if (afterMs > 0) await accepts(change({ afterMs: 0 }));
    if (pick > 0) await accepts(change({ pick: 0 }));
  }
  await leaveOut(1);
  return best;
}

/** Returns candidates for shrinking a failed simulation. Each simplifies one setting, such as the initial segment counts. */
function plainer(schedule: SimulationSchedule): Partial<SimulationSchedule>[] {
  const ones = schedule.segments.map(() => 1);
  const plain: SimulationSchedule = {
    ...schedule,
    segments: ones,
    buckets: ones,
    hosts: schedule.hosts.map(() => 'atomic'),
    classic: -1,
    directions: 'first',
    failStop: true,
    tellsTogether: false,
    tellsWatermarks: true,
    processes: 1,
    begunMs: 0,
    delayMs: 3,
    ttlMs: 0,
  };
  return Object.entries(plain)
    .filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(schedule[name as keyof SimulationSchedule]))
    .map(([name, value]) => ({ [name]: value }));
}

/**
 * Describes a failure: the broken invariant, the settings, the events that break it, and how to run it again.
 *
 * @example
 * ```ts
 * const { failure } = await simulate();
 * if (failure !== undefined) console.error(describeFailure(failure));
 * ```
 */
export function describeFailure({ seed, invariant, schedule, shortest }: SimulationFailure): string {
  const { happenings, ...world } = shortest.schedule;
  const lines = happenings.map(({ type, at, pick, afterMs }) => {
    return `  ${`+${afterMs} ms`.padStart(8)}  ${type.padEnd(18)} at ${at}, pick ${pick}`;
  });
  return [
    `seed ${seed} breaks ${invariant}: ${shortest.message}`,
    `in a world of ${Object.entries(world)
      .map(([name, value]) => `${name} ${name === 'move' ? JSON.stringify(value) : String(value)}`)
      .join(', ')},`,
    `${happenings.length} of ${schedule.happenings.length} happenings are enough:`,
    ...lines,
    `again: runSimulation(${JSON.stringify(shortest.schedule)})`,
  ].join('\n');
}
