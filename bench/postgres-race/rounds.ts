/** Interleaves the trials of one row. */
import type { Options } from './options.js';

/** Each contender has one trial as its warm-up. The order changes with each round, so that no contender always follows the same one. */
export async function runRounds<Contender, Result>(
  { contenders, rounds, scale, warmUp }: Options<unknown, Contender>,
  runTrial: (contender: Contender, scale: number) => Promise<Result>,
): Promise<Map<Contender, Result[]>> {
  for (const contender of contenders) await runTrial(contender, scale * warmUp);
  const results = new Map<Contender, Result[]>(contenders.map((contender) => [contender, []]));
  for (let round = 0; round < rounds; round++) {
    for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) {
      results.get(contender)?.push(await runTrial(contender, scale));
    }
  }
  return results;
}
