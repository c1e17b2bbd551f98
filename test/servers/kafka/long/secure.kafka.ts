/** The Kafka adapter on a listener with TLS, SASL and access control. The Java client uses the plain listener, as a superuser. */
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KafkaClientOptions } from 'isthmus/adapters/kafka';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePorts } from '../../../../scripts/free-ports.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { EXACT } from '../../../../scripts/kafka/stage.js';
import { bundle, kafkaTools } from '../../../../scripts/kafka/tools.js';
import { CopyStage, reportsOf, statusOf } from '../copy-stage.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-keys-'));
const user = 'copier';
const password = randomUUID();
const sasl = { mechanism: 'SCRAM-SHA-512', username: user, password } as const;
let servers: Servers;
let client: KafkaClientOptions;

beforeAll(async () => {
  const { java } = await kafkaTools();
  const store = join(folder, 'broker.p12');
  const keytool = (words: string) =>
    execFileSync(join(dirname(java), 'keytool'), [...words.split(' '), '-keystore', store, '-storepass', 'broker'], {
      encoding: 'utf8',
      stdio: 'pipe',
    });
  keytool('-genkeypair -keyalg EC -dname CN=broker -ext san=ip:127.0.0.1');
  const address = `127.0.0.1:${(await freePorts('port')).port}`;
  client = { bootstrapBrokers: [address], tls: { ca: keytool('-exportcert -rfc') }, sasl };
  const settings = [
    `ssl.keystore.location=${store}`,
    'ssl.keystore.password=broker',
    'sasl.enabled.mechanisms=SCRAM-SHA-512',
    'listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;',
    'connections.max.reauth.ms=8000',
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:ANONYMOUS',
    'auto.create.topics.enable=true',
    'log.cleaner.backoff.ms=200',
  ];
  servers = await startServers({}, { listeners: [`SASL_SSL://${address}`], settings });
  await servers.kafka.call('user', 'none', { user, password });
  await servers.kafka.call('allow', 'missing', { user, to: 'ALL' });
  await servers.kafka.call('create', 'hidden', { partitions: 1 });
});
afterAll(async () => {
  await servers?.stop();
  rmSync(folder, { recursive: true });
});

it('a user with READ on the topic and the group copies it over TLS, and authenticates again when the broker demands it', async () => {
  const stage = await CopyStage.open(servers, 'secure', { partitions: 4 });
  await stage.call('allow', { user, to: 'READ' });
  await stage.call('allow', { user, to: 'READ', group: 'shop.secure' });
  const copier = stage.copy({ client, group: 'shop' });
  await stage.copies(4, copier);
  await stage.send(2_000, { rate: 100 });
  expect(await stage.verdict()).toEqual(EXACT);
  expect(reportsOf(copier)).toEqual([]);
});

it('a user with only READ copies a compacted topic, and needs DESCRIBE_CONFIGS only for a report before a day has passed', async () => {
  const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0, 'segment.ms': 1 };
  const stage = await CopyStage.open(servers, 'least', { partitions: 1, 'delete.retention.ms': 100, ...compacted });
  const twin = await CopyStage.open(servers, 'least_twin', stage);
  async function reportsOfTakeover(to: CopyStage): Promise<string[]> {
    const copier = to.copy({ client, from: { 0: 1 }, untilEnd: true });
    expect(await to.exitCodeOf(copier)).toBe(0);
    expect(await to.stored()).toEqual(expect.arrayContaining(await stage.consumed()));
    return reportsOf(copier);
  }
  // Offset 1 has a key of its own. It stays, and shows that the removed records after it are recent.
  await stage.send(2, { keys: 2 });
  await stage.send(10, { keys: 1 });
  await stage.compacts(2);

  await stage.call('allow', { user, to: 'READ' });
  expect(await reportsOfTakeover(stage)).toEqual([]);
  await stage.call('allow', { user, to: 'DESCRIBE_CONFIGS' });
  expect(await reportsOfTakeover(twin)).toEqual([expect.stringMatching(/^compacted: .*offset 2 .*taken as 100\)/)]);
});

it.each([
  [
    'a wrong password',
    'hidden',
    { sasl: { ...sasl, password: `${password}!` } },
    /broker [\d.:]+: SASL authentication failed/,
  ],
  ['no credentials', 'hidden', { sasl: undefined }, /client.sasl/],
  ['an unknown certificate', 'hidden', { tls: {} }, /self-signed certificate/],
  ['no TLS', 'hidden', { tls: undefined, sasl: undefined }, /requires TLS/],
  ['a missing topic', 'missing', {}, /the topic does not exist/],
  ['no privilege', 'hidden', {}, /the user needs the privilege READ on the topic/],
])('with %s, the opening fails with one error that has no secret', async (name, topic, changes, reason) => {
  const stage = await CopyStage.open(servers, name.replace(/ /g, '_').toLowerCase());
  const { child, lines } = stage.copy({ topic, client: { ...client, ...changes } });
  expect(await once(child, 'close')).toEqual([1, null]);
  expect(lines.filter((line) => line.startsWith(`Error: topic ${topic} cannot be opened`))).toEqual([
    expect.stringMatching(reason),
  ]);
  expect(lines.join()).not.toContain(password);
});

it('a missing READ on the group and on the topic is reported once each, and the copy begins when both are granted', async () => {
  const stage = await CopyStage.open(servers, 'described', { partitions: 20 });
  await stage.call('allow', { user, to: 'DESCRIBE' });
  await stage.send(1_000);
  const copier = stage.copy({ client, group: 'shop' });
  const afterRetries = (pattern: RegExp) => stage.prints(copier, pattern).then(() => sleep(4_000));
  await afterRetries(/group shop.described: the user needs the privilege READ on the group$/);
  await stage.call('allow', { user, to: 'READ', group: 'shop.described' });
  await afterRetries(/the user needs the privilege READ on the topic$/);
  expect(statusOf(copier).match(/lag undefined/g)).toHaveLength(20);
  await stage.call('allow', { user, to: 'READ' });
  expect(await stage.verdict()).toEqual(EXACT);
  expect(reportsOf(copier)).toHaveLength(2);
  expect(copier.lines.join()).not.toContain(password);
});

it('no object, report or error shows a password, a token or a key', async () => {
  const inspector = await bundle('test/servers/kafka/inspector.ts');
  const stage = await CopyStage.open(servers, 'inspected', { partitions: 1 });
  await stage.call('allow', { user, to: 'DESCRIBE' });
  const key = `${generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })}`;
  const token = randomUUID();
  const passphrase = 918_273_645;
  const tls = { ...client.tls, key };
  const cases: [changes: object, labels: string[]][] = [
    [{}, ['topic', 'read', 'report', 'status']],
    [{ sasl: { ...sasl, username: 'stranger' } }, ['error']],
    [{ sasl: { mechanism: 'OAUTHBEARER', token } }, ['error']],
    [{ tls: { ...tls, key: key.slice(5) } }, ['error']],
    [{ tls: { ...tls, passphrase } }, ['error']],
  ];
  for (const [changes, labels] of cases) {
    const { child, lines } = stage.copy(
      { client: { ...client, tls, sasl: { ...sasl, token }, ...changes } },
      inspector,
    );
    expect(await once(child, 'close'), lines.join('\n')).toEqual([0, null]);
    expect(new Set(lines.flatMap((line) => /^\w+(?=:)/.exec(line) ?? []))).toEqual(new Set(labels));
    for (const secret of [password, token, key.split('\n')[1], passphrase])
      expect(lines.join()).not.toContain(`${secret}`);
  }
});
