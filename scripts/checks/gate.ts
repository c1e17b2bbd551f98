/**
 * The checks that a change must pass; `.ci/run` starts them. They are laid out for two cores. The slow tests and those on
 * PostgreSQL often wait for timers and disks, so simulations run beside them. Short steps come last, and fill the core that is free
 * first. All seeds are fixed.
 */
import { build, provide } from './common.js';
import { TESTS } from './gate-tests.js';
import { exitOnSignals, type Step, Steps } from './steps.js';

const script = (name: string): Step => ({ name, command: `npm run --silent ${name}` });

/** The longest come first. */
const SCRIPTS = [
  ...['packages', 'old-programs', 'types', 'demo', 'types:src', 'docs'],
  ...['demo:nats', 'surface', 'layers', 'demo:remote', 'portable'],
];

exitOnSignals();
const steps = new Steps();
await steps.run({ name: 'npm test', command: 'npm test', hasTests: true });
await steps.runInPairs([[provide('pulsar', 'postgres', 'nats')], [build(steps.scratch)], [script('lint')]]);
await steps.runInPairs([
  [TESTS.firstSimulations],
  [TESTS.slow, TESTS.postgres],
  [TESTS.otherSimulations],
  [TESTS.mocked],
  ...SCRIPTS.map((name) => [script(name)]),
]);
// Brokers miss their timeouts if other work runs beside them.
await steps.run(TESTS.brokers);
process.exitCode = steps.finish();
