/**
 * Carries the requests of `replicateCluster` over HTTP and HTTPS, for batches that are bytes. It needs no package.
 *
 * @packageDocumentation
 */
export { httpHandler } from './handler.js';
export type { HttpHandlerOptions, HttpPeerOptions } from './options.js';
export { httpPeer } from './peer.js';
