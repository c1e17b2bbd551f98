/** Runs the follower, the planned switch and the failover in the simulator. switching-mutants.ts lists errors that it must find. */
import { expect, it } from 'vitest';
import { simulateSwitches } from '../../../src/simulator/switching/index.js';

const WORLDS = 60;
/** How often each event must happen, so that the invariants are not checked in vain. */
const WITNESSES = {
  switched: 40,
  switchRefused: 4,
  batchesDivided: 20,
  keptWithoutEvidence: 4,
  failedOver: 25,
  failedOverWithoutEvidence: 5,
  segmentPruned: 150,
  standbysEmptied: 20,
  homeRecreated: 15,
  otherRecreated: 3,
};

it('consumers that move between simulated clusters skip no message, and get no more repeats than announced', async () => {
  const counts = new Map<string, number>();
  const first = Number(process.env.ISTHMUS_SEED ?? 1);
  for (let seed = first; seed < first + WORLDS; seed++) {
    const world = simulateSwitches(seed, (what) => counts.set(what, (counts.get(what) ?? 0) + 1));
    await expect(world, `seed ${seed}`).resolves.toBeUndefined();
  }
  // The numbers hold for the fixed seeds.
  if (first > 1) return;
  expect(Object.entries(WITNESSES).filter(([what, least]) => (counts.get(what) ?? 0) < least)).toEqual([]);
}, 300_000);
