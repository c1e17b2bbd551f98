/** The small examples of the pure modules. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { follow } from '../../../examples/guide/follow-shape.js';
import { shape } from '../../../scripts/vectors/inputs.js';

it('a destination follows a split and a merge of its source', () => {
  const coarse = shape([0x8000]);
  const fine = shape([0x4000, 0x8000]);
  expect([follow(fine, coarse), follow(coarse, fine)]).toEqual([fine, coarse]);
});

const MODULES = [
  'dedup-keys',
  'fit-checks',
  'forwarding',
  'join-lattice',
  'merge-rule',
  're-batcher',
  'replication',
  'send-queue',
];

it.each(MODULES)('the example of %s imports only that module', (name) => {
  const code = readFileSync(new URL(`../../../examples/modules/${name}.ts`, import.meta.url), 'utf8');
  expect(code.match(/(?<=from ')[^']+/g)).toEqual([`isthmus/${name}`]);
});
