/**
 * Tests the installed program on clusters as people run them, with one process and one topic for each way to reach them. Cluster
 * a has two brokers. Cluster b has TLS and tokens, and gets its second broker while the processes run. The tests share the
 * clusters and build on each other.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import type { Cluster } from '../../../../scripts/real-brokers/brokers.js';
import { type Deployment, type Deployments, startDeployments } from '../../../../scripts/real-brokers/deployments.js';
import { frameRelay } from '../../../../scripts/real-brokers/gateways.js';
import { JavaClients, type JavaProducer } from '../../../../scripts/real-brokers/java-client.js';
import { ReplicatorProcess, type ReplicatorSettings } from '../../../../scripts/real-brokers/replicator.js';
import { CHECK, expectOk, rest, subscribeCheck } from '../../../../scripts/real-brokers/rest.js';
import {
  createPulsarClient,
  type Leadership,
  leaderships,
  PulsarAdmin,
  type PulsarClient,
} from '../../../../src/pulsar/adapter/index.js';
import { serve } from '../../../support/http.js';
import { backlogsOf, read, waitFor } from '../scenario.js';
import type { Side } from '../stage.js';

const NAMESPACE = 'shop/orders';
const WAYS = ['balancer', 'proxy', 'one-broker', 'listeners', 'lossy'] as const;
type Way = (typeof WAYS)[number];
// A dozen JVMs share the machine with other tests.
vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });

type Settings = Readonly<Record<string, unknown>>;
type Site = Side & { readonly broker: Deployment };

const folder = mkdtempSync(join(tmpdir(), 'isthmus-deployments-'));
let deployments: Deployments;
let java: JavaClients;
let a: Site;
let b: Site;
/** The settings of the clusters a and b for each way. */
let ways: Record<Way, readonly [Settings, Settings]>;
const processes = new Map<Way, ReplicatorProcess>();
const producers = new Map<string, JavaProducer>();
/** The relay of the way `lossy` drops pushed layouts while `isOn`. */
const loss = { isOn: false, dropped: 0, close: () => {} };
let rounds = 0;

const topicOf = (way: Way) => `${NAMESPACE}/${way}`;
const portOf = (url: string) => Number(new URL(url).port);
const urls = ({ serviceUrl, adminUrl }: Cluster) => ({ serviceUrls: serviceUrl, adminUrls: adminUrl });

beforeAll(async () => {
  deployments = await startDeployments(2, (i) => (i === 0 ? {} : { secure: true, brokers: 1 }));
  java = await JavaClients.start();
  const [plain, secure] = deployments.all;
  if (plain === undefined || secure === undefined) throw new Error('two clusters are needed');
  const proxies = Promise.all([plain.startProxy(), secure.startProxy()]);
  [a, b] = await Promise.all([siteOf(plain), siteOf(secure)]);
  const sni = await secure.startSniProxy();
  const relay = await frameRelay(portOf(plain.serviceUrl), () => {
    const answered = new Set<bigint>();
    return ({ layoutUpdate }) => {
      if (layoutUpdate === undefined) return 'pass';
      const isPush = answered.has(layoutUpdate.sessionId);
      answered.add(layoutUpdate.sessionId);
      if (!isPush || !loss.isOn) return 'pass';
      loss.dropped++;
      return 'drop';
    };
  });
  loss.close = relay.close;
  const [proxyA, proxyB] = await proxies;
  // Only the super-user `admin` may list the brokers. `owner` is an admin of the tenant.
  const [owner, admin] = [credentials('owner'), credentials('admin')];
  ways = {
    balancer: [urls(plain), { ...urls(secure), ...owner }],
    proxy: [urls(proxyA), { ...urls(proxyB), ...owner, stateNamespace: 'shop/only-b' }],
    'one-broker': [urls(plain.brokers[1] ?? plain), { ...urls(secure.brokers[0] ?? secure), ...admin }],
    listeners: [
      { ...urls(plain), listenerName: 'external' },
      { ...urls(secure), serviceUrls: sni.serviceUrl, sniProxyUrl: sni.url, listenerName: 'sni', ...admin },
    ],
    lossy: [
      { ...urls(plain), serviceUrls: `pulsar://127.0.0.1:${relay.port}` },
      { ...urls(secure), ...owner },
    ],
  };
});

afterAll(async () => {
  await Promise.all(Array.from(processes.values(), (one) => one.kill().then(() => one.stop())));
  loss.close();
  await java?.stop();
  await deployments?.stop();
  rmSync(folder, { recursive: true, force: true });
});

async function siteOf(broker: Deployment): Promise<Site> {
  await rest(broker, 'PUT', 'tenants/shop', { adminRoles: ['owner'], allowedClusters: [broker.name] });
  await rest(broker, 'PUT', `namespaces/${NAMESPACE}`, { bundles: { numBundles: 8 } });
  const { secure } = broker;
  const token = secure && { token: () => secure.token('admin') };
  const admin = new PulsarAdmin({ urls: [secure?.plainAdminUrl ?? broker.adminUrl], timeoutMs: 60_000, ...token });
  return { broker, admin, java: await java.open(broker, { role: 'admin' }) };
}

function credentials(role: string): Settings {
  const file = join(folder, `${role}.token`);
  writeFileSync(file, b.broker.secure?.token(role) ?? '');
  return { token: { file }, caFile: b.broker.secure?.caFile };
}

function settingsOf(way: Way, [onA, onB] = ways[way]): ReplicatorSettings {
  const defaults = { createTopics: true, copyAttributes: true };
  const more = { clusters: { a: onA, b: onB }, stateNamespace: `shop/state-${way}`, defaults };
  return { clusters: [], topics: [topicOf(way)], more };
}

/** Waits for a condition on the topics of some ways. A failure shows the status and the log of the process. */
async function untilEach(what: string, holds: (topic: string) => Promise<boolean>, some: readonly Way[] = WAYS) {
  for (const way of some) {
    // Admin requests fail while topics move between brokers.
    await processes.get(way)?.until(`${way}: ${what}`, () => holds(topicOf(way)).catch(() => false), 240_000);
  }
}

/** Writes a few messages on both clusters with Pulsar's own producers, which record those that were stored. */
async function writeRound(some: readonly Way[] = WAYS): Promise<void> {
  const seed = ++rounds;
  const write = async ({ broker: { name }, java: clients }: Site, way: Way) => {
    const tally = `${way}-${name}`;
    const producer = producers.get(tally) ?? (await clients.producer(`topic://${topicOf(way)}`));
    producers.set(tally, producer);
    await producer.generate({ count: 40, ratePerSecond: 20, seed, name: `${name}-${seed}`, keyPrefix: name, tally });
  };
  await Promise.all(some.flatMap((way) => [write(a, way), write(b, way)]));
}

/** Writes messages before, during and after a step. */
async function whileWriting(step: () => Promise<unknown>, some: readonly Way[] = WAYS): Promise<void> {
  await writeRound(some);
  let isDone = false;
  const writing = async () => {
    while (!isDone) await writeRound(some);
    await writeRound(some);
  };
  const stepping = step().finally(() => {
    isDone = true;
  });
  await Promise.all([stepping, writing()]);
}

/** Waits until the brokers say that the subscriptions of isthmus have no backlog. */
function untilReplicated(some: readonly Way[] = WAYS): Promise<void> {
  const isEmpty = async (from: Site, to: string, topic: string) => {
    const backlogs = await backlogsOf(from, topic, `isthmus.${to}`);
    const active = await activeIds(from, topic);
    return active.every((id) => backlogs.has(id)) && [...backlogs.values()].every((backlog) => backlog === 0);
  };
  return untilEach('no backlog', async (topic) => (await isEmpty(a, 'b', topic)) && isEmpty(b, 'a', topic), some);
}

async function activeIds({ admin }: Site, topic: string): Promise<readonly number[]> {
  return expectOk(await admin.scalableLayout(topic)).active.map(({ segmentId }) => segmentId);
}

/** Splits the first segment of the topics on one cluster, and waits until isthmus has split it on the other cluster too. */
async function split(site: Site, segments: number, some: readonly Way[] = WAYS): Promise<void> {
  const has = async (side: Site, topic: string) => (await activeIds(side, topic)).length >= segments;
  const isSplit = async (topic: string) => {
    if (await has(site, topic)) return true;
    await site.admin.split(topic, (await activeIds(site, topic))[0] ?? 0);
    return false;
  };
  await untilEach('the split is done', isSplit, some);
  await untilEach('the other cluster follows the split', (topic) => has(site === a ? b : a, topic), some);
}

it('through each way, a topic is created on the other cluster with its subscription, and replicated', async () => {
  for (const way of WAYS) {
    expectOk(await a.admin.createScalable(topicOf(way), 1));
    await waitFor('the subscription', () =>
      subscribeCheck(a.broker, topicOf(way)).then(
        () => true,
        () => false,
      ),
    );
  }
  for (const way of WAYS) processes.set(way, await ReplicatorProcess.start(settingsOf(way)));
  await untilEach('the topic is created', async (topic) => expectOk(await b.admin.subscriptions(topic)).has(CHECK));
  await writeRound();
  await untilReplicated();
  expect(a.broker.externalConnections).toBeGreaterThan(0);
  expect(expectOk(await b.admin.persistentTopics('shop/only-b'))).toContain('persistent://shop/only-b/state');
});

it('replication continues through a new broker, an unload, and a split on each cluster', async () => {
  await b.broker.addBroker();
  await whileWriting(async () => {
    await Promise.all([a, b].map(({ broker }) => rest(broker, 'PUT', `namespaces/${NAMESPACE}/unload`)));
    await split(a, 2);
    await split(b, 3);
  });
  await untilReplicated();
});

it('isthmus check accepts each way, and names the setting that a wrong one lacks', async () => {
  for (const way of ['balancer', 'proxy', 'listeners'] as const) {
    expect(await ReplicatorProcess.run(settingsOf(way), 'check')).toMatchObject({ code: 0 });
  }
  const [onA, { listenerName: _, ...withoutListener }] = ways.listeners;
  const wrong = await ReplicatorProcess.run(
    settingsOf('listeners', [{ ...onA, listenerName: 'none' }, withoutListener]),
    'check',
  );
  expect(wrong.output).toMatch(/^fault: cluster a: the brokers refuse look-ups: .*none.*\n +remedy: set listenerName/m);
  expect(wrong.output).toMatch(
    /^fault: cluster b: a broker that owns topics cannot be reached: .*\n +remedy: set listenerName/m,
  );
  expect(wrong.code).toBe(1);
  expect(await rest(a.broker, 'GET', `persistent/${NAMESPACE}`)).not.toContainEqual(expect.stringContaining('check'));
});

it("if the addresses in the brokers' redirects are useless, admin requests reach controllers through the load balancer", async () => {
  let redirects = 0;
  const url = await serve((request, response) => {
    const onward = get(`${a.broker.adminUrl}${request.url}`, { agent: false }, (answer) => {
      const { statusCode = 502, headers } = answer;
      if (statusCode === 307) redirects++;
      const location = headers.location?.replace(/:\d+/, ':1');
      answer.pipe(response.writeHead(statusCode, location === undefined ? {} : { location }));
    });
    onward.on('error', () => response.destroy());
  });
  const admin = new PulsarAdmin({ urls: [url], timeoutMs: 120_000 });
  while (redirects < 5) expect(expectOk(await admin.subscriptions(topicOf('balancer'))).has(CHECK)).toBe(true);
});

it('if the layout updates of a split are lost, replication continues by itself', async () => {
  loss.isOn = true;
  const startMs = Date.now();
  await split(a, 4, ['lossy']);
  await writeRound(['lossy']);
  await untilReplicated(['lossy']);
  console.log(`without ${loss.dropped} layout updates, everything was replicated after ${Date.now() - startMs} ms`);
  loss.isOn = false;
  expect(loss.dropped).toBeGreaterThan(0);
});

it('a silent leader has resigned before the next one leads, even if its subscription is claimed', async () => {
  const topic = `persistent://${NAMESPACE}/lock`;
  expectOk(await a.admin.createPersistent(topic));
  const { brokerUrl } = (await rest(a.broker, 'GET', `/lookup/v2/topic/persistent/${NAMESPACE}/lock`)) as {
    brokerUrl: string;
  };
  let isSilent = false;
  const relay = await frameRelay(portOf(brokerUrl), () => ({ lookupResponse }) => {
    if (isSilent) return 'drop';
    return lookupResponse ? { lookupResponse: { ...lookupResponse, brokerServiceUrl: relayUrl } } : 'pass';
  });
  const relayUrl: string = `pulsar://127.0.0.1:${relay.port}`;
  const stop = new AbortController();
  onTestFinished(() => {
    stop.abort();
    relay.close();
  });
  const claim = async (url: string) => {
    const client = createPulsarClient({ serviceUrls: [url] });
    onTestFinished(() => client.close());
    await client.subscribe({ topic, subscription: 'segment', durable: true }, { onEntry() {}, onClosed() {} });
    return client;
  };
  const lead = async (name: string, client: PulsarClient): Promise<Leadership> =>
    (await leaderships({ client, topic, name }, stop.signal)[Symbol.asyncIterator]().next()).value;
  const first = await lead('first', await claim(relayUrl));
  isSilent = true;
  // The broker tests the connection of the subscription's silent owner, and closes it. The lock is on another connection.
  const client = await claim(brokerUrl);
  expect(first.holds()).toBe(true);
  const second = await lead('second', client);
  expect([first.holds(), second.holds()]).toEqual([false, true]);
});

it('replication continues through a rolling restart, also while only the new broker runs', async () => {
  const each = (index: number, step: 'stop' | 'restart') =>
    Promise.all([a, b].map(({ broker }) => broker.brokers[index]?.[step]()));
  // The way `one-broker` knows only the broker that is stopped.
  const others = WAYS.filter((way) => way !== 'one-broker');
  await whileWriting(() => each(0, 'stop'));
  await untilReplicated(others);
  await each(0, 'restart');
  await whileWriting(() => each(1, 'stop'));
  await each(1, 'restart');
  await untilReplicated();
});

it("Pulsar's own consumers find each stored message on both clusters, equally often and in the same order", async () => {
  const compare = async (way: Way) => {
    const written = [`${way}-a`, `${way}-b`];
    const counts = await Promise.all(written.map(async (tally) => (await java.tally(tally)).distinct));
    expect(Math.min(...counts)).toBeGreaterThan(100);
    const count = counts.reduce((sum, one) => sum + one);
    const [onA = '', onB = ''] = await Promise.all([a, b].map((side) => read({ java }, side, topicOf(way), count)));
    for (const tally of written) expect(await java.compare(tally, onA), way).toMatchObject({ missing: 0 });
    const both = await java.compare(onA, onB);
    expect(both, way).toMatchObject({ missing: 0, extra: 0, orderBreaks: 0, duplicatesRight: both.duplicatesLeft });
    console.log(`${way}: ${both.left} messages are equal`);
  };
  await Promise.all(WAYS.map(compare));
});
