/**
 * `verify`, the audit and `check` for topics that Pulsar's own replicator copies among 4.0.8, 5.0.1 and 3.0.7. Pulsar's Java client
 * writes the messages, and says how many have arrived.
 */

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Broker, Brokers } from '../../../../scripts/real-brokers/brokers.js';
import { ClassicClients, type ClassicProducerSettings } from '../../../../scripts/real-brokers/classic-client.js';
import { replicatedNamespace, startReplicating } from '../../../../scripts/real-brokers/replicating.js';
import { installedIn, ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { judgeBystanders } from '../bystanders.js';

const WAIT = { timeout: 90_000, interval: 500 };
const folder = mkdtempSync(join(tmpdir(), 'isthmus-verify-'));
let brokers: Brokers;
let java: ClassicClients;
let [east, west, north] = [] as unknown as [Broker, Broker, Broker];

beforeAll(async () => {
  // A stalled replicator has only this many entries in flight.
  const settings = { replicationProducerQueueSize: 20 };
  brokers = await startReplicating({ secure: true, settings }, [4, 5, '3.0.7']);
  [east, west, north] = brokers.all as [Broker, Broker, Broker];
  java = await ClassicClients.start();
});
afterAll(async () => {
  await java?.stop();
  if (brokers) await judgeBystanders(brokers.all).finally(brokers.stop);
  rmSync(folder, { recursive: true, force: true });
});

async function namespace(
  name: string,
  clusters: readonly Broker[],
  options: Parameters<typeof replicatedNamespace>[2],
) {
  await replicatedNamespace(clusters, name, options);
  for (const cluster of clusters) await rest(cluster, 'POST', `namespaces/${name}/permissions/reader`, ['consume']);
}

function clustersOf(role: string, clusters: readonly Broker[]) {
  const described = clusters.map(({ name, serviceUrl, adminUrl, secure }) => {
    const file = join(folder, `${name}.${role}`);
    writeFileSync(file, secure?.token(role) ?? '');
    return [name, { serviceUrls: serviceUrl, adminUrls: adminUrl, caFile: secure?.caFile, token: { file } }];
  });
  return Object.fromEntries(described);
}

/** Runs the installed program in a folder whose isthmus.yaml has this content. */
function isthmus(config: object, ...words: string[]): Promise<{ code: number; output: string }> {
  writeFileSync(join(folder, 'isthmus.yaml'), JSON.stringify(config));
  return new Promise((resolve) => {
    execFile(join(installedIn(), 'node_modules/.bin/isthmus'), words, { cwd: folder }, (error, stdout, stderr) =>
      resolve({ code: Number(error?.code ?? 0), output: stdout + stderr }),
    );
  });
}

const verify = (topic: string, clusters = [east, west]) =>
  isthmus({ clusters: clustersOf('reader', clusters) }, 'verify', topic);
const produce = (cluster: Broker, topic: string, settings: ClassicProducerSettings) =>
  java.produce(cluster, topic, { role: 'admin', ...settings });
const statsOf = async (cluster: Broker, topic: string) =>
  (await rest(cluster, 'GET', `persistent/${topic}/stats`)) as {
    readonly replication: Readonly<Record<string, object>>;
    readonly subscriptions: Readonly<Record<string, { readonly msgBacklog: number }>>;
  };
const untilReplicated = (from: Broker, topic: string, to: Broker) =>
  expect
    .poll(async () => (await statsOf(from, topic)).replication[to.name], WAIT)
    .toMatchObject({ connected: true, replicationBacklog: 0 });

/** Clears the backlog that the replicator of east has while west stands still. Returns how many of the messages west lacks. */
async function loseSome(topic: string, count: number): Promise<number> {
  const subscription = `judge-${count}`;
  await rest(west, 'PUT', `persistent/${topic}/subscription/${subscription}`);
  west.pause();
  try {
    await produce(east, topic, { count, batching: 'none' });
    await rest(east, 'POST', `persistent/${topic}/subscription/pulsar.repl.west/skip_all`);
  } finally {
    west.resume();
  }
  await untilReplicated(east, topic, west);
  const settings = { role: 'admin', subscription, type: 'Exclusive', atLeast: 1, quietMs: 3_000 } as const;
  const lost = count - (await java.consume(west, topic, settings)).length;
  expect(lost).toBeGreaterThan(0);
  return lost;
}

it('a role that only consumes verifies both directions of a pattern under traffic, and leaves nothing behind', async () => {
  await namespace('geo/both', [east, west], { retains: true });
  const topic = 'geo/both/orders';
  await rest(east, 'PUT', `persistent/${topic}/partitions`, 3);
  for (const cluster of [east, west]) await produce(cluster, topic, { count: 1_000, compression: 'zstd' });
  // A replicated subscription makes the brokers write markers between the messages.
  await rest(east, 'PUT', 'persistent/geo/both/live/subscription/billing?replicated=true');
  const traffic = produce(east, 'geo/both/live', { ratePerSecond: 50, batching: 'none' });
  await untilReplicated(east, 'geo/both/live', west);
  const { code, output } = await verify('geo/both/*');
  const { next } = await traffic.end();
  expect(output).toContain(`${topic}, east -> west: equal: 1,000 messages compared: no difference`);
  expect(output).toContain(`${topic}, west -> east: equal: 1,000 messages compared: no difference`);
  expect([code, output]).toEqual([0, expect.stringContaining('2 topics: 2 done')]);
  expect((await verify('geo/both/live')).output).toContain(
    `east -> west: equal: ${next.toLocaleString('en-US')} messages`,
  );
  for (const cluster of [east, west]) {
    expect(await rest(cluster, 'GET', `persistent/${topic}/subscriptions`)).toEqual([]);
    expect(await rest(cluster, 'GET', 'namespaces/public')).not.toContain('public/isthmus');
  }
});

it('verify counts the messages that a cleared backlog has lost, while Pulsar reports no backlog', async () => {
  await namespace('geo/one-way', [east, west], { isOneWay: true });
  const topic = 'geo/one-way/orders';
  await produce(east, topic, { count: 100 });
  await untilReplicated(east, topic, west);
  const lost = await loseSome(topic, 200);
  const { code, output } = await verify(topic);
  expect([code, output]).toEqual([
    1,
    expect.stringContaining(`different: 300 messages compared: ${lost} messages missing`),
  ]);
  expect(output).toMatch(/^missing on west: \d+ messages? of .*\d+:\d+ in partition 0 of east$/m);

  const { east: misnamed, ...others } = clustersOf('reader', [east, west]);
  expect(await isthmus({ clusters: { old: misnamed, ...others } }, 'verify', topic)).toEqual({
    code: 3,
    output: expect.stringContaining('give it its name in Pulsar'),
  });
});

it('among three clusters, verify cannot tell only for the copies of 3.0.7, and check names that cluster', async () => {
  const all = [east, west, north];
  await namespace('geo/three', all, { retains: true });
  const topic = 'geo/three/orders';
  for (const cluster of all) await produce(cluster, topic, { count: 50 });
  const { code, output } = await verify(topic, all);
  const verdicts = Array.from(output.matchAll(/(\w+) -> \w+: (equal|different|cannot tell)/g), ([, ...words]) =>
    words.join(' '),
  );
  expect([code, verdicts], output).toEqual([
    3,
    ['east equal', 'north cannot tell', 'west equal'].flatMap((one) => [one, one]),
  ]);
  expect(output).toContain('50 messages, because the brokers of north write copies without the position');
  const checked = await isthmus(
    { clusters: clustersOf('admin', all), classicTopics: { [topic]: { audit: true } } },
    'check',
  );
  expect(checked.output.match(/^.* runs Pulsar \S+/gm)).toEqual(['fault: cluster north: north runs Pulsar 3.0.7,']);
});

it('the audit keeps what it has not compared on clusters without retention, and finds the loss later', async () => {
  await namespace('geo/audited', [east, west], { isOneWay: true });
  const topic = 'geo/audited/orders';
  await produce(east, topic, { count: 1 });
  await untilReplicated(east, topic, west);
  const more = {
    clusters: clustersOf('admin', [east, west]),
    classicTopics: { 'geo/audited/*': { audit: true } },
    defaults: { auditIntervalSeconds: 1 },
  };
  const program = await ReplicatorProcess.start({ clusters: [east, west], more });
  onTestFinished(async () => void (await program.stop()));
  const backlogs = async () => [
    (await statsOf(east, topic)).subscriptions['isthmus.audit.to-west']?.msgBacklog,
    (await statsOf(west, topic)).subscriptions['isthmus.audit.from-east']?.msgBacklog,
  ];
  await expect.poll(backlogs, WAIT).toEqual([0, 0]);
  await produce(east, topic, { count: 100 });
  await program.until('all is compared', ({ audits }) => audits?.[0]?.compared === 100);
  await expect.poll(backlogs, WAIT).toEqual([0, 0]);

  await program.kill();
  const lost = await loseSome(topic, 150);
  for (const cluster of [east, west]) {
    await rest(cluster, 'PUT', `persistent/${topic}/unload`);
    await rest(cluster, 'POST', `persistent/${topic}/trim`);
  }
  await program.restart();
  const { audits } = await program.until('the loss is a problem', ({ problems = [] }) =>
    problems.some(({ code }) => code === 'copiesDiffer'),
  );
  expect(audits).toMatchObject([
    { compared: 250, notCompared: 0, difference: expect.stringContaining(`${lost} messages missing`) },
  ]);
  await expect.poll(backlogs, WAIT).toEqual([lost, 0]);
  expect(await program.call('accept-loss', topic, '--yes')).toMatchObject({ code: 0 });
  await expect.poll(backlogs, WAIT).toEqual([0, 0]);

  program.configure({ classicTopics: { 'geo/audited/*': {} } });
  await expect.poll(backlogs, WAIT).toEqual([undefined, undefined]);
});
