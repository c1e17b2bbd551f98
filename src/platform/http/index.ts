/** The rules that all HTTP traffic between clusters keeps: bearer tokens, plain HTTP and redirects. */
export { checkedAddress } from './address.js';
export { bearerIdentity, checkToken } from './bearer.js';
export { discardRest } from './discard.js';
export { isPlainHttpAllowed } from './plain-http.js';
export { MAX_REDIRECTS, type PeerAddress, redirectTarget } from './redirects.js';
