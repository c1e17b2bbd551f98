/** Decides which copies of a request the destination must store. */
import { type DedupSnapshot, DedupWindow, type Offer, parseOffer } from '../../dedup-keys/index.js';
import { checkInteger, checkList, checkObject, IsthmusError, messageOf, refuseArgument } from '../../errors.js';
import { checkProducerKey } from './checks.js';
import type { CopyAnswer, CopyRequest, RequestedCopy, SegmentResponse } from './messages.js';

/** A copy that `copiesBySegment` has checked. */
export interface CheckedCopy<Data> {
  readonly createdAtMs: number;
  readonly offer: Offer;
  readonly data: Data;
}

/** The copies of one request for one segment. They are stored together. */
export interface SegmentCopies<Data> {
  readonly segmentId: number;
  readonly producer: string;
  readonly copies: readonly CheckedCopy<Data>[];
}

/** The state of the segment for which copies have arrived. */
export interface ReceivingSegment {
  /** Its `createdAtMs` in the layout. */
  readonly createdAtMs: number;
  /** True from the moment at which the segment takes no more writes, which can be before the layout says so. */
  readonly isSealed: boolean;
}

/** The decision on the copies for one segment. Write `batches` and `snapshot` together, and then return `response`. */
export interface CopiesAdmission<Data> {
  /** The new batches. Append them in this order, and mark them as copies. */
  readonly batches: readonly Data[];
  /** The new window of the segment for the producer key. It is undefined if there is nothing to write. */
  readonly snapshot: DedupSnapshot | undefined;
  readonly response: SegmentResponse;
}

/**
 * Checks a whole request, and groups its copies by segment, in the order of the ids. Throws `invalidArgument` or
 * `invalidPosition` for a malformed request, so that nothing of it is stored. It does not look into the batches.
 */
export function copiesBySegment<Data>(request: CopyRequest<Data>): SegmentCopies<Data>[] {
  checkObject('the request', request);
  const { producer, copies } = request;
  checkProducerKey('the producer of the request', producer);
  checkList('the copies of the request', copies);
  const bySegment = new Map<number, CheckedCopy<Data>[]>();
  for (const [i, copy] of copies.entries()) {
    const checked = checkedCopy(`copies[${i}]`, copy);
    const ofSegment = bySegment.get(copy.segmentId);
    if (ofSegment === undefined) bySegment.set(copy.segmentId, [checked]);
    else ofSegment.push(checked);
  }
  const groups = Array.from(bySegment, ([segmentId, ofSegment]) => ({ segmentId, producer, copies: ofSegment }));
  return groups.sort((a, b) => a.segmentId - b.segmentId);
}

function checkedCopy<Data>(name: string, copy: RequestedCopy<Data>): CheckedCopy<Data> {
  checkObject(name, copy);
  const { segmentId, createdAtMs, offer, data } = copy;
  checkInteger(`${name}.segmentId`, segmentId);
  checkInteger(`${name}.createdAtMs`, createdAtMs);
  if (data === undefined || data === null) refuseArgument(`${name}.data`, data, 'a batch');
  try {
    return { createdAtMs, offer: parseOffer(offer), data };
  } catch (cause) {
    const code = cause instanceof IsthmusError ? cause.code : 'invalidArgument';
    throw new IsthmusError(code, `${name}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Decides which copies for one segment are new. Read `segment` and `snapshot`, and write the result, in one transaction
 * that locks the segment. Or write only if both are unchanged, and otherwise read and decide again.
 * Throws `invalidArgument`, and `invalidState` for a window of a later version.
 *
 * @param segment - Undefined if the destination has no segment with this id.
 * @param snapshot - The stored window of the segment for `copies.producer`. Undefined or null if there is none.
 *
 * @example
 * ```ts
 * const log: string[] = [];
 * const stored = new Map<string, DedupSnapshot>();
 * function storeOnce(copies: SegmentCopies<string>, segment: ReceivingSegment | undefined): SegmentResponse {
 *   const key = `${copies.segmentId}/${copies.producer}`;
 *   const { batches, snapshot, response } = admitCopies(copies, segment, stored.get(key));
 *   log.push(...batches);
 *   if (snapshot !== undefined) stored.set(key, snapshot);
 *   return response;
 * }
 * ```
 */
export function admitCopies<Data>(
  copies: SegmentCopies<Data>,
  segment: ReceivingSegment | undefined,
  snapshot: DedupSnapshot | null | undefined,
): CopiesAdmission<Data> {
  if (!Number.isSafeInteger(copies?.segmentId) || !Array.isArray(copies.copies)) {
    refuseArgument('copies', copies, 'an element of the result of copiesBySegment');
  }
  if (segment !== undefined) checkSegment(segment);
  const { segmentId, producer } = copies;
  const window = snapshot === undefined || snapshot === null ? new DedupWindow() : DedupWindow.restore(snapshot);
  const batches: Data[] = [];

  const answers = copies.copies.map(({ createdAtMs, offer, data }): CopyAnswer => {
    if (segment === undefined || segment.isSealed || segment.createdAtMs !== createdAtMs) return 'sealed';
    const answer = window.offer(producer, offer);
    if (answer.type !== 'accept') return answer.type;
    answer.commit();
    batches.push(data);
    return 'stored';
  });
  return { batches, snapshot: batches.length === 0 ? undefined : window.snapshot(), response: { segmentId, answers } };
}

function checkSegment(segment: ReceivingSegment): void {
  checkObject('segment', segment);
  checkInteger('segment.createdAtMs', segment.createdAtMs);
  if (typeof segment.isSealed !== 'boolean') refuseArgument('segment.isSealed', segment.isSealed, 'true or false');
}
