/** A client for the part of Pulsar's binary protocol that replication needs. The file types.ts describes its interface. */
export { CHUNK_PADDING_BYTES, exceeds } from './chunk-padding.js';
export { createPulsarClient } from './client.js';
export { reasonOf } from './commands.js';
export { type OAuth2Credentials, type OAuth2Options, oauth2Token } from './oauth2.js';
export { isClientLimit, isTaken } from './refusals.js';
export { checkServiceUrls } from './service-url.js';
export { CLIENT_VERSION } from './token.js';
export * from './types.js';
