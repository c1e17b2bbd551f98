import type { SupervisedCluster } from '../../ports/index.js';
import { HttpLink } from './http-link.js';
import { createHttpPeerChannel, type HttpPeer } from './peer-channel.js';
import { type HttpRemoteTopicOptions, remoteTopicOn } from './remote-topic.js';
import { SharedCalls } from './shared-calls.js';

/** The options of `createHttpCluster`. */
export interface HttpClusterOptions extends HttpPeer, Omit<HttpRemoteTopicOptions, 'cluster' | 'topic' | 'peer'> {
  /** The name of the other cluster. */
  readonly name: string;
}

/**
 * Another cluster, for `createSupervisor`. It must serve `createHttpExchangeHandler` with the option `copies`. Throws
 * `invalidArgument` for an invalid URL or token.
 *
 * @example
 * ```ts
 * const west = createHttpCluster({ name: 'west', url: 'https://west.example/isthmus', token });
 * const supervisor = createSupervisor({ clusters: [east, west] }, { topics: { orders: {} } });
 * ```
 */
export function createHttpCluster(given: HttpClusterOptions): SupervisedCluster {
  const options = { ...given, allowedHosts: [...(given.allowedHosts ?? [])] };
  const { name } = options;
  const shared = new SharedCalls(new HttpLink({ ...options, cluster: name, peer: options }));
  return {
    name,
    isRemote: true,
    openTopic: (topic) => ({
      remote: () => remoteTopicOn(shared, { ...options, cluster: name, topic }),
    }),
    channel: (from) => createHttpPeerChannel({ ...options, cluster: from, peers: { [name]: options } }),
  };
}
