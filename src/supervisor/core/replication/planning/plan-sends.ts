/** Makes the copies of one source entry for a remote with the given layout. If no copy can be made, returns the reason. */
import {
  DEFAULT_MAX_UNCOMPRESSED_BYTES,
  type Entry,
  type EntryBuffers,
  type RestampOptions,
  restamp,
  type SourcePosition,
} from '../../../../modules/entry/index.js';
import { IsthmusError, messageOf } from '../../../../modules/errors.js';
import {
  inspectBatch,
  type Path,
  type Rectangle,
  type RemoteLayout,
  type SourceSegment,
} from '../../../../modules/fit-checks/internal.js';
import { rebatch } from '../../../../modules/re-batcher/index.js';
import { bucketHash } from '../../../../modules/ring/index.js';
import { type HoldReason, UNSENDABLE } from '../counters.js';
import type { SegmentOptions } from '../segment/segment-events.js';

/** An entry for one remote segment: a copy of the source entry, or a batch with some of the source entry's messages. */
export interface PlannedSend {
  readonly segmentId: number;
  readonly rectangle: Rectangle | undefined;
  readonly position: SourcePosition;
  readonly lowestHash: number | undefined;
  readonly buffers: EntryBuffers;
}

export type Plan =
  /** The copies, sorted by remote segment and then by position. Empty if the remote already has all messages. */
  | {
      readonly kind: 'send';
      readonly sends: readonly PlannedSend[];
      readonly rebatched: boolean;
      readonly inspected: boolean;
    }
  | { readonly kind: 'hold'; readonly reason: HoldReason; readonly message: string };

export interface PlanInput {
  readonly entry: Entry;
  readonly position: SourcePosition;
  readonly path: Extract<Path, { kind: 'verbatim' | 'rebatch' | 'inspect' }>;
  readonly source: SourceSegment;
  readonly sourceCluster: string;
  readonly remote: RemoteLayout;
  readonly maxEntryBytes: number;
  readonly options: SegmentOptions;
  readonly done: readonly Rectangle[] | undefined;
  /** The version of the schema on the remote. Undefined if the copy keeps the version of the source. */
  readonly schemaVersion: Uint8Array | undefined;
  /** True if the entry is resent to fill a gap on the remote. The copy is then marked with a property. */
  readonly isSentAgain?: boolean;
  /** The uuid of the copy of a chunk, if it is another one. @internal */
  readonly chunkUuid?: string | undefined;
}

/** Converts an error caused by an entry's content into the reason why the entry is held. Rethrows any other error as a bug. */
export function holdOf(error: unknown): Extract<Plan, { kind: 'hold' }> {
  const reason = error instanceof IsthmusError ? UNSENDABLE.find((code) => code === error.code) : undefined;
  if (reason === undefined) throw error;
  return { kind: 'hold', reason, message: messageOf(error) };
}

/** The cost of opening this batch, in bytes, for the re-batching rate limiter. 0 if the batch is too large to open. */
export function slowPathCost({ bytes, metadata }: Entry, options: SegmentOptions): number {
  const limit = options.limits?.maxUncompressedBytes ?? DEFAULT_MAX_UNCOMPRESSED_BYTES;
  // An oversized batch is never opened, so do not charge it to the rate limit. Otherwise, one batch that falsely declares
  // gigabytes could block all re-batching for minutes.
  if ((metadata.uncompressedSize ?? 0) > limit) return 0;
  return Math.max(bytes.length, metadata.uncompressedSize ?? 0);
}

/** True if a batch has to be opened before it can be sent. */
export function opensPayload(input: Pick<PlanInput, 'path' | 'entry' | 'maxEntryBytes'>): boolean {
  if (input.path.kind !== 'verbatim') return true;
  // With the metadata that a replicator adds, an entry can become too large for the remote. A batch is then divided.
  return input.entry.bytes.length + MAX_STAMP_BYTES > input.maxEntryBytes && isCuttable(input.entry);
}

/** A replicator adds at most this number of bytes to an entry: the name of a cluster, a position and a schema version. */
const MAX_STAMP_BYTES = 4096;

/** Makes the copies of an entry. Opens the batch if `opensPayload` returns true. */
export function planSends(input: PlanInput): Plan {
  try {
    const { path } = input;
    if (path.kind === 'rebatch') return partsOf(input, false);
    if (path.kind === 'verbatim') return whole(input, path.segmentId, false);
    const { entry, source, remote, options } = input;
    const seen = inspectBatch(entry, source, remote, { codecs: options.codecs, limits: options.limits });
    return seen.kind === 'rebatch' ? partsOf(input, true) : whole(input, seen.segmentId, true);
  } catch (error) {
    return holdOf(error);
  }
}

function stampOf(input: PlanInput, bucketHash?: number): RestampOptions {
  const { sourceCluster, position, schemaVersion, isSentAgain, chunkUuid } = input;
  return {
    replicatedFrom: sourceCluster,
    sourcePosition: position,
    schemaVersion,
    isSentAgain,
    bucketHash,
    chunkUuid,
    usesMovedPosition: input.options.move?.usesMovedPosition,
  };
}

function isCuttable({ metadata }: Entry): boolean {
  return metadata.numMessagesInBatch !== undefined && !metadata.encrypted;
}

/**
 * Returns an explicit bucket hash for an unbatched message with a base64-encoded key; undefined if the entry needs none.
 * Otherwise, the broker would put batched and unbatched messages with that key into different buckets.
 */
function missingBucketHash({ metadata }: Entry): number | undefined {
  if (metadata.numMessagesInBatch !== undefined || metadata.stamp !== undefined) return undefined;
  if (metadata.partitionKeyB64 !== true || metadata.orderingKey !== undefined) return undefined;
  return metadata.keyHash < 0 ? undefined : bucketHash(metadata.keyHash);
}

function whole(input: PlanInput, segmentId: number, inspected: boolean): Plan {
  const { entry, position, maxEntryBytes } = input;
  const buffers = restamp(entry, stampOf(input, missingBucketHash(entry)));
  const bytes = buffers.head.length + buffers.payload.length;
  if (bytes > maxEntryBytes) {
    if (isCuttable(entry)) return partsOf(input, inspected);
    const message = `the entry has ${bytes} bytes with the added metadata; the limit is ${maxEntryBytes}`;
    return { kind: 'hold', reason: 'tooLarge', message };
  }
  const { numMessagesInBatch, stamp } = entry.metadata;
  const lowestHash = numMessagesInBatch === undefined ? undefined : stamp?.min;
  const send = { segmentId, rectangle: undefined, position, lowestHash, buffers };
  return { kind: 'send', sends: [send], rebatched: false, inspected };
}

function partsOf(input: PlanInput, inspected: boolean): Plan {
  const { entry, source, remote, options, done, maxEntryBytes } = input;
  const sends = rebatch(entry, source, remote, {
    codecs: options.codecs,
    stamp: stampOf(input),
    done,
    keepCodec: options.keepCodec,
    limits: options.limits,
    maxEntryBytes,
  });
  return { kind: 'send', sends, rebatched: true, inspected };
}
