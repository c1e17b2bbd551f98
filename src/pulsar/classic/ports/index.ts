/** The ports between `classic` and the Pulsar adapter. No host implements them, so they can get required members. */
export type * from './classic-cluster.js';
export type * from './classic-repair.js';
export type * from './classic-topics.js';
export type * from './followed-topic.js';
