/** `npm run test:release` checks a commit before it is released. A second run on that commit skips the steps that have passed. */
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { OF_RELEASE } from './areas.js';
import { runGate } from './gate-steps.js';
import { exitOnSignals, Steps } from './steps.js';

const git = (...args: readonly string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trimEnd();

const changed = git('status', '--porcelain');
if (changed !== '') {
  console.error(`a release is a commit, so commit or remove these changes first:\n${changed}`);
  process.exit(2);
}
const folder = fileURLToPath(new URL(`../../release-checks/${git('rev-parse', 'HEAD')}`, import.meta.url));
console.log(`each step writes its log into ${folder}`);

Object.assign(process.env, { CI: 'true', NO_COLOR: '1' });
delete process.env.FORCE_COLOR;
exitOnSignals();
const steps = new Steps(undefined, folder);
await runGate(steps);
await steps.runInPairs(OF_RELEASE);
process.exitCode = steps.finish();
