/** `npm run test:more -- sweep [SCENES [FAULTS]]` runs the sweep. Both are regular expressions, for the titles and the names that it prints. */
import { buildModule } from '../mutants/mutated.js';

// One bundle runs faster than the modules that tsx compiles.
const { SCENES, sweep } = await buildModule<typeof import('./index.js')>('test/sweep/index.ts');
const titles = new RegExp(process.argv[2] ?? '');
const faults = new RegExp(process.argv[3] ?? '');
const tried = new Set<string>();
let runs = 0;
let violations = 0;
for (const scene of SCENES.filter(({ title }) => titles.test(title))) {
  console.log(`${scene.title} (after ${runs} runs and ${Math.round(process.uptime())} s)`);
  for await (const { fault, violation } of sweep(scene, (name) => faults.test(name), tried)) {
    runs++;
    if (violation === undefined) continue;
    violations++;
    console.log(`  VIOLATION with ${fault}: ${violation}`);
  }
}
console.log(`${runs} runs, ${violations} violations`);
process.exit(runs > 0 && violations === 0 ? 0 : 1);
