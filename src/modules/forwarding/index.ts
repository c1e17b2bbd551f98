/**
 * Forwarding: stores each record of a batch once and in the order of its key, through splits, merges and lost answers.
 *
 * It takes any format of records. A replicator calls `forwardLog` for each log that it reads, and its store calls `admitSpan`
 * inside a transaction. A proxy whose clients number their batches uses `createForwarder` and `admitOffer` instead. Both stores call
 * `inheritWindows` when they replace segments. `testSpanStore` and `testForwardingStore` of `isthmus/testing` check them.
 *
 * {@includeCode ../../examples/modules/forwarding.ts}
 *
 * @packageDocumentation
 */
export { IsthmusError } from '../errors.js';
export { type HashRange, hashKey } from '../ring/index.js';
export {
  type Admission,
  admitOffer,
} from './admit.js';
export { admitSpan } from './admit-span.js';
export type {
  BatchOffer,
  SourceBatch,
} from './batch.js';
export { forwardLog } from './forward-log.js';
export {
  createForwarder,
  type Destination,
  type Forwarded,
} from './forwarder.js';
export type {
  SourceLog,
  SpanDestination,
} from './log.js';
export type { SpanOffer } from './span.js';
export {
  inheritWindows,
  type SourceWindow,
} from './window.js';
