/** Reads and appends to the segments of a topic, for a comparison with another cluster. */

import type { SourcePosition } from '../../../core/entry/index.js';
import { isRecord } from '../../../core/errors.js';
import { isLegacy, type Layout, type Segment } from '../../../core/layout/index.js';
import { systemClock } from '../../../platform/index.js';
import type { AuditedTopic, AuditPorts, RepairPorts } from '../../../ports/index.js';
import { isClassic } from '../admin/index.js';
import { plainName } from '../admin/paths.js';
import { appliedRetention } from '../admin/topic-policies.js';
import { storeOf } from '../direction-names.js';
import { reasonOf } from '../protocol/index.js';
import { newReaderName } from '../reader-name.js';
import { addEntry } from '../remote/index.js';
import { readBack } from '../remote/read-back.js';
import { segmentTopic } from '../remote/segment-topics.js';
import { schemaTranslator } from '../schema.js';
import { lastPositionOf } from '../source/index.js';
import { boundAt, FIRST } from '../source/positions.js';
import type { PulsarConnection } from './connection.js';
import { namesOf } from './names.js';

/** Safety margin below the broker's maximum message size. Brokers may never store an entry that is just below the maximum. */
const RESERVE_BYTES = 1_024;
/** The comparison reports a stalled read itself. */
const NO_REPORTS = { onWaiting: () => undefined, waitingAfterMs: 60_000 };

export interface AuditOptions {
  /** The name of the topic, `tenant/namespace/name`. A classic topic has `persistent://` before it. */
  readonly topic: string;
  /** The name of the destination, if it is another one. */
  readonly destination?: string;
  /** Name prefix of the readers and producers. */
  readonly name: string;
}

export type AuditedCluster = Pick<PulsarConnection, 'name' | 'client' | 'admin' | 'state'>;
type End = AuditedCluster & Pick<PulsarConnection, 'brokerName'>;

/** Returns the ports for one comparison of a direction. */
export async function auditPorts(from: End, to: End, options: AuditOptions): Promise<AuditPorts> {
  const store = storeOf(options.topic, from.name, to.name);
  return {
    source: auditedTopic(from, options),
    destination: auditedTopic(to, options),
    cursors: to.state.cursors(store),
    store: to.state.audit(store),
    toNames: await namesOf(to, from),
  };
}

export function repairPorts(from: AuditedCluster, to: AuditedCluster, options: AuditOptions): RepairPorts {
  const { topic: source, destination = source, name } = options;
  const { client } = to;
  const topic = plainName(destination);
  const anySegment = async () => segmentTopic(topic, (await layoutOf(to, destination)).active[0] as Segment);
  const withScheme = isClassic(source) ? source : `topic://${plainName(source)}`;
  return {
    schemas: schemaTranslator({ client: from.client, topic: withScheme }, { client, topic: anySegment }),
    append: (segment, send) => addEntry({ client, topic, segment, name, ...NO_REPORTS }, send),
    async maxEntryBytes() {
      const limit = await client.maxMessageBytes();
      if (limit.type !== 'answered') throw new Error(`${to.name} does not answer`);
      return limit.bytes - RESERVE_BYTES;
    },
  };
}

async function layoutOf({ admin }: AuditedCluster, topic: string): Promise<Layout> {
  const layout = await admin.layout(topic);
  if (layout.type !== 'ok') throw new Error(layout.reason);
  return layout.value;
}

export function auditedTopic(cluster: AuditedCluster, { topic: given, name }: AuditOptions): AuditedTopic {
  const topic = plainName(given);
  const { client } = cluster;
  let retentionMs: Promise<number> | undefined;
  return {
    cluster: cluster.name,
    layout: () => layoutOf(cluster, given),
    end: async (segment) => boundAt(await lastPositionOf(client, segmentTopic(topic, segment), name)),
    async deletedUpTo(segment) {
      // A broker does not report whether a segment had earlier ledgers than its oldest one. Only the retention policy rules that out.
      retentionMs ??= retentionOf(cluster, topic);
      // The partitions of a migrated topic have no real creation time.
      const isKept =
        (isClassic(given) || !isLegacy(segment)) && Math.max(0, Date.now() - segment.createdAtMs) < (await retentionMs);
      return isKept ? undefined : beforeOldest(cluster, segmentTopic(topic, segment), name);
    },
    read(segment, range, signal) {
      const place = { client, segmentId: segment.segmentId, topic: segmentTopic(topic, segment), readerName: name };
      return readBack({ ...place, clock: systemClock, ...NO_REPORTS }, range, signal);
    },
  };
}

/** How long a topic keeps every entry, in milliseconds. 0 if it limits their size, or if its policy cannot be read. */
async function retentionOf({ admin }: AuditedCluster, topic: string): Promise<number> {
  const policy = await appliedRetention(admin, topic);
  if (!isRecord(policy)) return 0;
  const { retentionSizeInMB: megabytes, retentionTimeInMinutes: minutes } = policy;
  if (megabytes !== -1 || typeof minutes !== 'number') return 0;
  return minutes < 0 ? Number.POSITIVE_INFINITY : minutes * 60_000;
}

/** Returns the position before the oldest entry that a Pulsar topic keeps. A new reader at its beginning stands there. */
export async function beforeOldest(
  { client }: AuditedCluster,
  topic: string,
  name: string,
): Promise<SourcePosition | undefined> {
  const result = await client.subscribe(
    { topic, subscription: newReaderName(name), durable: false, from: FIRST },
    { onEntry: () => undefined, onClosed: () => undefined },
  );
  if (result.type !== 'subscribed') throw new Error(reasonOf(result));
  const answer = await result.consumer.lastMessageId();
  await result.consumer.close();
  if (answer.type !== 'answered') throw new Error(reasonOf(answer));
  if (answer.markDelete === undefined) throw new Error('the broker does not report its oldest position');
  return boundAt(answer.markDelete);
}
