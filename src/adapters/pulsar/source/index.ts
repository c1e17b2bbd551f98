/** Reads the entries of a topic of a Pulsar cluster for replication, and acknowledges them. */
export { lastEntryOf, lastPositionOf } from './probes.js';
export { type PulsarSource, type PulsarSourceOptions, pulsarSource } from './source.js';
