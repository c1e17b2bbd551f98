/** Creation of missing topics, on clusters in memory. */

import { afterEach, describe, expect, it } from 'vitest';
import { systemClock, systemRandom } from '../../../../src/platform/index.js';
import { eventLine } from '../../../../src/pulsar/cli/commands/run/event-text.js';
import { metricsText } from '../../../../src/pulsar/cli/status/index.js';
import { suggester } from '../../../../src/pulsar/cli/suggest.js';
import { CREATION_REASONS, decideCreation } from '../../../../src/supervisor/core/topic-creation/index.js';
import { DEFAULT_POLICY } from '../../../../src/supervisor/core/topic-creation/policy.js';
import {
  CREATION_RIGHTS,
  explainCreation,
  type SupervisorEvent,
} from '../../../../src/supervisor/runtime/supervisor/index.js';
import { TopicCreation } from '../../../../src/supervisor/runtime/supervisor/topic-creation.js';
import { type AdminCall, type AdminFault, MemoryTopicAdmins } from '../../../support/memory-topic-admins.js';
import { until } from '../../../support/until.js';
import { createOn, creationsOf, ISTHMUS, PLAIN, scalable, topic } from '../../core/topic-creation/turns.js';

const ORDERS = 'public/default/orders';
const BOTH = [
  ['a', 'b'],
  ['b', 'a'],
] as const;
const two = scalable([0, 0x8000]);
const { signal } = new AbortController();

const stopping: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const stop of stopping.splice(0)) await stop();
});

function clusters(before?: (call: AdminCall) => Promise<AdminFault | undefined>): MemoryTopicAdmins {
  const admins = new MemoryTopicAdmins(before === undefined ? {} : { before });
  for (const cluster of ['a', 'b']) admins.addNamespace(cluster, topic);
  return admins;
}

function create(
  admins: MemoryTopicAdmins,
  directions: readonly (readonly [string, string])[] = BOTH,
  named = [ORDERS],
) {
  const found = new Set<string>();
  const said: string[] = [];
  const settings = { createTopics: true, copyAttributes: true };
  const emit = (event: SupervisorEvent) => said.push(eventLine(event, suggester())?.[0] ?? '');
  const creation = new TopicCreation(
    { clock: systemClock, random: systemRandom, emit },
    {
      admins: new Map(['a', 'b', 'c'].map((name) => [name, admins.admin(name, ISTHMUS)])),
      directions: () => (settings.createTopics ? directions : []),
      isNamed: (one) => named.includes(one),
      onFound: (one, cluster) => found.add(`${cluster} ${one}`),
      copiesAttributes: () => settings.copyAttributes,
    },
  );
  stopping.push(() => creation.stop());
  return { creation, found, said, settings };
}

function reasons(creation: TopicCreation) {
  return [...creation.creators()][0]?.creator.status().creation.counters.decisions ?? {};
}

describe('creation of a missing topic', () => {
  it('a missing topic is created only once, even if its creation is requested repeatedly', async () => {
    const admins = clusters();
    await createOn(admins, 'b', two);
    const { creation, found, said } = create(admins);
    for (let i = 0; i < 3; i++) creation.want(ORDERS);
    await until(() => found.size === 2);
    creation.want(ORDERS);
    expect([...found].sort()).toEqual([`a ${ORDERS}`, `b ${ORDERS}`]);
    expect(said).toEqual([`${ORDERS} b -> a: created`]);
    expect(creationsOf(admins)).toEqual(['createScalable']);
  });

  it('if a configured topic exists on no cluster yet, the program waits until an application creates it on one, and then creates it on the others', async () => {
    const admins = clusters();
    const { creation, found, said } = create(admins);
    creation.want(ORDERS);
    await until(() => said.length > 0);
    expect(said[0]).toMatch(/localMissing: local: no topic; remote: no topic$/);
    await createOn(admins, 'a', two);
    await until(() => found.size === 2);
  });

  it('a missing topic is not created on a cluster that is only a source of replication', async () => {
    const admins = clusters();
    await createOn(admins, 'b', two);
    const { creation, said } = create(admins, [['a', 'b']]);
    creation.want(ORDERS);
    await until(() => said.length > 0);
    expect(said).toEqual([`${ORDERS} a -> b: localMissing: local: no topic; remote: a scalable topic of 2 segments`]);
    expect(creationsOf(admins)).toEqual([]);
  });

  it('a topic that exists on one of three clusters is created on the other two with the same segments', async () => {
    const admins = clusters();
    admins.addNamespace('c', topic);
    await createOn(admins, 'b', two);
    const names = ['a', 'b', 'c'];
    const all = names.flatMap((from) => names.flatMap((to) => (from === to ? [] : [[from, to] as const])));
    const { creation, found } = create(admins, all);
    creation.want(ORDERS);
    await until(() => found.size === 3);
    expect([...found].sort()).toEqual(names.map((name) => `${name} ${ORDERS}`));
    for (const name of names)
      expect(await admins.admin(name, 'operator').lookUps.segments(topic, signal)).toMatchObject({
        value: [{ start: 0 }, { start: 0x8000 }],
      });
  });

  it('a classic topic is neither created nor replicated, because the program replicates scalable topics', async () => {
    const admins = clusters();
    await createOn(admins, 'a', PLAIN);
    const { creation, found, said } = create(admins);
    creation.want(ORDERS);
    await until(() => said.length > 0);
    await createOn(admins, 'b', PLAIN);
    await until(() => {
      creation.want(ORDERS);
      return (reasons(creation).localMissing ?? 0) > 3;
    });
    expect([creationsOf(admins), found.size]).toEqual([[], 0]);
  });

  it('a topic that was deleted everywhere is not created again, until an application creates it', async () => {
    const admins = clusters();
    const { creation, found } = create(admins, BOTH, []);
    creation.want(ORDERS);
    await until(() => [...creation.creators()].length === 0);
    expect([creationsOf(admins), found.size]).toEqual([[], 0]);
    await createOn(admins, 'a', two);
    creation.want(ORDERS);
    await until(() => found.size === 2);
  });

  it('if creating a topic fails repeatedly, the reason is logged once, and creation is retried until it succeeds', async () => {
    let faults = 2;
    const admins = clusters(async ({ call }) =>
      call === 'attributes' && faults-- > 0 ? { type: 'failed', failure: 'unavailable', reason: '503' } : undefined,
    );
    const attributes = { properties: { owner: 'team' }, policies: {}, subscriptions: { app: 'STREAM' } };
    await createOn(admins, 'a', two, { attributes });
    const { creation, found, said } = create(admins);
    creation.want(ORDERS);
    await until(() => found.size === 2);
    expect(said).toEqual([
      `${ORDERS} a -> b: creation failed: its attributes on the source are unknown: 503`,
      `${ORDERS} a -> b: created`,
    ]);
    const { lookUps } = admins.admin('b', 'operator');
    expect(await lookUps.attributes(topic, 'scalable', signal)).toEqual({ type: 'found', value: attributes });
  });

  it('if the configuration no longer allows creating topics, a missing topic is not created', async () => {
    const admins = clusters();
    const { creation, said, settings } = create(admins);
    creation.want(ORDERS);
    await until(() => said.length > 0);
    creation.refresh();
    expect([...creation.creators()]).toHaveLength(2);
    settings.createTopics = false;
    creation.refresh();
    expect([...creation.creators()]).toEqual([]);
  });

  it('if the attributes of a topic cannot be read, it is created without them after the operator has set copyAttributes to false', async () => {
    const admins = clusters(async ({ call }) =>
      call === 'attributes' ? { type: 'failed', failure: 'unauthorized', reason: '401' } : undefined,
    );
    await createOn(admins, 'a', two);
    const { creation, found, said, settings } = create(admins);
    creation.want(ORDERS);
    await until(() => said.length > 0);
    settings.copyAttributes = false;
    creation.refresh();
    creation.want(ORDERS);
    await until(() => found.size === 2);
  });

  it('a topic with a missing segment is reported once with a remedy, and its replication starts after the topic is repaired', async () => {
    const admins = clusters();
    for (const cluster of ['a', 'b']) await createOn(admins, cluster, two);
    admins.remove('b', topic, { segments: [1] });
    const { creation, found, said } = create(admins);
    creation.want(ORDERS);
    await until(() => (reasons(creation).scalablePartial ?? 0) >= 2);
    const where = `topic ${ORDERS} on cluster b`;
    expect(creation.obstacles()).toMatchObject([
      { where, what: expect.stringMatching(/^scalablePartial: /), remedy: expect.stringMatching(/Delete it there/) },
      { where, what: expect.stringMatching(/^localIrregular: /) },
    ]);
    const scrape = metricsText({ replicators: () => [], topicCreators: () => creation.creators() });
    const at = `cluster="a",topic="${ORDERS}",remote_cluster="b"`;
    const state = (text: string) => `isthmus_topic_creation_state{${at},${text},namespace="public/default"} 1\n`;
    expect(scrape()).toContain(state('state="stopped",reason="scalablePartial"'));
    expect(said).toHaveLength(1);
    expect(found.size).toBe(0);
    admins.remove('b', topic);
    await until(() => found.size === 2);
    expect(creation.obstacles()).toEqual([]);
    expect(scrape()).toContain(state('state="running",reason="sameShape"'));
    expect(scrape()).toContain(
      `isthmus_topic_creation_creations_total{${at},creation="createScalable",namespace="public/default"} 1\n`,
    );
  });
});

it('the program looks up at most eight topics concurrently', async () => {
  let [now, most] = [0, 0];
  const admins = clusters(async ({ call, cluster }) => {
    if (cluster === 'b' && call === 'namespace') most = Math.max(most, ++now);
    await new Promise((resolve) => setTimeout(resolve, 1));
    if (cluster === 'b' && call === 'names') now--;
    return undefined;
  });
  const { creation, found } = create(admins, [['a', 'b']]);
  const topics = Array.from({ length: 40 }, (_, i) => `orders-${i}`);
  for (const name of topics) {
    for (const cluster of ['a', 'b']) await createOn(admins, cluster, two, { name });
  }
  for (const name of topics) creation.want(`public/default/${name}`);
  await until(() => found.size === 80);
  expect(most).toBe(8);
});

it.each([
  ['unauthorized', 'status 403', CREATION_RIGHTS],
  ['unavailable', 'no broker owns unauthorized-payments', CREATION_REASONS.remoteUnknown],
] as const)('the remedy for a failed look-up depends on its type, not on its text: %s', (failure, reason, remedy) => {
  const remote = { type: 'unknown', failure, reason } as const;
  const decision = decideCreation({
    local: { type: 'nonPartitioned', partitionNamed: false },
    remote,
    policy: DEFAULT_POLICY,
    phase: 'waiting',
  });
  expect(explainCreation(ORDERS, [{ from: 'a', to: 'b', decision }])).toMatchObject([{ remedy }]);
});
