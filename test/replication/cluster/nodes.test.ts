import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import type { ClusterStore } from '../../../src/replication/index.js';
import { LEASE_MS } from './coordinator.js';
import { nodesStage, twoNodes } from './nodes-stage.js';
import { fail, hang, MINUTE } from './operator-stage.js';
import { watch } from './stage.js';

const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`.padStart(4));

describe('the share of a node', () => {
  it('is all that the node sends, so no batch travels twice', async () => {
    const { east, west, one, two, pass } = await twoNodes();
    east.produce('a', 'x');
    east.produce('b', 'y');
    await pass(2_000);

    expect([west.store.data('a'), west.store.data('b'), east.route.batchBytes]).toEqual([['x'], ['y'], 2]);
    expect([one.topicStatus('b'), two.topicStatus('a')]).toEqual([undefined, undefined]);
    expect([one, two].map((node) => node.status().health)).toEqual(['healthy', 'healthy']);
  });

  it('is not taken by a process with a wrong name of the cluster', async () => {
    const { east, pass } = await twoNodes();
    east.start('three', { cluster: 'south' });
    await pass(10_000);
    expect([...east.coordinator.nodes]).toEqual(['one', 'two']);
  });

  it('is left while the record cannot be used, and taken again afterwards', async () => {
    const { east, west, pass } = await twoNodes();
    const { state } = east.store;
    east.store.state = 'damaged';
    await pass(6_000);
    expect(east.coordinator.nodes.size).toBe(0);

    east.store.state = state;
    east.produce('a', 'x');
    await pass(10_000);
    expect([east.coordinator.nodes.size, west.store.data('a')]).toEqual([2, ['x']]);
  });

  it('is left before done resolves, which does not wait long for a dead store', async () => {
    const { east, one, pass, settle } = await twoNodes();
    const share: ClusterStore<string>['share'] = () => ({ listTopics: async () => [], ownerOf: hang, leave: hang });
    const three = east.start('three', { change: () => ({ share }) });
    await pass(1_000);
    one.stop();
    three.stop();
    const ofDeadStore = watch(three.done);
    await settle(one.done);
    expect([[...east.coordinator.nodes], ofDeadStore.state]).toEqual([['two'], 'pending']);
    await settle(three.done, 3_000);
  });

  it('makes the node unhealthy if it is no list of names', async () => {
    const { east, pass } = nodesStage();
    const share = () => ({ listTopics: async () => [7 as never], ownerOf: hang, leave() {} });
    const node = east.start('one', { change: () => ({ share }) });
    await pass(1_000);
    expect(node.status().problems[0]).toMatch(/a name in the share is 7/);
  });

  it('is never called healthy before it has been read', async () => {
    const { east, time, pass } = nodesStage();
    east.create('a', 'one');
    east.produce('a', 'x');
    east.route.before = ({ batches }) => (batches.length > 0 ? hang() : undefined);
    east.store.before = (call) => (call === 'loadState' ? time.wait(250) : undefined);
    const node = east.start('one');
    for (let ms = 0; ms < 2_000; ms += 50) {
      await pass(50);
      if (node.topicStatus('a') === undefined) expect(node.peerStatus().lagMs).toBeUndefined();
    }
  });

  it.each(['watch', 'share', 'replaceState'])('needs a store whose %s is a function', (name) => {
    const start = () => nodesStage().east.start('one', { change: () => ({ [name]: true }) });
    expect(start).toThrow(`store.${name} is true`);
  });

  it('needs a store with replaceState', () => {
    const start = () => nodesStage().east.start('one', { change: () => ({ replaceState: undefined as never }) });
    expect(start).toThrow(/store.replaceState is undefined: must be a function if the store has share/);
  });
});

describe('a topic that moves to another node', () => {
  it.each(['hand-over', 'stop', 'kill'] as const)('goes on in order, with few repeats, after a %s', async (move) => {
    const { east, west, one, pass } = await twoNodes();
    east.route.delayMs = 20;
    for (const [i, batch] of numbers(300).entries()) {
      east.produce('a', batch);
      if (i === 150 && move === 'hand-over') east.coordinator.preferred.set('a', 'two');
      else if (i === 150 && move !== 'hand-over') one[move]();
      await pass(20);
    }
    await pass(move === 'kill' ? LEASE_MS : 1_000);

    expect(west.store.data('a')).toEqual(numbers(300));
    expect(east.route.batchBytes / 4, 'the copies on the link').toBeLessThan(330);
    expect(east.codes()).toEqual([]);
  });

  it('has an unknown lag until the peer has its old writes', async () => {
    const { east, two, pass } = await twoNodes({ without: ['backlog'] });
    await pass(10 * MINUTE);
    const { promise: gate, resolve: open } = Promise.withResolvers<void>();
    east.route.before = ({ batches }) => (batches.length > 0 ? gate : undefined);
    east.produce('a', 'x');
    await pass(5_000);
    east.coordinator.preferred.set('a', 'two');
    await pass(3_000);
    expect([two.peerStatus().lagMs, two.status().health]).toEqual([undefined, 'unknown']);
    expect(two.status().problems.join(), 'the age of the node is no lag').not.toMatch(/behind/);

    open();
    await pass(3_000);
    expect(two.status().health).toBe('healthy');
  });

  it('becomes deletable on its new owner only', async () => {
    const { east, a, one, two, pass } = await twoNodes();
    const { position } = east.produce('a', 'x');
    await pass(2_000);
    east.coordinator.preferred.set('a', 'two');
    await pass(2 * MINUTE);
    expect([one.deletableUpTo(a), two.deletableUpTo(a)]).toEqual([undefined, position]);
  });
});

describe('a wait on a node', () => {
  it('covers the topics of the other nodes, and gives them back', async () => {
    const { east, west, one, pass, settle } = await twoNodes();
    east.route.isDown = true;
    const write = east.produce('b', 'x');
    const waits = [one.untilCopied(write), one.untilAllCopied(), one.untilAllCopied({ topic: 'b' })];
    const watched = waits.map(watch);
    await pass(10_000);
    expect(watched.map(({ state }) => state)).toEqual(['pending', 'pending', 'pending']);

    east.route.isDown = false;
    await settle(Promise.all(waits));
    expect(west.store.data('b')).toEqual(['x']);
    await pass(2_000);
    expect(one.topicStatus('b')).toBeUndefined();
  });

  it('does not end untilAllCopied while only the own share is copied', async () => {
    const { east, west, one, pass } = await twoNodes();
    west.store.reasonToReject = () => 'no schema';
    east.produce('b', 'x');
    const wait = watch(one.untilAllCopied());
    await pass(20_000);
    expect(wait.state).toBe('pending');
  });

  it('leaves the lag of that node known', async () => {
    const { east, one, pass } = await twoNodes({ without: ['backlog'] });
    east.route.delayMs = 200;
    const wait = watch(one.untilCopied(east.produce('b', 'x')));
    while (wait.state === 'pending') {
      expect(one.peerStatus().lagMs).toBeLessThan(5_000);
      await pass(50);
    }
    expect(wait.state).toBe('resolved');
  });

  it('lasts through a hand-over', async () => {
    const { east, west, one, pass, settle } = await twoNodes();
    east.route.isDown = true;
    const wait = one.untilCopied(east.produce('a', 'x'));
    east.coordinator.preferred.set('a', 'two');
    await pass(5_000);
    east.route.isDown = false;
    await settle(wait);
    expect(west.store.data('a')).toEqual(['x']);
  });

  it.each([500, 1_500, 2_500, 3_500])(
    'rejects if the owner skips the write after %i ms, and its later batches overtake this node',
    async (afterMs) => {
      const { east, west, time, pass, settle } = nodesStage();
      east.create('b', 'two');
      const { send } = east.peer();
      const lateSend: typeof send = async (request) => {
        await time.wait(1_000);
        return send(request);
      };
      const [one, two] = [east.start('one', { peers: { west: { send: lateSend } } }), east.start('two')];
      west.store.reasonToReject = (batch) => (batch === 'poison' ? 'no schema' : undefined);
      const write = east.produce('b', 'poison');
      east.produce('b', 'x');
      await pass(5_000);
      const wait = watch(one.untilCopied(write));
      await pass(afterMs);
      await settle(two.skip(two.peerStatus().blocked[0] ?? fail('no batch is blocked')));
      await pass(10_000);
      expect(west.store.data('b')).toEqual(['x']);
      expect(wait).toMatchObject({ error: { message: expect.stringContaining('it has been skipped') } });
    },
  );

  it('releases no batch of a topic that it has borrowed', async () => {
    const { east, west, b, one, two, pass } = await twoNodes();
    const { position } = east.produce('b', 'x');
    west.store.reasonToReject = (_, topic) => (topic === 'a' ? 'no schema' : undefined);
    east.produce('a', 'y');
    watch(one.untilAllCopied());
    await pass(2 * MINUTE);
    expect([one.deletableUpTo(b), two.deletableUpTo(b)]).toEqual([undefined, position]);
  });
});

describe('an operation for a topic of another node', () => {
  it('names the owner if it is skip', async () => {
    const { east, west, one, two, pass, settle } = await twoNodes();
    west.store.reasonToReject = (batch) => (batch === 'poison' ? 'no schema' : undefined);
    for (const batch of ['poison', 'x']) east.produce('b', batch);
    await pass(3_000);
    const blocked = two.peerStatus().blocked[0] ?? fail('no batch is blocked');
    await expect(settle(one.skip(blocked))).rejects.toThrow('the node "two" sends the topic "b", so call skip there');

    await settle(two.skip(blocked));
    await pass(6_000);
    expect([west.store.data('b'), one.peerStatus().skippedBatches]).toEqual([['x'], 1]);
  });

  it('names the owner if it is changeLayout, and prunes nothing', async () => {
    const { east, one, two, pass, settle } = await twoNodes();
    east.create('c', 'two', createLayout({ buckets: 1, nowMs: 1 }));
    const split = { type: 'split', segmentId: 0 } as const;
    await expect(settle(one.changeLayout('c', split))).rejects.toThrow('the node "two" sends the topic "c"');

    await settle(two.changeLayout('c', split));
    await pass(2 * MINUTE);
    expect(await settle(one.pruneSegments('c', () => true))).toEqual([]);
    expect(await settle(two.pruneSegments('c', () => true))).toEqual([0]);
  });
});

describe('the layouts of two clusters with two nodes each', () => {
  it.each(['in turn', 'only to the node that is not the owner'])('converge if requests go %s', async (balancing) => {
    const { east, west, pass, settle } = nodesStage();
    const owners = [east, west].map((cluster) => {
      cluster.create('t', 'one', createLayout({ buckets: 1, nowMs: 1 }));
      const [one, two] = [cluster.start('one'), cluster.start('two')];
      if (balancing !== 'in turn') cluster.balancer.pick = () => two;
      return one;
    });
    const segments = () => [east, west].map(({ store }) => store.factsOf('t')?.layout?.active.length);
    await pass(3_000);
    await settle(owners[0]?.changeLayout('t', { type: 'split', segmentId: 0 }) ?? fail('no owner'));
    await pass(2_000);
    expect(segments()).toEqual([2, 2]);

    for (const owner of owners) {
      expect(segments(), 'a merge waits for each cluster').toEqual([2, 2]);
      await settle(owner.changeLayout('t', { type: 'merge', boundary: 0x8000 }));
      await pass(2_000);
    }
    expect(segments()).toEqual([1, 1]);
    await pass(3 * MINUTE);
    expect(segments()).toEqual([1, 1]);
    for (const owner of owners) expect(owner.peerStatus().convergence.exchanges).toBeLessThan(15);
    expect([...east.codes(), ...west.codes()]).toEqual([]);
  });

  it('go on with a requested merge on the node that takes the topic over', async () => {
    const { east, west, pass, settle } = nodesStage();
    for (const cluster of [east, west]) cluster.create('t', 'one', createLayout({ buckets: 1, nowMs: 1 }));
    const [first, , ofWest] = [east.start('one'), east.start('two'), west.start('one')];
    await settle(first.changeLayout('t', { type: 'split', segmentId: 0 }));
    await pass(3_000);
    await settle(first.changeLayout('t', { type: 'merge', boundary: 0x8000 }));
    first.stop();
    await pass(3_000);
    await settle(ofWest.changeLayout('t', { type: 'merge', boundary: 0x8000 }));
    await pass(5_000);
    expect([east, west].map(({ store }) => store.factsOf('t')?.layout?.active.length)).toEqual([1, 1]);
  });
});

describe('a join at the latest message', () => {
  it.each(['lives', 'dies within it'])('excludes the history of all topics if the first node %s', async (fate) => {
    const { east, west, time, pass, settle } = nodesStage();
    const topics = numbers(40);
    for (const [i, topic] of topics.entries()) {
      east.create(topic, i % 2 === 0 ? 'one' : 'two');
      east.produce(topic, 'old');
    }
    east.store.before = (call) => (call === 'transaction' ? time.wait(200) : undefined);
    const peer = east.peer({ startAt: 'latest' });
    const [one, two] = [east.start('one', { peers: { west: peer } }), east.start('two', { peers: { west: peer } })];
    await pass(300);
    if (fate !== 'lives') one.kill();
    await settle(two.addPeer('west', peer));
    for (const topic of topics) east.produce(topic, 'new');
    await pass(LEASE_MS + 5_000);

    expect(topics.map((topic) => west.store.data(topic))).toEqual(topics.map(() => ['new']));
    expect(east.codes()).toEqual([]);
  });
});

describe('a sender that is no peer', () => {
  it('holds back the batches on each node, although only one has heard it', async () => {
    const { east, west, pass } = nodesStage();
    const b = east.create('b', 'two');
    east.produce('b', 'x');
    const [one, two] = [east.start('one', { peers: {} }), east.start('two', { peers: {} })];
    east.balancer.pick = () => one;
    west.start('one');
    await pass(2 * MINUTE);
    expect([two.deletableUpTo(b), two.status().health]).toEqual([undefined, 'unhealthy']);
  });
});

it('untilAllCopied rejects on a node whose last list had a topic of another node that is no longer listed', async () => {
  const { east, pass, settle } = nodesStage();
  east.create('a', 'one');
  east.create('b', 'two');
  const listed = ['a', 'b'];
  const one = east.start('one', { change: () => ({ listTopics: async () => [...listed] }) });
  east.start('two');
  await pass(3_000);
  listed.pop();
  await expect(settle(one.untilAllCopied())).rejects.toThrow('the topic "b" is not known to be copied');
});
