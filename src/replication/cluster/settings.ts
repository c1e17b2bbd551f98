/** Checks the arguments of `replicateCluster`, and fills in the defaults. */
import { checkFunction, checkInteger, checkObject, refuseArgument, show } from '../../modules/errors.js';
import type { Caps } from '../../modules/merge-rule/internal.js';
import { checkHost, checkHostObject, type Limits, limitsOf } from '../send-queue/internal.js';
import type { Now, Peer, ReceiverOptions, ReplicateClusterOptions } from './options.js';
import type { ClusterStore } from './store.js';

const DEFAULT_CAPS: Caps = { maxSegments: 64, maxEntryBucketsPerSegment: 16 };
const DEFAULT_BYTES_IN_FLIGHT = 64 * 2 ** 20;

export interface ClusterSettings extends Limits {
  readonly cluster: string;
  readonly now: Now;
  readonly createTopics: boolean;
  readonly caps: Caps;
}

export function checkStore<Data>(store: ClusterStore<Data>): void {
  checkHostObject('store', store, ['listTopics', 'topic', 'transaction', 'loadState', 'saveState']);
}

export function settingsOf<Data, Message>(options: ReplicateClusterOptions<Data, Message>): ClusterSettings {
  checkHost(options);
  const { cluster, format, createTopics = true, caps = DEFAULT_CAPS } = options;
  if (typeof cluster !== 'string' || cluster === '') {
    refuseArgument('options.cluster', cluster, 'the name of this cluster');
  }
  checkFunction('options.now', options.now);
  const now = (): number => checkInteger('the result of options.now', options.now());
  now();
  checkHostObject('options.format', format, ['sizeOf']);
  if (format.decode !== undefined || format.encode !== undefined) {
    checkHostObject('options.format', format, ['decode', 'encode']);
  }
  if (typeof createTopics !== 'boolean') refuseArgument('options.createTopics', createTopics, 'true or false');
  checkObject('options.caps', caps);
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
  if (typeof name !== 'string' || name === '' || name === cluster) {
    refuseArgument('the name of a peer', name, 'the name of another cluster');
  }
  const label = `peers[${show(name)}]`;
  checkHostObject(label, peer, ['send']);
  const { startAt = 'earliest', maxBytesPerSecond } = peer;
  if (startAt !== 'earliest' && startAt !== 'latest') {
    refuseArgument(`${label}.startAt`, startAt, '"earliest" or "latest"');
  }
  if (maxBytesPerSecond !== undefined) checkInteger(`${label}.maxBytesPerSecond`, maxBytesPerSecond, 1);
}

export function checkReceiver<Data>(store: ClusterStore<Data>, options: ReceiverOptions): void {
  checkObject('store', store);
  for (const name of ['topic', 'transaction', 'loadState'] as const) checkFunction(`store.${name}`, store[name]);
  checkObject('options', options);
  if (typeof options.cluster !== 'string' || options.cluster === '') {
    refuseArgument('options.cluster', options.cluster, 'the name of this cluster');
  }
  checkFunction('options.now', options.now);
}
