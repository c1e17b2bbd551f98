/**
 * Simulates two processes whose supervisors replicate several topics between three clusters. Topics come and go, settings and
 * policies change, operators pause and halt, leases are lost, calls fail and processes die. The same seed always gives the same
 * simulation.
 */
import { messageOf } from '../../../../src/modules/errors.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { happen } from './happenings.js';
import { settle, shutDown } from './settling.js';
import { checkSleepers } from './sleep-checks.js';
import { World } from './world.js';

export interface SupervisionOptions {
  readonly seeds: readonly number[];
  /** The number of random events in each simulation; default 40. */
  readonly steps?: number;
  /** If true, idle topics sleep, and the processes divide them. */
  readonly sleeps?: boolean;
  readonly onTrace?: (line: string) => void;
}

export interface SupervisionReport {
  /** How often each kind of event has happened, in all simulations. */
  readonly counts: ReadonlyMap<string, number>;
  /** The first simulation that broke an invariant. No further one was run. */
  readonly failure?: { readonly seed: number; readonly invariant: string; readonly message: string };
}

/** The number of events between two checks that everything has arrived. */
const STEPS_PER_ROUND = 20;

export async function simulateSupervisors({
  seeds,
  steps = 40,
  sleeps = false,
  onTrace,
}: SupervisionOptions): Promise<SupervisionReport> {
  const counts = new Map<string, number>();
  for (const seed of seeds) {
    const world = new World(seed, sleeps, counts, onTrace);
    try {
      for (let step = 1; step <= steps; step++) {
        happen(world);
        await world.timeline.advance(world.pick([0, 5, 30, 200, 1_000, 3_000, ...(sleeps ? [25_000] : [])]));
        if (sleeps) checkSleepers(world);
        if (step % STEPS_PER_ROUND === 0 || step === steps) await settle(world);
      }
      await shutDown(world);
    } catch (error) {
      const message = messageOf(error);
      const invariant = error instanceof BrokenInvariant ? message.slice(0, message.indexOf(':')) : 'error';
      return { counts, failure: { seed, invariant, message } };
    }
  }
  return { counts };
}
