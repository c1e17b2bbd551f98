import { expect, it } from 'vitest';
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
