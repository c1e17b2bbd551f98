/** Verify, reset, end and check of a supervisor, on clusters that have only the ports of their topics. */
import { createSupervisor, type SupervisedCluster } from 'isthmus';
import { expect, it } from 'vitest';
import { supervise, TestCluster } from '../supervisor/stage.js';

const ONE_WAY = { directions: [['a', 'b']] } as const;

async function replicating(settings: object = {}) {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  const stage = supervise([a.ports(), b.ports()], { topics: { orders: { ...ONE_WAY, ...settings } } });
  const finish = async <T>(call: Promise<T>, ms = 3_000) => {
    call.catch(() => undefined);
    await stage.advance(ms);
    return call;
  };
  await stage.advance();
  a.write('orders');
  await stage.advance(3_000);
  const pauseAndWrite = () => {
    stage.supervisor.topic('orders')?.direction('a', 'b')?.pause();
    for (let i = 0; i < 2; i++) a.write('orders');
  };
  return { a, b, ...stage, finish, pauseAndWrite };
}

it.each([
  [undefined, {}, 0, 4],
  [undefined, { startAt: 'latest' }, 0, 4],
  ['earliest', {}, 0, 4],
  ['latest', {}, 2, 2],
] as const)(
  'a reset to %s with the settings %j drops %i entries of a backlog of two, and the destination ends with %i',
  async (startAt, settings, dropped, copies) => {
    const { a, b, supervisor, finish, pauseAndWrite, advance } = await replicating(settings);
    pauseAndWrite();
    const results = [{ from: 'a', to: 'b', dropped }];
    expect(await finish(supervisor.reset('orders', { startAt, isDryRun: true }))).toEqual(results);
    expect(await finish(supervisor.reset('orders', { startAt }))).toEqual(results);
    supervisor.topic('orders')?.direction('a', 'b')?.resume();
    a.write('orders');
    await advance(3_000);
    expect(b.copies('orders')).toBe(copies);
    expect(supervisor.status().problems).toEqual([]);
  },
);

it('a direction with lost messages is not up to date until they are accepted', async () => {
  const { a, supervisor, finish, pauseAndWrite, advance } = await replicating();
  await finish(supervisor.topic('orders')?.direction('a', 'b')?.halt(60_000) ?? Promise.resolve());
  pauseAndWrite();
  const topic = a.topic('orders');
  for (const id of topic.layout.segments.keys()) {
    const last = topic.entries(id).at(-1);
    if (last !== undefined) topic.trim(id, last.position, { force: true });
  }
  supervisor.topic('orders')?.direction('a', 'b')?.resume();
  supervisor.topic('orders')?.direction('a', 'b')?.release();
  await advance(30_000);
  const health = () => [supervisor.health().problems.map(({ code }) => code), supervisor.health().lags[0]?.state];
  expect(health()).toEqual([['messagesLost'], 'behind']);
  const accepted = await finish(supervisor.acceptLosses('orders'), 60_000);
  expect(accepted).toMatchObject([{ from: 'a', to: 'b', losses: [{ certainty: 'certain' }] }]);
  expect(health()).toEqual([[], 'upToDate']);
});

it('a reset to the earliest entry fills a destination that has lost the topic', async () => {
  const { a, b, supervisor, finish } = await replicating();
  await finish(supervisor.stop());
  b.delete('orders');
  const ports = () => [a.ports(), b.ports()];
  await createSupervisor({ clusters: ports() }, { topics: { orders: ONE_WAY } }).reset('orders', {
    startAt: 'earliest',
  });
  await supervise(ports(), { topics: { orders: ONE_WAY } }).advance();
  expect(b.copies('orders')).toBe(1);
  expect(await a.topic('orders').cursors('b').load()).not.toEqual(new Map());
});

it('a reset is refused, and changes nothing, while another process leads the source', async () => {
  const { a, b } = await replicating();
  const cursors = await a.topic('orders').cursors('b').load();
  const lead: SupervisedCluster['lead'] = () => new Promise(() => undefined);
  const { supervisor, advance } = supervise([a.ports({ lead }), b.ports()], { topics: { orders: ONE_WAY } });
  const refused = expect(supervisor.reset('orders')).rejects.toThrow('another process leads a');
  await advance(21_000);
  await refused;
  expect(await a.topic('orders').cursors('b').load()).toEqual(cursors);
});

it('end refuses a selected topic, and otherwise removes its cursors and reports the dropped backlog once', async () => {
  const { a, supervisor, finish, pauseAndWrite } = await replicating();
  pauseAndWrite();
  await expect(finish(supervisor.end('orders'))).rejects.toThrow('still selects it');
  supervisor.change({ topics: {} });
  const ended = [{ from: 'a', to: 'b', dropped: 2 }];
  expect(await finish(supervisor.end('orders', { isDryRun: true }))).toEqual(ended);
  expect(await finish(supervisor.end('orders'))).toEqual(ended);
  expect(await a.topic('orders').cursors('b').load()).toEqual(new Map());
  expect(await finish(supervisor.end('orders'))).toEqual([]);
  expect(a.open.size).toBe(0);
});

it('end with a lost cluster removes what is kept for that cluster, and does not contact it', async () => {
  const { a, b, supervisor, finish } = await replicating();
  await finish(supervisor.stop());
  a.write('orders');
  const openTopic = () => expect.unreachable();
  const operator = createSupervisor({ clusters: [a.ports(), b.ports({ openTopic })] }, { topics: {} });
  expect(await operator.end('orders', { lost: 'b' })).toEqual([{ from: 'a', to: 'b', dropped: 1 }]);
});

it('verify and reset name a missing port, an unknown topic and an invalid option', async () => {
  const { supervisor } = await replicating();
  await expect(supervisor.verify('orders')).rejects.toThrow('the topic on a has no `audit`');
  await expect(supervisor.verify('bills')).rejects.toThrow('"bills": this supervisor does not replicate it');
  await expect(supervisor.reset('orders', { to: 'c' })).rejects.toThrow('there is no cluster "c"');
  await expect(supervisor.reset('orders', { startAt: 'first' as 'latest' })).rejects.toThrow('startAt is "first"');
});

it('check names a missing topic, a missing port, a cluster that fails and an empty pattern, and subscribes to nothing', async () => {
  const [a, b, c] = [new TestCluster('a'), new TestCluster('b'), new TestCluster('c')];
  a.create('orders', 'bills', 'audited');
  b.create('orders', 'audited');
  a.topicPorts = { source: () => expect.unreachable() };
  const down = () => Promise.reject(new Error('the database is down'));
  const clusters = [a, b].map((one) => one.ports({ watchTopics: one.watchTopics }));
  const check = (topics: object, more: SupervisedCluster[] = []) =>
    createSupervisor({ clusters: [...clusters, ...more] }, { topics: { ...topics }, defaults: ONE_WAY }).check();
  expect(await check({ 'ord*': {} })).toEqual({
    ...{ isReady: true, findings: [], moves: [] },
    ...{ patterns: [{ pattern: 'ord*', topics: 1 }], selected: ['orders'] },
  });
  const { isReady, findings } = await check({ bills: {}, audited: { audit: true }, 'x*': {} });
  expect([isReady, ...findings.map(({ severity, where, what }) => `${severity}: ${where}: ${what}`)]).toEqual([
    false,
    'fault: topic bills on cluster b: it does not exist',
    'fault: topic audited from a to b: the topic on a has no `audit`',
    'advice: pattern x*: it selects no topic yet',
  ]);
  expect((await check({ orders: {} }, [c.ports({ watchTopics: down })])).findings).toMatchObject([
    { code: 'clusterUnusable', where: 'cluster c', what: 'the database is down' },
  ]);
});
