/** Single decisions of the supervisor. How they work together under faults is tested in test/testing/simulator/supervision.heavy.test.ts. */
import {
  createLayout,
  createSupervisor,
  type Finding,
  type Layout,
  type SupervisedCluster,
  type SupervisorSettings,
} from 'isthmus';
import { splitSegment } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { orAborted, systemClock } from '../../../../src/platform/index.js';
import type { SubscriptionCluster } from '../../../../src/supervisor/ports/index.js';
import type { Context } from '../../../../src/supervisor/runtime/supervisor/context.js';
import { competeFor, type Leadership } from '../../../../src/supervisor/runtime/supervisor/leadership.js';
import { MemoryTopicAdmins } from '../../../support/memory-topic-admins.js';
import { survivors } from '../../../support/survivors.js';
import { createOn, ISTHMUS, scalable, topic as topicName } from '../../core/topic-creation/turns.js';
import { supervise, TestCluster } from './stage.js';

const ONE_WAY = { directions: [['a', 'b']] } as const;
const FAULT: Finding = { severity: 'fault', where: 'cluster b', what: 'it is down', remedy: 'start it' };

const pair = () => [new TestCluster('a'), new TestCluster('b', 2)] as const;
const watched = (cluster: TestCluster, more: Partial<SupervisedCluster> = {}) =>
  cluster.ports({ watchTopics: cluster.watchTopics, ...more });

describe('starting and stopping', () => {
  it('by default, a named topic is replicated in all directions, and its layouts become equal', async () => {
    const [a, b] = pair();
    const closed: string[] = [];
    const clusters = [a, b].map((one) => one.ports({ close: async () => void closed.push(one.name) }));
    const { supervisor, advance } = supervise(clusters, { topics: { x: {} } });
    for (const cluster of [a, b]) cluster.write('x');
    await advance(5_000);
    expect([a.copies('x'), b.copies('x'), a.topic('x').layout.active.length]).toEqual([1, 1, 2]);
    await supervisor.stop();
    expect([a.open.size, b.open.size, closed]).toEqual([0, 0, ['a', 'b']]);
  });

  it('a cluster that fails its checks is reported once, is tried again, and does not delay the others', async () => {
    const [a, b, c] = [...pair(), new TestCluster('c')];
    let findings = [FAULT];
    const clusters = [a.ports(), b.ports({ prepare: async () => findings }), c.ports()];
    const { advance, obstacles, eventsOf } = supervise(clusters, { topics: { x: {} } });
    a.write('x');
    await advance(10_000);
    expect([b.copies('x'), c.copies('x'), obstacles()]).toEqual([0, 1, ['cluster b: it is down']]);
    expect(eventsOf('obstacle').map(({ obstacle }) => obstacle)).toEqual([
      { ...FAULT, step: 'prepare', place: { cluster: 'b' } },
    ]);
    findings = [{ ...FAULT, severity: 'advice' }];
    await advance(30_000);
    expect([b.copies('x'), obstacles()]).toEqual([1, []]);
  });

  it('a replicator that cannot connect or close is reported, and does not block later restarts', async () => {
    const [a, b] = pair();
    let connects = 0;
    const connect = async () => {
      if (++connects === 1) throw new Error('no route');
      const [source, cursors, remote] = [a.topic('x').source('b'), a.topic('x').cursors('b'), b.topic('x').remote('a')];
      return { source, cursors, remote, close: () => Promise.reject(new Error('cannot close')) };
    };
    a.topicPorts = { connect };
    const { supervisor, advance, obstacles, eventsOf } = supervise([a.ports(), b.ports()], { topics: { x: ONE_WAY } });
    await advance();
    expect(obstacles()).toEqual(['topic x from a to b: connect has failed: no route']);
    await advance();
    supervisor.change({ topics: { x: { ...ONE_WAY, compressParts: false } } });
    await advance();
    a.write('x');
    await advance();
    expect([connects, b.copies('x'), obstacles()]).toEqual([3, 1, []]);
    expect(eventsOf('failed')).toMatchObject([
      { place: { topic: 'x', from: 'a', to: 'b' }, error: { message: 'cannot close' } },
    ]);
  });

  it('stopping first gives up unreachable clusters, so that a pending call to one does not delay it', async () => {
    const [a, b] = pair();
    const { promise: abandoned, resolve: abandonIfUnreachable } = Promise.withResolvers<void>();
    const lead = () => abandoned.then(() => Promise.reject(new Error('closed')));
    const { supervisor, advance } = supervise([a.ports(), b.ports({ lead, abandonIfUnreachable })], { topics: {} });
    await advance();
    let isStopped = false;
    void supervisor.stop().then(() => (isStopped = true));
    await advance(0);
    expect(isStopped).toBe(true);
  });
});

describe('settings', () => {
  it('a change restarts only the directions whose replicator settings have changed', async () => {
    const [a, b] = pair();
    const { supervisor, advance } = supervise([a.ports(), b.ports()], { defaults: ONE_WAY, topics: { x: {}, y: {} } });
    await advance();
    const replicators = () => [...supervisor.replicators()].map(({ replicator }) => replicator);
    const before = replicators();
    supervisor.change({
      defaults: ONE_WAY,
      topics: { x: { rate: { messagesPerSecond: 5 } }, y: { unkeyedBatches: 'trust' } },
    });
    await advance();
    expect(before.map((replicator) => replicator.status().state)).toEqual(['running', 'stopped']);
    expect(replicators().map((replicator) => replicator.status().state)).toEqual(['running', 'running']);
  });

  it.each<[string, SupervisorSettings]>([
    ['a topic', { topics: { x: { rate: { messagesPerSecond: 1 } } } }],
    ['a cluster', { topics: { x: {} }, rates: { b: { messagesPerSecond: 1 } } }],
  ])('a changed rate limit of %s applies to a running replicator', async (_, settings) => {
    const [a, b] = pair();
    const { supervisor, advance } = supervise([a.ports(), b.ports()], { topics: { x: {} } });
    await advance();
    supervisor.change(settings);
    for (let i = 0; i < 20; i++) {
      a.write('x');
      await advance(100);
    }
    expect(b.copies('x')).toBeGreaterThan(0);
    expect(b.copies('x')).toBeLessThan(10);
  });

  it.each<[unknown, string]>([
    [{ topics: ['x'] }, 'topics is ["x"]: must map names or patterns to settings'],
    [{ topics: { x: null } }, 'the settings of x are null: must be an object'],
    [{ topics: { x: { startAt: 'now' } } }, 'x: startAt is "now": must be earliest or latest'],
    [{ topics: { x: { start: 'latest' } } }, 'x: there is no setting "start"'],
    [{ topics: { x: { directions: ['a -> b'] } } }, 'must be "policy" or a list of [from, to]'],
    [{ topics: { x: { directions: [['a', 'z']] } } }, 'x: there is no cluster "z": use a, b'],
    [{ topics: { x: { directions: [['a', 'a']] } } }, 'cluster "a" cannot replicate to itself'],
    [{ topics: { x: { directions: 'policy' } } }, 'no cluster has `readPolicies`'],
    [{ topics: { x: { createTopics: true } } }, 'cluster a has no `topicAdmin`'],
    [{ topics: { x: { subscriptions: ['s'] } } }, 'cluster a has no `subscriptions`'],
    [{ topics: { 'x*': {} } }, 'a pattern needs a cluster with `watchTopics`'],
    [{ topics: {}, rates: { b: { bytesPerSecond: 0 } } }, 'bytesPerSecond is 0'],
  ])('the settings %j are refused, and change nothing', async (settings, message) => {
    const [a, b] = pair();
    const { supervisor, advance } = supervise([a.ports(), b.ports()], { topics: { kept: {} } });
    await advance();
    const error = expect.objectContaining({ code: 'invalidArgument', message: expect.stringContaining(message) });
    expect(() => supervisor.change(settings as SupervisorSettings)).toThrow(error);
    await advance();
    expect(supervisor.status().topics).toMatchObject([{ topic: 'kept', directions: [{ from: 'a' }, { from: 'b' }] }]);
  });

  it('fewer than two clusters, and two clusters of one name, are refused', () => {
    const a = new TestCluster('a').ports();
    expect(() => createSupervisor({ clusters: [a] }, { topics: {} })).toThrow('at least 2 are needed');
    expect(() => createSupervisor({ clusters: [a, a] }, { topics: {} })).toThrow('two clusters have the name "a"');
  });

  it('policies give the directions but no limit of age, and the last known ones hold while they cannot be read', async () => {
    const [a, b] = pair();
    let isDown = false;
    const policies = new Map([['n', { clusters: ['a', 'b'], messageTtlSeconds: 3_600 }]]);
    const readPolicies = async () => (isDown ? Promise.reject(new Error('down')) : { policies, findings: [] });
    const { advance, obstacles } = supervise([a.ports({ readPolicies }), b.ports()], {
      topics: { 'n/x': { directions: 'policy' } },
    });
    await advance();
    isDown = true;
    await advance(61_000);
    a.write('n/x', 1);
    a.write('n/x');
    await advance();
    expect([b.copies('n/x'), obstacles()]).toEqual([2, ['cluster a: readPolicies has failed: down']]);
  });

  it('a change of the settings reads the policies again at once', async () => {
    const [a, b] = pair();
    let reads = 0;
    const readPolicies = async () => {
      reads++;
      return { policies: new Map(), findings: [] };
    };
    const { supervisor, advance } = supervise([a.ports({ readPolicies }), b.ports()], { topics: {} });
    await advance();
    supervisor.change({ topics: { x: {} } });
    await advance();
    expect(reads).toBe(2);
  });
});

describe('topics that come and go', () => {
  it('a cluster that cannot list its topics is assumed to have those of the others, until they are deleted', async () => {
    const [a, b] = pair();
    const remoteOnly = b.ports({ openTopic: (name) => ({ remote: (from) => b.topic(name).remote(from) }) });
    const { supervisor, advance, obstacles, eventsOf } = supervise([watched(a), remoteOnly], { topics: { 'x*': {} } });
    await advance();
    a.create('x1', 'other');
    a.write('x1');
    await advance();
    expect([b.copies('x1'), [...a.open.values()], obstacles()]).toEqual([1, ['x1'], []]);
    a.delete('x1');
    await advance();
    expect([supervisor.status().topics, eventsOf('forgotten')]).toEqual([[], [{ type: 'forgotten', topic: 'x1' }]]);
  });

  it('the status names the clusters that lack a named topic, and the destinations that lack a matching one', async () => {
    const [a, b] = pair();
    a.create('n/1');
    b.create('n/2');
    const { advance, obstacles } = supervise([watched(a), watched(b)], {
      defaults: ONE_WAY,
      topics: { 'n/*': {}, 'm/x': {} },
    });
    await advance();
    const places = ['m/x on cluster a', 'm/x on cluster b', 'n/1 on cluster b'];
    expect(obstacles()).toEqual(places.map((place) => `topic ${place}: it does not exist`));
  });

  it('a deleted topic stays open for keepDeletedMs, and for good if it is created again in that time', async () => {
    const [a, b] = pair();
    a.create('x', 'y');
    const { advance } = supervise([watched(a, { keepDeletedMs: 5_000 }), watched(b)], { topics: { '*': {} } });
    await advance();
    a.delete('x', 'y');
    await advance(4_000);
    expect([...a.open.values()]).toEqual(['x', 'y']);
    a.create('y');
    await advance(2_000);
    expect([...a.open.values()]).toEqual(['y']);
  });

  it('a missing topic is created, is not created again after its deletion, and is forgotten when no cluster has it', async () => {
    const [a, b] = pair();
    const name = 'public/default/orders';
    const admins = new MemoryTopicAdmins();
    for (const cluster of ['a', 'b']) admins.addNamespace(cluster, topicName);
    await createOn(admins, 'a', scalable([0]));
    a.create(name);
    const clusters = [a, b].map((one) => watched(one, { topicAdmin: admins.admin(one.name, ISTHMUS) }));
    const settings = { topics: { 'public/default/*': { ...ONE_WAY, createTopics: true } } };
    const { supervisor, advance, eventsOf, obstacles } = supervise(clusters, settings);
    await advance();
    expect(eventsOf('creation')).toMatchObject([{ topic: name, to: 'b', message: 'created' }]);
    b.create(name);
    await advance();
    expect([...supervisor.replicators()]).toHaveLength(1);
    b.delete(name);
    await advance();
    a.create(name);
    await advance();
    expect([b.open.size, obstacles()]).toEqual([0, [`topic ${name} on cluster b: it does not exist`]]);
    a.delete(name);
    await advance();
    expect([...supervisor.topicCreators(), ...supervisor.status().topics]).toEqual([]);
  });

  it('a topic of a pattern counts as missing on a cluster only after that cluster has listed its topics', async () => {
    const [a, b] = pair();
    a.create('public/default/orders');
    const { promise: asked, resolve: answer } = Promise.withResolvers<void>();
    const watchTopics: typeof b.watchTopics = (...args) => asked.then(() => b.watchTopics(...args));
    const settings = { topics: { 'public/default/*': ONE_WAY } };
    const { advance, obstacles } = supervise([watched(a), watched(b, { watchTopics })], settings);
    await advance();
    expect(obstacles()).toEqual([]);
    answer();
    await advance();
    expect(obstacles()).toEqual(['topic public/default/orders on cluster b: it does not exist']);
  });

  it('the garbage collector frees the replicators, controllers and ports of deleted topics', async () => {
    const [a, b] = pair();
    const names = Array.from({ length: 20 }, (_, i) => `x${i}`);
    const options = { topics: { '*': {} }, budget: { slots: 1 }, rates: { b: { messagesPerSecond: 1_000 } } };
    const { supervisor, advance } = supervise([watched(a), watched(b)], options);
    for (const cluster of [a, b]) cluster.create(...names);
    for (const name of names) a.write(name);
    await advance(2_000);
    const weakly = () =>
      [
        ...Array.from(supervisor.replicators(), ({ replicator }) => replicator),
        ...supervisor.controllers(),
        ...names.flatMap((name) => [supervisor.topic(name) ?? expect.unreachable(), a.topic(name), b.topic(name)]),
      ].map((part) => new WeakRef(part));
    const parts = weakly();
    for (const cluster of [a, b]) cluster.delete(...names);
    await advance(61_000);
    expect([parts.length, await survivors(parts)]).toEqual([140, 0]);
    await supervisor.stop();
  });
});

describe('layouts', () => {
  /** Two clusters that report recreated topics. `terms` has the terms of the controllers of `a`, as `b` receives them. */
  function recreating(more: Partial<SupervisedCluster> = {}) {
    const [a, b] = pair();
    const recreate = new Map<string, (deleted?: Layout) => void>();
    const terms = new Set<number | undefined>();
    const channel: SupervisedCluster['channel'] = (from) => ({
      exchange: async (_, requests) => {
        if (from === 'a') for (const { state } of requests) terms.add(state.term);
        return { type: 'failed', reason: 'no answer' };
      },
    });
    const clusters = [a, b].map((one) => {
      const openTopic: SupervisedCluster['openTopic'] = (name, { onRecreated }) => {
        recreate.set(one.name, onRecreated);
        return one.openTopic(name);
      };
      return one.ports({ openTopic, channel, ...more });
    });
    return { a, b, clusters, terms, recreate: (cluster: string, deleted?: Layout) => recreate.get(cluster)?.(deleted) };
  }

  it.each([
    ['with a lease', { lead: async () => ({ term: 3 }) }],
    ['without a lease', {}],
  ])('each new controller has a higher term, %s', async (_, more) => {
    const { clusters, terms, recreate } = recreating(more);
    const { supervisor, advance } = supervise(clusters, { topics: { x: {} } });
    await advance();
    recreate('b');
    await advance();
    for (const topics of [{}, { x: {} }]) {
      supervisor.change({ topics });
      await advance();
    }
    const [first = 0, second = 0, third = 0] = terms;
    expect([terms.size, first < second, second < third]).toEqual([3, true, true]);
  });

  it('the leader repairs a layout again when the topic asks for it, and the replicators keep running', async () => {
    const { a, b, clusters } = recreating();
    let [repairs, damage] = [0, () => {}];
    b.topicPorts = {
      repairLayout: async () => void repairs++,
      untilRepairNeeded: () => new Promise((resolve) => (damage = resolve)),
    };
    const { supervisor, advance } = supervise(clusters, { topics: { x: {} } });
    await advance();
    const replicator = supervisor.topic('x')?.direction('a', 'b')?.replicator;
    damage();
    a.write('x');
    await advance(10_000);
    expect([repairs, b.copies('x')]).toEqual([2, 1]);
    expect(supervisor.topic('x')?.direction('a', 'b')?.replicator).toBe(replicator);
    expect(supervisor.topic('x')?.controller('b')).toBeDefined();
  });

  it('the leader repairs a layout also without convergeLayouts, and starts no controller', async () => {
    const { b, clusters } = recreating();
    let [repairs, damage] = [0, () => {}];
    b.topicPorts = {
      repairLayout: async () => void repairs++,
      untilRepairNeeded: () => new Promise((resolve) => (damage = resolve)),
    };
    const { supervisor, advance } = supervise(clusters, { topics: { x: { convergeLayouts: false } } });
    await advance();
    damage();
    await advance(10_000);
    expect([repairs, supervisor.topic('x')?.controller('b')]).toEqual([2, undefined]);
  });

  it('replicators wait for the repair of a recreated topic, also if another restart was already pending', async () => {
    const { a, b, clusters, recreate } = recreating();
    const repairs: (readonly Layout[])[] = [];
    const { promise: repaired, resolve: endRepair } = Promise.withResolvers<void>();
    b.topicPorts = {
      repairLayout: async (deleted) => (deleted.length > 0 && repairs.push(deleted) ? repaired : undefined),
    };
    const { advance } = supervise(clusters, { topics: { x: {} } });
    await advance();
    const deleted = createLayout({ segments: 3, nowMs: 0 });
    recreate('a');
    recreate('b', deleted);
    recreate('a');
    await advance();
    a.write('x');
    await advance(10_000);
    expect([repairs, b.copies('x')]).toEqual([[[deleted]], 0]);
    endRepair();
    await advance();
    expect(b.copies('x')).toBe(1);
  });

  it('a controller is replaced when its topic was created again, also if the cluster does not report that', async () => {
    const [a, b] = pair();
    const { promise: recreated, resolve: recreate } = Promise.withResolvers<Layout>();
    const { store, segments } = b.topic('x').layoutHost();
    async function* watch(signal: AbortSignal) {
      yield await store.load();
      if (!isRecreated) yield await orAborted(recreated, signal);
    }
    let isRecreated = false;
    b.topicPorts = { layoutHost: () => ({ store: { ...store, watch }, segments }) };
    const { supervisor, advance, eventsOf } = supervise([a.ports(), b.ports()], { topics: { x: ONE_WAY } });
    await advance();
    const before = supervisor.topic('x')?.controller('b');
    isRecreated = true;
    recreate(createLayout({ segments: 1, nowMs: 2 }));
    await advance();
    expect(eventsOf('recreated')).toEqual([{ type: 'recreated', topic: 'x', cluster: 'b' }]);
    expect([undefined, before]).not.toContain(supervisor.topic('x')?.controller('b'));
  });

  it('disabling the automatic merges of a cluster is retried until it succeeds', async () => {
    const [a, b] = pair();
    let reason: string | undefined = 'down';
    a.topicPorts = { stopAutomaticMerges: async () => reason };
    const { supervisor, advance } = supervise([a.ports(), b.ports()], { topics: { x: {} } });
    const failure = () => supervisor.status().topics[0]?.clusters[0]?.failure;
    await advance();
    expect(failure()).toBe('the cluster may merge segments by itself: down');
    reason = undefined;
    await advance(60_000);
    expect(failure()).toBeUndefined();
  });

  it('a leader resigns before its controller terms reach those of the next lease', async () => {
    const stopping = new AbortController();
    const reasons: string[] = [];
    const emit: Context['emit'] = (event) => void (event.type === 'leadershipLost' && reasons.push(event.reason));
    const context = { stopping: stopping.signal, clock: systemClock, random: { next: () => 0 }, emit } as Context;
    const lead = async () => ({ term: 1, release: async () => stopping.abort() });
    const onChange = async (leadership: Leadership | undefined) => {
      for (let i = 0; i < 600_000; i++) leadership?.nextControllerTerm();
      // End the test also if the leader does not resign.
      setImmediate(() => stopping.abort());
    };
    await competeFor(new TestCluster('a').ports({ lead }), { onChange } as Parameters<typeof competeFor>[1], context);
    expect(reasons).toEqual(['its controller terms are used up']);
  });

  it('a sealed segment may be pruned only when every destination has it, and only by the leader', async () => {
    const [a, b, c] = [...pair(), new TestCluster('c')];
    const answers: boolean[] = [];
    const prune = (hasDrained: (segmentId: number) => boolean) => answers.push(hasDrained(0));
    for (const cluster of [a, b]) cluster.topicPorts = { prune };
    let findings = [FAULT];
    const clusters = [
      a.ports(),
      b.ports({ lead: () => new Promise(() => undefined) }),
      c.ports({ prepare: async () => findings }),
    ];
    const { supervisor, advance } = supervise(clusters, { topics: { x: { convergeLayouts: false } } });
    a.write('x');
    a.topic('x').change((layout) => splitSegment(layout, 0, { nowMs: 2 }));
    await advance();
    await supervisor.prune();
    findings = [];
    await advance(5_000);
    await supervisor.prune();
    await advance(80_000);
    await supervisor.prune();
    expect(answers).toEqual([false, false, true]);
  });
});

describe('operators', () => {
  it('a halt during a slow connect closes that connection, and starts no replicator on it', async () => {
    const [a, b] = pair();
    const { promise: connected, resolve: endConnect } = Promise.withResolvers<void>();
    const calls: string[] = [];
    const [source, cursors, remote] = [a.topic('x').source('b'), a.topic('x').cursors('b'), b.topic('x').remote('a')];
    const close = async () => calls.push('close');
    const load = () => cursors.load().finally(() => calls.push('load'));
    a.topicPorts = { connect: () => connected.then(() => ({ source, cursors: { ...cursors, load }, remote, close })) };
    const { supervisor, advance } = supervise([a.ports(), b.ports()], { topics: { x: ONE_WAY } });
    await advance();
    void supervisor.topic('x')?.direction('a', 'b')?.halt();
    endConnect();
    await advance();
    expect(calls).toEqual(['close']);
  });

  it('a listed subscription that cannot be prepared for failover is reported, and shown in the status', async () => {
    const subscriptions = () =>
      ({ failoversFrom: () => ({ peek: () => undefined }) }) as unknown as SubscriptionCluster;
    const clusters = pair().map((one) => one.ports({ subscriptions }));
    const { supervisor, advance, eventsOf } = supervise(clusters, {
      topics: { x: { ...ONE_WAY, subscriptions: ['s'], startAt: 'latest' } },
    });
    await advance();
    const reason = expect.stringContaining('need startAt: earliest');
    expect(eventsOf('failoverAtRisk')).toMatchObject([{ topic: 'x', from: 'a', to: 'b', subscription: 's', reason }]);
    expect(supervisor.status().topics[0]?.subscriptions).toMatchObject([{ subscription: 's', failure: reason }]);
  });

  it('a halt ends at release, and a pause outlasts it', async () => {
    const [a, b] = pair();
    const { supervisor, advance } = supervise([a.ports(), b.ports()], { topics: { x: ONE_WAY } });
    await advance();
    const direction = supervisor.topic('x')?.direction('a', 'b') ?? expect.unreachable();
    direction.pause();
    await direction.halt();
    a.write('x');
    await advance();
    expect(direction.replicator).toBeUndefined();
    direction.release();
    await advance();
    expect([direction.replicator?.status().state, b.copies('x')]).toEqual(['paused', 0]);
    direction.resume();
    await advance();
    expect(b.copies('x')).toBe(1);
  });
});
