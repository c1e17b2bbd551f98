/** The problem that the status shows for a cut-over that has not ended. */
import { expect, it } from 'vitest';
import { unfinishedCutover } from '../../../../src/pulsar/adapter/move/unfinished.js';

it.each([
  [undefined, 'preparing', true, undefined],
  [undefined, 'stopping', false, undefined],
  [undefined, 'stopping', true, 'a cut-over has closed the address of the clients, and has not ended'],
  ['fencing', 'stopping', false, 'a cut-over has stopped the producers, and has not ended'],
  ['done', 'committing', true, 'a cut-over has closed the address of the clients, and has not ended'],
  ['done', 'undoing', false, 'an undo has begun, and has not ended'],
  ['done', 'done', true, undefined],
] as const)(
  'the stage %s in the phase %s (running clients: %s) has the problem: %s',
  (stage, phase, keepsClients, cause) => {
    const place = { topic: 't/n/a', from: 'old', to: 'new' };
    const [problem] = unfinishedCutover(place, stage, { name: 't/n/*', phase, keepsClients }, undefined);
    expect(problem?.cause).toBe(cause);
  },
);
