/** A test that no command runs cannot fail. */
import { readdirSync } from 'node:fs';
import { relative } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createVitest } from 'vitest/node';
import { AREAS } from '../../scripts/checks/areas.js';
import { TESTS } from '../../scripts/checks/gate-steps.js';

it('the gate or an area of the long run has each test file', async () => {
  const vitest = await createVitest('test', { watch: false });
  onTestFinished(() => vitest.close());
  const commands = [...Object.values(TESTS), ...Object.values(AREAS).flatMap(({ steps }) => steps)].map(
    ({ command }) => command,
  );
  const calls = ['vitest run --project quick', ...commands].flatMap((command) => {
    const [, project, files] = /^vitest run --project (\w+) ?(.*)$/.exec(command) ?? [];
    return project === undefined ? [] : { project, files };
  });
  const run = (await vitest.globTestSpecifications())
    .map(({ project, moduleId }) => ({ name: project.name, file: relative('test', moduleId) }))
    .filter(({ name, file }) =>
      calls.some(({ project, files }) => project === name && (!files || files.includes(file))),
    )
    .map(({ file }) => file);
  const all = readdirSync('test', { recursive: true, encoding: 'utf8' });

  expect(all.filter((file) => /\.(test|postgres|kafka|browser|deploy)\.ts$/.test(file) && !run.includes(file))).toEqual(
    [],
  );
  expect(run).toContain('project/test-files.test.ts');
});
