/**
 * The random courses of `replicateCluster` with fixed seeds, and the proof that their judge finds faults. The judge excuses no known fault.
 * `courses/known-faults.ts` has those that a long run counts. These are rarer:
 *
 * - A failover undoes a deletion that came too early, and the process ends too. `untilCopied` then resolves for that batch.
 * - A segment is pruned while a peer joins again, which draws a report `trimmed` even if it was empty.
 *
 * The judge accepts the limits in `courses/README.md`, and one more: a batch is deleted too early or while its peer is no member, its progress
 * is lost, and the store has a new life. `trimmed` can then call it missing although the peer has it.
 */
import { describe, expect, it } from 'vitest';
import { type ClusterStore, replicateCluster, type TopicReads } from '../../../src/replication/index.js';
import { cases, sampleOf } from '../../support/cases.js';
import { type CourseOptions, runCourse } from './courses/course.js';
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

  it.each(sampleOf(seedsUpTo(7)))(
    'send no excluded message or name while their rules change, in course %i',
    async (seed) => {
      const { complaints } = await runCourse(seed, { hasRules: true });
      const command = `COURSES_RULES=1 npx tsx test/replication/cluster/courses/run.ts 1 ${seed}`;
      expect(complaints, `To see the story: ${command}`).toEqual([]);
    },
  );

  it.each(seedsUpTo(cases(8)))('do the same with two nodes each, in course %i', async (seed) => {
    const { complaints } = await runCourse(seed, { hasNodes: true });
    const command = `COURSES_NODES=2 npx tsx test/replication/cluster/courses/run.ts 1 ${seed}`;
    expect(complaints, `To see the story: ${command}`).toEqual([]);
  });
});

function changing(change: (replication: Replication) => Partial<Replication>): Replicate {
  return (...args) => {
    const replication = replicateCluster(...args);
    return { ...replication, ...change(replication) };
  };
}

function withStore(change: (store: ClusterStore<string>) => Partial<ClusterStore<string>>): Replicate {
  return (store, peers, options) => {
    const whole: ClusterStore<string> = {
      listTopics: () => store.listTopics(),
      topic: (name) => store.topic(name),
      loadState: () => store.loadState(),
      saveState: (text) => store.saveState(text),
      transaction: (name, work) => store.transaction(name, work),
    };
    return replicateCluster({ ...whole, ...change(store) }, peers, options);
  };
}

/** The store answers each question for a dedup window as if it had none, but only within a transaction. */
const forgettingWindows = withStore((store) => ({
  transaction: (name, work) =>
    store.transaction(name, (topic) =>
      work({ ...topic, get: async (key) => (key.includes('/window/') ? undefined : topic.get(key)) }),
    ),
}));

function withoutLives<Reads extends TopicReads<string>>(topic: Reads): Reads {
  const facts: Reads['facts'] = async () => {
    const found = await topic.facts();
    return found && { ...found, life: undefined };
  };
  const read: Reads['read'] = async (...args) => {
    const { batches, deletedUpTo } = await topic.read(...args);
    return { batches: batches.map((batch) => ({ ...batch, life: undefined })), deletedUpTo };
  };
  return { ...topic, facts, read };
}

const ignoringLives = withStore((store) => ({
  topic: (name) => withoutLives(store.topic(name)),
  transaction: (name, work) => store.transaction(name, (topic) => work(withoutLives(topic))),
}));

const halvingLags = changing(({ status, topicStatus }) => {
  const halved = <Peer extends { readonly lagMs: number | undefined }>(peers: readonly Peer[]) =>
    peers.map((peer) => ({ ...peer, lagMs: peer.lagMs && peer.lagMs / 2 }));
  return {
    status: () => ({ ...status(), peers: halved(status().peers) }),
    topicStatus(name) {
      const topic = topicStatus(name);
      return topic && { ...topic, peers: halved(topic.peers) };
    },
  };
});

const ignoringSenders: Replicate = (store, peers, options) => {
  const others = ['east', 'west', 'north'].filter((name) => name !== options.cluster);
  return replicateCluster(store, peers, { ...options, receivesOnlyFrom: others });
};

const ignoringRules: Replicate = (store, peers, options) => {
  const withAllTopics = Object.entries(peers).map(([name, peer]) => [name, { ...peer, topics: () => true }] as const);
  return replicateCluster(store, Object.fromEntries(withAllTopics), options);
};

/** The response to a question for the changes has all names. */
const listingAllNames: Replicate = (store, peers, options) => {
  const { changes } = store;
  const replication = replicateCluster(store, peers, options);
  const receive: Replication['receive'] = async (request) => {
    const response = await replication.receive(request);
    const names = changes === undefined || !response.includes('"changed"') ? [] : await store.listTopics();
    return JSON.stringify({ ...JSON.parse(response), names });
  };
  return { ...replication, receive };
};

const alwaysHealthy = changing(({ status }) => ({ status: () => ({ ...status(), health: 'healthy' }) }));

const FAR = { ledgerId: 2n ** 60n, entryId: 0n };

const releasingAll = changing(() => ({ deletableUpTo: () => FAR }));

const releasingWhileBlocked = changing(({ status, deletableUpTo }) => ({
  deletableUpTo: (...args) => (status().peers.some(({ blocked }) => blocked.length > 0) ? FAR : deletableUpTo(...args)),
}));

const LIFELESS: CourseOptions = { without: ['lives'] };

/** A fault can name the events that would hide it, or that could draw the same complaint, and an event that it needs. */
const PLANTED: [fault: string, complaint: RegExp, replicate: Replicate, options?: CourseOptions][] = [
  ['forgets its dedup windows', /^a message is repeated/, forgettingWindows],
  ['ignores the rule of a peer', /^a request has an excluded name/, ignoringRules, { hasRules: true }],
  ['lists excluded topics', /^a response has an excluded name/, listingAllNames, { hasRules: true }],
  ['lets the host delete each batch', /^a batch is lost/, releasingAll],
  [
    'ignores the life of a clone',
    /^a batch is lost/,
    ignoringLives,
    { without: ['lifeless', 'lateClocks'], always: 'clone' },
  ],
  [
    'ignores the new life of a store whose clock is behind',
    /^a batch is lost/,
    ignoringLives,
    { without: ['lifeless', 'clones'] },
  ],
  ['halves the lag of a peer', /^the lag of a peer is too low/, halvingLags],
  ['halves the lag of a topic', /^the lag of a topic is too low/, halvingLags],
  ['releases what a forgotten peer needs', /^a batch is released that a forgotten peer needs/, ignoringSenders],
  ['is healthy beside a forgotten peer', /^healthy while a peer is forgotten/, ignoringSenders],
  [
    'reports a sender that the user has declared',
    /^a false report forgottenPeer/,
    (store, peers, options) => replicateCluster(store, peers, { ...options, receivesOnlyFrom: [] }),
    { always: 'quietTime' },
  ],
  ['releases a dropped batch', /^a dropped batch is released/, releasingWhileBlocked, { ...LIFELESS, always: 'clone' }],
  ['is healthy after it has reported a dropped batch', /^healthy while a dropped batch/, alwaysHealthy, LIFELESS],
  [
    'confirms a dropped batch',
    /^a wait has ended early: untilCopied at a used position/,
    changing(({ untilCopied }) => ({
      untilCopied: (write, options) => untilCopied(write, options).catch(() => undefined),
    })),
    LIFELESS,
  ],
  [
    'does not wait in untilAllCopied',
    /^a wait has ended early: untilAllCopied/,
    changing(() => ({ untilAllCopied: async () => undefined })),
  ],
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
  ['is always healthy', /^healthy while a batch is missing/, alwaysHealthy],
  [
    'starts each peer at the earliest message',
    /^an excluded message has come/,
    changing(({ addPeer }) => ({ addPeer: (name, { send }) => addPeer(name, { send }) })),
  ],
];

/** Few courses show these faults, so the search begins at a course that does. */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  'ignores the rule of a peer': 8,
  'ignores the new life of a store whose clock is behind': 37,
  'reports a sender that the user has declared': 12,
  'releases a dropped batch': 70,
  'is healthy after it has reported a dropped batch': 14,
  'is always healthy': 7,
};

describe('the judge of the courses', () => {
  it.each(sampleOf(PLANTED))('finds a replication that %s', async (fault, complaint, replicate, options = {}) => {
    const isFound = async (seed: number) => {
      const { complaints } = await runCourse(seed, { ...options, replicate, calmMs: 20_000 });
      return complaints.some((text) => complaint.test(text));
    };
    for (const seed of seedsUpTo(200).slice((FIRST_SEEDS[fault] ?? 1) - 1)) if (await isFound(seed)) return;
    expect.fail('no course has found the fault');
  });
});
