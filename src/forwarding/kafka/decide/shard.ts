/** A partition as a shard of `forwardTopic`. */
import type { TopicShard } from '../../core/index.js';
import type { KafkaRecord } from '../types.js';
import type { BatchCodecs } from './batches.js';
import { committedIn, fetchSizeFor, type Sizes, sizeOf } from './committed.js';
import { ANY_EPOCH, type LogEnd, type PartitionLog } from './partition-log.js';
import { epochOf, offsetOf, positionAt } from './positions.js';
import { checkLastRecord, type LastRecord } from './restore-check.js';
import type { Start } from './start.js';
import type { Gap } from './tombstones.js';

type Read = ReturnType<TopicShard<KafkaRecord>['read']>;

const NOTHING = { records: [], bytes: 0 } as const;
const WENT_BACK = { ...NOTHING, wentBack: true } as const;

export interface ShardOptions {
  readonly codecs: BatchCodecs;
  readonly acceptLoss: boolean;
  /** Gets each loss that is accepted. */
  readonly onSkipped: (firstOffset: bigint, lastOffset: bigint) => void;
  /** Gets each end of the log that the loop looks up after its first read, and the offset of the latest read. */
  readonly onEnd?: (end: LogEnd, nextOffset: bigint) => void;
  /** Gets the first gap that compaction has left in a read. The read waits for it, so a crash loses no report. */
  readonly onGap?: (gap: Gap) => Promise<void>;
  /** Returns the last record that the destination had before the first read. */
  readonly storedRecord?: () => Promise<LastRecord | undefined>;
}

export function shardOf(log: PartitionLog, start: Start, options: ShardOptions): TopicShard<KafkaRecord> {
  let lastSizes: Sizes | undefined;
  let nextOffset: bigint | undefined;
  let last: LastRecord | undefined;
  /** It stands in for `last` until a read has returned a record. */
  let stored: { readonly record: LastRecord | undefined } | undefined;
  /** False from the start or a failed request until the last record is found unchanged. */
  let isUnchanged = false;

  function noteFailure(error: unknown): never {
    isUnchanged = false;
    throw error;
  }

  /** After a restore of the destination, the last record can come after the offset. */
  function timeBefore(offset: bigint): number | undefined {
    return last !== undefined && last.offset < offset ? last.timestampMs : undefined;
  }

  async function checkAndRead(after: bigint, maxBytes: number): Read {
    stored ??= { record: await options.storedRecord?.() };
    const suspect = last ?? stored.record;
    if (!isUnchanged && suspect !== undefined) {
      const found = await checkLastRecord(log, suspect, fetchSizeFor(maxBytes, lastSizes), options.codecs);
      if (found !== 'fine') return found === 'replaced' ? WENT_BACK : NOTHING;
    }
    isUnchanged = true;
    return read(after, maxBytes, offsetOf(after) + 1n, epochOf(after));
  }

  async function read(after: bigint, maxBytes: number, offset: bigint, lastFetchedEpoch: number): Read {
    nextOffset = offset;
    const partitionMaxBytes = fetchSizeFor(maxBytes, lastSizes);
    const response = await log.fetch({ fetchOffset: offset, lastFetchedEpoch, partitionMaxBytes });
    if (response === undefined) return NOTHING;
    if (response === 'outOfRange') return outOfRange(after, offset);
    const { divergesAt } = response;
    // After an unclean election, the new records begin at an offset that was already read.
    // A later offset proves no loss, because a new replica knows only the epochs that compaction has left. The epoch of
    // the next batch then shows whether the log went back.
    if (divergesAt !== undefined) return read(after, maxBytes, divergesAt < offset ? divergesAt : offset, ANY_EPOCH);

    const committed = committedIn(response, { ...log.id, after, offset, maxBytes }, options.codecs);
    if (committed === 'wentBack') return WENT_BACK;
    const { records, upTo, gapAt, sizes } = committed;
    if (gapAt !== undefined) await options.onGap?.({ offset: gapAt, earlierTimeMs: timeBefore(gapAt) });
    const record = records.at(-1);
    if (record !== undefined)
      last = { offset: record.offset, position: record.position, timestampMs: record.timestampMs };
    if (sizes.bytes > 0) lastSizes = sizes;
    return { records, upTo, bytes: sizes.bytes, recordBytes: records.map(sizeOf) };
  }

  async function outOfRange(after: bigint, offset: bigint): Read {
    const startOffset = await log.startOffset();
    if (offset >= startOffset) return WENT_BACK;
    if (!options.acceptLoss) return 'trimmed';
    options.onSkipped(offset, startOffset - 1n);
    const upTo = positionAt(epochOf(after), startOffset - 1n);
    return upTo > after ? { ...NOTHING, upTo } : NOTHING;
  }

  return {
    source: start.source,
    cursor: { startAfter: start.after === 'earliest' ? -1 : start.after },
    read: (after, maxBytes) => checkAndRead(after, maxBytes).catch(noteFailure),
    // The lowest and the highest possible epoch stand in for those of the first and the last record.
    ...(start.after === 'earliest' && { firstPosition: async () => positionAt(0, await log.startOffset()) }),
    async lastPosition() {
      const end = await log.end().catch(noteFailure);
      if (nextOffset !== undefined) options.onEnd?.(end, nextOffset);
      return positionAt(end.epoch, end.offset - 1n);
    },
  };
}
