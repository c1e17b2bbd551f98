/**
 * `npm run test:more -- mutants`: injects known bugs, one at a time, into a copy of the sources, and simulates until an invariant breaks.
 * Prints the invariant and the seed. `-- TEXT` selects bugs by description or file.
 * For a bug in code that the simulator does not run, it runs a test file and prints the test that fails.
 */
import { parseArgs } from 'node:util';
import { ALL_MUTANTS } from '../../test/mutants/mutants.js';
import { firstCaught, timesFound } from '../../test/mutants/mutated.js';
import { isTestOf, startTestRunner } from '../../test/mutants/mutated-tests.js';

// A bug must not escape because the gate runs only a share of the random cases.
process.env.ISTHMUS_CASES = 'all';

const { positionals } = parseArgs({ allowPositionals: true });
const chosen = ALL_MUTANTS.filter(({ what, file }) => positionals.every((text) => `${what} ${file}`.includes(text)));
const runner = await startTestRunner();
const baseline = await runner.run(chosen.filter((mutant) => 'test' in mutant));
let caught = 0;

for (const mutant of chosen) {
  if (timesFound(mutant) !== 1) {
    complain(mutant.what, `its text is ${timesFound(mutant)} times in ${mutant.file}`);
    continue;
  }
  if ('test' in mutant) {
    const own = baseline.filter((result) => isTestOf(mutant, result));
    const broken = own.find(({ error }) => error !== undefined);
    if (own.length === 0) complain(mutant.what, `no test of ${mutant.test} has run`);
    else if (broken) complain(mutant.what, `"${broken.title}" fails without this mutant too: ${broken.error}`);
    else {
      const failed = (await runner.run([mutant], mutant)).find(({ error }) => error !== undefined);
      if (failed === undefined) complain(mutant.what, `no test of ${mutant.test} fails`);
      else {
        caught++;
        console.log(`${'test'.padEnd(28)} ${mutant.what}\n${''.padEnd(30)} ${mutant.test}: ${failed.title}`);
        console.log(`${''.padEnd(30)} ${failed.error}`);
      }
    }
    continue;
  }
  const seeds = Array.from({ length: mutant.seeds }, (_, i) => i + 1);
  const failure = await firstCaught(mutant, seeds);
  if (failure === undefined) complain(mutant.what, `not caught in ${mutant.seeds} seeds`);
  else if ((await firstCaught(mutant, [failure.seed], false)) !== undefined) {
    complain(mutant.what, `seed ${failure.seed} fails without this mutant too`);
  } else if (!mutant.breaks.includes(failure.invariant)) {
    complain(mutant.what, `breaks ${failure.invariant} at seed ${failure.seed}: ${failure.message}`);
  } else {
    caught++;
    console.log(
      `${failure.invariant.padEnd(12)} seed ${`${failure.seed} of ${mutant.seeds}`.padEnd(10)} ${mutant.what}`,
    );
  }
}
await runner.close();
console.log(`${caught} of ${chosen.length} mutants are caught`);
// Overwrite the exit code, because Vitest sets it to 1 when a test catches a mutant.
process.exitCode = caught > 0 && caught === chosen.length ? 0 : 1;

function complain(what: string, why: string): void {
  console.log(`FAILED       ${what}: ${why}`);
}
