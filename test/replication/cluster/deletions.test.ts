import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import { formatResponse, parseResponse } from '../../../src/replication/cluster/wire/index.js';
import {
  type ClusterStore,
  createTopic,
  deleteTopic,
  raiseGeneration,
  type TopicWrites,
} from '../../../src/replication/index.js';
import { MemoryStore } from './memory-store.js';
import { newStage, type StageCluster } from './stage.js';

const OPTIONS = { savesGenerations: true };
const MINUTE = 60_000;

/** East and west have exchanged a message in `orders`, and have deleted that topic. North has not started. */
async function afterDeletion() {
  const stage = newStage(['east', 'west', 'north'], OPTIONS);
  const { east, west, north } = stage;
  east.start({}, { west: east.peer('west') });
  west.start({}, { east: west.peer('east') });
  await createTopic(east.store, 'orders');
  east.produce('orders', 'old');
  await stage.pass(5_000);
  expect(west.store.data('orders')).toEqual(['old']);
  for (const { store } of [east, west]) await deleteTopic(store, 'orders');

  async function joinNorth(startAt: 'earliest' | 'latest' = 'earliest'): Promise<void> {
    north.start({}, { east: north.peer('east', { startAt }), west: north.peer('west', { startAt }) });
    for (const one of [east, west]) await stage.settle(one.replication.addPeer('north', one.peer('north')));
    await stage.pass(1_000);
  }
  const orders = () => [east, west, north].map(({ store }) => store.data('orders'));
  return { ...stage, joinNorth, orders };
}

function withWrites(store: MemoryStore<string>, change: (topic: TopicWrites<string>) => object): ClusterStore<string> {
  return Object.assign(Object.create(null), {
    listGenerations: store.listGenerations,
    transaction: ((name, work) =>
      store.transaction(name, (topic) => work({ ...topic, ...change(topic) }))) as ClusterStore<string>['transaction'],
  });
}

describe('createTopic and deleteTopic', () => {
  it('count the deletions of a name, and change nothing when they are repeated', async () => {
    const store = new MemoryStore<string>(OPTIONS);
    for (const generation of [0, 1, 2]) {
      expect(await createTopic(store, 'orders')).toEqual({ name: 'orders', generation });
      store.produce('orders', 'a');
      expect(await createTopic(store, 'orders')).toEqual({ name: 'orders', generation });
      expect(store.data('orders')).toEqual(['a']);
      await deleteTopic(store, 'orders');
      await deleteTopic(store, 'orders');
    }
    expect(store.factsOf('orders')).toMatchObject({ exists: false, generation: 3 });
  });

  it('bring no deleted message back, although the store forgets the name in its own deleteTopic', async () => {
    const { east, west, pass } = newStage(['east', 'west'], OPTIONS);
    for (const cluster of [east, west]) cluster.start();
    await createTopic(east.store, 'orders');
    east.produce('orders', 'old');
    await pass(5_000);
    for (const { store } of [west, east]) {
      await deleteTopic(store, 'orders');
      await createTopic(store, 'orders');
      await pass(15_000);
    }
    east.produce('orders', 'new');
    await pass(15_000);
    expect([east.store.data('orders'), west.store.data('orders')]).toEqual([['new'], ['new']]);
  });

  it.each([
    ['has no deleteTopic', { deleteTopic: undefined }, 'the store has no deleteTopic'],
    ['has no saveGeneration', { saveGeneration: undefined }, 'the store has no saveGeneration'],
    ['does not keep the generation', { saveGeneration: async () => undefined }, 'stay in generation 1'],
    ['does not delete the topic', { deleteTopic: async () => undefined }, 'the name must have no topic'],
  ])('refuse a deletion in a store that %s, and the topic stays', async (_, functions, message) => {
    const store = new MemoryStore<string>(OPTIONS);
    store.create('orders');
    store.produce('orders', 'a');
    const wrong = withWrites(store, () => functions);
    await expect(deleteTopic(wrong, 'orders')).rejects.toThrow(message);
    expect([store.factsOf('orders')?.generation, store.data('orders')]).toEqual([0, ['a']]);
  });

  it('refuse a creation in a store that begins again at generation 0', async () => {
    const store = new MemoryStore<string>(OPTIONS);
    store.create('orders');
    await deleteTopic(store, 'orders');
    const wrong = withWrites(store, (topic) => ({ createTopic: () => topic.createTopic?.(0, undefined) }));
    await expect(createTopic(wrong, 'orders')).rejects.toThrow('must exist in generation 1');
    expect(store.factsOf('orders')).toMatchObject({ exists: false, generation: 1 });
  });

  it('name a missing function and a wrong argument', async () => {
    const store = new MemoryStore<string>({ without: ['createTopic'] });
    await expect(createTopic(store, 'orders')).rejects.toThrow('the store has no createTopic');
    await expect(deleteTopic(store, 'orders')).rejects.toThrow('the store has no listGenerations');
    await expect(deleteTopic(store, 7 as never)).rejects.toMatchObject({ code: 'invalidArgument' });
    await expect(raiseGeneration(store, 'orders', -1)).rejects.toMatchObject({ code: 'invalidArgument' });
  });
});

describe('a wrong deletion', () => {
  async function withOrders() {
    const stage = newStage(['east', 'west'], OPTIONS);
    stage.east.start();
    stage.west.start();
    const empty = stage.west.store.snapshot();
    await createTopic(stage.east.store, 'orders');
    stage.east.produce('orders', 'old');
    await stage.pass(5_000);
    return { ...stage, empty };
  }

  it('without deleteTopic draws a report, whose remedy removes the messages that have come back', async () => {
    const { east, west, pass, empty } = await withOrders();
    west.store.restore({ ...empty, state: west.store.state });
    west.create('orders');
    await pass(15_000);
    const remedy = expect.stringContaining('delete it again on each cluster, with deleteTopic');
    expect(east.reports).toMatchObject([{ code: 'restored', topic: 'orders', message: remedy }]);

    for (const { store } of [east, west]) await deleteTopic(store, 'orders');
    await createTopic(west.store, 'orders');
    west.produce('orders', 'new');
    await pass(15_000);
    expect([east.store.data('orders'), west.store.data('orders')]).toEqual([['new'], ['new']]);
  });

  it('is undone by saveGeneration with the former generation', async () => {
    const { east, west, pass } = await withOrders();
    await deleteTopic(west.store, 'orders');
    east.produce('orders', 'later');
    await pass(11 * MINUTE);
    await west.store.transaction('orders', async (topic) => topic.saveGeneration?.(0));
    await pass(MINUTE);
    expect([east.store.data('orders'), west.store.data('orders')]).toEqual(Array(2).fill(['old', 'later']));
  });
});

describe('the generations of the peers', () => {
  async function createAndProduce(cluster: StageCluster): Promise<void> {
    await createTopic(cluster.store, 'orders');
    cluster.produce('orders', 'new');
  }

  it('reach a cluster that joins, so that it can create a name that was deleted before', async () => {
    const { north, joinNorth, pass, orders } = await afterDeletion();
    await joinNorth();
    await createAndProduce(north);
    await pass(5_000);
    expect([orders(), north.codes()]).toEqual([[['new'], ['new'], ['new']], []]);
  });

  it('reach a cluster that starts again on an empty store', async () => {
    const { west, pass, orders } = await afterDeletion();
    west.stop();
    west.store.restore({ topics: new Map(), state: undefined });
    west.start({}, { east: west.peer('east') });
    await pass(1_000);
    await createAndProduce(west);
    await pass(5_000);
    expect([orders(), west.codes()]).toEqual([[['new'], ['new'], []], []]);
  });

  it('reach a running cluster that never had the topic within ten minutes, at one request in that time', async () => {
    const { east, west, pass } = newStage(['east', 'west'], OPTIONS);
    west.start();
    await pass(1_000);
    await createTopic(east.store, 'orders');
    await deleteTopic(east.store, 'orders');
    await pass(10 * MINUTE);
    expect(west.store.factsOf('orders')).toMatchObject({ exists: false, generation: 1 });
    await pass(10 * MINUTE);
    expect([east.store.calls.get('listGenerations'), west.store.calls.get('transaction')]).toEqual([3, 1]);
  });

  it('do not change a topic that exists, whose messages the peer has deleted', async () => {
    const { north, joinNorth, pass, orders } = await afterDeletion();
    north.create('orders');
    north.produce('orders', 'old');
    await joinNorth();
    await pass(MINUTE);
    expect([north.store.factsOf('orders')?.generation, orders()]).toEqual([0, [[], [], ['old']]]);
  });

  it.each([1, 5])('are not stored if the name reaches generation %i after the store was listed', async (generation) => {
    const { north, joinNorth } = await afterDeletion();
    north.store.before = (call, name) => {
      if (call !== 'transaction' || name !== 'orders') return;
      north.store.before = undefined;
      return raiseGeneration(north.store, 'orders', generation);
    };
    await joinNorth();
    expect(north.store.factsOf('orders')).toMatchObject({ exists: false, generation });
    expect(north.store.calls.get('saveGeneration')).toBe(1);
  });

  it('arrive in pages, also after a failure of the peer, and although one name cannot be stored', async () => {
    const { east, west, pass } = newStage(['east', 'west'], OPTIONS);
    const names = Array.from({ length: 5_100 }, (_, i) => `topic-${i}`);
    for (const name of names) east.store.delete(east.store.create(name).name);
    const failing = (cause: string) => Promise.reject(new Error(cause));
    east.store.before = (call) => call === 'listGenerations' && failing('no list');
    west.store.before = (_, name) => name === 'topic-0' && failing('no write');
    const unknown = () => names.filter((name) => west.store.factsOf(name)?.generation !== 1);
    west.start();
    await pass(5_000);
    east.store.before = undefined;
    await pass(10_000);
    expect(unknown()).toEqual(['topic-0']);
    expect(east.store.calls.get('listGenerations')).toBe(2);

    west.store.before = undefined;
    await pass(11_000);
    expect(unknown()).toEqual([]);
    const causes = ['no list', 'no write'].map((cause) => expect.stringContaining(cause));
    expect(west.reports).toMatchObject(causes.map((message) => ({ code: 'callFailed', peer: 'east', message })));
  });

  it.each([
    ['no list', { topics: 7 }],
    ['a wrong generation', { topics: [{ name: 'c', generation: -1 }] }],
    ['a page that does not advance', { topics: [{ name: 'b', generation: 1 }], hasMore: true }],
  ])('are refused if the response has %s', (_, fields) => {
    const response = formatResponse([{ type: 'listed', ...fields } as never]);
    const [answer] = parseResponse(response, [{ job: { kind: 'listGenerations', after: 'b' }, batches: [] }]);
    expect(answer?.type).toBe('failed');
  });
});

describe.each([
  ['without a layout', undefined],
  ['with a layout', createLayout({ buckets: 1, nowMs: 7 })],
])('raiseGeneration of a topic %s', (_, layout) => {
  it.each([
    ['earliest', ['before', 'after', 'raised']],
    ['latest', ['after', 'raised']],
  ] as const)('ends the wait of a name that was created too early, from the %s message', async (startAt, expected) => {
    const { north, joinNorth, pass, orders } = await afterDeletion();
    await createTopic(north.store, 'orders', layout);
    north.produce('orders', 'before');
    await joinNorth(startAt);
    north.produce('orders', 'after');
    await pass(2 * MINUTE);
    expect(north.replication.status().problems.join()).toMatch(/is at generation 1.*raiseGeneration/);

    await raiseGeneration(north.store, 'orders', 1);
    north.produce('orders', 'raised');
    await pass(15_000);
    expect(orders()).toEqual([expected, expected, ['before', 'after', 'raised']]);
    expect(north.replication.status().health).toBe('healthy');
  });

  it.each(['east', 'west'] as const)(
    'is refused on %s after a copy from east to west, and its remedy works',
    async (name) => {
      const stage = newStage(['east', 'west'], OPTIONS);
      const [late, other] = name === 'east' ? [stage.east, stage.west] : [stage.west, stage.east];
      for (const cluster of [late, other]) cluster.start();
      await createTopic(stage.east.store, 'orders', layout);
      stage.east.produce('orders', 'old');
      await stage.pass(5_000);
      await deleteTopic(other.store, 'orders');
      await raiseGeneration(other.store, 'orders', 3);
      await expect(raiseGeneration(late.store, 'orders', 3)).rejects.toThrow('has exchanged copies in generation 0');

      await deleteTopic(late.store, 'orders');
      await raiseGeneration(late.store, 'orders', 3);
      await raiseGeneration(late.store, 'orders', 2);
      await createTopic(late.store, 'orders', layout);
      late.produce('orders', 'new');
      await stage.pass(15_000);
      expect([late.store.data('orders'), other.store.data('orders')]).toEqual([['new'], ['new']]);
    },
  );
});
