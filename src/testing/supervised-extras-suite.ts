/** The tests of the optional members of `SupervisedCluster` and of its topics. */
import { newRecord } from '../supervisor/core/replication/index.js';
import { defaultSettings, type Selection } from '../supervisor/core/selection/index.js';
import type { AuditPorts, SupervisedCluster, SupervisedTopic } from '../supervisor/ports/index.js';
import { requestOf } from './peer-suite.js';
import { check, checkEqual, currentLayout, type Eventually, needed, skip, type Work } from './suite/index.js';
import { faultsOf, type Prepared, withTopic } from './supervised-setup.js';

type It = (title: string, work: Work<Prepared & { readonly eventually: Eventually }>) => void;

const ignore = () => undefined;

export function testOptionalMembers(it: It): void {
  it('a request on the channel of a cluster reaches its leader, and gets its answer', async (made) => {
    const [one, other] = [await made.prepare(made.cluster), await made.prepare(await made.reopen())];
    const channel = other.channel?.('other');
    if (one.lead === undefined || channel === undefined) skip('the cluster lacks `lead` or `channel`');
    const lease = await one.lead(made.signal, ignore);
    try {
      if (lease.answerPeers === undefined) skip('a lease has no `answerPeers`');
      const request = requestOf(made.topics[0]);
      const calls: unknown[] = [];
      const stop = lease.answerPeers({
        async exchange(from, requests) {
          calls.push({ from, requests });
          return requests;
        },
      });
      const reply = await channel.exchange(one.name, [request], made.signal).finally(stop);
      checkEqual(calls, [{ from: 'other', requests: [request] }], 'the leader does not get the request of a peer');
      checkEqual(reply, { type: 'answered', results: [request] }, 'a peer does not get the answer of the leader');
    } finally {
      await lease.release?.();
    }
  });

  it('the policies of a selected namespace can be read', async (made) => {
    const { name } = made.cluster;
    const selection: Selection = {
      clusters: new Map([[name, made.cluster]]),
      defaults: defaultSettings([name]),
      topics: new Map([[made.topics[0], {}]]),
      policies: new Map(),
    };
    await made.create(made.topics[0]);
    const cluster = await made.prepare(made.cluster, selection);
    if (cluster.readPolicies === undefined) skip('the cluster has no `readPolicies`');
    const { policies, findings } = await cluster.readPolicies(selection);
    checkEqual(faultsOf(findings), [], '`readPolicies` returns a fault');
    for (const namespace of policies.keys())
      check(/^[^/]+\/[^/]+$/.test(namespace), `the policies of ${namespace} are not listed by \`tenant/namespace\``);
  });

  it('the upkeep of a leader leaves a healthy topic unchanged', async (made) => {
    const cluster = await made.prepare(made.cluster);
    await made.create(made.topics[0]);
    await withTopic(cluster, made.topics[0], made.signal, async (topic) => {
      const store = topic.layoutHost?.(() => true).store ?? skip('the topics have no `layoutHost`');
      const { epoch, active } = await store.load();
      await topic.repairLayout?.([], ignore);
      checkEqual(await topic.stopAutomaticMerges?.(), undefined, '`stopAutomaticMerges` fails');
      const after = await store.load();
      checkEqual([after.epoch, after.active], [epoch, active], 'the upkeep changes a healthy layout');
    });
  });

  it('a watch of a sleeping topic reports a new message, and is then not unchanged', async (made) => {
    const cluster = await made.prepare(made.cluster);
    const [topic] = made.topics;
    if (cluster.watchIdle === undefined) skip('the cluster has no `watchIdle`');
    const publish = needed(made.publish, 'publish');
    await made.create(topic);
    const { name } = made.destination ?? { name: 'other' };
    await subscribe(cluster, made, name);
    let isWoken = false;
    const onChange = () => {
      isWoken = true;
    };
    const found = await cluster.watchIdle(topic, { destinations: [made.destination ?? { name }], onChange });
    if (found === undefined) skip('the topic cannot be watched');
    try {
      await publish(topic);
      await made.eventually(
        async () => !(await found.watch.isUnchanged()),
        'a sleeping topic is unchanged after a new message',
      );
      await made.eventually(() => isWoken, 'a new message does not wake a sleeping topic');
    } finally {
      found.watch.close(false);
    }
  });

  it('the backlogs count a waiting message, and name no segment for an unknown destination', async (made) => {
    const cluster = await made.prepare(made.cluster);
    await made.create(made.topics[0]);
    await withTopic(cluster, made.topics[0], made.signal, async (topic) => {
      if (topic.backlogs === undefined) skip('the topics have no `backlogs`');
      const unknown = await topic.backlogs('unknown').catch(() => []);
      checkEqual([...unknown], [], 'a destination without a subscription has backlogs');
      const { name } = made.destination ?? { name: 'other' };
      const publish = needed(made.publish, 'publish');
      await subscribe(cluster, made, name);
      await publish(made.topics[0]);
      const total = async () => [...((await topic.backlogs?.(name))?.values() ?? [])].reduce((sum, n) => sum + n, 0);
      await made.eventually(async () => (await total()) === 1, 'the backlogs do not count a waiting message');
    });
  });

  it('a connection names both clusters, and its cursors outlast it', async (made) => {
    const cluster = await made.prepare(made.cluster);
    const destination = await made.prepare(needed(made.destination, 'destination'));
    await made.create(made.topics[0]);
    for (const stored of [0, 1]) {
      await withBoth(cluster, destination, made.topics[0], made.signal, async (from, to) => {
        const connection = (await from.connect?.(to, ignore)) ?? skip('the topics have no `connect`');
        try {
          const { source, remote, cursors, pauses } = connection;
          const names = [source.cluster, remote.cluster];
          checkEqual(names, [cluster.name, destination.name], 'a connection names other clusters');
          checkEqual(pauses?.paused.size ?? 0, 0, 'a new direction is paused');
          pauses?.onChange(ignore)();
          checkEqual((await cursors.load()).size, stored, 'a connection does not have the cursors of the one before');
          const [segment] = (await currentLayout((signal) => source.layouts(signal))).active;
          check(segment !== undefined, 'a topic has no active segment');
          await cursors.write(new Map([[segment.segmentId, newRecord(segment, stored + 1)]]));
        } finally {
          await connection.close?.();
          connection.leave?.();
        }
      });
    }
  });

  it('the progress of an audit is stored unchanged, for each topic, until it is removed', async (made) => {
    const [one, other] = [await made.prepare(made.cluster), await made.prepare(await made.reopen())];
    const destination = await made.prepare(needed(made.destination, 'destination'));
    const [topic, otherTopic] = made.topics;
    for (const name of made.topics) await made.create(name);
    const using = <T>(cluster: SupervisedCluster, name: string, work: (ports: AuditPorts) => Promise<T>) =>
      withBoth(cluster, destination, name, made.signal, async (from, to) =>
        work((await from.audit?.(to, destination.name)) ?? skip('the topics have no `audit`')),
      );
    const loaded = (name: string) => using(other, name, ({ store }) => store.load());
    checkEqual(await loaded(topic), undefined, 'a new topic has the progress of an audit');
    for (const progress of [{ list: [{ text: '7:1', isSet: true }, 0, null], removed: 1 }, { list: [] }]) {
      await using(one, topic, ({ store }) => store.save(progress));
      checkEqual(await loaded(topic), progress, 'another process does not load the progress that was saved');
    }
    checkEqual(await loaded(otherTopic), undefined, 'two topics share the progress of their audits');
    const ofVerify = await using(other, topic, async ({ verifyStore }) => verifyStore?.load());
    checkEqual(ofVerify, undefined, 'the audit and `verify` share their progress');
    await using(one, topic, ({ store }) => store.save(undefined));
    checkEqual(await loaded(topic), undefined, 'the progress of an audit stays after its removal');
  });
}

/** Lets the first topic keep its messages for a destination. */
async function subscribe(cluster: SupervisedCluster, { topics, signal }: Prepared, to: string): Promise<void> {
  if (await cluster.retain?.(topics[0], to, 'earliest')) return;
  await withTopic(cluster, topics[0], signal, async (topic) => {
    const source = topic.source?.(to) ?? skip('the cluster has neither `retain` nor `source`');
    await source.prepare?.();
    const { active } = await currentLayout((watching) => source.layouts(watching));
    for (const { segmentId } of active) await source.acknowledged(segmentId);
  });
}

function withBoth<T>(
  source: SupervisedCluster,
  destination: SupervisedCluster,
  name: string,
  signal: AbortSignal,
  work: (from: SupervisedTopic, to: SupervisedTopic) => Promise<T>,
): Promise<T> {
  return withTopic(source, name, signal, (from) => withTopic(destination, name, signal, (to) => work(from, to)));
}
