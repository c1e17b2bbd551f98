/** `npm run world`: runs worlds, and prints each failure. The README of this folder lists the options. */
import { parseArgs } from 'node:util';
import { ALL_MUTANTS, type SourceChange } from '../simulator/mutants.js';
import { buildModule } from '../simulator/mutated.js';

const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
const { values } = parseArgs({
  options: { first: text, seeds: text, mutant: text, shrink: flag, trace: flag, all: flag, strict: flag, counts: flag },
});
const [first, seeds] = [integer('first', values.first ?? '1'), integer('seeds', values.seeds ?? '100')];
const mutant = values.mutant === undefined ? undefined : mutantNamed(values.mutant);
const worlds = await buildModule<typeof import('./search.js')>('test/world/search.ts', mutant);

const totals = new Map<string, number>();
const start = process.cpuUsage();
let [ran, failed] = [0, 0];
for await (const { seed, failure, counts } of worlds.search(first, seeds, values.strict)) {
  ran++;
  for (const event of counts.keys()) totals.set(event, (totals.get(event) ?? 0) + 1);
  const shown = failure && values.shrink ? await worlds.shrink(failure) : failure;
  if (values.trace) await worlds.runWorld(shown?.plan ?? worlds.drawPlan(seed), console.log);
  if (shown === undefined) continue;
  failed++;
  const description = worlds.describeFailure(shown);
  console.log(values.all && !values.shrink ? description.split('\n')[0] : description);
  if (!values.all) break;
}
for (const [event, count] of [...totals].sort()) {
  if (values.counts || event.startsWith('known fault')) console.log(`${String(count).padStart(6)} worlds: ${event}`);
}
const { user, system } = process.cpuUsage(start);
console.log(`${failed} of ${ran} worlds have failed; ${Math.round((ran * 6e7) / (user + system))} in a minute of CPU`);
process.exitCode = failed > 0 ? 1 : 0;

function integer(name: string, given: string): number {
  return /^[1-9]\d{0,9}$/.test(given)
    ? Number(given)
    : refuse(`--${name} is "${given}": it must be a positive integer`);
}

function mutantNamed(part: string): SourceChange {
  const [found, ...others] = ALL_MUTANTS.filter(({ what }) => what.includes(part));
  if (found !== undefined && others.length === 0) return found;
  return refuse(`--mutant is "${part}": it must be in the description of exactly one mutant`);
}

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}
