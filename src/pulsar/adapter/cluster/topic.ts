/** A scalable topic on one Pulsar cluster, as the supervisor uses it. */

import type { Layout } from '../../../modules/layout/index.js';
import type { Caps } from '../../../modules/merge-rule/internal.js';
import type {
  AuditPorts,
  DirectionConnection,
  Finding,
  LayoutHost,
  Notify,
  SupervisedTopic,
} from '../../../supervisor/ports/index.js';
import { deleteOldSegments, replaceTerminated } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import {
  auditPorts,
  backlogsOf,
  connectTopics,
  namesOf,
  needsStartAt,
  type OpenTopic,
  startAtFinding,
} from '../connection/index.js';
import { PulsarLayouts, PulsarScaling, pulsarHost, stopAutomaticMerges } from '../layout/index.js';
import { directionNames, SegmentTopics, storeOf, subscriptionsOf } from '../topic/index.js';

export class PulsarTopic implements SupervisedTopic {
  readonly scaling: PulsarScaling;
  /** The name of the topic with `topic://`. */
  private readonly topic: string;
  private readonly layouts: PulsarLayouts;

  constructor(
    private readonly cluster: PulsarConnection,
    /** The name of the topic, `tenant/namespace/name`. */
    private readonly name: string,
    private readonly caps: Caps,
    onRecreated: (deleted: Layout) => void,
  ) {
    this.topic = `topic://${name}`;
    this.scaling = new PulsarScaling(cluster.admin, cluster.state, name);
    this.layouts = new PulsarLayouts({ client: cluster.client, topic: this.topic, onRecreated });
  }

  get layout(): Layout | undefined {
    return this.layouts.latest;
  }

  get failure(): string | undefined {
    return this.layouts.trouble;
  }

  async connect(destination: SupervisedTopic, notify: Notify, nearCluster?: string): Promise<DirectionConnection> {
    if (!(destination instanceof PulsarTopic)) throw new Error('a Pulsar cluster replicates only to Pulsar clusters');
    const [from, to] = [this.cluster, destination.cluster];
    const names = directionNames(from.subscriptionPrefix, { topic: this.name, from: from.name, to: to.name });
    const remoteNames = await namesOf(to, from);
    return Object.assign(await connectTopics(this.opened, destination.opened, names, notify, nearCluster), {
      remoteNames,
    });
  }

  async checkStart(to: string): Promise<readonly Finding[]> {
    const place = { topic: this.name, from: this.cluster.name, to };
    // A direction that has begun need not wait for the layout.
    if (this.cluster.state.notes(storeOf(place.topic, place.from, to)).hasAny) return [];
    const layout = await new SegmentTopics(this.topic, this.layouts).load();
    return (await needsStartAt(this.cluster, place, layout)) ? [startAtFinding(place)] : [];
  }

  backlogs(to: string): Promise<ReadonlyMap<number, number>> {
    const { name, subscriptionPrefix } = this.cluster;
    return backlogsOf(this.opened, subscriptionsOf(subscriptionPrefix, name, to).subscription);
  }

  private get opened(): OpenTopic {
    return { cluster: this.cluster, topic: this.topic, layouts: this.layouts };
  }

  audit(destination: SupervisedTopic): Promise<AuditPorts> {
    if (!(destination instanceof PulsarTopic)) throw new Error('a Pulsar cluster replicates only to Pulsar clusters');
    const name = `${this.cluster.subscriptionPrefix}.audit`;
    return auditPorts(this.cluster, destination.cluster, { topic: this.name, name });
  }

  layoutHost(isLeader: () => boolean): LayoutHost {
    const { topic, layouts } = this;
    const maxBuckets = this.caps.maxEntryBucketsPerSegment;
    return pulsarHost({ admin: this.cluster.admin, layouts, topic, maxBuckets, isLeader });
  }

  /** Deletes the segments that the brokers left behind when the topic was deleted, and replaces those that accept no messages. */
  async repairLayout([...deleted]: readonly Layout[], notify: Notify): Promise<void> {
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
    return this.cluster.terminated.untilTerminated(this.name, signal);
  }

  async stopAutomaticMerges(): Promise<string | undefined> {
    const merges = await stopAutomaticMerges(this.cluster.admin, this.name);
    return merges.type === 'ok' ? undefined : merges.reason;
  }

  close(): Promise<void> {
    return this.layouts.close();
  }
}
