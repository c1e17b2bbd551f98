/** Which seeds shrink the thresholds of `../thresholds.ts`. */
import { Dice } from '../machine/dice.js';

/** The gate runs its seeds on the unchanged sources. They are below this one, so a command repeats them exactly. */
export const FIRST_SHRINKING_SEED = 100_000;

export function isShrinking(seed: number): boolean {
  return seed >= FIRST_SHRINKING_SEED && new Dice(seed, 'thresholds').chance(0.5);
}
