/**
 * `npm run test:more -- past-faults [TEXT]`: takes the fix of each past fault out, or plants a fault, and runs random seeds until a judge
 * objects. The seed must pass without the fault. `--first N` and `--seeds N` choose the seeds.
 */
import { parseArgs } from 'node:util';
import { buildStandbyWorlds, buildWorlds, integer, mutantNamed, type Worlds } from './command-line.js';
import type { Violation } from './judges/violation.js';
import { PAST_FAULTS, type PastFault } from './past-faults.js';
import { FIRST_SHRINKING_SEED } from './plan/shrinking.js';
import { PLANTED_CHANGES, PLANTED_FAULTS, type PlantedFault, plant } from './planted-faults.js';
import { THRESHOLD_CHANGES, useThresholds } from './thresholds.js';

const text = { type: 'string' } as const;
const { values, positionals } = parseArgs({ allowPositionals: true, options: { first: text, seeds: text } });
const USUAL_SEEDS = 3_000;
const givenSeeds = values.seeds === undefined ? undefined : integer('seeds', values.seeds);
const given = values.first === undefined ? undefined : integer('first', values.first);
const isNamed = ({ what }: { readonly what: string }) => positionals.every((part) => what.includes(part));
const past = PAST_FAULTS.filter((fault) => (positionals.length === 0 ? fault.seed !== undefined : isNamed(fault)));
const planted = PLANTED_FAULTS.filter(isNamed);

let found = 0;
if (past.length > 0) {
  const mended = await buildWorlds();
  for (const fault of past) await findPast(fault, mended);
}
for (const build of [buildWorlds, buildStandbyWorlds]) {
  const faults = planted.filter(({ isStandby = false }) => isStandby === (build === buildStandbyWorlds));
  if (faults.length === 0) continue;
  const worlds = await build(...PLANTED_CHANGES, ...THRESHOLD_CHANGES);
  for (const fault of faults) await findPlanted(fault, worlds);
}
const chosen = past.length + planted.length;
console.log(`${found} of ${chosen} faults are found`);
process.exitCode = found > 0 && found === chosen ? 0 : 1;

async function findPast(fault: PastFault, mended: Worlds): Promise<void> {
  const faulty = await buildWorlds(...fault.mutants.map(mutantNamed));
  await find({
    what: fault.what,
    first: given ?? fault.seed ?? 1,
    seeds: givenSeeds ?? fault.seeds ?? USUAL_SEEDS,
    fits: (seed) => fault.needs(faulty.drawPlan(seed)),
    async run(seed, hasFault) {
      const { violations } = await (hasFault ? faulty : mended).runWorld(faulty.drawPlan(seed));
      return violations.find(({ rule }) => fault.rules.includes(rule));
    },
  });
}

function findPlanted(fault: PlantedFault, worlds: Worlds): Promise<void> {
  return find({
    what: fault.what,
    first: given ?? FIRST_SHRINKING_SEED,
    seeds: givenSeeds ?? USUAL_SEEDS,
    fits: (seed) => fault.needs?.(worlds.drawPlan(seed)) ?? true,
    async run(seed, hasFault) {
      useThresholds(seed);
      plant(hasFault ? fault : undefined);
      return (await worlds.runWorld(worlds.drawPlan(seed))).violations[0];
    },
  });
}

interface Search {
  readonly what: string;
  readonly first: number;
  readonly seeds: number;
  fits(seed: number): boolean;
  run(seed: number, hasFault: boolean): Promise<Violation | undefined>;
}

async function find({ what, first, seeds, fits, run }: Search): Promise<void> {
  console.log(what);
  let ran = 0;
  for (let seed = first; seed < first + seeds; seed++) {
    if (!fits(seed)) continue;
    ran++;
    const violation = await run(seed, true);
    if (violation === undefined) continue;
    const other = await run(seed, false);
    if (other !== undefined) {
      console.log(`  seed ${seed} fails without the fault too: ${other.rule}: ${other.text}`);
      continue;
    }
    found++;
    const effort = `after ${seed - first + 1} seeds, of which ${ran} were run`;
    return console.log(`  seed ${seed}, ${effort}: ${violation.rule}: ${violation.text}`);
  }
  console.log(`  NOT FOUND in ${seeds} seeds`);
}
