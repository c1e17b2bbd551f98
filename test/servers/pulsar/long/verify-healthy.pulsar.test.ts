/**
 * Ordinary actions of an operator raise no alarm of the audit or of `verify`, and `check` says what an audit needs. `east` runs Pulsar
 * 4.0, and `west` and `north` run Pulsar 5. No cluster has a retention.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Broker, Brokers } from '../../../../scripts/real-brokers/brokers.js';
import { ClassicClients } from '../../../../scripts/real-brokers/classic-client.js';
import { replicatedNamespace, startReplicating } from '../../../../scripts/real-brokers/replicating.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { pythonClient } from '../judge/program.js';

const WAIT = { timeout: 90_000, interval: 500 };
const FINDINGS = ['copiesDiffer', 'messagesNotVerified', 'auditGaveWay'];
let brokers: Brokers;
let java: ClassicClients;
let [east, west, north] = [] as unknown as [Broker, Broker, Broker];

beforeAll(async () => {
  brokers = await startReplicating({}, [4, 5, 5]);
  [east, west, north] = brokers.all as [Broker, Broker, Broker];
  java = await ClassicClients.start();
});
afterAll(async () => {
  await java?.stop();
  await brokers?.stop();
});

const admin = (cluster: Broker, method: string, path: string) => rest(cluster, method, `persistent/${path}`);

async function untilReplicated(topic: string): Promise<void> {
  const replication = { west: { connected: true, replicationBacklog: 0 } };
  await expect.poll(() => admin(east, 'GET', `${topic}/stats`), WAIT).toMatchObject({ replication });
}

async function produce(topic: string, count: number): Promise<void> {
  await java.produce(east, topic, { count, batching: 'none' });
  await untilReplicated(topic);
}

/** Starts a program for a new topic that `east` and `west` replicate to each other. */
async function programFor(namespace: string, settings: object) {
  await replicatedNamespace([east, west], namespace);
  const topic = `${namespace}/orders`;
  for (const cluster of [west, east]) await admin(cluster, 'PUT', `${topic}/subscription/billing`);
  await produce(topic, 1);
  const program = await ReplicatorProcess.start({
    clusters: [east, west],
    more: { classicTopics: { [topic]: settings }, defaults: { auditIntervalSeconds: 1 } },
  });
  onTestFinished(async () => void (await program.stop()));
  return { topic, program };
}

/** Waits until both directions have compared all that is stored now. Returns the findings of the audit. */
async function findingsOf(program: ReplicatorProcess, topic: string) {
  const nowMs = Date.now();
  await program.until(
    'both directions are compared',
    ({ audits = [] }) => audits.filter(({ verifiedUpToMs = 0 }) => verifiedUpToMs > nowMs).length === 2,
  );
  const { problems = [] } = await program.status();
  // The state topics also have the open findings of earlier tests.
  return problems.filter(({ code, place }) => FINDINGS.includes(code) && place.topic === topic);
}

async function audited(namespace: string) {
  const { topic, program } = await programFor(namespace, { audit: 'positions' });
  await findingsOf(program, topic);
  await produce(topic, 5);
  expect(await findingsOf(program, topic)).toEqual([]);
  return { topic, program };
}

const createdAt = async (cluster: Broker, topic: string) =>
  ((await admin(cluster, 'GET', `${topic}/internal-info`)) as { readonly creationDate?: string }).creationDate;

/** The replicator of the other cluster can create the topic again at once, so the deletion of a topic that is gone may fail. */
async function createAgain(topic: string, clusters: readonly Broker[]): Promise<void> {
  const before = await Promise.all(clusters.map((cluster) => createdAt(cluster, topic)));
  for (const cluster of [...clusters, ...clusters])
    await admin(cluster, 'DELETE', `${topic}?force=true`).catch(() => undefined);
  for (const [i, cluster] of clusters.entries()) {
    await admin(cluster, 'PUT', `${topic}/subscription/billing`);
    expect(await createdAt(cluster, topic)).not.toBe(before[i]);
  }
}

/** Closes the ledger, and deletes the ledgers that no subscription needs. */
async function trim(cluster: Broker, topic: string): Promise<void> {
  await admin(cluster, 'PUT', `${topic}/unload`);
  await expect
    .poll(async () => {
      await admin(cluster, 'GET', `${topic}/stats`);
      await admin(cluster, 'POST', `${topic}/trim`);
      return ((await admin(cluster, 'GET', `${topic}/internalStats`)) as { readonly ledgers: unknown[] }).ledgers;
    }, WAIT)
    .toHaveLength(1);
}

it('a topic that is created again on both clusters is no loss, but it is one on the destination alone', async () => {
  const { topic, program } = await audited('geo/emptied');
  await createAgain(topic, [east, west]);
  await produce(topic, 5);
  expect(await findingsOf(program, topic)).toEqual([]);

  await produce(topic, 5);
  expect(await findingsOf(program, topic)).toEqual([]);
  await createAgain(topic, [west]);
  await produce(topic, 1);
  expect(await findingsOf(program, topic)).toMatchObject([
    { code: 'copiesDiffer', place: { from: 'east', to: 'west' } },
  ]);
});

it('a standby whose backlogs are cleared gets only a warning that ends by itself', async () => {
  const { topic, program } = await audited('geo/cleared');
  await program.kill();
  await produce(topic, 5);
  await admin(west, 'PUT', `${topic}/unload`);
  await produce(topic, 1);
  await rest(west, 'POST', 'namespaces/geo/cleared/clearBacklog');
  await trim(west, topic);
  await program.restart();
  const fromStandby = (await findingsOf(program, topic)).filter(({ place }) => place.from === 'west');
  expect(fromStandby).toMatchObject([
    { code: 'messagesNotVerified', remedy: expect.stringMatching(/^nothing, .* ends an hour after/) },
  ]);
  expect(fromStandby[0]).not.toHaveProperty('command');
});

const DELETE_KEY = `
import pulsar, sys
client = pulsar.Client(sys.argv[1])
producer = client.create_producer(sys.argv[2])
for key in ['kept', 'deleted']:
    producer.send(b'value', partition_key=key)
producer.send(b'', partition_key='deleted')
producer.send(b'value', partition_key='last')
client.close()
`;

it('verify finds no difference if Pulsar 4.0 keeps the deletion of a key in its view, and Pulsar 5 removes it', async () => {
  const { topic, program } = await programFor('geo/compacted', {});
  const env = { ...process.env, PYTHONPATH: await pythonClient() };
  await promisify(execFile)('python3', ['-c', DELETE_KEY, east.serviceUrl, `persistent://${topic}`], { env });
  await untilReplicated(topic);
  const entries: number[] = [];
  for (const cluster of [east, west]) {
    await admin(cluster, 'DELETE', `${topic}/subscription/billing`);
    await admin(cluster, 'PUT', `${topic}/compaction`);
    await expect.poll(() => admin(cluster, 'GET', `${topic}/compaction`), WAIT).toMatchObject({ status: 'SUCCESS' });
    await trim(cluster, topic);
    const stats = (await admin(cluster, 'GET', `${topic}/internalStats`)) as { compactedLedger: { entries: number } };
    entries.push(stats.compactedLedger.entries);
  }
  expect(entries).toEqual([4, 3]);
  await produce(topic, 1);
  expect(await program.call('verify', topic, '--from', 'east')).toEqual({
    code: 0,
    output: expect.stringContaining('east -> west: equal'),
  });
});

it('check advises a retention for an audited scalable topic and an audited move, until they have one', async () => {
  for (const cluster of [east, west, north])
    await rest(cluster, 'PUT', 'namespaces/geo/local', { replication_clusters: [cluster.name] });
  for (const cluster of [west, north]) await rest(cluster, 'PUT', 'scalable/geo/local/events?numInitialSegments=1', {});
  await admin(east, 'PUT', 'geo/local/orders');
  const more = {
    topics: { 'geo/local/events': { directions: ['west -> north'] } },
    moves: { 'geo/local/orders': { from: 'east', to: 'west' } },
    defaults: { audit: true },
  };
  const advised = async () => {
    const { code, output } = await ReplicatorProcess.run({ clusters: [east, west, north], more }, 'check', '--json');
    expect(code, output).toBe(0);
    const { problems } = JSON.parse(output) as { problems: { cause: string; place: Record<string, string> }[] };
    const own = problems.filter(({ cause }) => cause.includes('no retention, and the audit'));
    return own.map(({ place }) => `${place.topic} on ${place.cluster}`).sort();
  };
  expect(await advised()).toEqual([
    'geo/local/events on north',
    'geo/local/events on west',
    'geo/local/orders on east',
  ]);
  const retention = { retentionTimeInMinutes: 10, retentionSizeInMB: -1 };
  for (const cluster of [west, north]) await rest(cluster, 'POST', 'namespaces/geo/local/retention', retention);
  await rest(east, 'POST', 'persistent/geo/local/orders/retention', retention);
  await expect.poll(advised, WAIT).toEqual([]);
});
