/** Runs the worlds that together have each feature and each kind of happening. */
import { expect, it } from 'vitest';
import { describeFailure, drawPlan, search, shrink } from './search.js';

/** The first seeds, and then each one that has a feature or a kind of happening for the first time, in a move or outside of one. */
function fixedSeeds(): number[] {
  const seen = new Set<string>();
  return Array.from({ length: 1_000 }, (_, i) => i + 1).filter((seed) => {
    const { mix, happenings } = drawPlan(seed);
    const before = seen.size;
    for (const feature of mix.features ?? []) seen.add(`${feature} ${mix.move === undefined}`);
    for (const { kind } of happenings) seen.add(kind);
    return seed <= 24 || seen.size > before;
  });
}

/** The events that the fixed seeds must have, so that the judges have something to judge. */
const EVENTS = [
  ...[
    'broker:split',
    'broker:merge',
    'broker:pruned',
    'broker:trimmed',
    'broker:closeOvertakes',
    'broker:subscriptionExpired',
  ],
  ...['killProcess', 'killBroker', 'restore', 'recreateTopic', 'processHangsForEver'],
  ...['switch:applied', 'acknowledgedForApplication', 'cutOver:applied', 'verify:equal'],
  ...[
    'broker:tokenChallenged',
    'cutOver:applied with running clients',
    'cutOver:terminated',
    'undo:applied after a cut-over',
  ],
  ...['check:ready', 'pause:applied', 'skip:applied', 'reset:applied', 'repair:sent', 'end:applied'],
];

it('no judge objects to the worlds of the fixed seeds', { timeout: 900_000 }, async () => {
  const events = new Set<string>();
  for (const seed of fixedSeeds()) {
    for await (const { failure, counts } of search(seed, 1)) {
      if (failure !== undefined) expect.fail(describeFailure(await shrink(failure)));
      for (const event of counts.keys()) events.add(event);
    }
  }
  expect(EVENTS.filter((event) => !events.has(event))).toEqual([]);
});
