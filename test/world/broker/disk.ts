/** All that outlasts a broker's process. It is plain data, so that a backup is a copy of it. */
import type { Content } from './entries.js';
import type { Position } from './position.js';

export interface Entry extends Content {
  readonly position: Position;
}

export interface Ledger {
  readonly id: number;
  readonly entries: Entry[];
  /** Undefined while the ledger takes writes. */
  readonly begunAtMs?: number;
  closedAtMs?: number;
}

export interface Cursor {
  readonly createdAtMs?: number | undefined;
  /** All entries up to this position are acknowledged. */
  markDelete: Position;
  /** The later entries with acknowledged messages. Each has one bit for each message that is still unacknowledged. */
  readonly later: Map<Position, bigint>;
}

/** A classic topic, or the topic that stores a segment. */
export interface StoredTopic {
  readonly createdAtMs: number;
  ledgers: Ledger[];
  readonly cursors: Map<string, Cursor>;
  /** When each subscription last had a consumer. */
  readonly activeAtMs: Map<string, number>;
  /** The subscriptions whose positions Pulsar carries to other clusters. */
  replicated?: Set<string>;
  subscriptionProperties?: Map<string, object>;
  terminatedAt?: Position;
  /** For the judges: the subscriptions that their last consumer has moved back with a seek. */
  sought?: Set<string>;
  /** The number of the last producer with exclusive access. */
  epoch?: number;
  /** For the judges: how many chunks of each incomplete message a consumer has got in their order. */
  chunks?: Map<string, number>;
  /** The last entry of each key, up to a position. */
  compacted?: { readonly horizon: Position; readonly entries: readonly Entry[] };
}

/** The members have the names of Pulsar's own record. */
export interface Segment {
  readonly segmentId: number;
  readonly hashRange: { readonly start: number; readonly end: number };
  readonly entryBucketSplits: readonly number[];
  readonly createdAtEpoch: number;
  readonly createdAtMs: number;
  /** The partition that stores a segment of a migrated topic. */
  readonly legacyTopicName?: string;
  state: 'ACTIVE' | 'SEALED';
  parentIds: readonly number[];
  childIds: readonly number[];
  sealedAtEpoch: number;
  sealedAtMs: number;
}

export interface Scalable {
  epoch: number;
  nextSegmentId: number;
  readonly segments: Map<number, Segment>;
  readonly properties: object;
  /** The subscriptions that are registered on the topic, with their types. New segments get them. */
  readonly subscriptions: Map<string, string>;
  /** For the judges: the names of all subscriptions that were ever registered. */
  everSubscribed: ReadonlySet<string>;
  autoScalePolicy?: object | undefined;
}

/** The limits are bytes and seconds. -1 is none. */
export interface Quota {
  readonly limitSize: number;
  readonly limitTime: number;
  readonly policy: string;
}

export interface DispatchRate {
  readonly dispatchThrottlingRateInMsg?: number;
  readonly dispatchThrottlingRateInByte?: number;
  readonly ratePeriodInSecond?: number;
}

/** The policies of a namespace or a topic, by their names in the paths of the admin REST API. Any other one is only stored. */
export interface Policies {
  messageTTL?: number;
  subscriptionExpirationTime?: number;
  compactionThreshold?: number;
  deduplication?: boolean;
  retention?: { readonly retentionTimeInMinutes: number; readonly retentionSizeInMB: number };
  /** The quota of the type `destination_storage`, of which only `limitSize` counts. */
  backlogQuota?: Quota | undefined;
  /** The quota of the type `message_age`, of which only `limitTime` counts. */
  ageQuota?: Quota | undefined;
  /** All subscriptions and readers of a partition share it. */
  dispatchRate?: DispatchRate | undefined;
  /** Of each partition. Only the rate in messages counts. */
  publishRate?: { readonly publishThrottlingRateInMsg?: number } | undefined;
  schemaValidationEnforced?: boolean;
  maxProducersPerTopic?: number;
  maxMessageSize?: number;
  delayedDelivery?: { readonly maxDeliveryDelayInMillis?: number };
  encryptionRequired?: boolean;
  replication?: readonly string[];
  [name: string]: unknown;
}

/** A deletion is stored as a version with the type 0. */
export interface Schema {
  readonly type: number;
  readonly definition: string;
}

/** An entry of an application's topic, in the order in which the cluster stored it. */
export interface Written {
  readonly topic: string;
  /** For a classic topic, the partition. */
  readonly segmentId: number;
  readonly entry: Entry;
  readonly atMs: number;
}

export interface Disk {
  nextLedgerId: number;
  readonly namespaces: Map<string, Policies>;
  /** The policies that classic topics have themselves, by `tenant/namespace/name`. Global ones are under `globalKey`. */
  readonly topicPolicies: Map<string, Policies>;
  /** The admin roles of each tenant that was created. A tenant that has a namespace exists too. */
  readonly tenants: Map<string, readonly string[]>;
  /** By `tenant/namespace`, or by `tenant/namespace/name` for a classic topic. */
  readonly properties: Map<string, Readonly<Record<string, string>>>;
  /** The actions of each role, with the same keys. */
  readonly rights: Map<string, Readonly<Record<string, readonly string[]>>>;
  /** The versions of each schema from 0 on, by `tenant/namespace/name`. */
  readonly schemas: Map<string, Schema[]>;
  /** By full name, with `persistent://` or `segment://`. */
  readonly topics: Map<string, StoredTopic>;
  /** By `tenant/namespace/name`. */
  readonly scalables: Map<string, Scalable>;
  /** The number of partitions of each partitioned topic, by `tenant/namespace/name`. */
  readonly partitions: Map<string, number>;
  /** For the judges: what a consumer that misses nothing has got from the topics that exist now. A broker has no such list. */
  history: Written[];
}

export const globalKey = (topic: string): string => `${topic} (global)`;

export function emptyDisk(): Disk {
  const namespaces = new Map([['public/default', {}]]);
  return {
    ...{ nextLedgerId: 1, namespaces, topics: new Map(), scalables: new Map(), partitions: new Map(), history: [] },
    ...{ topicPolicies: new Map(), tenants: new Map(), properties: new Map(), rights: new Map(), schemas: new Map() },
  };
}

export function segmentName(topic: string, { hashRange, segmentId, legacyTopicName }: Segment): string {
  if (legacyTopicName !== undefined) return legacyTopicName;
  const hex = (hash: number) => hash.toString(16).padStart(4, '0');
  return `segment://${topic}/${hex(hashRange.start)}-${hex(hashRange.end)}-${segmentId}`;
}

/** The full names of the topics that store a classic topic; none if it does not exist. */
export function partitionNames({ partitions, topics }: Disk, topic: string): string[] {
  const [name, count] = [`persistent://${topic}`, partitions.get(topic)];
  if (count === undefined) return topics.has(name) ? [name] : [];
  return Array.from({ length: count }, (_, i) => `${name}-partition-${i}`);
}

/** Takes a full name apart. `topic` is `tenant/namespace/name`, and `segmentId` the number of the segment or partition. */
export function partsOf(name: string): { namespace: string; topic: string; segmentId: number } {
  const [tenant, namespace, local = '', segment] = name.replace(/^\w+:\/\//, '').split('/');
  const [base, partition = 0] = local.split('-partition-');
  const segmentId = Number(segment?.split('-')[2] ?? partition);
  return { namespace: `${tenant}/${namespace}`, topic: `${tenant}/${namespace}/${base}`, segmentId };
}

export function activeOf({ segments }: Scalable): Segment[] {
  const active = [...segments.values()].filter(({ state }) => state === 'ACTIVE');
  return active.sort((a, b) => a.hashRange.start - b.hashRange.start);
}
