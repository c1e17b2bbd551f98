/** The runner of the gate and of the long run must count every way in which a step can fail. */
import { expect, it } from 'vitest';
import { type Step, Steps } from '../../scripts/checks/steps.js';

function reporting(passed: number, failed: number): Step {
  const report = {
    numPassedTests: passed,
    numFailedTests: failed,
    numPendingTests: 2,
    numTodoTests: 0,
    testResults: [],
  };
  const command = `echo '${JSON.stringify(report)}' > "$ISTHMUS_TEST_JSON"; exit ${failed}`;
  return { name: 'tests', command, hasTests: true };
}

it.each<[string, Step, number, string]>([
  ['passes with its tests', reporting(3, 0), 0, '5 passed, 0 failed, 2 skipped'],
  ['has a failed test', reporting(3, 1), 1, '4 passed, 2 failed, 2 skipped'],
  ['has only skipped tests', reporting(0, 0), 1, '1 passed, 1 failed, 2 skipped'],
  ['writes no report of its tests', { name: 'tests', command: 'true', hasTests: true }, 1, '1 passed, 1 failed'],
  ['names a missing program', { name: 'typo', command: 'no-such-program' }, 1, '1 passed, 1 failed'],
  ['hangs', { name: 'hang', command: 'sleep 600; true', limitMinutes: 0.001 }, 1, '1 passed, 1 failed'],
  ['leaves a process running', { name: 'server', command: 'sleep 600 &' }, 0, '2 passed, 0 failed'],
])('if a step %s, the next one still runs, and the last line counts both', async (_, step, code, last) => {
  let output = '';
  const steps = new Steps((text) => {
    output += text;
  });
  await steps.run(step);
  await steps.runInPairs([[{ name: 'next', command: 'true' }]]);

  expect([steps.finish(), output.trimEnd().split('\n').at(-1)]).toEqual([code, last]);
});
