/**
 * Three brokers replicate to each other while all take writes. North begins on `replicateTopic`, and changes over. The database of west
 * fails over to a replica that lags. Each broker is ended with `kill -9`.
 */
import type { ClusterStatus } from 'isthmus/replication';
import { expect, onTestFinished } from 'vitest';
import { freePort } from '../../../../scripts/free-ports.js';
import { startRelay } from '../../../../scripts/postgres/faults.js';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import { CLUSTER_LIVES, CLUSTER_TABLES, CLUSTER_TABLES_WITHOUT_LIFE } from '../manual-sql.js';
import type { Report } from './broker.js';
import { judge, NO_FAULTS, rowsOf } from './judge.js';
import { Broker, buildBroker } from './processes.js';
import { Traffic } from './traffic.js';

export interface Size {
  readonly topics: number;
  /** How many writes each broker takes for a topic in one step. */
  readonly writesPerTopic: number;
}

const PATIENCE = { timeout: 900_000, interval: 2_000 };
const CLUSTERS = ['east', 'west', 'north'] as const;

async function startServer() {
  // No test ends the machine, so a write that has reached the operating system is durable.
  const server = await startPostgres({ fsync: 'off' });
  onTestFinished(server.stop);
  return server;
}

async function setUp(oldTopics: readonly string[]) {
  const [script, shared, primary] = await Promise.all([buildBroker(), startServer(), startServer()]);
  // The relay stands for the name in DNS that leads to the present primary.
  const relay = await startRelay(primary.url);
  onTestFinished(relay.close);
  const databases = { east: shared.url, west: relay.url, north: await shared.createDatabase('north') };
  for (const url of Object.values(databases)) {
    await query(url, url === databases.north ? CLUSTER_TABLES_WITHOUT_LIFE : CLUSTER_TABLES);
    await query(url, 'INSERT INTO topics SELECT unnest($1::text[]), true, 0', [oldTopics]);
  }
  const replica = await primary.startReplica();
  const ports = { east: await freePort(), west: await freePort(), north: await freePort() };
  const brokerOf = (cluster: (typeof CLUSTERS)[number]) => {
    const peers = CLUSTERS.filter((peer) => peer !== cluster);
    return new Broker(script, {
      cluster,
      databaseUrl: databases[cluster],
      port: ports[cluster],
      peerUrls: Object.fromEntries(peers.map((peer) => [peer, `http://127.0.0.1:${ports[peer]}`])),
      layoutCreatedAtMs: cluster === 'north' ? Date.now() : undefined,
      hasLoops: cluster === 'north',
    });
  };
  return { databases, relay, replica, east: brokerOf('east'), west: brokerOf('west'), north: brokerOf('north') };
}

export async function runThreeBrokers({ topics: count, writesPerTopic }: Size): Promise<void> {
  // Each step writes to some eighths of the topics. The last two eighths are created by their first write, or by a peer.
  const topics = Array.from({ length: count }, (_, i) => `topic-${i}`);
  const eighths = (...parts: number[]) => topics.filter((_, i) => parts.includes(i % 8));
  const { databases, relay, replica, east, west, north } = await setUp(eighths(0, 1, 2, 3, 4, 5));
  const brokers = [east, west, north];
  await Promise.all([east.start(), west.start()]);
  await north.start();
  const traffic = new Traffic(brokers, writesPerTopic);
  const countOn = async (url: string, rows: string) =>
    (await query(url, `SELECT count(*)::int FROM ${rows}`))[0]?.count;

  // 1. North changes over, with topics for which its loops have stored progress and windows. Only then does its store name a life.
  await traffic.write(eighths(0));
  const progress = "records WHERE key = 'segment/0/progress/west' AND value::jsonb ? 'cursor'";
  await expect.poll(() => countOn(databases.north, progress), PATIENCE).toBe(eighths(0).length);
  await traffic.write(eighths(0, 1), () => north.changeOver());
  await traffic.write(eighths(0), async () => void (await query(databases.north, CLUSTER_LIVES)));

  // 2. Each broker is killed while it sends and receives.
  await traffic.write(eighths(2), () => east.killAndRestart());
  await traffic.write(eighths(3), () => west.killAndRestart());
  await traffic.write(eighths(6), () => north.killAndRestart());

  // 3. The replica misses messages of all clusters, and whole topics. These topics get no more writes, so only a check can find the loss.
  await replica.stopStreaming();
  const producedBefore = traffic.produced.length;
  await traffic.write(eighths(1, 7));
  await Promise.all(brokers.map(untilAllCopied));
  const kept = new Set((await rowsOf('west', replica.url)).map(({ data }) => data));
  const lost = (await rowsOf('west', databases.west)).filter(({ data }) => !kept.has(data));
  expect(new Set(lost.map(({ origin }) => origin))).toEqual(new Set(CLUSTERS));

  // 4. The replica takes over.
  const dropped = lost.filter(({ origin }) => origin === 'west').map(({ data }) => ({ data }));
  await traffic.write(eighths(4), async () => {
    await replica.takeOver();
    dropped.push(...traffic.produced.slice(producedBefore).filter(({ origin }) => origin === 'west'));
    relay.moveTo(replica.url);
  });

  // 5. North is killed soon afterwards. East and west run on, and so must notice the failover by themselves.
  await traffic.write(eighths(4, 5), () => north.killAndRestart());

  const allRows = async () => (await Promise.all(CLUSTERS.map((name) => rowsOf(name, databases[name])))).flat();
  const evidence = async () => ({ clusters: CLUSTERS, stored: await allRows(), produced: traffic.produced, dropped });
  const faults = async () => judge(databases.east, await evidence());
  await expect.poll(async () => (await faults()).missing, PATIENCE).toEqual([]);
  // Only when nothing is left to copy can no second copy arrive any more.
  for (const broker of brokers) {
    await untilAllCopied(broker);
    // The failover keeps west unhealthy for 15 minutes. Only west may report it.
    const problems = async () =>
      (await broker.call<ClusterStatus>('status')).problems.filter((text) => !text.includes('sourceRestored'));
    await expect.poll(problems, PATIENCE).toEqual([]);
  }
  expect(await faults()).toEqual(NO_FAULTS);
  for (const name of CLUSTERS) expect(await countOn(databases[name], 'topics'), `the topics of ${name}`).toBe(count);

  const reports = brokers.flatMap((broker) => broker.reports);
  expect(reports.filter((report) => !isExplained(report)).slice(0, 5)).toEqual([]);
  expect(east.reports.map(({ code }) => code)).toContain('restored');
  const messages = await countOn(databases.east, 'batches');
  console.log(`${messages} messages in ${count} topics; the failover has removed at least ${lost.length} rows`);
}

/** On a busy machine, the wait can outlast the timeout of one request. */
async function untilAllCopied(broker: Broker): Promise<void> {
  await expect.poll(() => broker.call('untilAllCopied'), PATIENCE).toBeNull();
}

function isExplained({ cluster, code, peer }: Report): boolean {
  if (code === 'restored') return peer === 'west';
  if (code === 'sourceRestored') return cluster === 'west';
  return code === 'callFailed' || code === 'unreachable';
}
