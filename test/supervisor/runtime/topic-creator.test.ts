/** Runs topic creators on clusters in memory. Random orders of events are tested in test/supervisor/core/topic-creation. */
import {
  type ConnectAdmin,
  createLayout,
  createReplicator,
  createTopicCreator,
  defaultCodecs,
  permittedRemote,
  type TopicCreator,
  type TopicCreatorEvent,
  type TopicCreatorPorts,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { afterEach, describe, expect, it } from 'vitest';
import type { CreationPolicy } from '../../../src/supervisor/core/topic-creation/index.js';
import type { CreationResult, TopicAdmin } from '../../../src/supervisor/ports/index.js';
import { topicStatus } from '../../../src/supervisor/runtime/index.js';
import { HandClock } from '../../support/hand-clock.js';
import { type AdminCall, MemoryTopicAdmins } from '../../support/memory-topic-admins.js';
import { until } from '../../support/until.js';
import { policy } from '../core/topic-creation/shapes.js';
import {
  createOn,
  creationsOf,
  IdleReplicator,
  ISTHMUS,
  PLAIN,
  partitioned,
  scalable,
  Turns,
  topic,
} from '../core/topic-creation/turns.js';

const off = policy({ createTopicToRemoteCluster: false });
const running: TopicCreator[] = [];
afterEach(async () => {
  for (const creator of running.splice(0)) await creator.stop();
});

/** Clusters a, b and c, which have the namespace of the topic. */
function clusters(): MemoryTopicAdmins {
  const admins = new MemoryTopicAdmins();
  for (const cluster of ['a', 'b', 'c']) admins.addNamespace(cluster, topic);
  return admins;
}

/** Starts a topic creator from cluster a to b with short delays, and collects its replicators and events. */
function startCreator(
  admins: MemoryTopicAdmins,
  allowed: CreationPolicy,
  ports: Partial<TopicCreatorPorts> = {},
  more: { readonly copyAttributes?: boolean } = {},
): { creator: TopicCreator; replicators: IdleReplicator[]; events: TopicCreatorEvent[] } {
  const replicators: IdleReplicator[] = [];
  const events: TopicCreatorEvent[] = [];
  const creator = createTopicCreator(
    {
      local: () => admins.admin('a', ISTHMUS),
      remote: () => admins.admin('b', ISTHMUS),
      replicator: (run) => {
        const replicator = new IdleReplicator('b', run);
        replicators.push(replicator);
        return replicator;
      },
      ...ports,
    },
    { topic, cluster: 'b', policy: allowed, retryInitialMs: 1, retryMaxMs: 5, watchMs: 5, callLimitMs: 50, ...more },
  );
  running.push(creator);
  void (async () => {
    for await (const event of creator) events.push(event);
  })();
  creator.start();
  return { creator, replicators, events };
}

const reasonOf = (creator: TopicCreator) => creator.status().creation.decision?.reason;

describe('faults that are known from Pulsar', () => {
  it('if partitions exist on the remote without partitioned-topic metadata, the partitioned topic is created before replication starts (B58 partitions without a topic)', async () => {
    const admins = clusters();
    await createOn(admins, 'a', partitioned(2));
    admins.place('b', topic, { partitions: [0, 1] });
    const { creator, replicators } = startCreator(admins, policy());
    await until(() => replicators.length === 1);
    expect(creationsOf(admins)).toEqual(['createPartitioned']);
    expect(replicators[0]?.run.scope).toEqual({ type: 'partitioned', partitions: [0, 1] });
    admins.remove('b', topic, { partitions: [1] });
    await until(() => replicators.length === 2);
    expect(creationsOf(admins)).toEqual(['createPartitioned', 'completePartitions']);
    expect(creator.status().creation.counters.decisions).toMatchObject({ topicLost: 1, partitionsAbsent: 1 });
  });

  it('a non-partitioned topic is created on the remote only if the topic creation policy allows it (B60, plain topic not created)', async () => {
    const admins = clusters();
    await createOn(admins, 'a', PLAIN);
    const { creator, replicators } = startCreator(admins, off);
    await until(() => (creator.status().creation.counters.decisions.topicMissing ?? 0) > 3);
    expect(replicators).toEqual([]);
    expect(creationsOf(admins)).toEqual([]);
    await creator.stop();
    const { replicators: others } = startCreator(admins, policy());
    await until(() => others.length === 1);
    expect(creationsOf(admins)).toEqual(['createPlain']);
  });

  it('if the policy forbids creation, the topic creator creates nothing, and replicates the topic once it exists (B61 creation off)', async () => {
    const admins = clusters();
    await createOn(admins, 'a', partitioned(2));
    const { creator, replicators, events } = startCreator(admins, off);
    await until(() => (creator.status().creation.counters.decisions.topicMissing ?? 0) > 3);
    await createOn(admins, 'b', partitioned(2));
    await until(() => replicators[0]?.state === 'running');
    await until(() => (creator.status().creation.counters.decisions.sameShape ?? 0) > 3);
    expect(replicators).toHaveLength(1);
    expect(creationsOf(admins)).toEqual([]);
    expect(events.flatMap((event) => (event.type === 'changed' ? [event.change.message] : []))).toEqual([
      'local: 2 partitions; remote: no topic',
      'local: 2 partitions; remote: 2 partitions',
    ]);
  });

  it('if the source and remote topics have different partition counts, the status shows both counts and advice for the operator (B61 creation off)', async () => {
    const admins = clusters();
    await createOn(admins, 'a', partitioned(2));
    await createOn(admins, 'b', partitioned(4));
    const { creator } = startCreator(admins, policy());
    await until(() => reasonOf(creator) === 'partitionMismatch');
    const status = creator.status();
    const message = 'partitionMismatch: local: 2 partitions; remote: 4 partitions';
    expect(status).toMatchObject({ remote: 'b', state: 'idle', failure: `notReady: ${message}` });
    expect(status.creation.remedy).toMatch(/Expand the smaller side/);
    expect(topicStatus({ topic: 'orders', replicators: [creator] }).remotes[0]?.failure).toContain(message);
  });

  const hang = () => new Promise<never>(() => undefined);
  const refuse = () => ({ type: 'failed' as const, failure: 'unauthorized' as const, reason: '401' });
  const clients = (admin: TopicAdmin): [string, string, ConnectAdmin<TopicAdmin>][] => [
    [
      'throws immediately',
      'noClient',
      () => {
        throw new Error('no such class');
      },
    ],
    [
      'throws later',
      'noClient',
      async () => {
        throw new Error('no such host');
      },
    ],
    ['hangs while it is built', 'noClient', hang],
    ['hangs in a call', 'timedOut', () => ({ ...admin, lookUps: { ...admin.lookUps, names: hang } })],
    [
      'throws in a call',
      'unavailable',
      () => ({
        ...admin,
        lookUps: {
          ...admin.lookUps,
          names: () => {
            throw new Error('cut');
          },
        },
      }),
    ],
    [
      'has bad credentials',
      'unauthorized',
      () => ({ ...admin, lookUps: { ...admin.lookUps, partitions: async () => refuse() } }),
    ],
  ];

  it.each(clients(clusters().admin('b', ISTHMUS)).map(([how, failure], i) => [how, failure, i] as const))(
    'if the client of a remote %s, the status shows %s, the connection is tried again, and other remotes are not affected (B62, no client)',
    async (_, failure, i) => {
      const admins = clusters();
      await createOn(admins, 'a', PLAIN);
      const admin = admins.admin('b', ISTHMUS);
      const [, , broken] = clients(admin)[i] ?? ['', '', () => admin];
      let built = 0;
      const connect: ConnectAdmin<TopicAdmin> = (limit) => (++built > 2 ? admin : broken(limit));
      const { creator, replicators } = startCreator(admins, policy(), { remote: connect });
      const other = startCreator(admins, policy(), { remote: () => admins.admin('c', ISTHMUS) });
      await until(() => reasonOf(creator) === 'remoteUnknown');
      expect(creator.status().failure).toContain(`unknown (${failure}: `);
      await until(() => other.replicators.length === 1);
      // The topic creator replaces its admin client only after `noClient` or `unauthorized`. After other errors it keeps using
      // this test's broken client, so the remote topic is never created.
      if (['noClient', 'unauthorized'].includes(failure)) await until(() => replicators.length === 1);
      else expect(creationsOf(admins)).toEqual(['createPlain']);
    },
  );
});

describe('the replicator of a topic creator', () => {
  it('the topic creator looks up the remote topic before it lets a replicator open a producer, and stops the replicator if the topic is missing', async () => {
    const turns = new Turns();
    await createOn(turns.admins, 'a', partitioned(2));
    await createOn(turns.admins, 'b', partitioned(2));
    const creator = turns.startCreator('a', 'b', off);
    while (turns.replicators.length === 0) await turns.step(0);
    const [replicator] = turns.replicators;
    const granted = replicator?.run.permit(1);
    const beyond = replicator?.run.permit(2);
    while (creator.status().creation.counters.decisions.sameShape !== 3) await turns.step(0);
    expect(await granted).toEqual({ type: 'granted' });
    expect(await beyond).toMatchObject({ type: 'refused' });
    turns.admins.remove('b', topic, { partitions: [1] });
    const lost = replicator?.run.permit(1);
    while (turns.running('b') > 0) await turns.step(0);
    expect(await lost).toMatchObject({ type: 'refused', reason: expect.stringMatching(/^notReady: topicLost/) });
    turns.admins.place('b', topic, { partitions: [1] });
    while (turns.replicators.length < 2) await turns.step(0);
    replicator?.run.lost();
    const late = replicator?.run.permit(0);
    await turns.toTheEnd();
    expect(await late).toMatchObject({ type: 'refused' });
    expect(turns.replicators.map(({ state }) => state)).toEqual(['stopped', 'running']);
    await turns.stop();
  });

  it('while the remote refuses to add new partitions, the replicator continues with the partitions that exist on both clusters', async () => {
    const refuse = async ({ call, cluster }: AdminCall) =>
      cluster === 'b' && call === 'expandPartitions'
        ? ({ type: 'failed', failure: 'refused', reason: '412' } as const)
        : undefined;
    const admins = new MemoryTopicAdmins({ before: refuse });
    for (const cluster of ['a', 'b']) {
      admins.addNamespace(cluster, topic);
      await createOn(admins, cluster, partitioned(2));
    }
    const { creator, replicators } = startCreator(admins, policy());
    await until(() => replicators.length === 1);
    await createOn(admins, 'a', { type: 'expandPartitions', partitions: 3 });
    await until(() => (creator.status().creation.counters.creations.expandPartitions ?? 0) > 1);
    expect(creator.status().creation).toMatchObject({ state: 'running', answer: expect.stringContaining('412') });
    expect(await replicators[0]?.run.permit(1)).toEqual({ type: 'granted' });
    expect(await replicators[0]?.run.permit(2)).toMatchObject({ type: 'refused' });
    expect(replicators).toHaveLength(1);
  });

  it('a topic creator tries again until it can create its replicator, and stops the replicator when it is stopped itself', async () => {
    const admins = clusters();
    for (const cluster of ['a', 'b']) await createOn(admins, cluster, PLAIN);
    const made: IdleReplicator[] = [];
    let failures = 2;
    const { creator, events } = startCreator(admins, off, {
      replicator: (run) => {
        if (failures-- > 0) throw new Error('no cursors');
        const replicator = new IdleReplicator('b', run);
        made.push(replicator);
        return replicator;
      },
    });
    await until(() => made[0]?.state === 'running');
    expect(events.filter(({ type }) => type === 'failed')).toHaveLength(2);
    await creator.stop();
    expect(made.map(({ state }) => state)).toEqual(['stopped']);
    expect(creator.status().state).toBe('stopped');
    expect(await made[0]?.run.permit()).toMatchObject({ type: 'refused' });
  });

  it('if a replicator cannot be created, the topic creator tries again after a short delay, and its status and counters show the failure', async () => {
    const admins = clusters();
    for (const cluster of ['a', 'b']) await createOn(admins, cluster, PLAIN);
    const clock = new HandClock();
    const creator = createTopicCreator(
      {
        local: () => admins.admin('a', ISTHMUS),
        remote: () => admins.admin('b', ISTHMUS),
        replicator: () => {
          throw new Error('no cursors');
        },
        clock,
      },
      { topic, cluster: 'b', policy: off },
    );
    running.push(creator);
    creator.start();
    await until(() => reasonOf(creator) === 'startFailed');
    expect(creator.status().creation).toMatchObject({
      state: 'waiting',
      decision: { message: 'no cursors' },
      counters: { decisions: { sameShape: 1, startFailed: 1 }, starts: 0, stops: 0 },
    });
    expect(clock.awaited.map((atMs) => atMs - clock.now() <= 100)).toEqual([true]);
  });

  it('a replicator starts when the topic exists on the remote, and stops when the topic is deleted', async () => {
    const admins = clusters();
    const layout = createLayout({ segments: 2, nowMs: 0 });
    const [source, target] = ['a', 'b'].map((cluster) => new MemoryTopic({ cluster, layout })) as [
      MemoryTopic,
      MemoryTopic,
    ];
    const codecs = await defaultCodecs();
    const starts = [0, 0x8000];
    await createOn(admins, 'a', scalable(starts));
    const { creator } = startCreator(admins, off, {
      replicator: (run) =>
        createReplicator(
          {
            source: source.source('b'),
            cursors: source.cursors('b'),
            remote: permittedRemote(target.remote('a'), run),
          },
          { codecs },
        ),
    });
    await until(() => reasonOf(creator) === 'topicMissing');
    await createOn(admins, 'b', scalable(starts));
    await until(() => creator.status().segments.length === 2);
    expect(creator.status().state).toBe('running');
    admins.remove('b', topic);
    await until(() => reasonOf(creator) === 'topicMissing');
    expect(creator.status()).toMatchObject({ state: 'idle', failure: expect.stringMatching(/^notReady/) });
    expect(creationsOf(admins)).toEqual([]);
  });

  it('permittedRemote() opens no producer on the remote topic if the topic creator denies permission', async () => {
    const target = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 1, nowMs: 0 }) });
    const remote = permittedRemote(target.remote('a'), {
      scope: { type: 'scalable' },
      permit: async () => ({ type: 'refused', reason: 'notReady' }),
      lost: () => undefined,
    });
    const opened = await remote.open({ segmentId: 0, createdAtMs: 0 }, 0, () => undefined);
    expect(opened).toEqual({ type: 'unavailable', reason: 'notReady' });
  });

  it('permittedRemote() has all members of the remote, so that a restored remote is noticed', () => {
    const inner = new MemoryTopic({ cluster: 'b', layout: createLayout({ nowMs: 0 }) }).remote('a', {
      dedup: 'readBack',
    });
    const run = {
      scope: { type: 'scalable' },
      permit: async () => ({ type: 'refused', reason: 'notReady' }) as const,
      lost: () => undefined,
    } as const;
    expect(Object.keys(permittedRemote(inner, run))).toEqual(expect.arrayContaining([...Object.keys(inner), 'holds']));
  });

  it('the wrapper permittedRemote() forwards identity(), which the replicator needs to detect replication of a topic to itself', async () => {
    const topicOfB = new MemoryTopic({ cluster: 'b', layout: createLayout({ nowMs: 0 }) });
    const run = {
      scope: { type: 'scalable' } as const,
      permit: async () => ({ type: 'granted' }) as const,
      lost: () => undefined,
    };
    const remote = permittedRemote(topicOfB.remote('a'), run);
    expect(await remote.identity?.()).toBe(await topicOfB.source('a').identity?.());
  });
});

it('attributes that a created topic lacks are shown, and added again until the topic has all of them', async () => {
  const admins = clusters();
  await createOn(admins, 'a', PLAIN);
  const lacking = (...names: string[]) => {
    const subscriptions = Object.fromEntries(names.map((name) => [name, '']));
    const missing = { properties: {}, policies: {}, subscriptions };
    return { type: 'incomplete', reason: names.join(), missing } as const;
  };
  const asked: string[] = [];
  let isRepaired = false;
  const real = admins.admin('b', ISTHMUS);
  const remote: TopicAdmin = {
    lookUps: real.lookUps,
    create: (...call) => real.create(...call).then(() => lacking('app', 'jobs')),
    async addAttributes(_topic, _kind, { subscriptions }) {
      asked.push(Object.keys(subscriptions).join());
      return isRepaired ? { type: 'done' } : lacking('jobs');
    },
  };
  const { creator } = startCreator(admins, policy({}), { remote: () => remote });
  await until(() => asked.length >= 2 && creator.status().creation.state === 'running');
  expect([asked.slice(0, 2), creator.status().creation.missingAttributes]).toEqual([['app,jobs', 'jobs'], 'jobs']);
  isRepaired = true;
  await until(() => creator.status().creation.missingAttributes === undefined);
  expect(creator.status().creation.answer).toBe('done');
});

it.each([
  ['is never answered', () => new Promise<never>(() => undefined), 1],
  ['fails without a clear outcome', async () => ({ type: 'failed', reason: '500' }) as const, 1],
  ['meets the topic of another client', async () => ({ type: 'conflict', reason: '409' }) as const, 0],
])(
  'if the request that creates a topic %s, its attributes are added only if the topic may be ours',
  async (_, answer, times) => {
    const admins = clusters();
    const attributes = { properties: {}, policies: {}, subscriptions: { app: '' } };
    await createOn(admins, 'a', PLAIN, { attributes });
    const added: unknown[] = [];
    const real = admins.admin('b', ISTHMUS);
    const remote: TopicAdmin = {
      lookUps: real.lookUps,
      create: (name, creation, signal) => real.create(name, creation, signal).then<CreationResult>(answer),
      async addAttributes(_topic, _kind, given) {
        added.push(given);
        return { type: 'done' };
      },
    };
    const { creator } = startCreator(admins, policy({}), { remote: () => remote }, { copyAttributes: true });
    await until(() => {
      const { state, missingAttributes } = creator.status().creation;
      return state === 'running' && missingAttributes === undefined;
    });
    expect(added).toEqual(Array(times).fill(attributes));
  },
);
