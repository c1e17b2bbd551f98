/**
 * The life of one namespace, on clusters with geo-replication, a replicated subscription, deduplication, compaction, a time to live,
 * quotas and tokens. `east` has Pulsar 4.0, and the others 5.0. The tests are the steps of one story.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Broker, Brokers, Cluster } from '../../../../scripts/real-brokers/brokers.js';
import { replicatedNamespace, sharedTenant, startReplicating } from '../../../../scripts/real-brokers/replicating.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import type { StatusDocument } from '../../../../src/pulsar/cli/status/index.js';
import { judgeBystanders } from '../bystanders.js';
import { Judge } from '../judge/index.js';
import { expectCall } from '../move-stage.js';

const OLD = 'shop/old';
const NEW = 'shop/new';
const STATES = ['shop/isthmus', 'shop/isthmus-second'];
const WAIT_MS = 180_000;
const folder = mkdtempSync(join(tmpdir(), 'isthmus-production-'));
const judge = new Judge();
let brokers: Brokers;
let east: Broker;
let west: Broker;
let north: Broker;
let isthmus: ReplicatorProcess;
/** The process that moves the same sources to the standby of their destination. */
let second: ReplicatorProcess | undefined;

const appOn = (cluster: Cluster, namespace: string, orders = 'orders') =>
  judge.application('python', { cluster, namespace, names: { orders }, role: 'app' });
let app: ReturnType<typeof appOn>;
const sent: string[] = [];
const billed: unknown[] = [];

async function order(count: number): Promise<void> {
  const messages = Array.from({ length: count }, (_, i) => ({
    value: `order ${sent.length + i}`,
    key: `key ${i % 7}`,
  }));
  await app.send('orders', messages, { name: `till on ${app.place.cluster.name}` });
  sent.push(...messages.map(({ value }) => value));
}

async function bill(count = sent.length - billed.length): Promise<void> {
  const got = await app.consume('orders', 'billing', { type: 'Shared', atLeast: count, atMost: count });
  expect(got).toHaveLength(count);
  billed.push(...got.map(({ value }) => value));
}

async function createNamespace(clusters: readonly Cluster[], namespace: string): Promise<void> {
  await replicatedNamespace(clusters, namespace, { retains: true });
  for (const cluster of clusters) {
    const set = (path: string, value: unknown) => rest(cluster, 'POST', `namespaces/${namespace}/${path}`, value);
    for (const role of ['app', 'isthmus']) await set(`permissions/${role}`, ['produce', 'consume']);
    await set('deduplication', true);
    await set('messageTTL', 86_400);
    await set('backlogQuota', { limitSize: 1_000_000, limitTime: -1, policy: 'producer_request_hold' });
  }
}

function accessTo({ name, serviceUrl, adminUrl, secure }: Cluster) {
  const tokenOf = (role: string) => {
    const file = join(folder, `${name}-${role}`);
    writeFileSync(file, secure?.token(role) ?? '');
    return { file };
  };
  return {
    serviceUrls: serviceUrl,
    adminUrls: adminUrl,
    caFile: secure?.caFile,
    token: tokenOf('isthmus'),
    layoutToken: tokenOf('owner'),
  };
}

/** Pulsar replicates the subscription `reports` itself. */
function protect(): void {
  const synced = { subscriptions: ['*', '!reports'], active: app.place.cluster.name, audit: true };
  isthmus.configure({ classicTopics: { [app.nameOf('orders')]: synced, [app.nameOf('prices')]: { audit: true } } });
}

const until = (what: string, isSo: (status: StatusDocument) => boolean) => isthmus.until(what, isSo, WAIT_MS);

function untilStandby(to: Cluster, wanted: object): Promise<unknown> {
  return until(`${to.name} has ${JSON.stringify(wanted)}`, ({ topics }) =>
    topics
      .flatMap(({ topic, subscriptions }) => (topic === app.nameOf('orders') ? subscriptions : []))
      .some((line) =>
        expect.objectContaining({ ...wanted, subscription: 'billing', to: to.name }).asymmetricMatch(line),
      ),
  );
}

async function untilSameBacklog(standby: Cluster): Promise<void> {
  const there = appOn(standby, app.place.namespace, app.place.names?.orders);
  const backlog = async () => {
    const statistics = await there.admin('GET', 'orders', 'partitioned-stats?getPreciseBacklog=true');
    return (statistics as { subscriptions: { billing?: { msgBacklog: number } } }).subscriptions.billing?.msgBacklog;
  };
  await expect.poll(backlog, { timeout: WAIT_MS, interval: 1_000 }).toBe(sent.length - billed.length);
}

async function untilProtected(standby: Cluster): Promise<void> {
  // The markers of a replicated subscription count as backlog, and the new namespace has none.
  if (app.place.namespace === NEW) await untilSameBacklog(standby);
  await untilStandby(standby, { state: 'mirror', misses: 0, repeats: 0, skips: 0 });
}

const untilNoProblem = () => until('no problem is left', ({ problems }) => problems?.length === 0);

/**
 * Moves topics by the manual, and deletes their sources. The destination of the orders has three partitions. With `standby`, a second
 * process moves them there too, and is killed once.
 */
async function moveTo(next: typeof app, names: readonly string[], standby?: Cluster): Promise<void> {
  const topics = names.map((name) => app.nameOf(name));
  const movesTo = (to: Cluster, accept: readonly string[]) => {
    const common = { from: 'east', to: to.name, copyAttributes: true, accept };
    const moves = names.map((name) => [
      app.nameOf(name),
      { ...common, as: next.nameOf(name), ...(name === 'orders' && { partitions: 3, hash: 'java' }) },
    ]);
    return { moves: Object.fromEntries(moves) };
  };
  const configure = (accept: readonly string[]) => isthmus.configure(movesTo(next.place.cluster, accept));
  const untilCopied = (process: ReplicatorProcess, to: Cluster) =>
    process.until(
      `the moves to ${to.name} are up to date`,
      ({ lags = [] }) =>
        topics.every((topic) =>
          lags.some(
            (lag) => lag.topic === topic && lag.from === 'east' && lag.to === to.name && lag.state === 'upToDate',
          ),
        ),
      WAIT_MS,
    );
  const accepted = ['replicators', 'sequenceIds', 'publishOrder'];
  configure(accepted);
  await untilCopied(isthmus, next.place.cluster);
  if (standby !== undefined) {
    const clusters = Object.fromEntries([east, standby].map((one) => [one.name, accessTo(one)]));
    second = await ReplicatorProcess.start({
      clusters: [],
      more: { clusters, stateNamespace: STATES[1], ...movesTo(standby, []) },
    });
    await untilCopied(second, standby);
    await Promise.all([order(10), second.kill()]);
    await order(10);
    await second.restart();
    await untilCopied(second, standby);
  }
  await next.admin('PUT', 'orders', 'unload');
  await expectCall(isthmus, ['cutover', app.nameOf('orders'), '--dry-run'], 1, 'switch deduplication off');
  await next.admin('POST', 'orders', 'deduplicationEnabled', false);
  await order(30);
  await expectCall(isthmus, ['cutover', ...topics], 1, 'the protection of the moved messages by west');
  configure([...accepted, 'standby']);
  for (const options of [['--dry-run'], [], ['--terminate', '--yes']])
    await expectCall(isthmus, ['cutover', ...topics, ...options], 0, '');
  expect(await next.admin('GET', 'orders', 'deduplicationEnabled')).toBe(true);

  app = next;
  isthmus.configure({ moves: {} });
  protect();
  if (standby !== undefined && second !== undefined) {
    for (const topic of topics) await expectCall(second, ['verify', topic], 0, 'equal');
    await untilStandby(standby, { state: 'mirror' });
    second.configure({ moves: {} });
    for (const topic of topics) await end(topic, second);
    await second.stop();
  }
  for (const topic of topics) await end(topic);
  for (const topic of topics)
    for (const cluster of [east, west]) await rest(cluster, 'POST', `persistent/${topic}/replication`, [cluster.name]);
  for (const topic of topics) {
    for (const cluster of [east, west]) {
      const remove = () =>
        rest(cluster, 'DELETE', `persistent/${topic}${topic.endsWith('prices') ? '' : '/partitions'}?force=true`);
      await expect.poll(remove, { interval: 1_000 }).toBeUndefined();
    }
  }
}

/** The process needs a moment to apply its new file. */
async function end(topic: string, process = isthmus): Promise<void> {
  const call = () => expectCall(process, ['end', topic, '--yes'], 0, '');
  await expect.poll(call, { timeout: 60_000, interval: 2_000 }).toContain('removed');
}

async function processMovedBacklog(): Promise<void> {
  const moved = sent.length - billed.length;
  await order(20);
  await untilStandby(west, { misses: moved });
  await bill();
  await order(20);
  await untilProtected(west);
}

let hasFailed = false;

function step(claim: string, work: () => Promise<unknown>, running = () => brokers.all): void {
  it(claim, { timeout: 900_000 }, async () => {
    expect(hasFailed, 'an earlier step has failed').toBe(false);
    hasFailed = true;
    await work();
    // The audit keeps what it cannot compare with a lost cluster.
    await judgeBystanders(running(), { drainsOwn: running().length === brokers.all.length });
    hasFailed = false;
  });
}

beforeAll(async () => {
  brokers = await startReplicating({ secure: true, settings: { backlogQuotaCheckIntervalInSeconds: 5 } }, [4, 5, 5]);
  [east, west, north] = brokers.all as [Broker, Broker, Broker];
  await sharedTenant(brokers.all, 'shop', ['owner']);
  await createNamespace([east, west], OLD);
  await createNamespace([north, west], NEW);
  for (const cluster of brokers.all) {
    for (const state of STATES) {
      await replicatedNamespace([cluster], state);
      await rest(cluster, 'POST', `namespaces/${state}/permissions/isthmus`, ['produce', 'consume']);
    }
  }
  app = appOn(east, OLD);
  await app.create('orders', 2, ['billing']);
  await app.create('prices');
  await app.admin('POST', 'prices', 'compactionThreshold', 1_000_000);
  await app.send('prices', [
    { key: 'tea', value: '1' },
    { key: 'tea', value: '2' },
    { key: 'milk', value: '3' },
  ]);
  await app.admin('PUT', 'prices', 'compaction');
  const more = {
    clusters: Object.fromEntries(brokers.all.map((one) => [one.name, accessTo(one)])),
    stateNamespace: STATES[0],
    defaults: { auditIntervalSeconds: 5 },
    classicTopics: { [app.nameOf('prices')]: { audit: true } },
  };
  isthmus = await ReplicatorProcess.start({ clusters: brokers.all, more });
}, 600_000);

afterAll(async () => {
  if (hasFailed) console.log(isthmus.log, second?.log);
  await Promise.all([isthmus?.stop(), second?.stop(), judge.close()]);
  await brokers?.stop();
  rmSync(folder, { recursive: true });
});

step('a namespace is protected beside a subscription that Pulsar replicates', async () => {
  const leave = await app.listen('orders', 'reports', { type: 'Shared', isReplicated: true });
  await order(100);
  protect();
  await expectCall(isthmus, 'check', 0, '');
  await bill(60);
  await untilProtected(west);
  await untilNoProblem();
  expect(await leave()).toHaveLength(100);
});

step('a drill with real consumers ends with resync', async () => {
  const way = `${OLD}/orders billing --from east --to west`;
  await expectCall(isthmus, `switch ${way} --dry-run`, 0, 'miss 0');
  expect(await appOn(west, OLD).consume('orders', 'billing', { type: 'Shared', atLeast: 40 })).toHaveLength(40);
  await untilStandby(west, { state: 'stopped' });
  await expectCall(isthmus, `resync ${way} --yes`, 0, '40 messages rewound');
  await untilProtected(west);
});

step('the protected topic is repartitioned, and the status counts its moved backlog', async () => {
  await moveTo(appOn(east, OLD, 'orders-3'), ['orders']);
  await processMovedBacklog();
});

step('the namespace is migrated to a replicated cluster, and a second move fills its standby', async () => {
  await moveTo(appOn(north, NEW), ['orders', 'prices'], west);
  expect(await app.table('prices')).toEqual({ tea: '2', milk: '3' });
});

step('the standby follows the acknowledgements of the moved backlog', async () => {
  await order(20);
  await bill(25);
  await untilSameBacklog(west);
  const drill = `switch ${NEW}/orders billing --from north --to west --dry-run`;
  await expectCall(isthmus, drill, 0, 'miss 0 messages, repeat 0 messages and skip 0');
});

step(
  'the application fails over with its moved backlog when its cluster is killed',
  async () => {
    await north.kill();
    await expectCall(isthmus, `switch ${NEW}/orders billing --lost north --to west`, 0, '');
    app = appOn(west, NEW);
    expect(await app.table('prices')).toEqual({ tea: '2', milk: '3' });
    await order(30);
    await bill(sent.length - billed.length - 15);
  },
  () => [east, west],
);

step('the application fails back, and has got each message once', async () => {
  await north.restart();
  // The old cluster becomes a mirror when isthmus sees the consumers work on the new one.
  await isthmus.until(
    'north is a mirror',
    async ({ topics }) => {
      await order(1);
      await bill(1);
      return topics.some(({ subscriptions }) =>
        subscriptions.some(({ to, state }) => to === 'north' && state === 'mirror'),
      );
    },
    WAIT_MS,
  );
  await untilProtected(north);
  await expectCall(isthmus, `switch ${NEW}/orders billing --from west --to north`, 0, '');
  app = appOn(north, NEW);
  await order(10);
  await bill();
  expect(billed.sort()).toEqual(sent.toSorted());
  const reports = await app.consume('orders', 'reports', { type: 'Shared', atLeast: sent.length - 100 });
  expect(reports.map(({ value }) => value).sort()).toEqual(sent.slice(100).sort());
  await untilProtected(west);
  await untilNoProblem();
});

step('isthmus is removed, and keeps no later message', async () => {
  isthmus.configure({ classicTopics: { [`${NEW}/*`]: {} } });
  await end(`${NEW}/*`);
  await expectCall(isthmus, ['end', app.nameOf('prices')], 1, 'no records');
  await isthmus.stop();
  await order(10);
  await app.send('prices', [{ key: 'tea', value: '4' }]);
  await bill();
});
