import { expect, it } from 'vitest';
import type { Selection } from '../../../../src/supervisor/core/selection/index.js';
import type { DirectionOperations } from '../../../../src/supervisor/ports/private/index.js';
import { endTopic } from '../../../../src/supervisor/runtime/operations/end.js';

it.for([
  ['gives the scaling back', true, false, 'mergesAgain'],
  ['has nothing to do if the scaling is as before', false, false, 'nothingToEnd'],
  ['changes nothing in a dry run', true, true, 'nothingToEnd'],
] as const)('without a subscription for the lost cluster, end %s', async ([, isRestricted, isDryRun, type]) => {
  const operations = {
    clusters: ['a'],
    directionsToLost: async () => [],
    allowAutomaticMerges: async () => isRestricted,
  } as unknown as DirectionOperations;
  const selection = { topics: new Map(), clusters: ['a', 'b'], defaults: { directions: [] } } as unknown as Selection;
  const steps = [];
  for await (const step of endTopic(operations, selection, { topic: 't/n/x', directions: [], lost: 'b', isDryRun }))
    steps.push(step.type);
  expect(steps).toEqual([type]);
});

it('without a subscription for the lost cluster, end fails if it cannot give the scaling back', async () => {
  const operations = {
    clusters: ['a'],
    directionsToLost: async () => [],
    allowAutomaticMerges: () => Promise.reject(new Error('a does not answer')),
  } as unknown as DirectionOperations;
  const selection = { topics: new Map(), clusters: ['a', 'b'], defaults: { directions: [] } } as unknown as Selection;
  const steps = endTopic(operations, selection, { topic: 't/n/x', directions: [], lost: 'b', isDryRun: false });
  await expect(steps.next()).rejects.toThrow('a does not answer');
});
