/** Gives some seeds a narrow link, and so little memory that their few small messages fill it. */
import { Dice } from '../machine/dice.js';
import type { Mix } from './mix.js';

/** No seed of a past fault has these remainders. */
const SEEDS = { divisor: 23, remainders: [12, 22] };

export function withShortage(seed: number, mix: Mix): Mix {
  if (!SEEDS.remainders.includes(seed % SEEDS.divisor)) return mix;
  const dice = new Dice(seed, 'shortage');
  return { ...mix, memoryBytes: dice.span(1_000, 50_000), bytesPerSecond: dice.span(20_000, 200_000) };
}
