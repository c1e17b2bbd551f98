/** Asks the brokers for the facts of an inventory. Changes nothing, and rejects if a cluster does not answer. */

import { isAfter, parseEntry } from '../../../../modules/entry/index.js';
import { isApplicationSubscription } from '../../../../supervisor/core/inventory/index.js';
import { namespaceOf } from '../../../../supervisor/core/selection/index.js';
import type { Policy } from '../../admin/index.js';
import {
  type AdminResult,
  COMPACTION,
  durableOnly,
  isClassic,
  objectOf,
  offersScalablePolicies,
  type PulsarAdmin,
  persistentPath,
  plainName,
  scalablePolicies,
  topicPolicies,
  type Values,
  valuesOf,
} from '../../admin/index.js';
import { type AuditedCluster, auditedTopic } from '../../connection/index.js';
import { CLIENT_VERSION } from '../../protocol/index.js';
import { boundAt } from '../../reading/index.js';
import { required, schemaHistory, segmentTopic } from '../../topic/index.js';
import type { Attributes, Clients, SubscriptionFacts } from './facts.js';
import { sharedAnswer } from './shared-answers.js';

export interface End {
  readonly cluster: AuditedCluster;
  /** The name with `topic://` or `persistent://`. */
  readonly topic: string;
  /** Undefined for a scalable topic. */
  readonly partitions: number | undefined;
  /** True if the topic has yet to be created. */
  readonly isMissing?: boolean;
}

export async function readAttributes(end: End, wanted: readonly Policy[]): Promise<Attributes> {
  const { cluster, topic, partitions, isMissing } = end;
  const { admin } = cluster;
  const name = plainName(topic);
  const isScalable = partitions === undefined;
  const [broker, tenant, read, offers] = await Promise.all([
    admin.brokerConfiguration().then((result) => known(result, `the settings of ${cluster.name}`)),
    readTenant(admin, name),
    admin.namespacePolicies(namespaceOf(name)),
    isScalable ? offersScalablePolicies(admin, namespaceOf(name)) : undefined,
  ]);
  const namespace = known(read, `the namespace of ${name}`);
  const around = {
    ...{ name, partitions, tenant },
    broker: typeof broker === 'string' ? undefined : sharedAnswer(admin, broker),
    namespace: typeof namespace === 'string' ? namespace : sharedAnswer(admin, namespace),
    lacksTopicPolicies: offers
      ? !required(offers, `the policies of ${name}`)
      : typeof broker === 'string' && (await lacksTopicPolicies(admin, topic)),
    ...(read.type === 'unauthorized' && { refusal: read.reason }),
  };
  if (isMissing) return { ...around, isMissing, policies: new Map(), properties: {}, schemas: [] };
  const [policies, metadata, schemas] = await Promise.all([
    around.lacksTopicPolicies ? undefined : (isScalable ? scalablePolicies : topicPolicies)(admin, topic, wanted),
    readMetadata(admin, topic),
    schemaHistory({ client: cluster.client, topic }),
  ]);
  return {
    ...around,
    policies: policies?.type === 'unauthorized' ? 'unreadable' : policies ? required(policies, name) : new Map(),
    ...metadata,
    schemas,
  };
}

async function lacksTopicPolicies(admin: PulsarAdmin, topic: string): Promise<boolean> {
  const read = await admin.read(`${persistentPath(topic)}/retention`, () => undefined, undefined, 'layout');
  return read.type === 'refused' && read.reason.startsWith('Topic level policies is disabled');
}

export async function readMetadata(
  admin: PulsarAdmin,
  topic: string,
): Promise<Pick<Attributes, 'properties' | 'autoScalePolicy'>> {
  const read: AdminResult<Values> = await (isClassic(topic)
    ? admin.read(`${persistentPath(topic)}/properties`, (properties) => ({ properties }))
    : admin.readTopic(topic, '', objectOf));
  const { properties, autoScalePolicy } = valuesOf(known(read, `the properties of ${topic}`));
  return { properties: valuesOf(properties), autoScalePolicy };
}

export async function readTenant(admin: PulsarAdmin, topic: string): Promise<Attributes['tenant']> {
  return known(await admin.read(tenantPath(topic), objectOf, undefined, 'layout'), `the tenant of ${topic}`);
}

export function tenantPath(topic: string): string {
  return `tenants/${encodeURIComponent(topic.slice(0, topic.indexOf('/')))}`;
}

function known<T>(result: AdminResult<T>, what: string): T | 'missing' | 'unreadable' {
  return result.type === 'notFound'
    ? 'missing'
    : result.type === 'unauthorized'
      ? 'unreadable'
      : required(result, what);
}

const listed = (value: unknown): readonly Values[] => (Array.isArray(value) ? value.map(valuesOf) : []);

export async function readClients({ cluster, topic, partitions, isMissing }: End, prefix: string): Promise<Clients> {
  const { admin } = cluster;
  if (isMissing) return clientsIn(new Map(), prefix);
  if (partitions !== undefined) {
    const read = await admin.classic.statistics(topic);
    return clientsIn(
      read.type === 'notFound' ? new Map() : required(read, `the statistics of ${topic}`).partitions,
      prefix,
    );
  }
  const all = required(await admin.subscriptions(topic), `the subscriptions of ${topic}`);
  const foreign = new Map([...all].filter(([name]) => isApplicationSubscription(name, prefix)));
  const durable = await durableOnly(foreign, async (segmentId) =>
    required(await admin.readTopic(topic, `/segments/${segmentId}/stats`, objectOf), topic),
  );
  const subscriptions = Array.from(foreign, ([name, { type }]) => ({
    ...{ name, type, isDurable: durable.has(name), properties: {}, ranges: new Map() },
  }));
  return { ...clientsIn(new Map(), prefix), subscriptions, isCompacted: all.has(COMPACTION) };
}

/** Reads the statistics of the partitions of a classic topic. */
export function clientsIn(partitions: ReadonlyMap<number, Values>, prefix: string): Clients {
  const subscriptions = new Map<string, SubscriptionFacts & { readonly ranges: Map<number, number> }>();
  for (const [partition, statistics] of [...partitions].sort(([a], [b]) => a - b)) {
    for (const [name, value] of Object.entries(valuesOf(statistics.subscriptions))) {
      const { isDurable, isReplicated, type, subscriptionProperties, nonContiguousDeletedMessagesRanges, consumers } =
        valuesOf(value);
      const isOwnReader = isDurable === false && listed(consumers).every((one) => one.clientVersion === CLIENT_VERSION);
      if (isOwnReader || !isApplicationSubscription(name, prefix)) continue;
      const before = subscriptions.get(name);
      subscriptions.set(name, {
        ...{ name, isDurable: isDurable !== false, type: String(type ?? 'None') },
        isReplicated: [isReplicated, valuesOf(value).replicated, before?.isReplicated].includes(true),
        properties: { ...valuesOf(subscriptionProperties), ...before?.properties },
        ranges: (before?.ranges ?? new Map<number, number>()).set(
          partition,
          Number(nonContiguousDeletedMessagesRanges ?? 0),
        ),
      });
    }
  }
  const all = [...partitions.values()];
  const producers = all.flatMap(({ publishers }) => listed(publishers));
  const modes = producers.map(({ accessMode }) => String(accessMode ?? 'Shared'));
  return {
    subscriptions: [...subscriptions.values()].sort((a, b) => a.name.localeCompare(b.name)),
    accessModes: [...new Set(modes)],
    hasExclusiveProducer: producers.some(
      ({ accessMode, producerName }) =>
        String(accessMode).includes('Exclusive') && !String(producerName).startsWith(`${prefix}.`),
    ),
    replication: all.map(({ replication }) => valuesOf(replication)),
    replicators: [...new Set(all.flatMap(({ replication }) => Object.keys(valuesOf(replication))))],
    openTransactions: Math.max(0, ...all.map(({ ongoingTxnCount }) => Number(ongoingTxnCount ?? 0))),
    isCompacted: all.some((one) => COMPACTION in valuesOf(one.subscriptions)),
    deduplicating: [...partitions].flatMap(([index, one]) => (one.deduplicationStatus === 'Enabled' ? index : [])),
  };
}

const READ_MS = 60_000;

/** Returns the table with which the brokers deduplicate: their last snapshot of it, and the entries after that. */
export async function readSequenceIds(
  { cluster, topic }: End,
  { deduplicating }: Clients,
  prefix: string,
): Promise<ReadonlyMap<string, bigint>> {
  const ids = new Map<string, bigint>();
  if (deduplicating.length === 0) return ids;
  const note = (name: string, id: bigint) => {
    const isApplication = !name.startsWith(`${prefix}.`) && !name.startsWith('pulsar.repl.');
    if (isApplication && id > (ids.get(name) ?? -1n)) ids.set(name, id);
  };
  const audited = auditedTopic(cluster, { topic, name: `${prefix}.check` });
  for (const segment of (await audited.layout()).active.filter(({ segmentId }) => deduplicating.includes(segmentId))) {
    const path = `${persistentPath(segmentTopic(plainName(topic), segment))}/internalStats`;
    const { cursors } = required(await cluster.admin.read(path, objectOf), path);
    const { properties, markDeletePosition } = valuesOf(valuesOf(cursors)['pulsar.dedup']);
    for (const [name, id] of Object.entries(valuesOf(properties))) note(name, BigInt(Number(id)));
    const [, ledger = '0', entry = '-1'] = /^(\d+):(-?\d+)$/.exec(String(markDeletePosition)) ?? [];
    const after = boundAt({ ledgerId: BigInt(ledger), entryId: BigInt(entry) });
    const through = await audited.end(segment);
    if (through === undefined || !isAfter(through, after)) continue;
    for await (const page of audited.read(segment, { after, through }, AbortSignal.timeout(READ_MS))) {
      for (const { bytes } of page) {
        const { producerName, sequenceId, highestSequenceId = 0n, markerType } = parseEntry(bytes).metadata;
        if (markerType === undefined) for (const id of [sequenceId, highestSequenceId]) note(producerName, id);
      }
    }
  }
  return ids;
}
