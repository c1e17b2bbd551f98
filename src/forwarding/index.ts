/**
 * Forwarding: stores each record of a batch once and in the order of its key, through splits, merges and lost answers.
 *
 * It serves a proxy or a replicator with any format of records. `createForwarder` is the sending side. Your store calls
 * `admitOffer` inside its transaction, and `inheritWindows` when it replaces segments. `testForwardingStore` of `isthmus/testing`
 * checks your store, and `testForwarding` checks the laws.
 *
 * {@includeCode ../../examples/modules/forwarding.ts}
 *
 * @packageDocumentation
 */
export {
  type Admission,
  admitOffer,
  type BatchOffer,
  createForwarder,
  type Destination,
  type Forwarded,
  inheritWindows,
  type SourceBatch,
  type SourceWindow,
} from '../core/forwarding/index.js';
export { type HashRange, hashKey } from '../core/ring/index.js';
