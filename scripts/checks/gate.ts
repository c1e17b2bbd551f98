/**
 * The checks that a change must pass; `.ci/run` starts them. They are laid out for two cores: tests run alone, because they use
 * both, and the other steps run in pairs. All seeds are fixed.
 */
import { build, provide } from './common.js';
import { TEST_STEPS } from './gate-tests.js';
import { exitOnSignals, type Step, Steps } from './steps.js';

const script = (name: string): Step => ({ name, command: `npm run --silent ${name}` });

/** The scripts that need no other step, the longest first. */
const ALONE = ['types', 'demo', 'types:src', 'docs', 'layers', 'surface', 'lint', 'demo:remote', 'portable'];

exitOnSignals();
const steps = new Steps();
await steps.run({ name: 'npm test', command: 'npm test', hasTests: true });
await steps.runInPairs([
  [provide('pulsar', 'postgres', 'nats'), script('demo:nats')],
  [build(steps.scratch), script('packages'), script('old-programs')],
  ...ALONE.map((name) => [script(name)]),
]);
for (const step of TEST_STEPS) await steps.run(step);
process.exitCode = steps.finish();
