/** Checks the arguments of `replicateCluster`, and fills in the defaults. */
import { checkFunction, checkInteger, checkObject, refuseArgument, show } from '../../modules/errors.js';
import type { Caps } from '../../modules/merge-rule/internal.js';
import { checkHost, checkHostObject, type Limits, limitsOf } from '../send-queue/internal.js';
import type { Now, Peer, ReceiverOptions, ReplicateClusterOptions } from './options.js';
import { checkSpelling, hasField, isData, type KnownFields, REQUIRED } from './spelling.js';
import type { ClusterStore } from './store.js';

const DEFAULT_CAPS: Caps = { maxSegments: 64, maxEntryBucketsPerSegment: 16 };
const DEFAULT_BYTES_IN_FLIGHT = 64 * 2 ** 20;

/** A name is part of producer keys, which have at most 1,024 characters. Databases refuse or replace NUL and lone surrogates. */
const CLUSTER_NAME = /^[^\0\p{Surrogate}]{1,900}$/u;

const OPTION_FIELDS = {
  cluster: REQUIRED,
  now: REQUIRED,
  format: REQUIRED,
  wait: REQUIRED,
  onError: REQUIRED,
  signal: (value) => hasField(value, 'aborted'),
  createTopics: isData,
  receivesOnlyFrom: Array.isArray,
  caps: (value) => hasField(value, 'maxSegments'),
  budget: (value) => hasField(value, 'acquire'),
  maxRequestBytes: isData,
  maxBytesInFlight: isData,
  maxReplicaLagMs: isData,
} satisfies KnownFields<ReplicateClusterOptions<unknown, unknown>>;

const PEER_FIELDS = {
  send: REQUIRED,
  startAt: (value) => value === 'earliest' || value === 'latest',
  maxBytesPerSecond: isData,
  topics: (value) => typeof value === 'function',
} satisfies KnownFields<Peer<unknown>>;

const CAPS_FIELDS = { maxSegments: isData, maxEntryBucketsPerSegment: isData } satisfies KnownFields<Caps>;

export interface ClusterSettings extends Limits {
  readonly cluster: string;
  readonly now: Now;
  readonly createTopics: boolean;
  readonly caps: Caps;
}

export function checkStore<Data>(store: ClusterStore<Data>): void {
  checkHostObject('store', store, ['listTopics', 'topic', 'transaction', 'loadState', 'saveState']);
  checkOptionalMembers(store);
  if (store.share !== undefined && store.replaceState === undefined) {
    const rule = "a function if the store has share, because the nodes would otherwise undo each other's changes";
    refuseArgument('store.replaceState', store.replaceState, rule);
  }
}

export function settingsOf<Data, Message>(options: ReplicateClusterOptions<Data, Message>): ClusterSettings {
  checkHost(options);
  checkSpelling('options', options, OPTION_FIELDS);
  const { cluster, format, createTopics = true, caps = DEFAULT_CAPS } = options;
  checkClusterName('options.cluster', cluster, 'this cluster');
  checkFunction('options.now', options.now);
  const now = (): number => checkInteger('the result of options.now', options.now());
  now();
  checkHostObject('options.format', format, ['sizeOf']);
  if (format.decode !== undefined || format.encode !== undefined) {
    checkHostObject('options.format', format, ['decode', 'encode']);
  }
  if (typeof createTopics !== 'boolean') refuseArgument('options.createTopics', createTopics, 'true or false');
  checkObject('options.caps', caps);
  checkSpelling('options.caps', caps, CAPS_FIELDS);
  return {
    ...limitsOf(options, DEFAULT_BYTES_IN_FLIGHT),
    cluster,
    now,
    createTopics,
    caps: {
      maxSegments: checkInteger('caps.maxSegments', caps.maxSegments, 1),
      maxEntryBucketsPerSegment: checkInteger('caps.maxEntryBucketsPerSegment', caps.maxEntryBucketsPerSegment, 1),
    },
  };
}

export function checkPeer<Data>(name: string, peer: Peer<Data>, cluster: string): void {
  checkClusterName('the name of a peer', name, 'another cluster');
  if (name === cluster) refuseArgument('the name of a peer', name, 'the name of another cluster');
  const label = `peers[${show(name)}]`;
  checkHostObject(label, peer, ['send']);
  checkSpelling(label, peer, PEER_FIELDS);
  const { startAt = 'earliest', maxBytesPerSecond } = peer;
  if (startAt !== 'earliest' && startAt !== 'latest') {
    refuseArgument(`${label}.startAt`, startAt, '"earliest" or "latest"');
  }
  if (maxBytesPerSecond !== undefined) checkInteger(`${label}.maxBytesPerSecond`, maxBytesPerSecond, 1);
  if (peer.topics !== undefined && typeof peer.topics !== 'function') {
    refuseArgument(
      `${label}.topics`,
      peer.topics,
      'a function that takes the name of a topic, and returns true or false',
    );
  }
}

export function checkReceiver<Data>(store: ClusterStore<Data>, options: ReceiverOptions): void {
  checkObject('store', store);
  for (const name of ['topic', 'transaction', 'loadState'] as const) checkFunction(`store.${name}`, store[name]);
  checkOptionalMembers(store);
  checkObject('options', options);
  checkClusterName('options.cluster', options.cluster, 'this cluster');
  checkFunction('options.now', options.now);
}

function checkOptionalMembers<Data>(store: ClusterStore<Data>): void {
  for (const name of ['changes', 'watch', 'share', 'replaceState'] as const) {
    if (store[name] !== undefined) checkFunction(`store.${name}`, store[name]);
  }
  if (typeof (store.keepsTags ?? false) !== 'boolean')
    refuseArgument('store.keepsTags', store.keepsTags, 'true or false');
  if (store.topicsAtOnce !== undefined) checkInteger('store.topicsAtOnce', store.topicsAtOnce, 1);
}

export function checkClusterName(label: string, name: string, owner: string): void {
  if (typeof name === 'string' && CLUSTER_NAME.test(name)) return;
  refuseArgument(label, name, `the name of ${owner}: a text of 1..900 characters, without NUL or a lone surrogate`);
}
