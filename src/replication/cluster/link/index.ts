/** The link to one peer. It joins the jobs of all topics into requests, and retries them until the peer answers. */
export type { DestinationEvents, FirstCopy, LinkDestination, RejectedCopy } from './destination.js';
export type { LinkClock, LinkOptions, LinkState } from './options.js';
export { LEAST_PATIENCE_MS } from './patience.js';
export { PeerLink } from './peer-link.js';
export type { RefillLoad } from './refill-work.js';
