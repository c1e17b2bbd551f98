/**
 * Random messages of a source segment, with layouts of a remote. The boundaries of those layouts often lie exactly at the hashes
 * of the messages or at the ends of the source segment, where a wrong comparison shows.
 */
import * as fc from 'fast-check';
import {
  batchMessage,
  type Entry,
  encodeBatch,
  joinBuffers,
  type MessageFields,
  type OuterFields,
  parseEntry,
} from '../../modules/entry/index.js';
import type { RemoteLayout, SourceSegment } from '../../modules/fit-checks/index.js';
import { createLayout, type Segment } from '../../modules/layout/index.js';
import {
  bucketHash,
  contains,
  cutRange,
  FULL_RANGE,
  hashKey,
  RING_END,
  segmentHash,
} from '../../modules/ring/index.js';
import { applyShape } from '../../replication/layout-changes/index.js';
import { describeSegments, printedAs } from '../layouts.js';
import { picked, sortedSet } from './law.js';

/** The keys of a message. */
export type Keys = Pick<MessageFields, 'partitionKey' | 'partitionKeyB64' | 'orderingKey'>;

export interface RoutedBatch {
  readonly source: SourceSegment;
  readonly messages: readonly Keys[];
  readonly remote: RemoteLayout;
  /** Another layout of the same remote. */
  readonly later: RemoteLayout;
}

export const OUTER: OuterFields = { producerName: 'app', sequenceId: 0n, publishTimeMs: 1_700_000_000_000 };

const SOURCES: readonly SourceSegment[] = [
  { segmentId: 0, range: FULL_RANGE, legacy: false },
  { segmentId: 1, range: { start: 0, end: 0x7fff }, legacy: false },
  { segmentId: 2, range: { start: 0x8000, end: RING_END }, legacy: false },
  { segmentId: 4, range: { start: 0x4000, end: 0x7fff }, legacy: false },
  { segmentId: 3, range: FULL_RANGE, legacy: true },
  { segmentId: 6, range: { start: 0, end: 0x7fff }, legacy: true },
];

export function arbRoutedBatch(): fc.Arbitrary<RoutedBatch> {
  const keys = Array.from({ length: 48 }, (_, i) => `key-${i}`);
  const pick = fc.nat({ max: 47 });
  const rarely = fc.oneof({ weight: 5, arbitrary: fc.constant(false) }, { weight: 1, arbitrary: fc.constant(true) });
  const picks = fc.array(pick, { maxLength: 3 });
  const layout = fc.record({ segments: picks, buckets: fc.array(picks, { minLength: 1, maxLength: 2 }) });
  const drawn = fc.record({
    source: fc.constantFrom(...SOURCES),
    senders: fc.array(fc.record({ key: pick, unkeyed: rarely, ordered: rarely }), { minLength: 1, maxLength: 5 }),
    order: fc.array(pick, { minLength: 1, maxLength: 10 }),
    layouts: fc.tuple(layout, layout),
  });
  return drawn.map(({ source, senders, order, layouts }) => {
    const own = keys.filter((key) => source.legacy || contains(source.range, segmentHash(hashKey(key))));
    const messages = order.map((sender): Keys => {
      const { key, unkeyed, ordered } = picked(senders, sender);
      return {
        ...(unkeyed ? {} : { partitionKey: picked(own, key) }),
        ...(ordered ? { orderingKey: Uint8Array.of(key) } : {}),
      };
    });
    const { start, end } = source.range;
    const segments = [0x8000, 0x4000, ...around([start, end, ...messages.flatMap((one) => segmentHashOf(one) ?? [])])];
    const buckets = [0x8000, ...around(messages.map(bucketHashOf))];
    const remoteOf = (drawnLayout: (typeof layouts)[number]): RemoteLayout => {
      const cells = cutRange(FULL_RANGE, boundariesAt(segments, drawnLayout.segments)).map((range, i) => {
        return { range, entryBucketSplits: boundariesAt(buckets, picked(drawnLayout.buckets, i)) };
      });
      const { epoch, active } = applyShape(createLayout({ nowMs: 0 }), { cells }, { nowMs: 0 });
      return printedAs({ cluster: 'west', epoch, active }, `layout(${describeSegments(active)})`);
    };
    return { source, messages, remote: remoteOf(layouts[0]), later: remoteOf(layouts[1]) };
  });
}

function around(hashes: readonly number[]): number[] {
  return hashes.flatMap((hash) => [hash, hash + 1]).filter((boundary) => boundary >= 1 && boundary <= RING_END);
}

function boundariesAt(candidates: readonly number[], picks: readonly number[]): number[] {
  return sortedSet(picks.map((pick) => picked(candidates, pick)));
}

/** Writes a batch. The payload of each message is its index, repeated `payloadBytes` times. `fields` are given to each message. */
export function batchOf(
  messages: readonly Keys[],
  {
    outer = OUTER,
    stamp = true,
    payloadBytes = 1,
    fields = {},
  }: { outer?: OuterFields; stamp?: boolean; payloadBytes?: number; fields?: Partial<MessageFields> } = {},
): Entry {
  const records = messages.map((keys, i) => {
    const payload = new Uint8Array(payloadBytes).fill(i);
    return batchMessage({ ...fields, ...keys, payload, sequenceId: BigInt(i), properties: [['index', `${i}`]] });
  });
  const options = { outer: { ...outer, ...messages[0] }, compression: 'none', codecs: {}, stamp } as const;
  return parseEntry(joinBuffers(encodeBatch(records, options)));
}

export function segmentHashOf({ partitionKey }: Keys): number | undefined {
  return partitionKey === undefined ? undefined : segmentHash(hashKey(partitionKey));
}

/** The segment hash of the messages that have no key. A partition has the 16 low bits of its id, reversed. */
export function unkeyedHashOf({ segmentId, range, legacy }: SourceSegment): number {
  const bits = [...(segmentId & RING_END).toString(2).padStart(16, '0')];
  return legacy ? Number.parseInt(bits.reverse().join(''), 2) : range.start;
}

/** The same messages with binary keys, which an entry stores as base64 text. They can have any hash, as in a partition. */
export function withBase64Keys(batch: RoutedBatch): RoutedBatch {
  const messages = batch.messages.map((keys) => {
    return keys.partitionKey === undefined
      ? keys
      : { ...keys, partitionKey: btoa(keys.partitionKey), partitionKeyB64: true };
  });
  return { ...batch, messages, source: { ...batch.source, legacy: true } };
}

export function bucketHashOf({ partitionKey, orderingKey }: Keys): number {
  const key = orderingKey ?? partitionKey;
  return key === undefined ? 0 : bucketHash(hashKey(key));
}

export function isInOneBucket({ entryBucketSplits }: Segment, messages: readonly Keys[]): boolean {
  const buckets = messages.map((keys) => entryBucketSplits.filter((start) => start <= bucketHashOf(keys)).length);
  return new Set(buckets).size <= 1;
}

/** Throws unless an active segment of the remote has this id, and all these messages belong to one of its buckets. */
export function checkPlace({ source, remote }: RoutedBatch, segmentId: number, messages: readonly Keys[]): void {
  const segment = remote.active.find((one) => one.segmentId === segmentId);
  if (segment === undefined) throw new Error(`the remote has no active segment ${segmentId}`);
  const stray = messages.find((keys) => !contains(segment.range, segmentHashOf(keys) ?? unkeyedHashOf(source)));
  if (stray !== undefined)
    throw new Error(
      `${stray.partitionKey ?? 'a message without a key'} goes to segment ${segmentId}, which is not its own`,
    );
  if (!isInOneBucket(segment, messages)) throw new Error(`one entry for segment ${segmentId} spans several buckets`);
}
