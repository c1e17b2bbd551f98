/** The re-batcher for messages of any format: it needs only their hashes, and leaves the writing of the parts to its caller. */
import { checkFunction, checkInteger, checkList, checkObject, IsthmusError, show } from '../errors.js';
import type { Rectangle } from '../fit-checks/internal.js';
import { type RemoteSegments, type SourceSegment, sourceOfRange } from '../fit-checks/internal.js';
import { type HashRange, isRingHash, RING_END } from '../ring/index.js';
import { divide, type HashColumns, type HashedBatch, routesFor, shrink } from './division.js';
import { withScratch } from './scratch.js';

/** The two hashes of a message, each of 0..0xFFFF. All messages of a key must have the same. */
export interface MessageHashes {
  /** Chooses the segment. Undefined for a message without a key, which goes to the start of the source range. */
  readonly segmentHash: number | undefined;
  /** Chooses the bucket, and divides a part that is too large. */
  readonly bucketHash: number;
}

/** The messages of a batch that go to one bucket of one remote segment. */
export interface PlannedPart<Message> {
  readonly segmentId: number;
  /** The part index, for the `part` of the source position. It is the end of `rectangle.buckets`. */
  readonly part: number;
  /** The lowest bucket hash of the messages, for the `lowestHash` of an `Offer`. */
  readonly lowestHash: number;
  /** The hashes that this part covers. Once the part is stored, a second attempt can pass this in `done`. */
  readonly rectangle: Rectangle;
  /** At least one message, in the order of the batch. */
  readonly messages: readonly Message[];
}

/** Returns true if these messages are too large for one part. */
export type IsTooLarge<Message> = (messages: readonly Message[]) => boolean;

/** The options of `planParts`. */
export interface PlanPartsOptions<Message> {
  /** The messages that the remote has already stored. They are left out. */
  readonly done?: readonly Rectangle[] | undefined;
  /** True if the remote cannot store these messages as one part. The part is then halved by bucket hash. Default: no limit. */
  readonly isTooLarge?: IsTooLarge<Message> | undefined;
}

/**
 * Divides a batch of any format into parts, in the order of the remote segments and buckets. `sourceRange` is the range of the
 * segment that stores the batch. Throws `invalidArgument` or `invalidLayout`, and `tooLarge` if the messages of one bucket hash
 * are too large for one part.
 *
 * Store the parts of one segment in the order of the result. A dedup window takes a part that was overtaken for a duplicate.
 *
 * @example
 * ```ts
 * const messages = records.map((record) => ({ ...hashesOf(record.key), record }));
 * const parts = planParts(messages, segment.range, remote, { isTooLarge: (some) => some.length > 500 });
 * ```
 */
export function planParts<Message extends MessageHashes>(
  messages: readonly Message[],
  sourceRange: HashRange,
  remote: RemoteSegments,
  options: PlanPartsOptions<Message> = {},
): PlannedPart<Message>[] {
  checkObject('options', options);
  if (options.isTooLarge !== undefined && options.isTooLarge !== null) checkFunction('isTooLarge', options.isTooLarge);
  const source = sourceOfRange(sourceRange);
  checkList('messages', messages);
  return withScratch((scratch) => {
    scratch.columnsFor(messages.length);
    return partsOf(messages, hashesOf(messages, scratch.hashes), source, remote, options);
  });
}

function partsOf<Message>(
  messages: readonly Message[],
  hashes: HashedBatch,
  source: SourceSegment,
  remote: RemoteSegments,
  options: PlanPartsOptions<Message>,
): PlannedPart<Message>[] {
  const routes = routesFor(hashes, source, remote);
  if (routes.classic) {
    const rule = 'they are chosen by the key, so only `rebatch` can divide a batch for them';
    throw new IsthmusError('invalidLayout', `${show(remote.cluster)} has partitions of a classic topic: ${rule}`);
  }
  const { bucketHashes } = hashes.columns;
  const portions = divide(hashes, source, routes, options.done);
  const parts: PlannedPart<Message>[] = [];
  for (const portion of portions) {
    shrink(portion, bucketHashes, ({ segment, rectangle, part, indexes }) => {
      const chosen = new Array<Message>(indexes.length);
      let lowestHash = RING_END;
      // An index is much faster than `for of` on a typed array.
      for (let at = 0; at < chosen.length; at++) {
        const i = indexes[at] as number;
        chosen[at] = messages[i] as Message;
        lowestHash = Math.min(lowestHash, bucketHashes[i] as number);
      }
      if (options.isTooLarge?.(chosen)) return 'are too large for one part, and cannot be divided';
      parts.push({ segmentId: segment.segmentId, part, lowestHash, rectangle, messages: chosen });
      return undefined;
    });
  }
  return parts;
}

/** Checks and copies the hashes, so that no code of the caller runs during the division. */
function hashesOf(messages: readonly MessageHashes[], columns: HashColumns): HashedBatch {
  const count = messages.length;
  const { keyHashes, bucketHashes } = columns;
  for (let i = 0; i < count; i++) {
    const { segmentHash, bucketHash }: Partial<MessageHashes> = messages[i] ?? {};
    keyHashes[i] = segmentHash === undefined ? -1 : checkHash(segmentHash, i, 'segmentHash') * 0x10000;
    bucketHashes[i] = checkHash(bucketHash, i, 'bucketHash');
  }
  return { count, columns };
}

function checkHash(hash: unknown, index: number, name: string): number {
  return isRingHash(hash) ? hash : checkInteger(`messages[${index}].${name}`, hash, 0, RING_END);
}
