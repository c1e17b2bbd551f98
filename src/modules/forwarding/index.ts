/**
 * Forwarding: stores each record of a batch once and in the order of its key, through splits, merges and lost answers.
 *
 * It takes any format of records. A replicator calls `forwardTopic`, and its store calls `admitSpans` inside a transaction. For a
 * single log, there are `forwardLog` and `admitSpan`. A proxy whose clients number their batches uses `createForwarder` and
 * `admitOffer` instead. All stores call `inheritWindows` when they replace segments.
 * `testSpanStore` and `testForwardingStore` of `isthmus/testing` check them.
 *
 * {@includeCode ../../../examples/modules/forwarding.ts}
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
export { admitSpans } from './admit-spans.js';
export type {
  BatchOffer,
  SourceBatch,
} from './batch.js';
export { forwardLog } from './forward-log.js';
export { forwardTopic } from './forward-topic.js';
export {
  createForwarder,
  type Destination,
  type Forwarded,
} from './forwarder.js';
export type {
  SourceLog,
  SpanDestination,
} from './log.js';
export type { ForwardingReport } from './report.js';
export type { SpanOffer } from './span.js';
export type { ShardStatus, TopicDestination, TopicShard } from './topic.js';
export {
  inheritWindows,
  type SourceWindow,
} from './window.js';
