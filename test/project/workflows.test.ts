import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { AREAS } from '../../scripts/checks/areas.js';
import { read } from './manual.js';

const matrixOf = (workflow: string, job: string) =>
  parse(read(`.github/workflows/${workflow}.yml`)).jobs[job].strategy.matrix;

it('the nightly workflow runs each area of the long tests', () => {
  expect(matrixOf('nightly', 'long').area).toEqual(Object.keys(AREAS));
});

it('the quick tests run on the oldest version of each line of Node that the package accepts', () => {
  const oldest = JSON.parse(read('package.json')).engines.node.match(/\d+\.\d+\.\d+/g);
  expect(matrixOf('checks', 'quick').node).toEqual(expect.arrayContaining(oldest));
});

it.each([
  ['creates the release with the tarball', 'v1.2.3', false, 0, 'release create v1.2.3 isthmus-1.2.3.tgz'],
  ['adds the tarball to a release that exists', 'v1.2.3', true, 0, 'release upload v1.2.3 isthmus-1.2.3.tgz'],
  ['fails if the package has another version', 'v1.2.4', false, 1, 'is not the version in package.json'],
])('the workflow of a tag %s', (_, tag, hasRelease, code, text) => {
  const cwd = mkdtempSync(join(tmpdir(), 'isthmus-release-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, 'isthmus-1.2.3.tgz'), '');
  const { run } = parse(read('.github/workflows/release.yml')).jobs.attach.steps.at(-1);
  const fakeGh = `gh() { if [ "$2" = view ]; then ${hasRelease}; else echo "$@"; fi; }`;
  const input = [`GITHUB_REF_NAME=${tag}`, fakeGh, run].join('\n');
  const { status, stdout, stderr } = spawnSync('sh', ['-e'], { cwd, input, encoding: 'utf8' });
  expect([status, stdout + stderr]).toEqual([code, expect.stringContaining(text)]);
});

it('the workflow of a tag builds only after the check of a release', () => {
  const { checks, build } = parse(read('.github/workflows/release.yml')).jobs;
  expect([checks.steps.at(-1).run, build.needs]).toEqual(['npm run test:release', 'checks']);
});

it.each(['checks', 'nightly', 'release'])("the workflow %s tests servers on the image's version of Node", (name) => {
  const versionIn = (file: string) => read(file).match(/\bnode:\d+/g);
  expect(versionIn(`.github/workflows/${name}.yml`)).toEqual([versionIn('deploy/Dockerfile')?.[0]]);
});
