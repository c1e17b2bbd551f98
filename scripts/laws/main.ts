/**
 * `npm run mutation -- laws [MODULE...]`: how many generated faults do the published laws find, with their default number of cases?
 * Prints the share for each module and seed, and each survivor. Fails below 90 %.
 *
 * Many of Stryker's mutants change only the speed, or the check of an argument. So a mutant counts as a fault if it changes the
 * result of one of the module's vectors, and not only by refusing its input. The laws have no part in that choice. The sample is
 * the first 100 faults in the order of their hashes. `--unfiltered` takes any mutants that the laws or the vectors reach instead,
 * and never fails. `--count` and `--seeds` change the size of the sample and the seeds.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual, parseArgs } from 'node:util';
import * as fc from 'fast-check';
import type { Operation, Vector } from '../vectors/operations.js';
import { MODULES, type Module } from './modules.js';
import { type Copy, type Mutant, type Mutants, mutantsOf } from './mutants.js';

const LEAST_SHARE = 0.9;
/** No vector passes so many branches. */
const VECTOR_STEPS = 200_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seeds: { type: 'string', default: '1,2,3' },
    count: { type: 'string', default: '100' },
    unfiltered: { type: 'boolean', default: false },
  },
});
if (!/^\d+(,\d+)*$/.test(values.seeds)) throw new Error(`--seeds is ${values.seeds}: must be a list such as 1,2,3`);
if (!/^[1-9]\d*$/.test(values.count)) throw new Error(`--count is ${values.count}: must be a positive integer`);
const seeds = values.seeds.split(',').map(Number);
const chosen = (positionals.length > 0 ? positionals : Object.keys(MODULES)).map((name) => {
  const module = MODULES[name];
  if (module === undefined) throw new Error(`${name} is none of the modules ${Object.keys(MODULES).join(', ')}`);
  return { name, module };
});

// The tasks of a mutated loop can fail after their law has ended.
process.on('unhandledRejection', () => undefined);

const isRefusal = (result: unknown) => /^invalid/.test((result as { error?: string } | null)?.error ?? '');

function vectorsOf(name: string, { operations }: Module) {
  const file = new URL(`../../test/vectors/${name}.json`, import.meta.url);
  const lists: Record<Operation, Vector[]> = JSON.parse(readFileSync(file, 'utf8'));
  const vectors = operations.flatMap((operation) => lists[operation].map((vector) => ({ operation, ...vector })));
  return vectors.filter(({ expected }) => !isRefusal(expected));
}

/** The name of a vector whose result the mutant changes. */
function witnessOf(copy: Copy, vectors: ReturnType<typeof vectorsOf>): string | undefined {
  return vectors.find(({ operation, input, expected }) => {
    copy.allow(VECTOR_STEPS);
    try {
      const result = copy.build.resultOf(operation, structuredClone(input));
      return !isRefusal(result) && !isDeepStrictEqual(result, expected);
    } catch {
      return true;
    }
  })?.name;
}

function tryLoad(mutants: Mutants, mutant: Mutant): Copy | undefined {
  try {
    return mutants.load(mutant);
  } catch {
    return undefined;
  }
}

function lawsOf(module: Module, { build }: Copy) {
  const laws: (() => Promise<void>)[] = [];
  module.laws(build, (_, law) => laws.push(law));
  return laws;
}

/** Runs each law without a mutant, and notes which mutants it reaches. The cheap laws come first. */
async function baselineOf(module: Module, mutants: Mutants) {
  const runs = [];
  for (const index of lawsOf(module, mutants.load()).keys()) {
    const copy = mutants.load();
    copy.allow(Number.POSITIVE_INFINITY);
    await lawsOf(module, copy)[index]?.();
    runs.push({ index, ...copy.count });
  }
  return runs.sort((a, b) => a.steps - b.steps);
}

async function isKilled(module: Module, copy: Copy, runs: Awaited<ReturnType<typeof baselineOf>>): Promise<boolean> {
  const laws = lawsOf(module, copy);
  // A law that waits for ever leaves the event loop empty. A time limit would also kill mutants on a busy machine.
  const watch = new AbortController();
  const stuck = once(process, 'beforeExit', { signal: watch.signal }).then(async () => {
    await setImmediate();
    throw new Error('the law waits for ever');
  });
  try {
    for (const { index, steps } of runs) {
      copy.allow(20 * steps + VECTOR_STEPS);
      await Promise.race([laws[index]?.(), stuck]);
    }
    return false;
  } catch {
    return true;
  } finally {
    watch.abort();
    // This stops the loops that a failed law has left running.
    copy.allow(0);
  }
}

async function measure(name: string, module: Module): Promise<boolean> {
  const mutants = await mutantsOf(module.files);
  const vectors = vectorsOf(name, module);
  const plain = mutants.load();
  const wrong = witnessOf(plain, vectors);
  if (wrong !== undefined) throw new Error(`the vector "${wrong}" fails without a mutant`);
  const baselines = [];
  for (const seed of seeds) {
    fc.configureGlobal({ seed, endOnFailure: true });
    baselines.push({ seed, runs: await baselineOf(module, mutants), killed: 0 });
  }
  const reaching = [plain.count, ...(values.unfiltered ? baselines.flatMap(({ runs }) => runs) : [])];

  let [count, tried] = [0, 0];
  for (const mutant of mutants.all.filter(({ id }) => reaching.some(({ reached }) => reached[id]))) {
    if (count === Number(values.count)) break;
    const copy = tryLoad(mutants, mutant);
    if (copy === undefined) continue;
    tried++;
    const witness = witnessOf(copy, vectors);
    if (witness === undefined && !values.unfiltered) continue;
    count++;
    const missed = [];
    for (const baseline of baselines) {
      fc.configureGlobal({ seed: baseline.seed, endOnFailure: true });
      const runs = baseline.runs.filter(({ reached }) => reached[mutant.id]);
      if (await isKilled(module, mutants.load(mutant), runs)) baseline.killed++;
      else missed.push(baseline.seed);
    }
    if (missed.length > 0)
      console.log(`  ${mutant.place}, seeds ${missed}: ${mutant.change.slice(0, 170)}  (${witness ?? 'no vector'})`);
  }
  const shares = baselines.map(({ seed, killed }) => `${killed} with seed ${seed}`).join(', ');
  console.log(`${name}: of a sample of ${count}, drawn from ${tried} mutants, the laws kill ${shares}`);
  return count > 0 && baselines.every(({ killed }) => killed >= LEAST_SHARE * count);
}

let isEnough = true;
for (const { name, module } of chosen) isEnough = (await measure(name, module)) && isEnough;
process.exit(isEnough || values.unfiltered ? 0 : 1);
