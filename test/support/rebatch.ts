/** Helpers for tests of re-batching, including a simple reference implementation of the routing rules. */
import {
  type BatchMessage,
  batchMessage,
  type Codecs,
  type CompressionType,
  type Entry,
  encodeBatch,
  encodeMessage,
  joinBuffers,
  type MessageFields,
  type OuterFields,
  parseEntry,
  type RestampOptions,
  readBatch,
} from '../../src/modules/entry/index.js';
import type { RemoteLayout, SourceSegment } from '../../src/modules/fit-checks/index.js';
import type { Segment } from '../../src/modules/layout/index.js';
import type { Part, RebatchOptions } from '../../src/modules/re-batcher/index.js';
import { FULL_RANGE, type HashRange, hashKey, RING_END } from '../../src/modules/ring/index.js';
import { codecs } from './codecs.js';
import { hex } from './expect.js';

/** The default limit of a Pulsar broker for the size of a message, in bytes. */
export const FIVE_MIB = 5 * 1024 * 1024;

export const STAMP: RestampOptions = { replicatedFrom: 'a', sourcePosition: { ledgerId: 7n, entryId: 3n } };
export const OPTIONS: RebatchOptions = { codecs, stamp: STAMP, maxEntryBytes: FIVE_MIB };

export const WHOLE_SOURCE: SourceSegment = { segmentId: 1, range: FULL_RANGE, legacy: false };

export function segment(segmentId: number, range: HashRange, entryBucketSplits: readonly number[] = []): Segment {
  return {
    segmentId,
    range,
    state: 'active',
    parentIds: [],
    childIds: [],
    entryBucketSplits,
    createdAtEpoch: 0,
    sealedAtEpoch: -1,
    createdAtMs: 0,
    sealedAtMs: -1,
  };
}

/** Returns a remote topic whose segments start at these hashes. All segments have the same bucket boundaries. */
export function remoteOf(starts: readonly number[], splits: readonly number[] = [], epoch = 1): RemoteLayout {
  const active = starts.map((start, i) => segment(i, { start, end: (starts[i + 1] ?? RING_END + 1) - 1 }, splits));
  return { cluster: 'b', epoch, active };
}

/** Returns a remote topic that is a classic topic with `partitions` partitions. */
export function classicRemote(partitions: number): RemoteLayout {
  const active = Array.from({ length: partitions }, (_, i) => {
    return { ...segment(i, FULL_RANGE), legacyTopicName: `persistent://t/n/orders-partition-${i}` };
  });
  return { cluster: 'b', epoch: 0, active };
}

export const OUTER: OuterFields = { producerName: 'p', sequenceId: 5n, publishTimeMs: 1_700_000_000_000 };

export interface BatchShape {
  readonly outer?: Partial<OuterFields>;
  readonly compression?: CompressionType;
  readonly stamp?: boolean;
  readonly checksum?: boolean;
  readonly codecs?: Codecs;
}

/** Returns a batch as a producer writes it. The batch has the key of its first message. */
export function batch(messages: readonly MessageFields[], shape: BatchShape = {}): Entry {
  const { outer, compression = 'none', ...rest } = shape;
  const first = messages[0];
  const key: Partial<OuterFields> = { partitionKey: first?.partitionKey, orderingKey: first?.orderingKey };
  const options = { codecs, ...rest, compression, outer: { ...OUTER, ...key, ...outer } };
  return parseEntry(joinBuffers(encodeBatch(messages.map(batchMessage), options)));
}

export function message(partitionKey: string | undefined, body = 'body'): MessageFields {
  const payload = Buffer.from(body);
  return partitionKey === undefined ? { payload } : { payload, partitionKey };
}

/** Returns a batch with one message for each key. Undefined stands for a message without a key. */
export function batchOf(keys: readonly (string | undefined)[], shape: BatchShape = {}): Entry {
  const messages = keys.map((key, i) => message(key, `body ${i}`));
  return batch(messages, shape);
}

export function single(outer: Partial<OuterFields> = {}, options: { stamp?: boolean; body?: string } = {}): Entry {
  const { stamp = true, body = 'body' } = options;
  return parseEntry(joinBuffers(encodeMessage(Buffer.from(body), { outer: { ...OUTER, ...outer }, stamp })));
}

/** The keys `k0`, `k1` and so on, with their hashes. */
const KEYS = Array.from({ length: 1 << 14 }, (_, i) => ({ key: `k${i}`, hash: hashKey(`k${i}`) }));

const KEYS_IN = new Map<string, readonly string[]>();

/** Returns keys whose segment hash is in a range. If the range is narrow, there may be none. */
export function keysIn({ start, end }: HashRange): readonly string[] {
  const range = `${start}-${end}`;
  let keys = KEYS_IN.get(range);
  if (keys === undefined) {
    keys = KEYS.filter(({ hash }) => hash >>> 16 >= start && hash >>> 16 <= end).map(({ key }) => key);
    KEYS_IN.set(range, keys);
  }
  return keys;
}

/** Returns bytes that cannot be compressed. The same seed gives the same bytes. */
export function noise(length: number, seed = 1): Buffer {
  const bytes = Buffer.alloc(length);
  let state = seed;
  for (let i = 0; i < length; i++) {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    bytes[i] = state >>> 24;
  }
  return bytes;
}

/** The fields of a message that determine its segment and its bucket. */
export interface Keys {
  readonly partitionKey?: string | Uint8Array | undefined;
  readonly orderingKey?: Uint8Array | undefined;
}

/** Returns the hash that decides to which bucket a message belongs. */
export function bucketHashOf({ partitionKey, orderingKey }: Keys): number {
  const key = orderingKey ?? partitionKey;
  return key === undefined ? 0 : hashKey(key) % 0x10000;
}

export function bucketOf(splits: readonly number[], hash: number): HashRange {
  const below = splits.filter((split) => split <= hash);
  const above = splits.filter((split) => split > hash);
  return { start: below.at(-1) ?? 0, end: (above[0] ?? RING_END + 1) - 1 };
}

/**
 * Returns the remote segment to which a message belongs. Tests compare the production code with this reference implementation.
 */
export function segmentOf(keys: Keys, source: SourceSegment, { active }: RemoteLayout): Segment {
  const among = (segments: readonly Segment[], index: number) => segments[index % segments.length] as Segment;
  const holding = (hash: number) => active.find(({ range }) => range.start <= hash && hash <= range.end) as Segment;
  const hash = keys.partitionKey === undefined ? undefined : hashKey(keys.partitionKey);
  if (active.length === 1) return among(active, 0);
  if (active.every(({ legacyTopicName }) => legacyTopicName !== undefined)) {
    const byId = [...active].sort((a, b) => a.segmentId - b.segmentId);
    return among(byId, hash === undefined ? source.segmentId : hash % 0x80000000);
  }
  if (source.legacy) {
    const bits = source.segmentId.toString(2).padStart(16, '0').slice(-16);
    const place = Number.parseInt([...bits].reverse().join(''), 2);
    return holding(hash === undefined ? place : Math.floor(hash / 0x10000));
  }
  const first = holding(source.range.start);
  if (source.range.end <= first.range.end || hash === undefined) return first;
  return holding(Math.floor(hash / 0x10000));
}

/** Returns the bytes and the metadata of a message as text. */
export function recordOf(message: BatchMessage): string {
  return `${hex(message.metadataBytes)}/${hex(message.payload)}`;
}

export function recordsOf(entry: Entry): string[] {
  return readBatch(entry, codecs).map(recordOf);
}

/** Parses a part of a divided batch, as a consumer on the destination does. */
export function openPart({ buffers }: Part): Entry {
  return parseEntry(joinBuffers(buffers));
}

export function partLength({ buffers }: Part): number {
  return buffers.head.length + buffers.payload.length;
}

export function bodiesOf(part: Part): string[] {
  return readBatch(openPart(part), codecs).map(({ payload }) => Buffer.from(payload).toString('utf8'));
}
