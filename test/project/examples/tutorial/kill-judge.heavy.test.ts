/** Each broker as three processes on LMDB, and the proof that the judge finds each damage. `kills.heavy.test.ts` has a longer run. */
import { expect, it } from 'vitest';
import { changesOf, faultsOf, type Rule, type Run } from './judge.js';
import { ONE_TOPIC, runWithKills, TUTORIAL } from './kills.js';
import type { Archive, StoredBatch } from './stores.js';

/** The batches of the active segment with the highest id. It has two buckets, and the last copies. */
function lastBatches({ segments }: Archive): StoredBatch[] {
  return segments.get(Math.max(...segments.keys()))?.batches ?? [];
}

function joined(batches: readonly StoredBatch[]): StoredBatch {
  return { origin: 'east', payload: JSON.stringify(batches.flatMap(({ payload }) => JSON.parse(payload))) };
}

/** For each rule of the judge, a damage to the store of one cluster that breaks the rule. */
const DAMAGES: Readonly<Record<Rule, (archive: Archive) => unknown>> = {
  lost: (archive) => lastBatches(archive).pop(),
  duplicate: (archive) => lastBatches(archive).push(...lastBatches(archive).slice(-1)),
  order: (archive) => [...archive.segments.values()].map(({ batches }) => batches.reverse()),
  bucket: (archive) => lastBatches(archive).push(joined(lastBatches(archive).splice(0))),
  layouts: (archive) => Object.assign(archive.layout[0] ?? {}, { entryBucketSplits: [7] }),
  verbatim: ({ rows }) => [...rows].map(([key, text]) => rows.set(key, text.replace(/"(\d+:\d+)"/, '"$1:65535"'))),
  pruning: ({ rows }) => rows.set('segment/0/batch/0', '{}'),
};

function rulesBrokenBy(damage: (archive: Archive) => unknown, run: Run): Rule[] {
  const damaged = structuredClone(run);
  for (const archive of damaged.archives.slice(0, 1)) damage(archive);
  return faultsOf(damaged).map(({ rule }) => rule);
}

it.each([TUTORIAL, ONE_TOPIC])(
  'three processes of $name stay exact when one is killed during each change of the layout',
  {
    timeout: 300_000,
  },
  async (program) => {
    // Without an age to wait for, the brokers also delete batches during the run. The tutorial's processes start without one.
    const withoutAge = ['broker.ts', 'Date.now() - RETENTION_MS', 'Infinity'] as const;
    const run = await runWithKills(program, 1, program === ONE_TOPIC ? withoutAge : undefined);
    expect([...run.stalls, ...faultsOf(run).slice(0, 10)]).toEqual([]);
    expect(run.confirmed.length).toBeGreaterThan(300);
    for (const archive of run.archives)
      expect(changesOf(archive)).toEqual(['fewer buckets', 'merge', 'more buckets', 'split']);
    for (const [rule, damage] of Object.entries(DAMAGES)) expect(rulesBrokenBy(damage, run)).toContain(rule);
  },
);
