/**
 * The send queue: holds the unconfirmed batches of one source segment, and turns them into copies for a destination.
 *
 * It joins the fit checks, the re-batcher and the dedup keys, for any message format. The host reads batches, sends
 * copies and stores the cursor. Each message is stored once and in the order of its key, however many copies are in
 * flight. The queue has no clock, retry or I/O. It handles neither chunked messages nor a restored backup.
 *
 * {@includeCode ../../../examples/modules/send-queue.ts}
 *
 * @packageDocumentation
 */
export type { DedupSnapshot, Offer, SourcePosition } from '../dedup-keys/index.js';
export { IsthmusError, type IsthmusErrorCode, type IsthmusErrorOptions } from '../errors.js';
export type { Stamp } from '../fit-checks/index.js';
export type { IsTooLarge, MessageHashes } from '../re-batcher/index.js';
export { bucketHash, type HashRange, hashKey, segmentHash } from '../ring/index.js';
export { SendQueue } from './queue.js';
export type {
  CopyToSend,
  DecodeBatch,
  DestinationSegment,
  ParentQueue,
  PartCopy,
  QueuedBatch,
  QueuedSegment,
  SendQueueOptions,
  VerbatimCopy,
} from './types.js';
