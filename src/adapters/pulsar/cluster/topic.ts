/** A scalable topic on one Pulsar cluster, as the supervisor uses it. */
import type { Caps } from '../../../core/convergence/index.js';
import type { Layout } from '../../../core/layout/index.js';
import type { AuditPorts, DirectionConnection, LayoutHost, Notify, SupervisedTopic } from '../../../ports/index.js';
import { deleteOldSegments, replaceTerminated } from '../admin/index.js';
import type { TerminatedWatch } from '../admin/terminated-watch.js';
import { storeOf, subscriptionsOf } from '../direction-names.js';
import { PulsarLayouts, pulsarHost, stopAutomaticMerges } from '../layout/index.js';
import { pulsarRemote } from '../remote/index.js';
import { SegmentTopics } from '../remote/segment-topics.js';
import { topicRequests } from '../requests.js';
import { schemaTranslator } from '../schema.js';
import { pulsarSource } from '../source/index.js';
import { auditPorts } from './audited.js';
import type { PulsarConnection } from './connection.js';
import { namesOf } from './names.js';
import { discardRules } from './retain.js';

const WAITING_MS = 5_000;

export class PulsarTopic implements SupervisedTopic {
  /** The name of the topic with `topic://`. */
  private readonly topic: string;
  private readonly layouts: PulsarLayouts;

  constructor(
    private readonly cluster: PulsarConnection,
    /** The name of the topic, `tenant/namespace/name`. */
    private readonly name: string,
    private readonly caps: Caps,
    onRecreated: (deleted: Layout) => void,
    private readonly terminated: TerminatedWatch,
  ) {
    this.topic = `topic://${name}`;
    this.layouts = new PulsarLayouts({ client: cluster.client, topic: this.topic, onRecreated });
  }

  get layout(): Layout | undefined {
    return this.layouts.latest;
  }

  get failure(): string | undefined {
    return this.layouts.trouble;
  }

  /** The destination's state topic stores the cursors, the pauses, and which processes share the segments. */
  async connect(destination: SupervisedTopic, notify: Notify, nearCluster?: string): Promise<DirectionConnection> {
    if (!(destination instanceof PulsarTopic)) throw new Error('a Pulsar cluster replicates only to Pulsar clusters');
    const { topic } = this;
    const [from, to] = [this.cluster, destination.cluster];
    const [limit, remoteNames] = await Promise.all([to.client.maxMessageBytes(), namesOf(to, from)]);
    const store = storeOf(this.name, from.name, to.name);
    const members = to.state.join(store, { from: from.name, to: to.name, nearCluster });
    const { subscription, pinSubscription, readSubscription } = subscriptionsOf(
      from.subscriptionPrefix,
      from.name,
      to.name,
    );
    const refusals = new Map<number, string>();
    const source = pulsarSource({
      client: from.client,
      cluster: from.name,
      topic,
      subscription,
      requests: topicRequests(from.admin, topic),
      layouts: this.layouts,
      members,
      discardRules: () => discardRules(from, this.name, subscription),
      onRefused: (segmentId, reason) => {
        if (reason === undefined) refusals.delete(segmentId);
        else refusals.set(segmentId, reason);
        members.noteRefusal?.(refusals.size > 0);
      },
    });
    const remote = pulsarRemote({
      client: to.client,
      cluster: to.name,
      sourceCluster: from.name,
      topic,
      layouts: destination.layouts,
      requests: topicRequests(to.admin, topic),
      pinSubscription,
      readSubscription,
      ...(limit.type === 'answered' ? { maxMessageBytes: limit.bytes } : {}),
      // Report each wait once, and not while a lost connection explains it. If it lasts, it becomes a problem.
      waitingAfterMs: WAITING_MS,
      onWaiting: ({ reason, waitedMs }) => {
        const isFirst = waitedMs < 2 * WAITING_MS;
        if (isFirst && to.state.isConnected) notify(reason);
      },
    });
    return {
      source,
      remote,
      cursors: to.state.cursors(store),
      schemas: schemaTranslator(
        { client: from.client, topic },
        { client: to.client, topic: () => destination.anySegment() },
      ),
      remoteNames,
      pauses: members,
      get failure() {
        const [refusal] = refusals;
        return refusal && `segment ${refusal[0]}: ${refusal[1]}`;
      },
      close: () => Promise.all([source.close(), remote.close()]),
      leave: () => members.leave(),
    };
  }

  async backlogs(to: string): Promise<ReadonlyMap<number, number>> {
    const { admin, name, subscriptionPrefix } = this.cluster;
    const { subscription } = subscriptionsOf(subscriptionPrefix, name, to);
    const result = await admin.subscriptions(this.topic);
    if (result.type !== 'ok') throw new Error(result.reason);
    const found = result.value.get(subscription);
    if (found === undefined || found.uncovered.length + found.unavailable.length > 0) {
      throw new Error(`the statistics of ${this.name} lack the subscription ${subscription} on a segment`);
    }
    return found.backlogs;
  }

  audit(destination: SupervisedTopic): Promise<AuditPorts> {
    if (!(destination instanceof PulsarTopic)) throw new Error('a Pulsar cluster replicates only to Pulsar clusters');
    const name = `${this.cluster.subscriptionPrefix}.audit`;
    return auditPorts(this.cluster, destination.cluster, { topic: this.name, name });
  }

  /** Returns the name of a Pulsar topic that stores an active segment. */
  private async anySegment(): Promise<string> {
    const topics = new SegmentTopics(this.topic, this.layouts);
    const [segment] = (await topics.load()).active;
    const topic = segment === undefined ? undefined : await topics.of(segment.segmentId);
    if (topic === undefined) throw new Error(`${this.name} has no segment on ${this.cluster.name}`);
    return topic;
  }

  layoutHost(isLeader: () => boolean): LayoutHost {
    const { topic, layouts } = this;
    const maxBuckets = this.caps.maxEntryBucketsPerSegment;
    return pulsarHost({ admin: this.cluster.admin, layouts, topic, maxBuckets, isLeader });
  }

  /** Deletes the segments that the brokers left behind when the topic was deleted, and replaces those that accept no messages. */
  async repairLayout(deleted: readonly Layout[], notify: Notify): Promise<void> {
    const { admin } = this.cluster;
    for (const layout of deleted) {
      const result = await deleteOldSegments(admin, this.name, layout);
      const remedy = 'delete a replicated topic with force=true to remove all its messages';
      if (result.type !== 'ok') notify(`old segments may still exist: ${result.reason}; ${remedy}`);
    }
    const replaced = await replaceTerminated(admin, this.name);
    if (replaced.type !== 'ok') notify(`cannot check whether all segments accept messages: ${replaced.reason}`);
    else if (replaced.value.length > 0)
      notify(`segment ${replaced.value.join(', ')} did not accept messages and was replaced`);
  }

  untilRepairNeeded(signal: AbortSignal): Promise<void> {
    return this.terminated.untilTerminated(this.name, signal);
  }

  async stopAutomaticMerges(): Promise<string | undefined> {
    const merges = await stopAutomaticMerges(this.cluster.admin, this.name);
    return merges.type === 'ok' ? undefined : merges.reason;
  }

  close(): Promise<void> {
    return this.layouts.close();
  }
}
