import type { SupervisedCluster } from '../../ports/index.js';
import { checkedPeer, createHttpPeerChannel, type HttpPeer } from './peer-channel.js';
import { createHttpRemoteTopic, type HttpRemoteTopicOptions } from './remote-topic.js';

export interface HttpClusterOptions extends HttpPeer, Omit<HttpRemoteTopicOptions, 'cluster' | 'topic' | 'peer'> {
  /** The name of the other cluster. */
  readonly name: string;
}

/**
 * Another cluster, for `createSupervisor`. It must serve `createHttpExchangeHandler` with the option `copies`. Throws
 * `invalidArgument` for an invalid URL or token.
 */
export function createHttpCluster(options: HttpClusterOptions): SupervisedCluster {
  const { name } = options;
  checkedPeer(name, options);
  return {
    name,
    openTopic: (topic) => ({
      remote: () => createHttpRemoteTopic({ ...options, cluster: name, topic, peer: options }),
    }),
    channel: (from) => createHttpPeerChannel({ ...options, cluster: from, peers: { [name]: options } }),
  };
}
