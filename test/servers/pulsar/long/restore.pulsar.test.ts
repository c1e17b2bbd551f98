/**
 * Tests how isthmus repairs segments that a broker cannot read or write, because the Pulsar topic that stores the segment is
 * missing. Brokers of 5.0.1 cause this when two layout changes happen at the same time. The source and the remote must create the
 * missing topics with all subscriptions. Brokers of 5.0.2 lose none, and isthmus must not disturb their changes.
 */
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type Cluster, type Clusters, openClusters, startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import {
  PulsarAdmin,
  pulsarSource,
  replaceTerminated,
  restoreSegments,
  topicRequests,
} from '../../../../src/pulsar/adapter/index.js';
import { openLane, Stage, Topic } from '../remote-stage.js';
import { expectOk } from '../stage.js';

const OTHERS = { queue: 'QUEUE', stream: 'STREAM' };
const ACTIVE = [4, 5, 6, 7, 8, 9];
const reader = `isthmus.b.read.${randomUUID()}`;
let cluster: Cluster;
let admin: PulsarAdmin;
let topic: Topic;

/** Returns the active segments in which the subscription does not exist. */
async function missing(subscription: string): Promise<readonly number[]> {
  const { active } = expectOk(await admin.scalableLayout(topic.name));
  const { backlogs } = expectOk(await admin.subscriptions(topic.name)).get(subscription) ?? {};
  return active.map(({ segmentId }) => segmentId).filter((segmentId) => backlogs?.has(segmentId) !== true);
}

describe.each(['5.0.1', '5.0.2'] as const)('on Pulsar %s', (version) => {
  const losesTopics = version === '5.0.1';
  let clusters: Clusters;
  beforeAll(async () => {
    clusters = await (losesTopics ? startBrokers(1, { version }) : openClusters(1));
    cluster = clusters.all[0] as Cluster;
    admin = new PulsarAdmin({ urls: [cluster.adminUrl] });
  });
  afterAll(() => clusters?.stop());

  beforeEach(async () => {
    topic = await Topic.create(cluster, 4);
    for (const [name, type] of Object.entries(OTHERS)) expectOk(await admin.putSubscription(topic.name, name, type));
  });

  async function race(): Promise<void> {
    const changes = [0, 1, 2, 3].map((id) =>
      id % 2 === 0 ? admin.split(topic.name, id) : admin.rebucket(topic.name, id, 4),
    );
    for (const change of await Promise.all(changes)) expectOk(change);
    // Precondition of the repair test: the concurrent layout changes have left a segment without its backing topic.
    expect((await missing('queue')).length > 0).toBe(losesTopics);
  }

  it.each(['before', 'after'])(
    'if Pulsar topics that store segments were lost %s the source started, the source creates them again',
    async (when) => {
      const stage = new Stage(cluster);
      const source = pulsarSource({
        client: stage.client(),
        cluster: cluster.name,
        topic: topic.name,
        subscription: 'isthmus.b',
        requests: topicRequests(admin, topic.name),
        layouts: topic.layouts,
      });
      const { signal } = new AbortController();
      if (when === 'before') await race();
      await source.layouts(signal)[Symbol.asyncIterator]().next();
      if (when === 'after') await race();
      await Promise.all(ACTIVE.map((segmentId) => source.claim(segmentId, signal)));
      for (const name of [...Object.keys(OTHERS), 'isthmus.b']) expect(await missing(name)).toEqual([]);
      for (const segmentId of ACTIVE) expect(await source.backlog(segmentId)).toBe(0);
      await source.close();
      await stage.end();
    },
  );

  it.each(['before', 'after'])(
    'if Pulsar topics that store segments were lost %s the remote started, the remote creates them again',
    async (when) => {
      const stage = new Stage(cluster);
      const remote = stage.remote(topic, stage.client());
      if (when === 'after') await openLane(remote, 0).then(({ producer }) => producer.close());
      await race();
      const lanes = await Promise.all(ACTIVE.map((segmentId) => openLane(remote, segmentId)));
      for (const name of Object.keys(OTHERS)) expect(await missing(name)).toEqual([]);
      await Promise.all(lanes.map(({ producer }) => producer.barrier()));
      for (const { producer } of lanes) await producer.close();
      await stage.end();
    },
  );

  it('restoreSegments changes nothing if all segment topics exist, and never recreates temporary read-back subscriptions', async () => {
    const stage = new Stage(cluster);
    await race();
    const { active } = expectOk(await admin.scalableLayout(topic.name));
    const left = await missing('queue');
    for (const { segmentId } of active.filter((segment) => !left.includes(segment.segmentId))) {
      const [segmentTopic, client] = [await topic.segmentTopic(segmentId), stage.client()];
      for (const subscription of [`isthmus.b.read.${randomUUID()}`, reader]) {
        const place = { topic: segmentTopic, subscription, durable: false, from: { ledgerId: 0n, entryId: 0n } };
        const events = { onEntry: () => undefined, onClosed: () => undefined };
        expect(await client.subscribe(place, events)).toMatchObject({ type: 'subscribed' });
      }
    }
    expect([...expectOk(await restoreSegments(admin, topic.name))].sort()).toEqual(
      losesTopics ? ['queue', 'stream'] : [],
    );
    expect(await restoreSegments(admin, topic.name)).toEqual({ type: 'ok', value: [] });
    expect((await missing(reader)).length).toBe(left.length);
    await stage.end();
    expect(await restoreSegments(admin, 'public/default/there-is-none')).toMatchObject({ type: 'notFound' });
  });

  it('no subscription is blocked on a segment that a broker has left active, terminated and empty', async () => {
    const stage = new Stage(cluster);
    const [first] = expectOk(await admin.scalableLayout(topic.name)).active;
    if (first === undefined) throw new Error('the topic has no segment');
    expectOk(await admin.terminateSegment(topic.name, first));
    await rest(cluster, 'PUT', `namespaces/${topic.namespace}/unload`);
    const requests = topicRequests(admin, topic.name);
    const refusal = () => requests.ensureSubscription('late').then(() => 'created', String);
    await expect.poll(refusal).toContain('segment 0 is active, but terminated and empty');
    expect(await admin.putSubscription(topic.name, 'queue')).toMatchObject({ type: 'ok' });

    expect(expectOk(await replaceTerminated(admin, topic.name))).toEqual([0]);
    await requests.ensureSubscription('late');
    const startsAtEnd = (await requests.isSealedEmpty?.(0, 'late')) === true;
    const place = { topic: await topic.segmentTopic(0), subscription: 'late', durable: true, startsAtEnd } as const;
    const result = await stage.client().subscribe(place, { onEntry: () => undefined, onClosed: () => undefined });
    expect([startsAtEnd, result.type]).toEqual([true, 'subscribed']);
    await stage.end();
  });
});
