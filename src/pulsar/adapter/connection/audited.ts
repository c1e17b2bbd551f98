/** Reads and appends to the segments of a topic, for a comparison with another cluster. */

import { isRecord } from '../../../modules/errors.js';
import { isLegacy, type Layout, type Segment } from '../../../modules/layout/index.js';
import { orUndefined, systemClock, timeOfDay } from '../../../platform/index.js';
import type { AuditedTopic, AuditPorts, RepairPorts, Send } from '../../../supervisor/ports/index.js';
import { appliedRetention, isClassic, objectOf, type PulsarAdmin, plainName } from '../admin/index.js';
import type { PulsarClient } from '../protocol/index.js';
import { boundAt, deletedUpTo, lastPositionOf, readBack } from '../reading/index.js';
import { addEntry, renamedCopy } from '../remote/index.js';
import type { StateTopic } from '../state/index.js';
import { required, schemaTranslator, segmentTopic, storeOf, topicRequests } from '../topic/index.js';
import { namesOf } from './names.js';
import { readPaceOf, segmentStatistics } from './read-paces.js';
import { closedBefore, lastOldEntry, oldestLedgerMs } from './start-search.js';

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
  /** If true, a read fetches next to nothing beyond its range. */
  readonly isFrugal?: boolean;
  /** @internal If true, the present retention does not rule a deletion out, because it may have been raised. */
  readonly ignoresRetention?: boolean;
}

export interface AuditedCluster {
  readonly name: string;
  readonly client: PulsarClient;
  readonly admin: PulsarAdmin;
  readonly state: StateTopic;
}

type End = AuditedCluster & { brokerName(): Promise<string> };

/** Returns the ports for one comparison of a direction. */
export async function auditPorts(from: End, to: End, options: AuditOptions): Promise<AuditPorts> {
  const store = storeOf(options.topic, from.name, to.name);
  return {
    source: auditedTopic(from, options),
    destination: auditedTopic(to, options),
    cursors: to.state.cursors(store),
    store: to.state.audit(store),
    verifyStore: to.state.progress(store, 'verified'),
    toNames: await namesOf(to, from),
  };
}

export function repairPorts(from: AuditedCluster, to: AuditedCluster, options: AuditOptions): RepairPorts {
  const { topic: source, destination = source, name } = options;
  const { client } = to;
  const topic = plainName(destination);
  const anySegment = async () => segmentTopic(topic, (await layoutOf(to, destination)).active[0] as Segment);
  const withScheme = isClassic(source) ? source : `topic://${plainName(source)}`;
  // The copies get the producer names that the replicator or the move gives them.
  const isMove = options.destination !== undefined;
  let renames: Promise<boolean | undefined> | undefined;
  const named = async ({ segmentId }: Segment, send: Send): Promise<Send> => {
    if (isMove) return send;
    renames ??= orUndefined(async () => topicRequests(to.admin, withScheme).deduplicates?.(segmentId));
    return (await renames) === false ? send : { ...send, buffers: renamedCopy(send.buffers) };
  };
  return {
    schemas: schemaTranslator({ client: from.client, topic: withScheme }, { client, topic: anySegment }),
    append: async (segment, send) =>
      addEntry({ client, topic, segment, name, ...NO_REPORTS }, await named(segment, send)),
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

export function auditedTopic(cluster: AuditedCluster, options: AuditOptions): AuditedTopic {
  const { topic: given, name, isFrugal, ignoresRetention } = options;
  const topic = plainName(given);
  const { client } = cluster;
  let retentionMs: Promise<number> | undefined;
  const beforeOldest = (segment: Segment) =>
    deletedUpTo({ client, topic: segmentTopic(topic, segment), readerName: name });
  const placeOf = async (segment: Segment) => ({
    ...{ client, segmentId: segment.segmentId, topic: segmentTopic(topic, segment), readerName: name },
    ...{ clock: systemClock, ...NO_REPORTS, pace: await readPaceOf(cluster.admin, given, segment, name) },
  });
  return {
    cluster: cluster.name,
    layout: () => layoutOf(cluster, given),
    end: async (segment) => boundAt(await lastPositionOf(client, segmentTopic(topic, segment), name)),
    async deletedUpTo(segment) {
      // A broker does not report whether a segment had earlier ledgers than its oldest one. Only the retention policy rules that out.
      retentionMs ??= ignoresRetention ? Promise.resolve(0) : retentionOf(cluster, topic);
      // The partitions of a migrated topic have no real creation time.
      const isKept =
        (isClassic(given) || !isLegacy(segment)) &&
        Math.max(0, timeOfDay(systemClock) - segment.createdAtMs) < (await retentionMs);
      return isKept ? undefined : beforeOldest(segment);
    },
    async deletedPart(segment) {
      const upTo = await beforeOldest(segment);
      if (!isLegacy(segment)) return { upTo, beforeMs: undefined };
      const createdAtMs = isClassic(given) ? segment.createdAtMs : 0;
      return { upTo, beforeMs: await oldestLedgerMs(cluster.admin, segmentTopic(topic, segment), createdAtMs) };
    },
    async storedBytes() {
      const sizeIn = (statistics: unknown) => Number(objectOf(statistics).storageSize);
      const sizes = Array.from((await layoutOf(cluster, given)).segments.values(), (segment) =>
        segmentStatistics(cluster.admin, topic, segment, sizeIn),
      );
      return (await Promise.all(sizes)).reduce((sum, size) => sum + required(size, `the size of ${topic}`), 0);
    },
    async *read(segment, range, signal) {
      const lastWanted = isFrugal && range.through !== 'end' ? range.through : undefined;
      yield* readBack({ ...(await placeOf(segment)), lastWanted }, range, signal);
    },
    async placeBefore(segment, { sinceMs, isOld }, signal) {
      if (isLegacy(segment)) return closedBefore(cluster.admin, segmentTopic(topic, segment), sinceMs);
      return lastOldEntry(await placeOf(segment), isOld, signal);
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
