/** Forwards batches of any format to a store with ranges or fixed partitions: each record once, in the order of its key. */
export { type Admission, admitOffer } from './admit.js';
export type { BatchOffer, SourceBatch } from './batch.js';
export { createForwarder, type Destination, type Forwarded } from './forwarder.js';
export { inheritWindows, type SourceWindow } from './window.js';
