/**
 * `npm run world:past -- [TEXT]`: takes the fix of each past fault out, and runs random seeds until a judge objects. The seed must
 * pass with the fix. `--first N` and `--seeds N` choose the seeds.
 */
import { parseArgs } from 'node:util';
import { buildWorlds, integer, mutantNamed } from './command-line.js';
import { PAST_FAULTS, type PastFault } from './past-faults.js';

const text = { type: 'string' } as const;
const { values, positionals } = parseArgs({ allowPositionals: true, options: { first: text, seeds: text } });
const seeds = integer('seeds', values.seeds ?? '3000');
const chosen = PAST_FAULTS.filter(({ what, seed }) =>
  positionals.length === 0 ? seed !== undefined : positionals.every((part) => what.includes(part)),
);
const mended = await buildWorlds();

let found = 0;
for (const fault of chosen) {
  const result = await find(fault, values.first === undefined ? (fault.seed ?? 1) : integer('first', values.first));
  if (result !== undefined) found++;
  console.log(`${fault.what}\n  ${result ?? `NOT FOUND in ${seeds} seeds`}`);
}
console.log(`${found} of ${chosen.length} past faults are found`);
process.exitCode = found > 0 && found === chosen.length ? 0 : 1;

async function find({ mutants, rules, needs }: PastFault, first: number): Promise<string | undefined> {
  const faulty = await buildWorlds(...mutants.map(mutantNamed));
  for (let [seed, ran] = [first, 0]; seed < first + seeds; seed++) {
    const plan = mended.drawPlan(seed);
    if (!needs(plan)) continue;
    ran++;
    const violation = (await faulty.runWorld(plan)).violations.find(({ rule }) => rules.includes(rule));
    if (violation === undefined) continue;
    if ((await mended.runWorld(plan)).violations.some(({ rule }) => rules.includes(rule))) continue;
    return `seed ${seed}, after ${seed - first + 1} seeds, of which ${ran} were run: ${violation.rule}: ${violation.text}`;
  }
  return undefined;
}
