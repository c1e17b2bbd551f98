/** Tests replication to a real broker: the acceptance suite, and interruptions while entries are sent. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { RemoteProducer, SendResult, SourcePosition } from 'isthmus';
import { parseEntry } from 'isthmus/core';
import { testRemoteTopic } from 'isthmus/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Cluster, type Clusters, openClusters, startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import type { PulsarRemote } from '../../../../src/pulsar/adapter/remote/index.js';
import { chain, sendOf } from '../../../../src/testing/remote-lane.js';
import { consumed, openLane, SOURCE, Stage, Topic, until } from '../remote-stage.js';

let clusters: Clusters;
let cluster: Cluster;
let stage: Stage;

beforeAll(async () => {
  clusters = await openClusters(1);
  cluster = clusters.all[0] as Cluster;
});
afterAll(() => clusters?.stop());
afterEach(() => stage?.end());

describe('pulsarRemote on a real broker: acceptance suite', () => {
  testRemoteTopic(async () => {
    stage = new Stage(cluster);
    const own = stage;
    const topic = await Topic.create(cluster);
    const wire = await own.wire();
    const direct = own.client();
    const make = () => {
      const client = own.client(wire.serviceUrl);
      return takingTurns(own.remote(topic, client), () => own.remote(topic, client));
    };
    return {
      remote: make(),
      another: () => make(),
      stored: async (segmentId: number) => consumed(direct, await topic.segmentTopic(segmentId)),
      split: async (segmentId: number) => {
        await topic.split(segmentId);
      },
      disconnect: () => wire.cut(),
      teardown: () => own.end(),
      patienceMs: 20_000,
    };
  }, it);
});

/**
 * The pin is an exclusive subscription. Connect to it only for the duration of each call, so that test processes can share it.
 */
function takingTurns(remote: PulsarRemote, fresh: () => PulsarRemote): PulsarRemote {
  const inTurn = async <T>(work: (own: PulsarRemote) => Promise<T>): Promise<T> => {
    const own = fresh();
    try {
      return await work(own);
    } finally {
      await own.close();
    }
  };
  const pin: PulsarRemote['pin'] = {
    position: (segmentId) => inTurn((own) => own.pin.position(segmentId)),
    end: (segmentId) => inTurn((own) => own.pin.end(segmentId)),
    move: (segmentId, position) => inTurn((own) => own.pin.move(segmentId, position)),
    remove: () => inTurn((own) => own.pin.remove()),
  };
  const open: PulsarRemote['open'] = (...args) => inTurn((own) => own.open(...args));
  const { cluster, maxEntryBytes, supports } = remote;
  return {
    ...{ cluster, maxEntryBytes, supports, pin, open },
    layouts: (signal) => remote.layouts(signal),
    watermark: (...args) => remote.watermark(...args),
    readBack: (...args) => remote.readBack(...args),
    close: () => remote.close(),
  };
}

async function readBack(
  remote: PulsarRemote,
  segmentId: number,
  through: SourcePosition | 'end',
  after?: SourcePosition,
): Promise<Uint8Array[]> {
  const entries: Uint8Array[] = [];
  for await (const piece of remote.readBack(segmentId, { after, through }, new AbortController().signal)) {
    entries.push(...piece.map(({ bytes }) => bytes));
  }
  return entries;
}

const positionsOf = (entries: readonly Uint8Array[]) =>
  entries.map((bytes) => parseEntry(bytes).metadata.sourcePosition);

const typesOf = (results: readonly SendResult[]) => [...new Set(results.map(({ type }) => type))];

/** Sends entries continuously, calls `change` after 1,000 results, and stops when `change` resolves. Returns the send count. */
async function sendDuring(
  producer: RemoteProducer,
  results: readonly SendResult[],
  change: () => Promise<unknown>,
): Promise<number> {
  let changing: Promise<unknown> | undefined;
  let hasChanged = false;
  let sent = 0;
  for (const steps = chain(1, 50_000); !hasChanged; await sleep(1)) {
    if (sent - results.length < 1_000) {
      for (const step of steps.slice(sent, sent + 20)) producer.send(sendOf(...step));
      sent += 20;
    }
    if (changing !== undefined || results.length < 1_000) continue;
    changing = change().finally(() => {
      hasChanged = true;
    });
  }
  await changing;
  return sent;
}

describe('pulsarRemote on a real broker: interruptions while entries are sent', () => {
  it('after a dropped connection, reading back returns all entries that the broker stored, and no others', async () => {
    stage = new Stage(cluster);
    const topic = await Topic.create(cluster);
    const wire = await stage.wire();
    const direct = stage.client();
    const remote = stage.remote(topic, stage.client(wire.serviceUrl));
    const { producer, results } = await openLane(remote, 0);
    for (const step of chain(1, 1_000)) producer.send(sendOf(...step));
    await until(() => results.length >= 50);
    wire.cut();
    await until(() => results.length === 1_000);
    expect(typesOf(results)).toEqual(['stored', 'ambiguous']);
    const { producer: next } = await openLane(remote, 0);
    const barrier = await next.barrier();
    const found = positionsOf(await readBack(remote, 0, barrier));
    await sleep(300);
    const all = positionsOf(await consumed(direct, await topic.segmentTopic(0)));
    expect(found).toEqual(all);
    const receipts = results.filter(({ type }) => type === 'stored').length;
    expect(found.length).toBeGreaterThanOrEqual(receipts);
    expect(found).toEqual(chain(1, found.length).map(([position]) => position));
    const half = results[Math.floor(receipts / 2)] as { at: SourcePosition };
    expect(positionsOf(await readBack(remote, 0, barrier, half.at))).toEqual(found.slice(Math.floor(receipts / 2) + 1));
    await next.close();
    await producer.close();
  });

  it('if the remote segment is sealed, every send has a result, and exactly the stored entries can be read back', async () => {
    stage = new Stage(cluster);
    const topic = await Topic.create(cluster);
    const direct = stage.client();
    const remote = stage.remote(topic, stage.client());
    const { producer, results } = await openLane(remote, 0);
    const sent = await sendDuring(producer, results, () => topic.split(0));
    await until(() => results.length === sent);
    expect(typesOf(results)).toEqual(['stored', 'sealed']);
    const found = positionsOf(await readBack(remote, 0, 'end'));
    expect(found).toEqual(positionsOf(await consumed(direct, await topic.segmentTopic(0))));
    expect(found.length).toBeGreaterThanOrEqual(results.filter(({ type }) => type === 'stored').length);
    expect((await remote.open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined)).type).toBe('sealed');
    await producer.close();
  });

  it('if the broker unloads the topic, its segments are not reported as sealed', async () => {
    stage = new Stage(cluster);
    const topic = await Topic.create(cluster);
    const direct = stage.client();
    const remote = stage.remote(topic, stage.client());
    const { producer, results } = await openLane(remote, 0);
    const unload = () => rest(cluster, 'PUT', `namespaces/${topic.namespace}/unload`);
    const sent = await sendDuring(producer, results, unload);
    await until(() => results.length === sent);
    expect(typesOf(results)).toEqual(['stored', 'ambiguous']);
    await producer.close();
    const { producer: next } = await openLane(remote, 0);
    const found = positionsOf(await readBack(remote, 0, await next.barrier()));
    expect(found).toEqual(positionsOf(await consumed(direct, await topic.segmentTopic(0))));
    expect(found).toEqual(chain(1, found.length).map(([position]) => position));
    await next.close();
  });

  it('a publish rate limit on the broker slows sends down until it is removed, but no send fails', async () => {
    stage = new Stage(cluster);
    const namespace = `public/limited-${process.pid}`;
    await rest(cluster, 'PUT', `namespaces/${namespace}`, {});
    await rest(cluster, 'POST', `namespaces/${namespace}/publishRate`, { publishThrottlingRateInMsg: 50 });
    const topic = await Topic.create(cluster, 1, namespace);
    const remote = stage.remote(topic, stage.client(), { sendTimeoutMs: 2_000 });
    const { producer, results } = await openLane(remote, 0);
    for (const step of chain(1, 1_000)) producer.send(sendOf(...step));
    await sleep(4_000);
    const slowly = results.length;
    expect(slowly).toBeLessThan(600);
    await rest(cluster, 'POST', `namespaces/${namespace}/publishRate`, { publishThrottlingRateInMsg: -1 });
    await until(() => results.length === 1_000);
    expect(typesOf(results)).toEqual(['stored']);
    await producer.close();
    await topic.call('DELETE', '');
  });

  it('an entry that is too large for the broker is refused before it is sent, and later entries are not sent either', async () => {
    stage = new Stage(cluster);
    const topic = await Topic.create(cluster);
    const direct = stage.client();
    const remote = stage.remote(topic, stage.client());
    const { producer, results } = await openLane(remote, 0);
    expect(remote.maxEntryBytes).toBe(5 * 1024 * 1024 - 1024);
    const overhead = sendOf('7:1', { size: 0 }).buffers.head.length;
    // An entry with a payload needs 4 more bytes of metadata than an empty one, because the metadata contains the payload's size.
    producer.send(sendOf('7:1', { size: remote.maxEntryBytes - overhead - 4 }));
    producer.send(sendOf('7:2', { size: remote.maxEntryBytes - overhead + 1 }));
    producer.send(sendOf('7:3'));
    await until(() => results.length === 3);
    expect(results.map(({ type }) => type)).toEqual(['stored', 'tooLarge', 'ambiguous']);
    expect(positionsOf(await consumed(direct, await topic.segmentTopic(0)))).toEqual(['7:1']);
    await producer.close();
  });
});

describe('pulsarRemote on a real broker: barrier', () => {
  it.each([true, false])(
    'a barrier can be passed, and is not announced as the last message, for which readers would wait (transactions: %s)',
    async (transactions) => {
      const own = transactions ? await openClusters(1, { transactions }) : await startBrokers(1);
      onTestFinished(() => own.stop());
      const broker = own.all[0] as Cluster;
      stage = new Stage(broker);
      const topic = await Topic.create(broker);
      const client = stage.client();
      const remote = stage.remote(topic, client);
      const { producer, results } = await openLane(remote, 0);
      producer.send(sendOf('7:1'));
      const from = await producer.barrier();
      const reader = await client.subscribe(
        { topic: await topic.segmentTopic(0), subscription: 'reader', durable: false, from },
        { onEntry: () => undefined, onClosed: () => undefined },
      );
      if (reader.type !== 'subscribed') throw new Error(reader.type);
      const { at: last } = results[0] as { at: SourcePosition };
      expect(await reader.consumer.lastMessageId()).toMatchObject({ last });
      const second = await producer.barrier();
      expect(await reader.consumer.lastMessageId()).toMatchObject({ last });
      expect(positionsOf(await readBack(remote, 0, second))).toEqual(['7:1']);
      await producer.close();
    },
  );
});

describe('pulsarRemote on a real broker: pin', () => {
  it('the remote knows whether the broker has deleted entries after a position', async () => {
    stage = new Stage(cluster);
    const namespace = `public/retains-${process.pid}`;
    await rest(cluster, 'PUT', `namespaces/${namespace}`, {});
    const remote = stage.remote(await Topic.create(cluster, 1, namespace), stage.client());
    const twoBarriers = async () => {
      const { producer } = await openLane(remote, 0);
      await producer.barrier();
      return producer.barrier().finally(() => producer.close());
    };
    const first = await twoBarriers();
    await twoBarriers();
    await rest(cluster, 'PUT', `namespaces/${namespace}/unload`);
    const last = await twoBarriers();
    expect(await remote.pin.retains?.(0, first)).toBe(true);
    await remote.pin.move(0, last);
    await until(async () => (await remote.pin.retains?.(0, first)) === false);
    expect(await remote.pin.retains?.(0, last)).toBe(true);
  });

  it('only one process at a time can use the pin of a remote segment', async () => {
    stage = new Stage(cluster);
    const topic = await Topic.create(cluster);
    const [first, second] = [stage.remote(topic, stage.client()), stage.remote(topic, stage.client())];
    const { producer } = await openLane(first, 0);
    const barrier = await producer.barrier();
    await first.pin.move(0, barrier);
    expect(await first.pin.position(0)).toEqual(barrier);
    expect(await second.pin.position(0)).toBeUndefined();
    await second.pin.move(0, barrier);
    await first.close();
    expect(await second.pin.position(0)).toEqual(barrier);
    const stats = (await topic.call('GET', '/stats')) as { subscriptions: Record<string, { type: string }> };
    expect(Object.keys(stats.subscriptions)).toEqual([`isthmus.pin.${SOURCE}`]);
    await producer.close();
    await second.pin.remove();
    expect(await topic.call('GET', '/stats')).toHaveProperty('subscriptions', {});
  });
});
