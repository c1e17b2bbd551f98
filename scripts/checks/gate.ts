/**
 * The checks that a change must pass; `.ci/run` starts them. They are laid out for two cores. Tests often wait for timers and disks,
 * so other steps run beside them. Short steps come last, and fill the core that is free first. All seeds are fixed.
 */
import { build, provide, script } from './common.js';
import { TESTS } from './gate-tests.js';
import { exitOnSignals, Steps } from './steps.js';

/** The longest come first. */
const SCRIPTS = ['packages', 'old-programs', 'demo', 'types:src', 'demo:nats', 'surface', 'layers', 'portable'];

exitOnSignals();
const steps = new Steps();
await steps.runInPairs([
  [{ name: 'npm test', command: 'npm test', hasTests: true }],
  [provide('pulsar', 'postgres', 'nats', 'redis'), build(steps.scratch), script('lint')],
]);
await steps.runInPairs([[TESTS.slow], [TESTS.postgres], ...SCRIPTS.map((name) => [script(name)])]);
// Brokers miss their timeouts if other work runs beside them.
await steps.run(TESTS.brokers);
process.exitCode = steps.finish();
