/**
 * The random courses of `replicateCluster` with fixed seeds, and the proof that their judge finds faults. The judge excuses no known fault.
 * These need several rare events, and the manual names each. A seed soon gets another course, so the list names none.
 *
 * - A topic hangs during a first join, so its deleted history draws a report `trimmed`.
 * - A failover undoes a skip or a deletion that came too early, and the process ends too. `untilCopied` then resolves for that batch.
 * - A write of the state hides the failover that undoes a join at `latest`, and the process ends too. The peer gets the excluded history.
 * - A failover of the source changes the layout and undoes a release, and the peer fails over too. The released batch draws a report `trimmed`.
 * - A segment is pruned while a peer joins again, which draws a report `trimmed` even if it was empty.
 */
import { describe, expect, it } from 'vitest';
import { type ClusterStore, replicateCluster } from '../../../src/replication/index.js';
import { cases } from '../../support/cases.js';
import { runCourse } from './courses/course.js';
import type { Replicate } from './courses/host.js';

type Replication = ReturnType<Replicate>;

const seedsUpTo = (last: number) => Array.from({ length: last }, (_, index) => index + 1);

describe('three clusters on replicateCluster', () => {
  it.each(seedsUpTo(cases(60)))(
    'lose nothing unreported, and repeat and reorder nothing, in course %i',
    async (seed) => {
      const { complaints } = await runCourse(seed);
      expect(complaints, `To see the story: npx tsx test/replication/cluster/courses/run.ts 1 ${seed}`).toEqual([]);
    },
  );
});

function changing(change: (replication: Replication) => Partial<Replication>): Replicate {
  return (...args) => {
    const replication = replicateCluster(...args);
    return { ...replication, ...change(replication) };
  };
}

/** The store answers each question for a dedup window as if it had none, but only within a transaction. */
function forgettingWindows(store: ClusterStore<string>): ClusterStore<string> {
  return {
    listTopics: () => store.listTopics(),
    topic: (name) => store.topic(name),
    loadState: () => store.loadState(),
    saveState: (text) => store.saveState(text),
    transaction: (name, work) =>
      store.transaction(name, (topic) =>
        work({ ...topic, get: async (key) => (key.includes('/window/') ? undefined : topic.get(key)) }),
      ),
  };
}

const FAR = { ledgerId: 2n ** 60n, entryId: 0n };

const PLANTED: [fault: string, complaint: RegExp, replicate: Replicate][] = [
  [
    'forgets its dedup windows',
    /^a message is repeated/,
    (store, peers, options) => replicateCluster(forgettingWindows(store), peers, options),
  ],
  ['lets the host delete each batch', /^a batch is lost/, changing(() => ({ deletableUpTo: () => FAR }))],
  [
    'reports no loss',
    /^a batch is lost/,
    (store, peers, { onError, ...options }) =>
      replicateCluster(store, peers, { ...options, onError: (report) => report.code === 'trimmed' || onError(report) }),
  ],
  [
    'calls each failure a loss',
    /^a false report trimmed/,
    (store, peers, { onError, ...options }) =>
      replicateCluster(store, peers, {
        ...options,
        onError: (report) =>
          onError(report.code === 'unreachable' ? Object.assign(report, { code: 'trimmed' }) : report),
      }),
  ],
  ['does not wait in untilCopied', /^a wait has ended early/, changing(() => ({ untilCopied: async () => undefined }))],
  [
    'is always healthy',
    /^healthy while a batch is missing/,
    changing(({ status }) => ({ status: () => ({ ...status(), health: 'healthy' }) })),
  ],
  [
    'starts each peer at the earliest message',
    /^an excluded message has come/,
    changing(({ addPeer }) => ({ addPeer: (name, { send }) => addPeer(name, { send }) })),
  ],
];

describe('the judge of the courses', () => {
  it.each(PLANTED)('finds a replication that %s', async (_, complaint, replicate) => {
    const isFound = async (seed: number) => {
      const { complaints } = await runCourse(seed, replicate, 20_000);
      return complaints.some((text) => complaint.test(text));
    };
    for (const seed of seedsUpTo(40)) if (await isFound(seed)) return;
    expect.fail('no course has found the fault');
  });
});
