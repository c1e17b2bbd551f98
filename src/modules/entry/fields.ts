/** Field numbers of Pulsar's MessageMetadata, SingleMessageMetadata, KeyValue and BrokerEntryMetadata (5.0.1). */

export const Outer = {
  producerName: 1,
  sequenceId: 2,
  publishTime: 3,
  properties: 4,
  replicatedFrom: 5,
  partitionKey: 6,
  replicateTo: 7,
  compression: 8,
  uncompressedSize: 9,
  numMessagesInBatch: 11,
  eventTime: 12,
  encryptionKeys: 13,
  encryptionAlgo: 14,
  encryptionParam: 15,
  schemaVersion: 16,
  partitionKeyB64: 17,
  orderingKey: 18,
  deliverAtTime: 19,
  markerType: 20,
  txnLeastBits: 22,
  txnMostBits: 23,
  highestSequenceId: 24,
  nullValue: 25,
  uuid: 26,
  numChunks: 27,
  totalChunkSize: 28,
  chunkId: 29,
  nullPartitionKey: 30,
  compactedIndexes: 31,
  schemaId: 32,
  stampMin: 33,
  stampMax: 34,
} as const;

export const Inner = {
  properties: 1,
  partitionKey: 2,
  payloadSize: 3,
  compactedOut: 4,
  eventTime: 5,
  partitionKeyB64: 6,
  orderingKey: 7,
  sequenceId: 8,
  nullValue: 9,
  nullPartitionKey: 10,
} as const;

export const KeyValue = { key: 1, value: 2 } as const;
export const Broker = { timestamp: 1, index: 2 } as const;

/** The property with the position of an entry in its source segment. */
export const SOURCE_POSITION_PROPERTY = '__MSG_PROP_REPL_SOURCE_POSITION';

/**
 * The same for the copies of a move. Functions, retries and dead letters pass properties on, and a broker takes the first source
 * position of a replicated message for its own. The old cluster's position would make a standby drop later messages as duplicates.
 */
export const MOVED_POSITION_PROPERTY = '__MSG_PROP_REPL_MOVED_POSITION';

export function isPositionName(name: string): boolean {
  return name === SOURCE_POSITION_PROPERTY || name === MOVED_POSITION_PROPERTY;
}

/** The property of a part for a classic topic. It says which keys its partition gets, as `hash:remainder/modulus`. */
export const PARTITION_PROPERTY = '__MSG_PROP_REPL_PARTITION';

/** The property that marks a copy resent to fill a gap on the remote. Such a copy may be out of order for its key. */
export const SENT_AGAIN_PROPERTY = '__MSG_PROP_REPL_SENT_AGAIN';
