/** A test that no command runs cannot fail. */
import { readdirSync } from 'node:fs';
import { relative } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createVitest, type TestSpecification, type Vitest } from 'vitest/node';
import { AREAS } from '../../scripts/checks/areas.js';
import { TESTS } from '../../scripts/checks/gate-tests.js';
import { longFirst } from '../support/long-first.js';

it('the gate or an area of the long run has each test file', async () => {
  const vitest = await createVitest('test', { watch: false });
  onTestFinished(() => vitest.close());
  const commands = [...Object.values(TESTS), ...Object.values(AREAS).flatMap(({ steps }) => steps)].map(
    ({ command }) => command,
  );
  const calls = ['vitest run --project quick', ...commands].flatMap((command) => {
    const [, project, files] = /^vitest run --project (\w+)(?: --shard=\S+)? ?(.*)$/.exec(command) ?? [];
    return project === undefined ? [] : { project, files };
  });
  const run = (await vitest.globTestSpecifications())
    .map(({ project, moduleId }) => ({ name: project.name, file: relative('test', moduleId) }))
    .filter(({ name, file }) =>
      calls.some(({ project, files }) => project === name && (!files || files.includes(file))),
    )
    .map(({ file }) => file);
  const all = readdirSync('test', { recursive: true, encoding: 'utf8' });

  expect(all.filter((file) => /\.(test|postgres|browser|deploy)\.ts$/.test(file) && !run.includes(file))).toEqual([]);
  expect(run).toContain('project/test-files.test.ts');
});

it('shards take turns from the longest file on, and each file is in one of them', async () => {
  const Sequencer = longFirst(['e', 'c']);
  const files = [...'abcde'].map((name) => ({ moduleId: `/${name}.test.ts` }) as TestSpecification);
  const namesIn = async (index: number) => {
    const shard = await new Sequencer({ config: { shard: { index, count: 2 } } } as Vitest).shard(files);
    return shard.map(({ moduleId }) => moduleId[1]).join('');
  };
  expect([await namesIn(1), await namesIn(2)]).toEqual(['ead', 'cb']);
});
