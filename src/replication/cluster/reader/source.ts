/** Checks the arguments that all readers have. */
import { checkObject, refuseArgument } from '../../../modules/errors.js';
import { checkHostObject } from '../../send-queue/internal.js';
import type { ClusterFormat } from '../options.js';
import { checkClusterName } from '../settings.js';
import type { ClusterStore } from '../store.js';
import { checkOwner } from '../store-owner.js';
import type { Source } from './start.js';

/** The options that `readTopic` and `tokenAt` share. */
export interface ReaderOptions<Data, Message> {
  /** The name under which this store runs `replicateCluster`. */
  readonly cluster: string;
  /** As for `replicateCluster`. */
  readonly format: ClusterFormat<Data, Message>;
}

export function sourceOf<Data>(
  store: ClusterStore<Data>,
  name: string,
  options: ReaderOptions<Data, unknown>,
): Source<Data> {
  checkHostObject('store', store, ['topic', 'loadState']);
  if (store.keepsTags !== true)
    refuseArgument('store.keepsTags', store.keepsTags, 'true, because a token needs the tag of each copy');
  if (typeof name !== 'string') refuseArgument('the topic', name, 'its name');
  checkObject('options', options);
  checkClusterName('options.cluster', options.cluster, 'this cluster');
  checkHostObject('options.format', options.format, ['sizeOf']);
  const { cluster } = options;
  const checkCluster = async () => checkOwner(await store.loadState(), cluster);
  return { name, cluster, reads: store.topic(name), checkCluster };
}
