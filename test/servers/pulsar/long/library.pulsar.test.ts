/** The library on real brokers, without the program: the suites of its ports, and the operations of a supervisor. */
import {
  createSupervisor,
  type EntryBuffers,
  type Segment,
  type SupervisedCluster,
  type SupervisorOptions,
  writeEntry,
} from 'isthmus';
import { pulsarCluster } from 'isthmus/adapters/pulsar';
import { testAuditedTopic, testCutoverPorts, testSupervisedCluster } from 'isthmus/testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Cluster, type Clusters, openClusters } from '../../../../scripts/real-brokers/brokers.js';
import { expectOk, rest, subscribeCheck } from '../../../../scripts/real-brokers/rest.js';
import { movePorts, PulsarConnection } from '../../../../src/pulsar/adapter/cluster/index.js';
import { auditedTopic } from '../../../../src/pulsar/adapter/connection/audited.js';
import { segmentTopic } from '../../../../src/pulsar/adapter/topic/segment-topics.js';

const PATIENCE = { timeout: 90_000, interval: 200 };
let clusters: Clusters;
let a: Cluster;
let b: Cluster;
/** Connections for the tests themselves. They never use their state topic. */
let onA: PulsarConnection;
let onB: PulsarConnection;
let names = 0;

const fresh = (start: string) => `public/${start}-${Date.now().toString(36)}${names++}`;
const optionsOf = ({ name, serviceUrl, adminUrl }: Cluster, stateNamespace = 'public/unused') => {
  return { name, serviceUrls: [serviceUrl], adminUrls: [adminUrl], stateNamespace };
};

beforeAll(async () => {
  clusters = await openClusters(2);
  [a, b] = clusters.all as [Cluster, Cluster];
  [onA, onB] = [new PulsarConnection(optionsOf(a)), new PulsarConnection(optionsOf(b))];
});
afterAll(async () => {
  await Promise.all([onA.close(), onB.close()]);
  await clusters.stop();
});

/** Returns false if the broker refuses the producer or an entry. */
async function send(topic: string, entries: readonly EntryBuffers[] = messages(1)): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  let receipts = 0;
  const onReceipt = () => ++receipts === entries.length && resolve(true);
  const refused = () => resolve(false);
  const opened = await onA.client.openProducer({ topic }, { onReceipt, onSendError: refused, onClosed: refused });
  if (opened.type !== 'opened') return false;
  for (const [i, entry] of entries.entries()) opened.producer.send(BigInt(i), 1, entry);
  return promise.finally(() => opened.producer.close());
}

function messages(count: number): EntryBuffers[] {
  const message = { partitionKey: 'anna', payload: new Uint8Array(4) };
  return Array.from({ length: count }, () => writeEntry([message], { producerName: 'app', publishTimeMs: Date.now() }));
}

async function scalable(on: PulsarConnection, topic: string, segments = 1): Promise<void> {
  expectOk(await on.admin.createScalable(topic, segments));
  await subscribeCheck(on === onA ? a : b, topic);
}

function supervisorOf(stateNamespace: string, options: SupervisorOptions) {
  const supervisor = createSupervisor(
    { clusters: [a, b].map((one) => pulsarCluster(optionsOf(one, stateNamespace))) },
    options,
  );
  onTestFinished(() => supervisor.stop());
  return supervisor;
}

/** Starts to move a classic topic from a to b. */
async function startMove(defaults: SupervisorOptions['defaults'] = {}) {
  const [topic, stateNamespace] = [fresh('default/moved'), fresh('state')];
  await rest(a, 'PUT', `persistent/${topic}`);
  const supervisor = supervisorOf(stateNamespace, {
    topics: {},
    defaults,
    moves: { [topic]: { from: 'a', to: 'b', partitions: 0 } },
  });
  supervisor.start();
  await supervisor.untilReplicated(topic);
  return { topic, stateNamespace, supervisor };
}

describe('a scalable topic', () =>
  testAuditedTopic(async () => {
    const topic = fresh('default/audited');
    await scalable(onA, topic, 2);
    return {
      topic: auditedTopic(onA, { topic, name: 'suite' }),
      append: async (segment, entries) => expect(await send(segmentTopic(topic, segment), entries)).toBe(true),
      split: async (segmentId) => expectOk(await onA.admin.split(topic, segmentId)),
    };
  }, it));

describe('a cluster of Pulsar', () =>
  testSupervisedCluster(async () => {
    const [namespace, stateNamespace] = [fresh('supervised'), fresh('state')];
    await rest(a, 'PUT', `namespaces/${namespace}`);
    const opened: SupervisedCluster[] = [];
    const reopen = () => opened[opened.push(pulsarCluster(optionsOf(a, stateNamespace))) - 1] as SupervisedCluster;
    return {
      ...{ cluster: reopen(), reopen, topics: [`${namespace}/one`, `${namespace}/two`], patienceMs: 60_000 },
      create: async (topic) => expectOk(await onA.admin.createScalable(topic, 1)),
      remove: async (topic) => expectOk(await onA.admin.deleteScalable(topic)),
      publish: async (topic) => expect(await send(`segment://${topic}/0000-ffff-0`)).toBe(true),
      teardown: async () => void (await Promise.all(opened.map((cluster) => cluster.close?.()))),
    };
  }, it));

describe('the move of a classic topic', () =>
  testCutoverPorts(async () => {
    const { topic, stateNamespace, supervisor } = await startMove();
    const reopen = async () => {
      const [from, to] = [
        new PulsarConnection(optionsOf(a, stateNamespace)),
        new PulsarConnection(optionsOf(b, stateNamespace)),
      ];
      onTestFinished(async () => void (await Promise.all([from.close(), to.close()])));
      const move = { topic, from: 'a', to: 'b', as: topic };
      return (await movePorts({ move, from, to, subscriptionPrefix: 'isthmus' })).cutover;
    };
    return {
      ...{ ports: supervisor.topic(topic)?.cutover ?? expect.unreachable(), reopen, patienceMs: 60_000 },
      send: () => send(`persistent://${topic}`),
      subscribe: async (name) => void (await rest(a, 'PUT', `persistent/${topic}/subscription/${name}`)),
    };
  }, it));

it('a supervisor checks, waits for, verifies, resets and ends the replication of a topic', async () => {
  const [topic, stateNamespace] = [fresh('default/operated'), fresh('state')];
  const topics = { [topic]: { directions: [['a', 'b']] } } as const;
  const supervisor = supervisorOf(stateNamespace, { topics });
  await scalable(onA, topic);
  const faults = async () => (await supervisor.check()).findings.filter(({ severity }) => severity === 'fault');
  expect(await faults()).toMatchObject([{ place: { cluster: 'b', topic } }]);
  await scalable(onB, topic);
  expect(await faults()).toEqual([]);

  const segment = segmentTopic(topic, expectOk(await onA.admin.scalableLayout(topic)).active[0] as Segment);
  await send(segment, messages(50));
  supervisor.start();
  await supervisor.untilReplicated(topic);
  const copies = expectOk(await onB.admin.subscriptions(topic))
    .get('check')
    ?.backlogs.get(0);
  expect(copies).toBeGreaterThanOrEqual(50);
  // This supervisor is never started, as in a script of an operator.
  expect(await supervisorOf(stateNamespace, { topics }).verify(topic)).toMatchObject([
    { result: 'equal', compared: 50 },
  ]);

  const direction = supervisor.topic(topic)?.direction('a', 'b');
  await expect
    .poll(async () => (await supervisor.reset(topic, { startAt: 'latest', isDryRun: true }))[0]?.dropped, PATIENCE)
    .toBe(0);
  direction?.pause();
  await send(segment, messages(5));
  expect(await supervisor.reset(topic, { startAt: 'latest' })).toEqual([{ from: 'a', to: 'b', dropped: 5 }]);
  direction?.resume();
  await send(segment, messages(2));
  await supervisor.untilReplicated(topic);
  const [repaired] = await supervisor.verify(topic, { repair: true });
  expect((repaired?.missing ?? 0) + (repaired?.notCompared[0]?.messages ?? 0)).toBe(5);

  supervisor.change({ topics: {} });
  expect(await supervisor.end(topic)).toMatchObject([{ from: 'a', to: 'b' }]);
  expect([...expectOk(await onA.admin.subscriptions(topic)).keys()]).toEqual(['check']);
});

it('the audit compares a move, and end removes its subscription if its destination is lost and no process reads it', async () => {
  const { topic, stateNamespace, supervisor } = await startMove({ audit: true, auditIntervalSeconds: 1 });
  await rest(a, 'PUT', `persistent/${topic}/subscription/app`);
  await expect.poll(() => supervisor.status().audits, PATIENCE).toMatchObject([{ topic, compared: 0 }]);
  await send(`persistent://${topic}`, messages(20));
  await expect.poll(() => supervisor.status().audits, PATIENCE).toMatchObject([{ topic, compared: 20 }]);
  expect(supervisor.status().problems).toEqual([]);
  const end = () => supervisorOf(stateNamespace, { topics: {} }).end(topic, { lost: 'b' });
  await expect(end()).rejects.toThrow('a process still replicates it from a to b');
  await supervisor.stop();
  await send(`persistent://${topic}`, messages(3));
  expect(await end()).toEqual([{ from: 'a', to: 'b', as: topic, dropped: 3 }]);
  expect(await rest(a, 'GET', `persistent/${topic}/subscriptions`)).toEqual(['app']);
});
