/**
 * Tests replication with TLS and minimal permissions: one role produces and consumes, another one administers the tenant to
 * change layouts. They authenticate with tokens from files, tokens of an OAuth2 server, or certificates. The operator prepares
 * everything else.
 */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Broker, type Brokers, type Cluster, startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { JavaClients } from '../../../../scripts/real-brokers/java-client.js';
import { isCaughtUp, isConverged, ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/index.js';
import { startTokenServer } from '../../../support/token-server.js';
import { BOTH, expectEqual, settle, untilCopied, waitFor, write } from '../scenario.js';
import { expectOk, type Side, subscribeCheck } from '../stage.js';

let brokers: Brokers;
let stage: { readonly a: Side; readonly b: Side; readonly java: JavaClients };
const running: ReplicatorProcess[] = [];
const folder = mkdtempSync(join(tmpdir(), 'isthmus-secure-'));

const TENANT = 'orders';
const SPACE = `${TENANT}/data`;
const STATE = `${TENANT}/isthmus`;

beforeAll(async () => {
  const authenticationProviders = ['Token', 'Tls']
    .map((name) => `org.apache.pulsar.broker.authentication.AuthenticationProvider${name}`)
    .join();
  brokers = await startBrokers(2, { secure: true, settings: { authenticationProviders } });
  const java = await JavaClients.start();
  const [a, b] = (await Promise.all(brokers.all.map((broker) => openSide(broker, java)))) as [Side, Side];
  stage = { a, b, java };
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((replicator) => replicator.stop()));
});
afterAll(async () => {
  await stage?.java.stop();
  await brokers?.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Prepares a cluster as an operator does: the state namespace with its topics, and permissions. */
async function openSide(broker: Broker, java: JavaClients): Promise<Side> {
  await rest(broker, 'PUT', `tenants/${TENANT}`, { adminRoles: ['owner'], allowedClusters: [broker.name] });
  for (const namespace of [SPACE, STATE]) {
    await rest(broker, 'PUT', `namespaces/${namespace}`);
    await rest(broker, 'POST', `namespaces/${namespace}/permissions/worker`, ['produce', 'consume']);
  }
  await rest(broker, 'PUT', `namespaces/${STATE}/compactionThreshold`, 1024 * 1024);
  for (const topic of ['state', 'lock']) await rest(broker, 'PUT', `persistent/${STATE}/${topic}`);
  const { secure, serviceUrl, adminUrl } = broker;
  if (secure === undefined) throw new Error(`broker ${broker.name} is secure`);
  expect([serviceUrl, adminUrl]).toEqual([expect.stringMatching(/^pulsar\+ssl:/), expect.stringMatching(/^https:/)]);
  writeFileSync(join(folder, `${broker.name}.worker`), secure.token('worker'));
  writeFileSync(join(folder, `${broker.name}.owner`), secure.token('owner'));
  const admin = new PulsarAdmin({ urls: [adminUrl], ca: () => secure.ca, token: () => secure.token('owner') });
  return { broker, admin, java: await java.open(broker, { role: 'admin' }) };
}

async function freshTopic(name: string): Promise<string> {
  const topic = `${SPACE}/${name}-${Date.now().toString(36)}`;
  for (const { broker, admin } of [stage.a, stage.b]) {
    expectOk(await admin.createScalable(topic, 2));
    await subscribeCheck(broker, topic);
  }
  return topic;
}

/** Returns the settings with which the program authenticates on a cluster. */
type Access = (cluster: Cluster) => Readonly<Record<string, unknown>>;

/** Configures authentication with token files: one role for producing and consuming, and optionally one for layout changes. */
function files(data = 'worker', layout = 'owner'): Access {
  return ({ name }) => {
    const token = { file: join(folder, `${name}.${data}`) };
    return layout === '' ? { token } : { token, layoutToken: { file: join(folder, `${name}.${layout}`) } };
  };
}

async function replicate(
  topic: string,
  access: Access,
  more: Readonly<Record<string, unknown>> = {},
): Promise<ReplicatorProcess> {
  const clusters = [stage.a, stage.b].map(({ broker }) => {
    const { name, serviceUrl, adminUrl, secure } = broker;
    return [name, { serviceUrls: serviceUrl, adminUrls: adminUrl, caFile: secure?.caFile, ...access(broker) }];
  });
  const all = { clusters: Object.fromEntries(clusters), stateNamespace: STATE, ...more };
  const replicator = await ReplicatorProcess.start({ clusters: [], topics: [topic], more: all });
  running.push(replicator);
  return replicator;
}

it('with one role for data and one for layouts, topics are replicated in both directions and splits are copied', async () => {
  const topic = await freshTopic('both');
  const replicator = await replicate(topic, files());
  const writing = [
    write(stage.a, topic, { count: 1_500, seed: 1, ratePerSecond: 300 }),
    write(stage.b, topic, { count: 1_500, seed: 2, ratePerSecond: 300 }),
  ];
  await untilCopied(replicator);
  expectOk(await stage.a.admin.split(topic, 0));
  const there = async () => expectOk(await stage.b.admin.scalableLayout(topic)).active;
  await waitFor('the split is copied', async () => (await there()).length === 3);
  await replicator.until('the layouts are equal', isConverged);
  expect((await there()).length).toBe(3);
  const written = await Promise.all(writing);
  await settle(stage, topic, replicator, BOTH);
  await expectEqual(stage, topic, written, 3_000);
});

it('a cut-over takes the right to produce from a role that has it on the source, and its undo gives it back', async () => {
  const { broker } = stage.a;
  const topic = `${SPACE}/moved-${Date.now().toString(36)}`;
  const rights = () => rest(broker, 'GET', `persistent/${topic}/permissions`) as Promise<Record<string, string[]>>;
  await rest(broker, 'PUT', `persistent/${topic}/partitions`, 2);
  await rest(broker, 'POST', `persistent/${topic}/permissions/application`, ['produce', 'consume']);
  await rest(broker, 'PUT', `persistent/${topic}/subscription/app`);
  await stage.a.java.classicSend(`persistent://${topic}`, { count: 20 });
  const isthmus = await replicate(topic, files(), { topics: [], moves: { [topic]: { from: 'a', to: 'b' } } });
  await isthmus.until('all is copied', isCaughtUp);

  expect(await isthmus.call('cutover', topic)).toMatchObject({
    code: 0,
    output: expect.stringContaining('20 messages compared'),
  });
  expect((await rights()).application).toEqual(['consume']);
  expect(await isthmus.call('cutover', topic, '--undo')).toMatchObject({ code: 0 });
  expect((await rights()).application?.sort()).toEqual(['consume', 'produce']);
});

it('a cut-over that has accepted unreadable rights warns that it takes none', async () => {
  const topic = `${SPACE}/moved-${Date.now().toString(36)}`;
  for (const { broker } of [stage.a, stage.b]) await rest(broker, 'PUT', `persistent/${topic}/partitions`, 2);
  await rest(stage.a.broker, 'PUT', `persistent/${topic}/subscription/app`);
  await stage.a.java.classicSend(`persistent://${topic}`, { count: 20 });
  const moves = { [topic]: { from: 'a', to: 'b', accept: ['unknown'] } };
  const isthmus = await replicate(topic, files('worker', ''), { topics: [], moves });
  await isthmus.until('all is copied', isCaughtUp);

  const { code, output } = await isthmus.call('cutover', topic);
  expect(output).toContain('warning: the credentials may not read the permissions');
  expect(output).toContain('20 messages compared');
  expect(code).toBe(0);
});

it('without permission to change layouts, the layouts stay different and batches are re-batched', async () => {
  const topic = await freshTopic('data');
  const replicator = await replicate(topic, files('worker', ''), { defaults: { convergeLayouts: false } });
  await write(stage.a, topic, { count: 500, seed: 3 });
  await untilCopied(replicator);
  expectOk(await stage.b.admin.split(topic, 0));
  const written = await write(stage.a, topic, { count: 1_000, seed: 4 });
  await settle(stage, topic, replicator);
  expect(expectOk(await stage.a.admin.scalableLayout(topic)).epoch).toBe(0);
  await replicator.until(
    'batches are re-batched',
    ({ topics }) => (topics[0]?.directions[0]?.counters.rebatchedEntries ?? 0) > 0,
  );
  await expectEqual(stage, topic, [written], 1_500);
});

it('connections continue after their first token has expired, if the token file gets a new one in time', async () => {
  const topic = await freshTopic('fresh');
  const renew = () => {
    for (const { broker } of [stage.a, stage.b]) {
      const file = join(folder, `${broker.name}.short`);
      writeFileSync(`${file}.new`, broker.secure?.token('worker', { expiresInSeconds: 20 }) ?? '');
      renameSync(`${file}.new`, file);
    }
  };
  renew();
  const replicator = await replicate(topic, files('short'));
  const timer = setInterval(renew, 8_000);
  try {
    const connections = () => Promise.all([stage.a, stage.b].map(({ broker }) => connectionsOf(broker)));
    // Connections open at their first use.
    const early = await write(stage.a, topic, { count: 200, seed: 4, tally: `${topic} early` });
    await settle(stage, topic, replicator, BOTH);
    const writing = write(stage.a, topic, { count: 3_000, seed: 5, ratePerSecond: 100 });
    await untilCopied(replicator, 300);
    const before = await connections();
    expect(Math.min(...before)).toBeGreaterThan(0);
    const written = await writing;
    await settle(stage, topic, replicator);
    expect(await connections()).toEqual(before);
    await expectEqual(stage, topic, [early, written], 3_200);
  } finally {
    clearInterval(timer);
  }
});

/** Writes to both clusters, splits a segment on one, and compares the clusters when everything is replicated. */
async function expectReplicated(topic: string, replicator: ReplicatorProcess): Promise<void> {
  expectOk(await stage.a.admin.split(topic, 0));
  const written = await Promise.all([
    write(stage.a, topic, { count: 200, seed: 6 }),
    write(stage.b, topic, { count: 200, seed: 7 }),
  ]);
  await waitFor('the split is copied', async () => {
    return expectOk(await stage.b.admin.scalableLayout(topic)).active.length === 3;
  });
  await settle(stage, topic, replicator, BOTH);
  await expectEqual(stage, topic, written, 400);
}

it('replication can authenticate with a client certificate, alone or together with a separate token for layout changes', async () => {
  const topic = await freshTopic('certificates');
  const replicator = await replicate(topic, ({ name, secure }) => {
    const isAlone = name === 'a';
    const { certificateFile: certFile, keyFile } = secure?.certificate(isAlone ? 'owner' : 'worker') ?? {};
    return { certFile, keyFile, ...(isAlone ? {} : { layoutToken: { file: join(folder, `${name}.owner`) } }) };
  });
  await expectReplicated(topic, replicator);
});

it('brokers and the admin REST accept the tokens of an OAuth2 server, which the program gets with client credentials', async () => {
  const topic = await freshTopic('oauth2');
  const server = await startTokenServer(({ client_id: role = '', client_secret, audience }) => {
    const { secure } = (audience === 'a' ? stage.a : stage.b).broker;
    if (client_secret !== `secret of ${role}`) return { status: 401, body: { error: 'invalid_client' } };
    return { body: { access_token: secure?.token(role, { expiresInSeconds: 20 }), expires_in: 20 } };
  });
  try {
    const replicator = await replicate(topic, ({ name }) => {
      const tokenOf = (role: string) => {
        const credentialsFile = join(folder, `${role}.json`);
        writeFileSync(credentialsFile, JSON.stringify({ client_id: role, client_secret: `secret of ${role}` }));
        return { oauth2: { issuerUrl: server.url, credentialsFile, audience: name } };
      };
      return { token: tokenOf('worker'), layoutToken: tokenOf('owner') };
    });
    await expectReplicated(topic, replicator);
    await replicator.stop();
  } finally {
    await server.stop();
  }
});

/** Number of connections that a broker has accepted so far. */
async function connectionsOf({ secure }: Cluster): Promise<number> {
  const metrics = await (await fetch(`${secure?.plainAdminUrl}/metrics/`)).text();
  const counts = [...metrics.matchAll(/^pulsar_connection_created_total_count\{.*\} ([\d.]+)$/gm)];
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}
