/** Tests replication to a broker with quotas and connection limits, open transactions, or a migrated classic topic. */
import { createLayout, type Layout, type SourcePosition } from 'isthmus';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { type Cluster, type Clusters, openClusters } from '../../../../scripts/real-brokers/brokers.js';
import { JavaClients } from '../../../../scripts/real-brokers/java-client.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { PulsarAdmin, type ReadBackWait, topicRequests } from '../../../../src/pulsar/adapter/index.js';
import { pulsarRemote } from '../../../../src/pulsar/adapter/remote/index.js';
import { chain, sendOf } from '../../../../src/testing/remote-lane.js';
import { openLane, readBack, Stage, Topic, until } from '../remote-stage.js';

let clusters: Clusters;
let broker: Cluster;
let stage: Stage;

beforeAll(async () => {
  clusters = await openClusters(1, { transactions: true, shortChecks: true });
  broker = clusters.all[0] as Cluster;
});
afterAll(() => clusters?.stop());
afterEach(() => stage?.end());

async function namespace(name: string): Promise<string> {
  const full = `public/${name}`;
  await rest(broker, 'PUT', `namespaces/${full}`, {});
  return full;
}

describe('pulsarRemote with transactions', () => {
  it('reading back the stored entries waits for an open transaction, reports this, and continues when the transaction ends', async () => {
    stage = new Stage(broker);
    const waits: ReadBackWait[] = [];
    const topic = await Topic.create(broker, 1);
    const options = { onWaiting: (wait: ReadBackWait) => waits.push(wait), waitingAfterMs: 500 };
    const remote = stage.remote(topic, stage.client(), options);
    const java = await JavaClients.start();
    try {
      const cluster = await java.open(broker, { transactionTimeoutMs: 60_000 });
      const producer = await cluster.producer(topic.name);
      const transaction = await cluster.begin();
      const lane = await openLane(remote, 0);
      lane.producer.send(sendOf('7:1'));
      await until(() => lane.results.length === 1);
      await producer.send([{ key: 'k', text: 'in a transaction', transaction }]);
      lane.producer.send(sendOf('7:2'));
      const barrier = await lane.producer.barrier();
      let isDone = false;
      const reading = readBack(remote, 0, barrier).finally(() => {
        isDone = true;
      });
      await until(() => waits.length >= 2);
      expect(isDone).toBe(false);
      expect(waits[0]?.reason).toMatch(/transaction/);
      await transaction.commit();
      expect(await reading).toEqual(['7:1', undefined, '7:2']);
      await lane.producer.close();
    } finally {
      await java.stop();
    }
  });

  it('all entries of a sealed segment are read back, even if the broker reports a stale last position', async () => {
    stage = new Stage(broker);
    const topic = await Topic.create(broker, 2);
    const remote = stage.remote(topic, stage.client());
    const lane = await openLane(remote, 0);
    // Make the broker cache the last position of the empty segment, so that the cached value is stale after the writes below.
    await remote.pin.position(0);
    for (const step of chain(1, 50)) lane.producer.send(sendOf(...step));
    await until(() => lane.results.length === 50);
    await lane.producer.barrier();
    for (const segmentId of [0, 1]) await topic.split(segmentId);
    expect(await readBack(remote, 0, 'end')).toEqual(chain(1, 50).map(([position]) => position));
    expect(await readBack(remote, 1, 'end')).toEqual([]);
    const last = lane.results.at(-1) as { at: SourcePosition };
    const following = remote.readBack(0, { after: last.at, through: 'end' }, new AbortController().signal);
    for await (const piece of following) expect(piece).toEqual([]);
    await lane.producer.close();
  });
});

describe('pulsarRemote with limits', () => {
  it('after a backlog quota was reached, a producer can be opened only when older entries have been acknowledged', async () => {
    stage = new Stage(broker);
    const limited = await namespace(`quota-${process.pid}`);
    const quota = { limitSize: 50_000, policy: 'producer_exception' };
    await rest(broker, 'POST', `namespaces/${limited}/backlogQuota?backlogQuotaType=destination_storage`, quota);
    const topic = await Topic.create(broker, 1, limited);
    const remote = stage.remote(topic, stage.client());
    const lane = await openLane(remote, 0);
    for (const [position] of chain(1, 100)) lane.producer.send(sendOf(position, { size: 1_000 }));
    await until(() => lane.results.length === 100);
    // The broker checks the quota periodically, so it may already have refused the last sends.
    const last = lane.results.findLast(({ type }) => type === 'stored') as { at: SourcePosition };
    const open = () => remote.open({ segmentId: 6, createdAtMs: 0 }, 0, () => undefined);
    await expect.poll(open, { interval: 500 }).toMatchObject({ type: 'throttled' });
    await lane.producer.close();
    await remote.pin.move(0, last.at);
    const next = await openLane(remote, 0);
    next.producer.send(sendOf('7:101'));
    await until(() => next.results.length === 1);
    expect(next.results[0]?.type).toBe('stored');
    await next.producer.close();
  });

  it('reaching the producer or consumer limit of a broker is reported as `throttled`, not as a name conflict', async () => {
    stage = new Stage(broker);
    const limited = await namespace(`places-${process.pid}`);
    await rest(broker, 'POST', `namespaces/${limited}/maxProducersPerTopic`, 1);
    await rest(broker, 'POST', `namespaces/${limited}/maxConsumersPerTopic`, 1);
    const topic = await Topic.create(broker, 1, limited);
    const remote = stage.remote(topic, stage.client());
    const lane = await openLane(remote, 0);
    expect(await remote.open({ segmentId: 6, createdAtMs: 0 }, 0, () => undefined)).toMatchObject({
      type: 'throttled',
    });
    // The broker refuses the read-back: only one consumer per topic is allowed, and the pin subscription already has one.
    const barrier = await lane.producer.barrier();
    await expect(readBack(remote, 0, barrier)).rejects.toThrow(/max consumers limit/);
    const other = stage.remote(topic, stage.client(), { pinSubscription: 'another-pin' });
    expect(await other.open({ segmentId: 7, createdAtMs: 0 }, 0, () => undefined)).toMatchObject({ type: 'throttled' });
    await rest(broker, 'POST', `namespaces/${limited}/maxConsumersPerTopic`, 2);
    await until(async () => (await readBack(remote, 0, barrier).catch(() => undefined)) !== undefined);
    // Read back repeatedly to detect a leaked reader, which would make the next read exceed the broker's consumer limit.
    for (let i = 0; i < 3; i++) expect(await readBack(remote, 0, barrier)).toEqual([]);
    await lane.producer.close();
  });
});

describe('pulsarRemote with a classic topic', () => {
  it('entries for a classic topic are stored in its partitions, and can all be read back after its migration to a scalable topic', async () => {
    stage = new Stage(broker);
    const path = `public/default/classic-${process.pid}`;
    await rest(broker, 'PUT', `persistent/${path}/partitions`, 2);
    const layout = partitionsOf(`persistent://${path}`);
    const layouts = {
      load: async () => layout,
      async *watch() {
        yield layout;
      },
    };
    const client = stage.client();
    const options = { client, cluster: broker.name, sourceCluster: 's', topic: `persistent://${path}` };
    const admin = new PulsarAdmin({ urls: [broker.adminUrl] });
    // Stub out subscription creation, because the real implementation does not support classic topics.
    const requests = { ...topicRequests(admin, options.topic), ensureSubscription: async () => undefined };
    const remote = pulsarRemote({ ...options, layouts, requests });
    const lane = await openLane(remote, 1);
    for (const step of chain(1, 3)) lane.producer.send(sendOf(...step));
    await until(() => lane.results.length === 3);
    const second = lane.results[1] as { at: SourcePosition };
    await remote.pin.move(1, second.at);
    expect(await remote.pin.position(1)).toEqual(second.at);
    const barrier = await lane.producer.barrier();
    expect(await readBack(remote, 1, barrier)).toEqual(['7:1', '7:2', '7:3']);
    await lane.producer.close();
    await remote.close();
    await rest(broker, 'POST', `scalable/${path}/migrate?force=true`);
    const topic = Topic.existing(broker, path);
    const migrated = stage.remote(topic, client);
    const legacy = [...(await topic.load()).segments.values()].find(({ legacyTopicName }) =>
      legacyTopicName?.endsWith('-partition-1'),
    );
    expect((await readBack(migrated, legacy?.segmentId ?? -1, 'end')).at(-1)).toBe('7:3');
    expect(
      await migrated.open({ segmentId: 5, createdAtMs: 0 }, legacy?.segmentId ?? -1, () => undefined),
    ).toMatchObject({ type: 'sealed' });
  });
});

/** The layout of a classic topic with two partitions. */
function partitionsOf(topic: string): Layout {
  const layout = createLayout({ segments: 2, nowMs: 0 });
  const legacy = [...layout.segments.values()].map((segment) => {
    return { ...segment, legacyTopicName: `${topic}-partition-${segment.segmentId}` };
  });
  return { ...layout, segments: new Map(legacy.map((segment) => [segment.segmentId, segment])), active: legacy };
}
