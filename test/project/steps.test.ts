/** The runner of the gate and of the long run must count every way in which a step can fail. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { OF_RELEASE } from '../../scripts/checks/areas.js';
import { runGate } from '../../scripts/checks/gate-steps.js';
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

it('a continued run repeats the preparations and the steps that have not passed, and counts all', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-steps-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const noting = (name: string, code = 0) => ({ name, command: `echo ${name} >> "${folder}/ran"; exit ${code}` });
  const begun = [{ ...noting('build'), isPreparation: true }, noting('good'), reporting(3, 0), noting('bad', 1)];
  const output: string[] = [];
  for (const list of [begun, [...begun, noting('last')]]) {
    const steps = new Steps((text) => output.push(text), folder);
    await steps.runInPairs([list]);
    expect(steps.finish()).toBe(1);
  }

  expect(readFileSync(`${folder}/ran`, 'utf8')).toBe('build\ngood\nbad\nbuild\nbad\nlast\n');
  expect(output.at(-1)).toBe('7 passed, 1 failed, 2 skipped\n');
});

it('no two steps of a release share a name, because one would count as passed for the other', async () => {
  const all = OF_RELEASE.flat();
  const collect = (steps: Step | Step[][]) => all.push(...[steps].flat(2));
  // The gate sets this variable for its later steps.
  vi.stubEnv('ISTHMUS_TARBALL', undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
  await runGate({ scratch: '', run: collect, runInPairs: collect } as unknown as Steps);
  const names = all.map(({ name }) => name);

  expect(names).toEqual([...new Set(names)]);
  expect(names).toEqual(
    expect.arrayContaining(['brokers', 'heavy', 'mutants:all', 'sweep', 'production', 'seeds', 'faults', 'kafkaLong']),
  );
});
