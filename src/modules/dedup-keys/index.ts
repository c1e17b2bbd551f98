/**
 * The dedup keys: identify each copy, and recognise one that a segment has already stored.
 *
 * The key of a copy is `producerKey`, which names its source cluster and segment, and its `SourcePosition`: the ledger id, the
 * entry id and, for a part of a divided batch, the part index. A `DedupWindow` remembers the last stored position of each producer
 * key. A `Frontier` says which messages of each origin a cluster or a consumer has. `testDedupKeys` of `isthmus/testing` checks the laws.
 *
 * {@includeCode ../../../examples/modules/dedup-keys.ts}
 *
 * @packageDocumentation
 */
export {
  comparePositions,
  formatSourcePosition,
  parseSourcePosition,
  type SourcePosition,
} from '../entry/index.js';
export { IsthmusError, type IsthmusErrorCode, type IsthmusErrorOptions } from '../errors.js';
export { bucketHash, type HashRange, hashKey, segmentHash } from '../ring/index.js';
export type { DedupFloor } from './floors.js';
export { Frontier, type OriginPlace, type PlacedMessage } from './frontier.js';
export type { Acceptance, Offer, OfferAnswer } from './offer.js';
export { formatOffer, type OfferJson, parseOffer } from './offer-json.js';
export {
  producerKey,
  type SegmentIdentity,
} from './producer-key.js';
export {
  type DedupSnapshot,
  DedupWindow,
  type ParentWindow,
} from './window.js';
