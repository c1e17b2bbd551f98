/** A longer run of three processes, and the proof that the judge finds a faulty broker. */
import { expect, it } from 'vitest';
import type { Edit } from './bundle.js';
import { faultsOf, type Rule } from './judge.js';
import { ONE_TOPIC, runWithKills, TUTORIAL } from './kills.js';

const LONG = { timeout: 900_000 };

it.each([TUTORIAL, ONE_TOPIC])(
  'three processes of $name stay exact through 42 kills during changes of the layout',
  LONG,
  async (program) => {
    const run = await runWithKills(program, 10);
    expect([...run.stalls, ...faultsOf(run).slice(0, 10)]).toEqual([]);
  },
);

it.each<[string, Rule, Edit]>([
  [
    'hides the parents of its segments from the loop',
    'order',
    [
      'send.ts',
      'layout: () => topic.layout(),',
      'layout: () => topic.layout().then((one) => ({ ...one, segments: new Map([...one.segments].map(([id, segment]) => [id, { ...segment, parentIds: [] }])) })),',
    ],
  ],
  [
    'prunes before its destinations have a segment',
    'lost',
    ['prune.ts', '[isConsumed, ...areDrained]', '[isConsumed]'],
  ],
  [
    'sends the copies of another cluster on',
    'duplicate',
    [
      'send.ts',
      'batch.origin !== topic.cluster',
      "batch.origin !== topic.cluster && !(topic.cluster === 'west' && batch.origin === 'east')",
    ],
  ],
  [
    'hides its buckets from senders',
    'bucket',
    [
      'receive.ts',
      'await topic.layout(),',
      'await topic.layout().then((one) => ({ ...one, active: one.active.map((segment) => ({ ...segment, entryBucketSplits: [] })) })),',
    ],
  ],
  ['gives the loop no stamp', 'verbatim', ['send.ts', ', stamp: batch.stamp', '']],
  [
    'has a controller without peers',
    'layouts',
    ['controller.ts', 'members: [...peers.keys()]', "members: topic.cluster === 'north' ? [] : [...peers.keys()]"],
  ],
])('the judge finds a broker that %s', LONG, async (_, rule, edit) => {
  const run = await runWithKills(ONE_TOPIC, 2, edit, rule === 'layouts' ? 1_000 : undefined);
  expect(new Set(faultsOf(run).map((fault) => fault.rule))).toContain(rule);
});
