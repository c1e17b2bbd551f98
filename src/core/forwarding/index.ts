/** Forwards batches of any format to a store with ranges or fixed partitions: each record once, in the order of its key. */
export { type Admission, admitOffer } from './admit.js';
export { admitSpan } from './admit-span.js';
export type { BatchOffer, SourceBatch } from './batch.js';
export { forwardLog } from './forward-log.js';
export { createForwarder, type Destination, type Forwarded } from './forwarder.js';
export type { SourceLog, SpanDestination } from './log.js';
export type { SpanOffer } from './span.js';
export { inheritWindows, type SourceWindow } from './window.js';
