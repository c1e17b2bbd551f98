/** Cases that each need a cluster of their own. */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../../scripts/free-ports.js';
import { type Extras, end, startKafka } from '../../../../scripts/kafka/cluster.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { EXACT } from '../../../../scripts/kafka/stage.js';
import { compile, KAFKA_RELEASES, kafkaTools } from '../../../../scripts/kafka/tools.js';
import { CopyStage, reportsOf } from '../copy-stage.js';

async function start(extras: Extras): Promise<Servers> {
  const servers = await startServers({}, extras);
  onTestFinished(() => servers.stop());
  return servers;
}

it('a mirror stops running and new processes, and the option in the report continues exactly', async () => {
  const { port } = await freePorts('port');
  const servers = await start({ port });
  const stage = await CopyStage.open(servers, 'orders', { partitions: 2 });
  for (const partition of [0, 1]) await stage.send(300, { partition });
  const running = stage.copy({ group: 'shop' });
  expect(await stage.verdict()).toEqual(EXACT);

  await servers.kafka.stop();
  const mirror = await startKafka({ port });
  onTestFinished(() => mirror.stop());
  for (const topic of ['orders', 'east.orders']) await mirror.call('create', topic, { partitions: 2 });
  for (const [first, partition] of [
    [0, 0],
    [300, 1],
    [600, 0],
  ] as const)
    await mirror.call('send', 'orders', { first, partition, count: 300, keys: 97, bytes: 100 });
  for (const copier of [running, stage.copy({ from: [0, 0] }), stage.copy({ topic: 'east.orders' })]) {
    await stage.prints(copier, /^otherCluster: /);
    await stage.prints(copier, /0 stopped at undefined lag undefined, 1 stopped/);
  }
  expect(await stage.count()).toBe(600);
  expect(await mirror.call('committed', 'orders', { group: 'shop.orders' })).toBe('0');
  await stage.kill();

  const advice = /^otherCluster: .*restartAt: (.*)/m.exec(running.lines.join('\n'))?.[1] ?? '';
  const moved = stage.copy({ group: 'shop', restartAt: JSON.parse(advice.replaceAll('FIRST_NEW_OFFSET', '300')) });
  await stage.prints(moved, /0 copying at 600 lag 0, 1 copying at 300 lag 0/);
  await stage.prints(stage.copy(), /^otherCluster: /);
  stage.want(600, 900);
  expect(await stage.verdict()).toEqual(EXACT);
  expect(reportsOf(moved)).toEqual([]);
});

/** The broker's default validator takes a token without a signature. */
function tokenUntil(endMs: number): string {
  const encode = (part: object) => Buffer.from(JSON.stringify(part)).toString('base64url');
  return `${encode({ alg: 'none' })}.${encode({ sub: 'copier', exp: Math.floor(endMs / 1_000) })}.`;
}

it('an expired token is named, and a process exits although a restart has cut its SASL sessions', async () => {
  const address = `127.0.0.1:${(await freePorts('port')).port}`;
  const module = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule';
  const servers = await start({
    listeners: [`SASL://${address}`],
    settings: [
      'sasl.enabled.mechanisms=OAUTHBEARER',
      `listener.name.sasl.oauthbearer.sasl.jaas.config=${module} required unsecuredLoginStringClaim_sub="kafka";`,
      'connections.max.reauth.ms=3600000',
    ],
  });
  const stage = await CopyStage.open(servers, 'oauth', { partitions: 1 });
  const copyWith = (token: string, oauthBearerExtensions: Record<string, string> = { tenant: 'shop' }) =>
    stage.copy({
      group: 'shop',
      client: { bootstrapBrokers: [address], sasl: { mechanism: 'OAUTHBEARER', token, oauthBearerExtensions } },
    });
  const expired = tokenUntil(Date.now() - 60_000);
  const refused = copyWith(expired);
  await once(refused.child, 'close');
  expect(refused.lines.join()).toMatch(/cannot be opened: .*invalid_token: the token may be wrong or expired/);
  expect(refused.lines.join()).not.toContain(expired);

  const valid = tokenUntil(Date.now() + 3_600_000);
  // The name of an extension may have only letters, so this refusal shows that extensions reach the broker.
  await stage.prints(copyWith(valid, { tenant2: 'shop' }), /cannot be opened: .*SASL authentication failed/);
  const copier = copyWith(valid);
  await stage.copies(1, copier);
  await servers.kafka.first.stop('SIGTERM');
  await servers.kafka.first.start();
  await stage.send(100);
  expect(await stage.verdict()).toEqual(EXACT);
  await end(copier.child, 'SIGTERM');
  expect(copier.child.exitCode).toBe(0);
});

it('a cluster without topic ids is refused at the opening', async () => {
  const servers = await start({ release: KAFKA_RELEASES.oldest, settings: ['inter.broker.protocol.version=2.7'] });
  const stage = await CopyStage.open(servers, 'old', { partitions: 1 });
  const { child, lines } = stage.copy();
  expect(await once(child, 'close')).toEqual([1, null]);
  expect(lines.join()).toMatch(/cannot be opened: the topic has no id: .*inter.broker.protocol.version/);
});

it('a backlog in slow tiered storage is copied while another partition gets live records', async () => {
  compile(await kafkaTools(), 'scripts/kafka/DistantStorage.java');
  const servers = await start({
    release: KAFKA_RELEASES.earlyTiers,
    settings: [
      'remote.log.storage.system.enable=true',
      'remote.log.storage.manager.class.name=DistantStorage',
      'remote.log.metadata.manager.listener.name=PLAINTEXT',
      'remote.log.manager.task.interval.ms=500',
      'rlmm.config.remote.log.metadata.topic.replication.factor=1',
      'rlmm.config.remote.log.metadata.topic.num.partitions=1',
      'log.retention.check.interval.ms=500',
    ],
  });
  const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': 1, 'segment.bytes': 100_000 };
  const stage = await CopyStage.open(servers, 'tiered', { partitions: 2, ...tiered });
  await stage.send(2_000, { partition: 0, bytes: 1_000 });
  const files = () => readdirSync(join(servers.kafka.dataFolder, 'tiered-0'));
  await stage.until('the move to the tier', () => files().filter((name) => name.endsWith('.log')).length === 1);

  // This send lasts longer than the test, and ends with the Java client.
  stage.send(100_000, { partition: 1, rate: 100 }).catch(() => undefined);
  stage.copy();
  const offsets = () => stage.query('select kafka_offset::int from records where kafka_partition = 0 order by id');
  await stage.until('the backlog', async () => (await offsets()).length >= 2_000);
  expect((await offsets()).map((row) => row.kafka_offset)).toEqual([...Array(2_000).keys()]);
  expect(await stage.count()).toBeGreaterThan(2_000);
});
