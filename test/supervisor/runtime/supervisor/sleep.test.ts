/** Two hosts whose topics sleep. Each has its own supervisor, and sees the other one as a remote cluster. */
import { type BrokerStorage, createSupervisor, type SupervisedCluster, type Supervisor } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { openBroker } from 'isthmus/adapters/storage';
import { expect, it } from 'vitest';
import { metricsText } from '../../../../src/pulsar/cli/status/index.js';
import type { Selection } from '../../../../src/supervisor/core/selection/index.js';
import type { IdleWatch, ProcessNotice } from '../../../../src/supervisor/ports/index.js';
import type { Context } from '../../../../src/supervisor/runtime/supervisor/context.js';
import { Shares } from '../../../../src/supervisor/runtime/supervisor/sleep/shares.js';
import { supervise, TestCluster, virtualTime } from './stage.js';

/** A storage that can go back to an earlier state without a sign. */
function restorable() {
  let current = memoryStorage();
  const writes: ReturnType<Parameters<BrokerStorage['update']>[1]>[] = [];
  const storage: BrokerStorage = {
    get: (keys) => current.get(keys),
    read: (...args) => current.read(...args),
    update: (keys, decide) =>
      current.update(keys, (values) => writes[writes.push(decide(values)) - 1] as (typeof writes)[0]),
  };
  const backUp =
    (kept = [...writes]) =>
    () => {
      current = memoryStorage();
      for (const write of kept) void current.update([], () => write);
    };
  return { storage, backUp };
}

async function hosts(names: readonly string[], directions?: readonly (readonly [string, string])[]) {
  const { timeline, clock } = virtualTime();
  const supervisors = new Map<string, Supervisor>();
  const open = async (cluster: string, peer: string) => {
    const { storage, backUp } = restorable();
    const broker = await openBroker(storage, { cluster, remotes: [peer], clock, codecs: {}, pollMs: 1_000 });
    for (const name of names) await broker.createTopic(name);
    const asRemote: SupervisedCluster = {
      name: cluster,
      isRemote: true,
      openTopic: (name) => ({ remote: broker.openTopic(name).remote }),
      channel: (from) => ({
        exchange: async (_, requests) => ({
          type: 'answered',
          results: (await supervisors.get(cluster)?.exchangeHandler(cluster).exchange(from, requests)) ?? [],
        }),
      }),
    };
    const send = (name: string) =>
      broker
        .openTopic(name)
        .producer('shop')
        .send([{ payload: new Uint8Array(1) }]);
    const stored = async (name: string) => Number((await broker.subscriptions(name).ends()).get(0)?.entryId ?? -1) + 1;
    return { broker, storage, asRemote, backUp, send, stored };
  };
  const [a, b] = [await open('a', 'b'), await open('b', 'a')];
  const start = (own: typeof a, other: typeof a) => {
    const options = { topics: { '*': { ...(directions && { directions }) } }, sleepAfterMs: 5_000, codecs: {} };
    const supervisor = createSupervisor({ clusters: [own.broker, other.asRemote], clock }, options);
    supervisors.set(own.broker.name, supervisor);
    supervisor.start();
    return { ...own, supervisor };
  };
  const all = { a: start(a, b), b: start(b, a), advance: (ms: number) => timeline.advance(ms) };
  await all.advance(5_000);
  return all;
}

const awakeIn = ({ supervisor }: { supervisor: Supervisor }) =>
  supervisor.status({ limit: 0 }).topics.map(({ topic }) => topic);

it('only a topic with work is awake, and the status lists the others in pages', async () => {
  const { a, b, advance } = await hosts(['bills', 'clicks', 'orders']);
  expect([awakeIn(a), awakeIn(b)]).toEqual([[], []]);
  expect(a.supervisor.status({ after: 'bills', limit: 1 })).toMatchObject({
    topics: [{ topic: 'clicks', isAsleep: true }],
    lags: [{ topic: 'clicks', from: 'a', state: 'upToDate' }],
    totals: { topics: 3, directions: 3, unlisted: { upToDate: 2, unknown: 0 }, next: 'clicks' },
  });
  expect(a.supervisor.status({ search: 'OR*rs' }).topics).toMatchObject([{ topic: 'orders' }]);
  await a.send('orders');
  await advance(1_000);
  expect([awakeIn(a), await b.stored('orders'), [...a.supervisor.controllers()]]).toEqual([['orders'], 1, []]);
  await advance(10_000);
  expect([awakeIn(a), awakeIn(b)]).toEqual([[], []]);
});

it('a split wakes both hosts, which converge, sleep again, and prune the sealed segment', async () => {
  const { a, b, advance } = await hosts(['orders']);
  await a.broker.openTopic('orders').split(0);
  await advance(120_000);
  expect((await b.broker.openTopic('orders').loadLayout()).active).toHaveLength(2);
  expect([awakeIn(a), awakeIn(b)]).toEqual([[], []]);
  await a.broker.openTopic('orders').subscribe('app');
  await a.supervisor.prune();
  expect([...(await a.broker.openTopic('orders').loadLayout()).segments.keys()]).toEqual([1, 2]);
});

it('a destination that goes back in time during the sleep gets its copies again', async () => {
  const { a, b, advance } = await hosts(['orders'], [['a', 'b']]);
  await a.send('orders');
  await advance(10_000);
  const restore = b.backUp();
  await a.send('orders');
  await advance(10_000);
  restore();
  expect([awakeIn(a), await b.stored('orders')]).toEqual([[], 1]);
  await advance(90_000);
  expect(await b.stored('orders')).toBe(2);
  expect(a.supervisor.status().problems).toMatchObject([{ code: 'clusterWentBack' }]);
});

it('a sleeping topic is not up to date while its cluster does not answer, and is checked afterwards', async () => {
  const { a, advance } = await hosts(['orders']);
  const { get } = a.storage;
  a.storage.get = () => Promise.reject(new Error('the database is down'));
  await advance(2_000);
  expect(a.supervisor.status().lags).toMatchObject([{ state: 'unknown' }]);
  a.storage.get = get;
  await advance(10_000);
  expect(a.supervisor.status()).toMatchObject({ topics: [{ isAsleep: true }], lags: [{ state: 'upToDate' }] });
});

it('a call wakes a topic, and a paused topic stays awake', async () => {
  const { a, b, advance } = await hosts(['orders']);
  const [topic] = await Promise.all([a.supervisor.wake('orders'), advance(1_000)]);
  topic?.direction('a', 'b')?.pause();
  await advance(60_000);
  await a.send('orders');
  await advance(5_000);
  expect([awakeIn(a), await b.stored('orders')]).toEqual([['orders'], 0]);
  topic?.direction('a', 'b')?.resume();
  await Promise.all([a.supervisor.untilReplicated('orders'), advance(5_000)]);
  expect(await b.stored('orders')).toBe(1);
});

it('a subscription that is removed during the sleep is created again', async () => {
  const { a, advance } = await hosts(['orders']);
  const topic = a.broker.openTopic('orders');
  await a.send('orders');
  await advance(10_000);
  await topic.source('b').release();
  expect([awakeIn(a), await topic.backlogs('b')]).toEqual([[], new Map()]);
  await advance(70_000);
  expect([awakeIn(a), await topic.backlogs('b')]).toEqual([[], new Map([[0, 0]])]);
});

/** Supervises the topic `x` from a to b. Its watches are idle unless `watch` says otherwise. */
function watched(watch: Partial<IdleWatch> = {}, settings = {}) {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  const portsOf = (cluster: TestCluster) =>
    cluster.ports({
      watchIdle: async (topic) => ({
        layout: cluster.topic(topic).layout,
        watch: { isUnchanged: async () => true, close: () => undefined, ...watch },
      }),
    });
  const topics = { x: { directions: [['a', 'b'] as const], ...settings } };
  return { a, b, start: () => supervise([a, b].map(portsOf), { topics, sleepAfterMs: 1_000 }) };
}

it('a topic stays awake while it reports expired messages', async () => {
  const { a, start } = watched({}, { messageTtlSeconds: 1 });
  a.write('x', 1);
  const { supervisor, advance } = start();
  await advance(30_000);
  expect(supervisor.status().problems).toMatchObject([{ code: 'messagesExpired' }]);
});

it('a topic whose reads fail does not fall asleep', async () => {
  const { a, start } = watched();
  const read = () => Promise.reject(new Error('too many consumers'));
  a.topicPorts = { source: (to) => ({ ...a.topic('x').source(to), read }) };
  const { supervisor, advance } = start();
  await advance(60_000);
  expect(awakeIn({ supervisor })).toEqual(['x']);
});

it('a topic that runs without leaders calls them when a layout needs a repair', async () => {
  const { b, start } = watched();
  const damage = Promise.withResolvers<void>();
  let repairs = 0;
  b.topicPorts = {
    repairLayout: async () => void repairs++,
    untilRepairNeeded: () => (repairs === 0 ? damage.promise : Promise.withResolvers<void>().promise),
    // The topic stays awake while this call lasts.
    stopAutomaticMerges: () => Promise.withResolvers<undefined>().promise,
  };
  const { advance } = start();
  await advance(5_000);
  expect(repairs).toBe(0);
  damage.resolve();
  await advance(5_000);
  expect(repairs).toBe(1);
});

it.each([
  ['fails', true, () => Promise.reject(new Error('the topic is being unloaded'))],
  ['finds a change', false, async () => false],
])('if its confirmation %s, a watch is closed with wasIdle %s', async (_, wasIdle, isUnchanged) => {
  const closes: boolean[] = [];
  await watched({ isUnchanged, close: (one) => void closes.push(one) })
    .start()
    .advance(70_000);
  expect(closes[0]).toBe(wasIdle);
});

it('owners are computed again after two processes have changed their topics at the same time', () => {
  const meetProcesses = (own: ProcessNotice) => ({ process: 'one', others: new Map([['two', own]]) });
  const ready = new Map([['a', { name: 'a', openTopic: () => ({}), meetProcesses }]]);
  const shares = new Shares({ options: {} } as Context, ready, () => false);
  const changes = ['n/*', 'm/*'].map((entry) => {
    shares.select({ topics: new Map([[entry, {}]]), defaults: { directions: [] } } as unknown as Selection);
    return [shares.refresh([]), shares.refresh([])];
  });
  expect(changes).toEqual([
    [true, false],
    [true, false],
  ]);
});

it('sleep is refused for a cluster that cannot be watched', () => {
  const clusters = ['a', 'b'].map((name) => ({ name, openTopic: () => ({}) }));
  expect(() => createSupervisor({ clusters }, { topics: {}, sleepAfterMs: 1 })).toThrow(
    '"a" needs watchIdle or isRemote',
  );
});

it('at most 500 topics have series, and the late ones are among them', () => {
  const lags = Array.from({ length: 600 }, (_, i) => ({
    ...{ topic: `t${i}`, from: 'a', to: 'b', elsewhere: [] },
    state: i === 599 ? ('behind' as const) : ('upToDate' as const),
  }));
  const totals = { topics: 1_000, directions: 1_000, unlisted: { upToDate: 400, unknown: 0 } };
  const text = metricsText({ replicators: () => [], health: () => ({ problems: [], audits: [], lags, totals }) })();
  expect(text.match(/^isthmus_direction_up_to_date/gm)).toHaveLength(500);
  expect(text).toContain('topic="t599"');
  expect(text).toContain('isthmus_directions{state="upToDate"} 999');
});
