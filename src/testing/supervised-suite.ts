/** Acceptance suite for `SupervisedCluster`. The ports of a topic have suites of their own. */
import { newRecord } from '../supervisor/core/replication/index.js';
import { defaultSettings, namespaceOf } from '../supervisor/core/selection/index.js';
import type { ClusterLease, TopicListUpdate } from '../supervisor/ports/index.js';
import {
  check,
  checkEqual,
  currentLayout,
  needed,
  pause,
  type RegisterTest,
  rejects,
  skip,
  testsOf,
  watched,
} from './suite/index.js';
import { testOptionalMembers } from './supervised-extras-suite.js';
import { faultsOf, prepared, type SupervisedClusterSetup, withTopic } from './supervised-setup.js';

export type { SupervisedClusterSetup };

/** How long a second process must fail to get a lease that is held, in milliseconds. */
const RIVAL_MS = 500;

/** Registers the tests of `SupervisedCluster`. A test of an optional member is skipped if the cluster lacks it. */
export function testSupervisedCluster(
  setup: () => Promise<SupervisedClusterSetup> | SupervisedClusterSetup,
  test: RegisterTest,
): void {
  const it = testsOf('SupervisedCluster', () => prepared(setup), test);

  it('the ports of a topic are complete, and name this cluster', async (made) => {
    const cluster = await made.prepare(made.cluster);
    const { name } = cluster;
    checkEqual(
      (await made.prepare(await made.reopen())).name,
      name,
      'another process has another name for the cluster',
    );
    await made.create(made.topics[0]);
    await withTopic(cluster, made.topics[0], made.signal, async (topic) => {
      if (topic.connect !== undefined) return;
      check(Boolean(topic.source) === Boolean(topic.cursors), 'a topic has only one of `source` and `cursors`');
      check(Boolean(topic.source ?? topic.remote), 'a topic has none of `source`, `remote` and `connect`');
      const [source, remote] = [topic.source?.('other'), topic.remote?.('other')];
      for (const port of [source, remote, topic.audited?.()]) {
        checkEqual(port?.cluster ?? name, name, 'a port of a topic names another cluster');
      }
      const isShared = cluster.sharesSegments === true && source !== undefined;
      check(!isShared || source.claim !== undefined, 'the cluster has `sharesSegments`, and its source has no `claim`');
    });
  });

  it('each topic has cursors of its own, which all processes share', async ({ topics, create, signal, ...made }) => {
    const [one, other] = [await made.prepare(made.cluster), await made.prepare(await made.reopen())];
    for (const topic of topics) await create(topic);
    await withTopic(one, topics[0], signal, async (ports) => {
      const [entries, cursors] = [ports.source?.('other'), ports.cursors?.('other')];
      if (entries === undefined || cursors === undefined) skip('the topics have no `source`');
      const [segment] = (await currentLayout((watching) => entries.layouts(watching))).active;
      check(segment !== undefined, 'a topic has no active segment');
      await cursors.write(new Map([[segment.segmentId, newRecord(segment, 1)]]));
    });
    const sizeIn = (topic: string) =>
      withTopic(other, topic, signal, async (ports) => (await ports.cursors?.('other').load())?.size);
    checkEqual(await sizeIn(topics[0]), 1, 'another process does not find the cursors of a topic');
    checkEqual(await sizeIn(topics[1]), 0, 'two topics share their cursors');
  });

  it('a watch lists the topics, reports each change, and ends when its signal aborts', async (made) => {
    const { topics, eventually } = made;
    const cluster = await made.prepare(made.cluster);
    if (cluster.watchTopics === undefined) skip('the cluster has no `watchTopics`');
    await made.create(topics[0]);
    const updates: TopicListUpdate[] = [];
    const ending = new AbortController();
    const watch = watched(cluster.watchTopics(namespaceOf(topics[0]), (update) => updates.push(update), ending.signal));
    const has = (topic: string) => listAfter(updates).has(topic);
    try {
      await eventually(() => updates.length > 0, 'a watch does not begin with an update');
      check(updates[0]?.type === 'snapshot' && has(topics[0]), 'a watch does not begin with a snapshot of all topics');
      await made.create(topics[1]);
      await eventually(() => has(topics[1]), 'a watch does not report a new topic');
      check(has(topics[0]), 'an update drops a topic that exists');
      await made.remove?.(topics[0]);
      if (made.remove) await eventually(() => !has(topics[0]), 'a watch does not report a deleted topic');
      check(!watch.isSettled(), 'a watch ends before its signal aborts');
    } finally {
      ending.abort();
    }
    await eventually(watch.isSettled, 'a watch does not end when its signal aborts');
    needed(made.remove, 'remove');
  });

  it('one process leads at a time, and each leader has a higher term', async ({ eventually, signal, ...made }) => {
    const [one, other] = [await made.prepare(made.cluster), await made.prepare(await made.reopen())];
    if (one.lead === undefined || other.lead === undefined) skip('the cluster has no `lead`');
    const first = await one.lead(signal, () => undefined);
    let second: ClusterLease | undefined;
    try {
      check(
        Number.isInteger(first.term) && first.term >= 1,
        `the term of a lease is ${first.term}: it must be 1 or more`,
      );
      check(first.holds?.() ?? true, 'a new lease does not hold');
      const givingUp = new AbortController();
      const given = watched(other.lead(givingUp.signal, () => undefined));
      await pause(RIVAL_MS);
      check(!given.isSettled(), 'the call of a second process ends while the first one leads');
      givingUp.abort();
      await eventually(given.isSettled, '`lead` does not end when its signal aborts');
      check(await rejects(given.promise), '`lead` resolves when its signal aborts');
      if (first.release === undefined) skip('a lease has no `release`, so the next term is not tested');
      const next = watched(other.lead(signal, () => undefined));
      await first.release();
      await eventually(next.isSettled, 'no other process leads after a lease was released');
      second = await next.promise;
      check(second.term > first.term, `the term ${second.term} follows the term ${first.term}`);
      check(first.holds?.() !== true, 'a lease holds while another process leads');
    } finally {
      await (second ?? first).release?.();
    }
  });

  it('failover records are stored unchanged, for each topic and source, until they are removed', async (made) => {
    const [one, other] = [await made.prepare(made.cluster), await made.prepare(await made.reopen())];
    const [topic, otherTopic] = made.topics;
    if (one.subscriptions === undefined) skip('the cluster has no `subscriptions`');
    for (const name of made.topics) await made.create(name);
    const loaded = async (name: string, source: string) =>
      Array.from(
        (await other.subscriptions?.(name).failoversFrom(source).load()) ?? [],
        ([subscription, { atMs, repeats, evidence }]) => ({ subscription, atMs, repeats, evidence }),
      );
    const store = one.subscriptions(topic).failoversFrom('other');
    const record = { atMs: 1_700_000_000_000, repeats: 2, evidence: { list: [{ text: '7:1', isSet: true }, 0, null] } };
    await store.write('billing', record);
    const rule = 'another process does not load the failover record that was written';
    checkEqual(await loaded(topic, 'other'), [{ subscription: 'billing', ...record }], rule);
    checkEqual(await loaded(otherTopic, 'other'), [], 'two topics share their failover records');
    checkEqual(await loaded(topic, 'third'), [], 'two sources share their failover records');
    await store.write('billing', undefined);
    checkEqual(await loaded(topic, 'other'), [], 'a failover record stays after its removal');
  });

  it('the consumers of a subscription that does not exist are not counted as none', async (made) => {
    const cluster = await made.prepare(made.cluster);
    if (cluster.subscriptions === undefined) skip('the cluster has no `subscriptions`');
    await made.create(made.topics[0]);
    const isRefused = await rejects(cluster.subscriptions(made.topics[0]).consumers('billing'));
    check(isRefused, '`consumers` resolves for a subscription that does not exist');
  });

  it('a topic that the cluster lacks is reported as missing, and asking does not create it', async (made) => {
    const cluster = await made.prepare(made.cluster);
    const [present, missing] = made.topics;
    if (!(cluster.checkTopic ?? cluster.subscriptions ?? cluster.retain))
      skip('the cluster cannot be asked for a topic');
    await made.create(present);
    const settings = defaultSettings([cluster.name, 'other']);
    for (const topic of [present, missing, missing]) {
      const answers = {
        checkTopic: cluster.checkTopic && faultsOf(await cluster.checkTopic(topic, settings)).length === 0,
        subscriptions: cluster.subscriptions && (await cluster.subscriptions(topic).layout()) !== undefined,
        retain: await cluster.retain?.(topic, 'other', 'earliest'),
      };
      for (const [member, exists] of Object.entries(answers)) {
        const rule = topic === present ? 'does not find a topic that exists' : 'finds a topic that does not exist';
        check(exists === undefined || exists === (topic === present), `\`${member}\` ${rule}`);
      }
    }
  });

  testOptionalMembers(it);
}

function listAfter(updates: readonly TopicListUpdate[]): ReadonlySet<string> {
  const topics = new Set<string>();
  for (const update of updates) {
    if (update.type === 'snapshot') topics.clear();
    else for (const topic of update.removed) topics.delete(topic);
    for (const topic of update.type === 'snapshot' ? update.topics : update.added) topics.add(topic);
  }
  return topics;
}
