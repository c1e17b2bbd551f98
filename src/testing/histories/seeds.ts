import { checkInteger } from '../../modules/errors.js';

interface SeedOptions {
  readonly seeds?: number | readonly number[];
  readonly firstSeed?: number;
}

/** The listed seeds, or that many from `firstSeed` on. Throws `invalidArgument`. */
export function seedsOf({ seeds = 100, firstSeed = 1 }: SeedOptions): readonly number[] {
  if (typeof seeds !== 'number') {
    return seeds.map((seed) => checkInteger('a seed', seed, Number.MIN_SAFE_INTEGER));
  }
  checkInteger('seeds', seeds, 1);
  checkInteger('firstSeed', firstSeed, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER - seeds);
  return Array.from({ length: seeds }, (_, i) => firstSeed + i);
}
