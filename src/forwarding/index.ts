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
export { IsthmusError } from '../core/errors.js';
export {
  type Admission,
  admitOffer,
  admitSpan,
  type BatchOffer,
  createForwarder,
  type Destination,
  type Forwarded,
  forwardLog,
  inheritWindows,
  type SourceBatch,
  type SourceLog,
  type SourceWindow,
  type SpanDestination,
  type SpanOffer,
} from '../core/forwarding/index.js';
export { type HashRange, hashKey } from '../core/ring/index.js';
