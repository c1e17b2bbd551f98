/** The interfaces that a host implements for `createLayoutController`. */
export type * from './layout-store.js';
export type * from './load-source.js';
export type * from './peer-channel.js';
export type * from './segment-host.js';
