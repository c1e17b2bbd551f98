/**
 * Connects two clusters over HTTP: `createHttpRemoteTopic` sends entries and `createHttpPeerChannel` the calls of layout
 * controllers. `createHttpExchangeHandler` answers both. `createHttpCluster` gives both clients to a supervisor.
 *
 * @packageDocumentation
 */
export { createHttpCluster, type HttpClusterOptions } from './cluster.js';
export { createHttpExchangeHandler, type HttpExchangeHandlerOptions } from './exchange-handler.js';
export { nodeListener } from './node-listener.js';
export { createHttpPeerChannel, type HttpPeer, type HttpPeerChannelOptions } from './peer-channel.js';
export { createHttpRemoteTopic, type HttpRemoteTopicOptions } from './remote-topic.js';
