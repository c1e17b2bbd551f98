/** Writes replicated entries to a topic of a Pulsar cluster. Duplicates are found by reading the stored entries. */

export { renamedCopy } from './copy-names.js';
export { openFailure } from './failures.js';
export { openLink, openProducer } from './producer.js';
export { type PulsarRemote, type PulsarRemoteOptions, pulsarRemote } from './remote.js';
export { addEntry, readSegment, type SegmentAccess } from './segment-access.js';
