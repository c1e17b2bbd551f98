/** What all destinations with dedup windows share: they admit the sends of replicators, and store the new ones. */
export * from './copy-writes.js';
export * from './window-remote.js';
