/** The inputs of the vectors for the hash of keys, the fit checks and the re-batcher. */
import { encodeMessage, FULL_RANGE, joinBuffers, type OuterFields, type Shape, type SourceSegment } from 'isthmus/core';
import { arbRoutedBatch, batchOf, OUTER } from '../../src/testing/laws/routed-batches.js';
import { randomCases, shape } from './inputs.js';
import { hex, type Inputs, type RoutingJson } from './operations.js';

const KEYS = ['', 'a', 'ab', 'abc', 'anna', 'emil', 'jan', 'order-42', 'größe', '鍵', '🔑'];

export const HASHES: Inputs = {
  hashKey: {
    ...Object.fromEntries(KEYS.map((key) => [`the text "${key}"`, { key: hex(Buffer.from(key)) }])),
    'bytes above 127 after the last block': { key: '00000000fffefd' },
  },
};

const WHOLE: SourceSegment = { segmentId: 0, range: FULL_RANGE, legacy: false };
const LOWER: SourceSegment = { segmentId: 1, range: { start: 0, end: 0x7fff }, legacy: false };
const ENCRYPTED = { outer: { ...OUTER, encryptionKeys: [{ key: 'app', value: Uint8Array.of(1) }] } };
const COPY = { replicatedFrom: 'east', sourcePosition: '7:3' };

/** `anna` and `emil` are in the lower half of the segment hashes, `jan` in the upper. `emil` is in the upper half of the buckets. */
function batch(keys: readonly (string | undefined)[], options?: Parameters<typeof batchOf>[1]): string {
  return hex(
    batchOf(
      keys.map((partitionKey) => (partitionKey === undefined ? {} : { partitionKey })),
      options,
    ).bytes,
  );
}

function single(fields: Partial<OuterFields>, checksum = true): string {
  return hex(joinBuffers(encodeMessage(Uint8Array.of(1), { outer: { ...OUTER, ...fields }, checksum })));
}

function routing(entry: string, { cells }: Shape, source = WHOLE): RoutingJson {
  return {
    entry,
    source,
    remote: { cluster: 'west', active: cells.map((cell, i) => ({ segmentId: 10 + i, ...cell })) },
  };
}

const arbRouting = arbRoutedBatch().map(({ messages, source, remote }): RoutingJson => {
  const active = remote.active.map(({ segmentId, range, entryBucketSplits }) => ({
    segmentId,
    range,
    entryBucketSplits,
  }));
  return { entry: hex(batchOf(messages).bytes), source, remote: { cluster: remote.cluster, active } };
});

const [one, halves] = [shape([]), shape([0x8000])];
const mixed = batch(['anna', 'emil', 'jan', 'anna']);

export const FIT_CHECKS: Inputs = {
  choosePath: {
    'a batch fits a remote with one segment and one bucket': routing(mixed, one),
    'a batch fits the remote segment that covers its source segment': routing(batch(['anna', 'emil']), halves, LOWER),
    'a batch of one key fits one of several buckets': routing(batch(['anna', 'anna']), shape([], 4)),
    'no remote segment covers the source segment': routing(batch(['anna', 'anna']), halves),
    'the remote segment ends one hash too early': routing(batch(['anna', 'emil']), shape([0x7fff]), LOWER),
    'the stamp spans two buckets': routing(mixed, shape([], 2)),
    'a batch without a stamp is re-batched': routing(batch(['anna', 'emil'], { stamp: false }), one),
    'a batch that seems to have no keys is inspected': routing(batch([undefined, undefined]), halves),
    'the keys of a classic partition can have any hash': routing(batch(['anna', 'emil']), halves, {
      ...LOWER,
      legacy: true,
    }),
    'an encrypted batch that fits is copied': routing(batch(['anna', 'jan'], ENCRYPTED), one),
    'an encrypted batch that does not fit is held': routing(batch(['anna', 'jan'], ENCRYPTED), halves),
    'a single message goes to the segment of its key': routing(single({ partitionKey: 'jan' }), halves),
    'a single message without a key goes to the start of its source range': routing(single({}), halves),
    'a copy from another cluster is skipped': routing(single({ replicatedFrom: 'north' }), one),
    'a marker is skipped': routing(single({ markerType: 10 }), one),
    'a message for other clusters is skipped': routing(single({ replicateTo: ['north'] }), one),
    'a message that lists the remote is copied': routing(single({ replicateTo: ['north', 'west'] }), one),
    'an entry that ends in its metadata is refused': routing(mixed.slice(0, 30), one),
    ...randomCases(arbRouting),
  },
  restamp: {
    'a single message': { entry: single({ partitionKey: 'anna' }), ...COPY },
    'a batch': { entry: mixed, ...COPY },
    'an entry without a checksum gets none': { entry: single({}, false), ...COPY },
    'the transaction id is removed': { entry: single({ txn: { mostBits: 1n, leastBits: 2n } }), ...COPY },
    'the highest position': { entry: single({}), ...COPY, sourcePosition: '9223372036854775807:9223372036854775807' },
  },
};

const dividing = (input: RoutingJson, maxEntryBytes = 1_000_000) => ({ ...input, ...COPY, maxEntryBytes });
const large = (keys: readonly string[]) => routing(batch(keys, { payloadBytes: 200 }), one);
const lowerBuckets = [{ range: FULL_RANGE, buckets: { start: 0, end: 0x7fff } }];

export const RE_BATCHER: Inputs = {
  rebatch: {
    'one part for each segment': dividing(routing(mixed, halves)),
    'one part for each bucket': dividing(routing(mixed, shape([], 2))),
    'one part for each segment and bucket that has messages': dividing(routing(mixed, shape([0x8000], 2))),
    'messages without a key go to the start of the source range': dividing(
      routing(batch([undefined, 'jan', undefined]), halves),
    ),
    'a batch without a stamp gets one': dividing(routing(batch(['anna', 'emil'], { stamp: false }), one)),
    'a part above the size limit is halved by bucket hash': dividing(large(['anna', 'emil']), 400),
    'stored messages are left out': { ...dividing(routing(mixed, halves)), done: lowerBuckets },
    'no part remains if all messages are stored': {
      ...dividing(routing(batch(['anna', 'jan']), halves)),
      done: lowerBuckets,
    },
    'the messages of one key are never divided': dividing(large(['anna', 'anna']), 400),
    'an encrypted batch is refused': dividing(routing(batch(['anna', 'jan'], ENCRYPTED), halves)),
    'a batch with a wrong checksum is refused': dividing(routing(`${mixed.slice(0, -2)}ff`, halves)),
    ...randomCases(arbRouting.map((input) => dividing(input))),
  },
};
