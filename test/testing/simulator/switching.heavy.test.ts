/** Runs the follower, the planned switch and the failover in the simulator. switching-mutants.ts lists errors that it must find. */
import { expect, it } from 'vitest';
import { simulateSwitches } from './switching/index.js';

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

const FIRST = Number(process.env.ISTHMUS_SEED ?? 1);
const counts = new Map<string, number>();

it.each(Array.from({ length: WORLDS }, (_, i) => FIRST + i))(
  'consumers that move between simulated clusters skip no message, and get no more repeats than announced: seed %i',
  async (seed) => {
    const world = simulateSwitches(seed, (what) => counts.set(what, (counts.get(what) ?? 0) + 1));
    await expect(world).resolves.toBeUndefined();
  },
);

it.runIf(FIRST === 1)('the worlds of the fixed seeds have had each event', () => {
  expect(Object.entries(WITNESSES).filter(([what, least]) => (counts.get(what) ?? 0) < least)).toEqual([]);
});
