/** `npm run test:long [AREA...]` runs the tests that the gate leaves out; without an area, all. `-- --list` only names the areas. */
import { AREAS, stepsOf } from './areas.js';
import { build, provide } from './common.js';
import { exitOnSignals, Steps } from './steps.js';

const given = process.argv.slice(2);
const names = given.filter((name) => name !== '--list');
const unknown = names.find((name) => !Object.hasOwn(AREAS, name));
if (unknown !== undefined) {
  console.error(`"${unknown}" is no area: they are ${Object.keys(AREAS).join(', ')}`);
  process.exit(2);
}
const chosen = Object.entries(AREAS).filter(([name]) => names.length === 0 || names.includes(name));
for (const [name, { minutes, about }] of chosen) {
  console.log(`${name.padEnd(12)} ${String(minutes).padStart(3)} min  ${about}`);
}
if (!given.includes('--list')) {
  exitOnSignals();
  const steps = new Steps();
  const areas = chosen.map(([, area]) => area);
  const tools = new Set(areas.flatMap((area) => area.tools ?? []));
  if (tools.size > 0) await steps.run(provide(...tools));
  if (areas.some(({ isPacked }) => isPacked)) await steps.run(build(steps.scratch));
  for (const step of areas.flatMap(stepsOf)) await steps.run(step);
  process.exitCode = steps.finish();
}
