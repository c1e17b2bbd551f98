/** West has two nodes with their own stores, and its peer east has one store. */
import { describe, expect, it } from 'vitest';
import { formatRequest, type Job, type Listed, parseResponse } from '../../../src/replication/cluster/wire/index.js';
import {
  createLayout,
  createReceiver,
  type Receive,
  type RouteByOwnerOptions,
  routeByOwner,
} from '../../../src/replication/index.js';
import { MemoryStore, type MemoryStoreOptions } from './memory-store.js';
import { newStage, watch } from './stage.js';

const ownerOf = (topic: string) => topic.slice(0, 1);
const never = () => new Promise<never>(() => undefined);

/** The first letter of a topic names its node. */
function twoNodes(storeOptions: MemoryStoreOptions<string> = {}) {
  const stage = newStage(['east', 'a', 'b'], { hasLives: true, savesGenerations: true, ...storeOptions });
  const { east, a, b, time } = stage;
  const moved = new Map<string, string>();
  for (const node of [a, b]) node.start({ cluster: 'west' }, { east: node.peer('east') });
  const receive = routeByOwner(
    { a: east.to('a').send, b: east.to('b').send },
    { cluster: 'west', ownerOf: (topic) => moved.get(topic) ?? ownerOf(topic), wait: time.wait },
  );
  east.start({}, { west: { send: receive } });
  for (const topic of ['a1', 'b1']) east.create(topic);
  return { ...stage, moved };
}

async function ask(receive: Receive<string>, job: Job) {
  const jobs = [{ job, batches: [] }];
  return parseResponse(await receive(formatRequest('east', 'west', jobs)), jobs)[0];
}

describe.each([{ namesChanges: true }, { namesChanges: false }])('routeByOwner on stores with %o', (options) => {
  async function atRest() {
    const stage = twoNodes(options);
    for (const topic of ['a1', 'b1']) stage.east.produce(topic, 'first');
    await stage.pass(120_000);
    expect(stage.east.replication.status().problems).toEqual([]);
    return stage;
  }

  it('each topic is copied in both directions, and only its owner stores it', async () => {
    const { east, a, b, pass } = await atRest();
    a.produce('a1', 'from a');
    b.produce('b1', 'from b');
    await pass(5_000);

    for (const { store } of [east, a]) expect(store.data('a1')).toEqual(['first', 'from a']);
    for (const { store } of [east, b]) expect(store.data('b1')).toEqual(['first', 'from b']);
    expect([a.store.factsOf('b1'), b.store.factsOf('a1')]).toEqual([undefined, undefined]);
    for (const cluster of [east, a, b]) {
      expect(cluster.reports).toEqual([]);
      expect(cluster.replication.status().health).toBe('healthy');
    }
  });

  it.each(['refuses', 'hangs', 'has a store that hangs'])(
    'a node that %s holds up only its own topics, makes the sender unhealthy, and catches up',
    async (fault) => {
      const { east, a, b, pass, settle } = await atRest();
      b.isDown = fault === 'refuses';
      if (fault === 'hangs') east.to('b').before = never;
      const repaired = Promise.withResolvers<void>();
      if (fault === 'has a store that hangs') b.store.before = () => repaired.promise;

      const written = ['first'];
      for (let n = 0; n < 60; n++) {
        written.push(`m${n}`);
        for (const topic of ['a1', 'b1']) east.produce(topic, `m${n}`);
        await pass(1_000);
        // Finding the node silent takes some seconds, once.
        if (n >= 5) expect(a.store.data('a1')).toEqual(written);
      }
      const { health, problems, peers } = east.replication.status();
      expect(health).toBe('unhealthy');
      expect(problems.join()).toContain('the node "b" has failed');
      expect(peers[0]).toMatchObject({ state: 'connected', blocked: [] });
      const copied = east.replication.untilAllCopied();
      const watched = watch(copied);
      await pass(5_000);
      expect(watched.state).toBe('pending');

      b.isDown = false;
      east.to('b').before = undefined;
      repaired.resolve();
      await settle(copied);
      expect(b.store.data('b1')).toEqual(written);
      await pass(70_000);
      expect(east.replication.status().problems).toEqual([]);
    },
  );

  it('a dead node makes the sender unhealthy although its topics are quiet', async () => {
    const { east, b, pass } = await atRest();
    b.isDown = true;
    await pass(10_000);
    expect(east.replication.status().health).toBe('unhealthy');
    expect(east.replication.status().problems.join()).toContain('the node "b" has failed');
  });

  it.each([false, true])('a restored node gets its lost copies again (the other node is down: %s)', async (isDown) => {
    const { east, a, b, pass } = await atRest();
    const backup = b.store.snapshot();
    // With a list of changes that missed the restore, the sender would need minutes for so many topics.
    const topics = Array.from({ length: 40 }, (_, n) => `b-${n}`);
    for (const topic of topics) east.create(topic);
    for (const topic of ['b1', ...topics]) east.produce(topic, 'second');
    await pass(20_000);
    a.isDown = isDown;
    await pass(10_000);
    b.store.restore(backup);
    await pass(15_000);

    expect(b.store.data('b1')).toEqual(['first', 'second']);
    for (const topic of topics) expect(b.store.data(topic)).toEqual(['second']);
    expect(east.codes()).toContain('restored');
  });

  it('a topic that moves with all its records gets each message once', async () => {
    const { east, a, b, moved, pass } = await atRest();
    a.produce('a1', 'unsent');
    for (const node of [a, b]) node.stop();
    for (const node of [a, b]) node.isDown = true;
    east.produce('a1', 'meanwhile');
    const [ofA, ofB] = [a.store.snapshot(), b.store.snapshot()];
    b.store.restore({ ...ofB, topics: new Map([...ofB.topics, ...ofA.topics]) });
    a.store.restore({ ...ofA, topics: new Map() });
    moved.set('a1', 'b');
    for (const node of [a, b]) {
      node.isDown = false;
      node.start({ cluster: 'west' }, { east: node.peer('east') });
    }
    await pass(30_000);
    b.produce('a1', 'after');
    await pass(30_000);

    expect(b.store.data('a1')).toEqual(['first', 'unsent', 'meanwhile', 'after']);
    expect(east.store.data('a1')).toEqual(['first', 'meanwhile', 'unsent', 'after']);
    for (const cluster of [east, a, b]) expect(cluster.replication.status().problems).toEqual([]);
  });
});

describe('routeByOwner', () => {
  it('a node whose commits take longer than the timeout gets its copies, because it answers probes', async () => {
    const { east, b, time, pass, settle } = twoNodes();
    await pass(1_000);
    b.store.before = (call) => call === 'commit' && time.wait(6_000);
    east.produce('b1', 'slow');
    await settle(east.replication.untilAllCopied());
    expect(b.store.data('b1')).toEqual(['slow']);
    expect(east.reports).toEqual([]);
  });

  it('the peer is unreachable when all its nodes are down', async () => {
    const { east, a, b, pass } = twoNodes();
    for (const node of [a, b]) node.isDown = true;
    await pass(10_000);
    expect(east.peerStatus('west')?.state).toBe('unreachable');
    expect(east.replication.status().problems.join()).toMatch(/a is down.*b is down/);
  });

  it('the layouts of a topic converge through the owner', async () => {
    const { east, b, pass } = twoNodes();
    east.create('b2', createLayout({ segments: 2, buckets: 1, nowMs: 1 }));
    b.create('b2', createLayout({ segments: 1, buckets: 1, nowMs: 1 }));
    b.to('east').isDown = true;
    await pass(60_000);
    expect(b.store.factsOf('b2')?.layout?.active).toHaveLength(2);
    expect(east.reports).toEqual([]);
  });

  it('a topic whose owner is no node fails alone, and no batch is blamed', async () => {
    const { east, a, pass } = twoNodes();
    east.create('c1');
    for (const topic of ['a1', 'c1']) east.produce(topic, 'one');
    await pass(20_000);
    expect(a.store.data('a1')).toEqual(['one']);
    expect(east.replication.status().problems.join()).toContain('ownerOf("c1") is "c": must be one of ["a","b"]');
    expect(east.peerStatus('west')?.blocked).toEqual([]);
  });
});

describe('nodes with their own stores', () => {
  it('a node that joins later at the latest message reports the messages in between, and is released by skip', async () => {
    const { east, a, b, pass, settle } = newStage(['east', 'a', 'b'], { hasLives: true });
    for (const node of [a, b]) node.start({ cluster: 'west' }, {});
    b.create('b1');
    const join = (node: typeof a) => settle(node.replication.addPeer('east', node.peer('east', { startAt: 'latest' })));
    await pass(2_000);
    await join(a);
    await pass(2_000);
    b.produce('b1', 'between');
    await pass(2_000);
    await join(b);
    b.produce('b1', 'after');
    await pass(10_000);

    const blocked = b.peerStatus('east')?.blocked ?? [];
    expect(blocked).toHaveLength(1);
    b.produce('b1', 'between');
    for (const batch of blocked) await settle(b.replication.skip(batch));
    await settle(b.replication.untilAllCopied());
    expect(east.store.data('b1')).toEqual(['after', 'between']);
  });
});

describe('the joined answers of routeByOwner', () => {
  const options = { cluster: 'west', ownerOf, wait: never };
  const receiverOf = (store: MemoryStore<string>) => createReceiver(store, { cluster: 'west', now: () => 0 });
  const down = () => Promise.reject(new Error('down'));

  it('the pages of generations have each name of each node once, with its highest generation', async () => {
    const names = Array.from({ length: 12_000 }, (_, n) => `t${String(n).padStart(5, '0')}`);
    const listing = (some: readonly string[], generation: number) =>
      Object.assign(new MemoryStore<string>(), {
        listGenerations: async () => some.map((name) => ({ name, generation })),
      });
    const ofB = [...names.filter((_, n) => n % 100 === 0), 'z'];
    const receive = routeByOwner({ a: receiverOf(listing(names, 1)), b: receiverOf(listing(ofB, 2)) }, options);

    const found: string[] = [];
    for (let page: Listed | undefined; page?.hasMore !== false;) {
      page = (await ask(receive, { kind: 'listGenerations', after: page?.topics.at(-1)?.name })) as Listed;
      found.push(...page.topics.map(({ name, generation }) => `${name} ${generation}`));
    }
    expect(found).toEqual([...names.map((name, n) => `${name} ${n % 100 === 0 ? 2 : 1}`), 'z 2']);
  });

  it('the list of generations fails while a node is down', async () => {
    const receive = routeByOwner({ a: receiverOf(new MemoryStore()), b: down }, options);
    expect(await ask(receive, { kind: 'listGenerations' })).toEqual({
      type: 'failed',
      reason: 'the node "b" has failed: down',
    });
  });

  it('the changes are named only while the same nodes answer', async () => {
    const newStore = () => new MemoryStore<string>({ namesChanges: true });
    const [storeA, storeB] = [newStore(), newStore()];
    const [a, b] = [receiverOf(storeA), receiverOf(storeB)];
    let since: string | undefined = 'the token of a single store';
    async function changesOf(nodes: Record<string, Receive<string>>) {
      const answer = await ask(routeByOwner(nodes, options), { kind: 'changes', since });
      const changes = answer?.type === 'changed' ? answer.changes : undefined;
      since = changes?.token;
      return changes === undefined ? 'no list' : (changes.topics ?? 'any topic');
    }

    expect(await changesOf({ a, b })).toBe('any topic');
    expect(await changesOf({ a, b })).toEqual([]);
    storeA.create('a1');
    storeB.create('b1');
    expect(await changesOf({ b, a })).toEqual(['b1', 'a1']);
    expect(await changesOf({ a, b: down })).toBe('any topic');
    expect(await changesOf({ a, b })).toBe('any topic');
    expect(await changesOf({ a, b })).toEqual([]);
    expect(await changesOf({ a })).toBe('any topic');
    expect(await changesOf({ a, b: receiverOf(new MemoryStore()) })).toBe('no list');
  });

  it('a probe reaches each node, and returns the earlier join that one of them remembers', async () => {
    const [a, b] = [receiverOf(new MemoryStore()), receiverOf(new MemoryStore())];
    await ask(b, { kind: 'probe', join: '1-1000' });
    const answer = await ask(routeByOwner({ a, b }, options), { kind: 'probe', join: '1-9000' });
    expect(answer).toEqual({ type: 'alive', delayMs: 0, earlierJoin: '1-1000' });
    expect(a.status().senders).toMatchObject([{ sender: 'east' }]);
  });

  it('a job of an unknown kind is answered as such, and a request for another cluster is refused', async () => {
    const receive = routeByOwner<string>({ a: down }, options);
    const jobs = [{ job: { kind: 'later' } as never, batches: ['batch'] }];
    expect(JSON.parse(await receive(formatRequest('east', 'west', jobs))).answers).toEqual([{ type: 'unknownKind' }]);
    await expect(receive(formatRequest('east', 'north', jobs))).rejects.toThrow('is for the cluster "north"');
  });

  it.each<[string, object, Partial<Record<keyof RouteByOwnerOptions, unknown>>]>([
    ['nodes is {}', {}, {}],
    ['nodes.a is {}: must be a function', { a: { send: down } }, {}],
    ['options.cluster is undefined', { a: down }, { cluster: undefined }],
    ['options.ownerOf is undefined', { a: down }, { ownerOf: undefined }],
    ['options.wait is undefined', { a: down }, { wait: undefined }],
    ['options.timeoutMs is 10000', { a: down }, { timeoutMs: 10_000 }],
  ])('the start is refused with "%s"', (message, nodes, changed) => {
    expect(() => routeByOwner(nodes as never, { ...options, ...changed } as never)).toThrow(message);
  });
});
