/**
 * Simulates whether the status tells the truth. Brokers throttle, refuse and fall silent, operators pause, entries expire, and
 * processes die, over hours of virtual time. The same seed always gives the same simulation.
 */
import { messageOf } from '../../../../src/modules/errors.js';
import { splitSegment } from '../../../../src/modules/layout/index.js';
import { seededRandom } from '../../../../src/testing/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import type { SupervisionOptions, SupervisionReport } from '../supervision/index.js';
import { checkHealed, checkStatus } from './invariants.js';
import { FAULTS } from './ports.js';
import { HealthWorld } from './world.js';

const STEPS_PER_ROUND = 6;
const CHECK_MS = 10_000;
/** Longer than the longest backoff and the time for which a problem outlasts its cause. */
const HEAL_MS = 120_000;
/** The processes of an idle topic may take this long to see that a loss is accepted. */
const ACCEPT_MS = 420_000;

interface HealthOptions extends SupervisionOptions {
  /** Default 0. */
  readonly maxReplicaLagMs?: number;
}

export async function simulateHealth(options: HealthOptions): Promise<SupervisionReport> {
  const { seeds, steps = 18, onTrace, maxReplicaLagMs } = options;
  const counts = new Map<string, number>();
  for (const seed of seeds) {
    const world = new HealthWorld(seed, seed % 2 === 1, onTrace, maxReplicaLagMs);
    try {
      await simulate(world, steps, seededRandom(seed + 1));
    } catch (error) {
      const message = messageOf(error);
      const invariant = error instanceof BrokenInvariant ? message.slice(0, message.indexOf(':')) : 'error';
      return { counts, failure: { seed, invariant, message } };
    }
    for (const [what, times] of world.counts) counts.set(what, (counts.get(what) ?? 0) + times);
  }
  return { counts };
}

/** `random` chooses the events. It is not that of the world, so that a change of the code leaves the events of a seed as they are. */
async function simulate(world: HealthWorld, steps: number, random: () => number): Promise<void> {
  const pick = <T>(choices: readonly T[]) => choices[Math.floor(random() * choices.length)] as T;
  const run = async (ms: number, perCheck: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += CHECK_MS) {
      while (world.processes.length < (world.isShared ? 2 : 1)) world.start();
      world.write(perCheck, pick([0, 0, -3_600_000, 3_600_000]));
      await world.timeline.advance(1 + Math.floor(random() * (2 * CHECK_MS - 2)));
      checkStatus(world);
    }
  };
  const happenings: Readonly<Record<string, () => void>> = {
    ...Object.fromEntries(FAULTS.map((fault) => [fault, () => world.set(fault, !world.faults.has(fault))])),
    pause: () => world.pause(),
    burst: () => world.write(150),
    expire: () => world.expire(),
    crash: () => pick(world.processes)?.agent.process.die(),
    handOver: () => world.claims.end(pick(world.east.layout.active).segmentId, pick(['asked', 'lost'])),
    split() {
      const { segmentId } = pick(world.east.layout.active);
      world.east.change((layout) => splitSegment(layout, segmentId, { nowMs: world.clock.nowMs }));
    },
  };
  // Entries that are deleted before the first process has started are no loss.
  world.write(20);
  await run(CHECK_MS, 0).then(() => world.timeline.advance(CHECK_MS));
  for (let step = 1; step <= steps; step++) {
    const [kind, act] = pick(Object.entries(happenings));
    world.trace(() => kind);
    world.count(kind);
    act();
    world.write(pick([0, 3]));
    await run(pick([10_000, 30_000, 90_000, 480_000]), pick([0, 0, 2]));
    if (step % STEPS_PER_ROUND !== 0 && step < steps) continue;
    world.trace(() => 'all faults end');
    for (const fault of FAULTS) world.set(fault, false);
    world.pause(false);
    await run(CHECK_MS, 0);
    await world.timeline.advance(HEAL_MS);
    checkHealed(world);
    await world.acceptLosses();
    await world.timeline.advance(ACCEPT_MS);
    checkHealed(world, true);
  }
}
