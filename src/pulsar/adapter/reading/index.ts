/** Reads segments without a durable subscription. Only this folder knows how brokers treat ends, markers and empty ledgers. */

export { CompactedReader } from './compacted-reader.js';
export { deliversEntry, entryIn, firstEntry } from './evidence.js';
export { Feed } from './feed.js';
export type { Emptiness, FeedOptions, GapFinder, Read, ReaderStart } from './feed-types.js';
export { PacedFlow } from './paced-flow.js';
export { boundAt, entryAt, LATEST, readerStart } from './positions.js';
export { askConsumer, deletedUpTo, entryUpTo, keeps, lastEntryOf, lastOfLedger, lastPositionOf } from './probes.js';
export { type ReadBackWait, readBack } from './range.js';
export { newReaderName } from './reader-name.js';
export { RepeatedReads } from './repeated-reads.js';
export { openReader, SILENCE_MS, VisitingReader } from './segment-reader.js';
