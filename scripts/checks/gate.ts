/** `.ci/run` starts this. */
import { runGate } from './gate-steps.js';
import { exitOnSignals, Steps } from './steps.js';

exitOnSignals();
const steps = new Steps();
await runGate(steps);
process.exitCode = steps.finish();
