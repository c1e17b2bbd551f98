/**
 * Tests the isthmus CLI with the option `createTopics`: a topic of one cluster is created on the other and replicated, even if an
 * operator creates it at the same time. Incomplete topics are reported. Without the option, nothing is created: a proxy records
 * all requests to prove it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { isConverged, ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { BOTH, expectEqual, settle, waitFor, write } from '../scenario.js';
import { expectOk, type Side, Stage, subscribeCheck } from '../stage.js';
import { CELLS, LOCALS, REMOTES } from '../topic-creation-cells.js';
import { RecordingProxy } from '../topic-creation-proxy.js';
import { halfMade, makeNamespace, scalable } from '../topic-creation-stage.js';

let stage: Stage;
const namespace = `public/created-${Date.now().toString(36)}`;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
  for (const { broker } of [stage.a, stage.b]) await makeNamespace(broker, namespace);
});
afterAll(() => stage?.close());
afterEach(() => stage.clear());

function replicate(label: string, more: Readonly<Record<string, unknown>> = {}): Promise<ReplicatorProcess> {
  return stage.replicate(label, {
    topics: [`${namespace}/*`],
    defaults: { createTopics: true, copyAttributes: true },
    ...more,
  });
}

/** The number of active segments on a cluster; undefined if the topic is missing. */
async function segmentsOn({ admin }: Side, topic: string): Promise<number | undefined> {
  const found = await admin.scalableLayout(topic);
  if (found.type === 'notFound') return undefined;
  return expectOk(found).active.length;
}

async function subscribe(topic: string): Promise<void> {
  for (const { broker } of [stage.a, stage.b]) await subscribeCheck(broker, topic);
}

const isReplicated = (topic: string) => (status: Awaited<ReturnType<ReplicatorProcess['status']>>) =>
  status.topics.some((line) => line.topic === topic);

/** Reads from the metrics why isthmus decided to create, or not to create, the topic on cluster `b`. */
async function reasonOf(topic: string, { url }: ReplicatorProcess): Promise<string | undefined> {
  const metrics = await (await fetch(`${url}metrics`)).text();
  const labels = `cluster="a",topic="${topic}",remote_cluster="b",state="\\w+",reason="(\\w+)"`;
  return new RegExp(`^isthmus_topic_creation_state{${labels}`, 'm').exec(metrics)?.[1];
}

it('a topic that exists on one cluster is created on the other with the same segments, and replicated in both directions', async () => {
  const [named, here, there] = ['named', 'here', 'there'].map((name) => `${namespace}/${name}`) as [
    string,
    string,
    string,
  ];
  await scalable(2)(stage.b.broker, named);
  await scalable(3)(stage.a.broker, here);
  expectOk(await stage.a.admin.putSubscription(here, 'app', 'STREAM'));
  const replicator = await replicate('both', { topics: [named, `${namespace}/*`] });
  await replicator.until('the named topic is replicated', isReplicated(named));
  await replicator.until('the topic of the namespace is replicated', isReplicated(here));
  await scalable(4)(stage.b.broker, there);
  await replicator.until('the topic that came later is replicated', isReplicated(there));
  for (const [topic, segments] of [
    [named, 2],
    [here, 3],
    [there, 4],
  ] as const) {
    for (const side of [stage.a, stage.b]) expect(await segmentsOn(side, topic)).toBe(segments);
  }
  expect(expectOk(await stage.b.admin.subscriptions(here)).get('app')).toMatchObject({ type: 'STREAM' });
  await subscribe(there);
  const written = await Promise.all([
    write(stage.a, there, { count: 300, seed: 1 }),
    write(stage.b, there, { count: 300, seed: 2 }),
  ]);
  await settle(stage, there, replicator, BOTH);
  await expectEqual(stage, there, written, 600);
  // Deleting a replicated topic ends its replication; it is not created again from the other cluster.
  expectOk(await stage.b.admin.deleteScalable(here));
  await sleep(3_000);
  expect(await segmentsOn(stage.b, here)).toBeUndefined();
  expect(await replicator.stop()).toBe(0);
});

it('topics that both clusters create at the same time are replicated, and their layouts become equal', async () => {
  const replicator = await replicate('at-once');
  const topics = [0, 1, 2].map((i) => `${namespace}/at-once-${i}`);
  await Promise.all(
    topics.flatMap((topic, i) => [
      // Ignore errors from creating the topic, because isthmus may have created it first.
      scalable(2)(stage.a.broker, topic).catch(() => undefined),
      scalable(i === 0 ? 2 : 4)(stage.b.broker, topic).catch(() => undefined),
    ]),
  );
  for (const topic of topics) await replicator.until('the topic is replicated', isReplicated(topic));
  await replicator.until('the layouts are equal', (status) => {
    const lines = status.topics.filter(({ topic }) => topics.some((one) => topic.endsWith(one)));
    return isConverged({ ...status, topics: lines });
  });
});

it('an incomplete topic is reported, but neither changed nor replicated until an operator has repaired it', async () => {
  const topic = `${namespace}/half`;
  await halfMade(stage.b.broker, topic);
  const replicator = await replicate('half');
  // Give the process the time to subscribe to the topic, which would make the broker complete it.
  await sleep(8_000);
  expect(await stage.b.admin.readTopic(topic, '/segments/0/stats', () => undefined)).toMatchObject({
    type: 'notFound',
  });
  await scalable(2)(stage.a.broker, topic);
  const where = `topic ${topic} on cluster b`;
  const status = await replicator.until('the incomplete topic is reported', ({ obstacles }) =>
    obstacles.some((one) => one.where === where && one.what.startsWith('scalablePartial: ')),
  );
  expect(status.obstacles.find((one) => one.where === where)?.remedy).toMatch(/Delete it there/);
  expect(isReplicated(topic)(status)).toBe(false);
  expect(replicator.log).toMatch(/half a -> b: scalablePartial: /);
  expectOk(await stage.b.admin.deleteScalable(topic));
  await replicator.until('the topic is replicated', isReplicated(topic));
  expect(await segmentsOn(stage.b, topic)).toBe(2);
});

describe.each([true, false])('every combination of local and remote topic, with createTopics: %s', (createTopics) => {
  it('the isthmus CLI creates exactly the topics that the decision table for topic creation requires', async () => {
    const space = `public/cells-${createTopics}-${Date.now().toString(36)}`;
    for (const { broker } of [stage.a, stage.b]) await makeNamespace(broker, space);
    const cells = await Promise.all(
      CELLS.map(async ([local, remote, off, on = off, calls = []], i) => {
        // No topic name is a prefix of another, because the proxy finds recorded requests by searching for the name.
        const topic = `${space}/t${String(i).padStart(2, '0')}`;
        await Promise.all([LOCALS[local](stage.a.broker, topic), REMOTES[remote]?.(stage.b.broker, topic)]);
        const isSource = local === 'scalable';
        return { topic, cell: `${local} against ${remote}`, isSource, remote, on, calls: isSource ? calls : [] };
      }),
    );
    const proxy = await RecordingProxy.start(stage.b.broker.adminUrl);
    const replicator = await ReplicatorProcess.start({
      clusters: [stage.a.broker, { ...stage.b.broker, adminUrl: proxy.url }],
      topics: cells.map(({ topic }) => topic),
      more: {
        stateNamespace: `public/state-cells-${createTopics}`,
        defaults: { createTopics, directions: 'a -> b', convergeLayouts: false },
      },
    });
    try {
      if (createTopics) {
        for (const { topic, cell, isSource, on } of cells) {
          const [, reason] = (isSource ? on : 'wait localMissing').split(' ');
          await waitFor(`${cell}: ${reason}`, async () => (await reasonOf(topic, replicator)) === reason);
        }
      } else {
        const has = ['sameSegments', 'otherSegments', 'scalablePartial', 'both'];
        const [replicated, others] = [true, false].map((isBoth) =>
          cells
            .filter(({ isSource, remote }) => (isSource && has.includes(remote)) === isBoth)
            .map(({ topic }) => topic),
        ) as [string[], string[]];
        const status = await replicator.until(
          'all topics are replicated or reported',
          ({ topics, obstacles }) =>
            topics.length === replicated.length &&
            others.every((topic) => obstacles.some(({ where }) => where.startsWith(`topic ${topic} on `))),
        );
        expect(status.topics.map(({ topic }) => topic).sort()).toEqual(replicated.sort());
      }
      for (const { topic, cell, calls } of cells) {
        const expected = createTopics ? calls.map((call) => call.replace('X', topic)) : [];
        expect([cell, proxy.creations(topic)]).toEqual([cell, expected]);
      }
    } finally {
      await replicator.stop();
      await proxy.stop();
    }
  });
});

it('without createTopics, nothing is created; isthmus check reports what would be created and changes nothing', async () => {
  const topic = `${namespace}/waits`;
  await scalable(2)(stage.a.broker, topic);
  const sides = [stage.a.broker, stage.b.broker];
  const proxies = await Promise.all(sides.map(({ adminUrl }) => RecordingProxy.start(adminUrl)));
  const clusters = sides.map((cluster, i) => ({ ...cluster, adminUrl: proxies[i]?.url ?? '' }));
  try {
    const settings = (createTopics: boolean, topics = [`${namespace}/*`]) => {
      return { clusters, topics, more: { stateNamespace: 'public/state-waits', defaults: { createTopics } } };
    };
    const replicator = await ReplicatorProcess.start(settings(false));
    const where = `topic ${topic} on cluster b`;
    await replicator.until('the status shows that the topic is missing', ({ obstacles }) =>
      obstacles.some((one) => one.where === where && one.what === 'it does not exist'),
    );
    await sleep(3_000);
    expect(await replicator.stop()).toBe(0);
    // The source has got the subscription that keeps its messages.
    proxies[0]?.requests.splice(0);
    for (const createTopics of [true, false]) {
      const { code, output } = await ReplicatorProcess.run(settings(createTopics), 'check');
      expect(code).toBe(0);
      const said = new RegExp(`${topic} on cluster b: topicMissing: .*2 segments`);
      if (createTopics) expect(output).toMatch(said);
      else expect(output).not.toMatch(said);
    }
    const named = settings(true, [`${namespace}/nowhere`, topic]);
    const { code, output } = await ReplicatorProcess.run(named, 'check');
    expect([code, output]).toEqual([1, expect.stringMatching(/nowhere: it does not exist on any source cluster/)]);
    for (const proxy of proxies) expect(proxy.changes(topic)).toEqual([]);
    expect(await segmentsOn(stage.b, topic)).toBeUndefined();
  } finally {
    await Promise.all(proxies.map((proxy) => proxy.stop()));
  }
  const replicator = await replicate('waits');
  await replicator.until('the topic is replicated', isReplicated(topic));
  await waitFor('the topic exists on cluster b', async () => (await segmentsOn(stage.b, topic)) === 2);
});
