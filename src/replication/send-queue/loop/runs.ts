/** Consecutive copies for one segment of the destination. They share one offer, however many batches they have. */
import type { OfferJson } from '../../../modules/dedup-keys/index.js';
import { formatSourcePosition, type SourcePosition } from '../../../modules/entry/index.js';
import { FULL_RANGE } from '../../../modules/ring/index.js';
import { copyIfList } from '../input.js';
import type { CopyRequest, RequestedCopy } from '../receiver/messages.js';

/** A copy without its batch. */
export type OfferedCopy = Omit<RequestedCopy<unknown>, 'data'>;

export interface RunBatch<Data> {
  readonly position: SourcePosition;
  /** Only a part has it. */
  readonly lowestHash?: number | undefined;
  readonly data: Data;
  readonly bytes: number;
}

/** The offer is that of the first batch. */
export interface CopyRun<Data> extends OfferedCopy {
  readonly batches: readonly RunBatch<Data>[];
}

/** The next copies of one source segment. */
export interface RunRequest<Data> {
  readonly producer: string;
  readonly runs: readonly CopyRun<Data>[];
  /** True if an earlier request for this source segment has no response yet. */
  readonly isEarly?: boolean;
  /** With the first copy of a life: the source has deleted the batches up to here, so their lives will not be sent again. */
  readonly deletedUpTo?: SourcePosition | undefined;
}

/** The request of `replicateTopic` has an offer for each copy. */
export function copyRequestOf<Data>({ producer, runs }: RunRequest<Data>): CopyRequest<Data> {
  const copies: RequestedCopy<Data>[] = [];
  for (const { segmentId, createdAtMs, offer: firstOffer, batches } of runs) {
    let offer: OfferJson | undefined;
    for (const batch of batches) {
      offer = offer === undefined ? firstOffer : offerAfter(offer.position, batch, firstOffer);
      copies.push({ segmentId, createdAtMs, offer, data: dataOf(batch) });
    }
  }
  return { producer, copies };
}

/** The host may change a list that it gets. */
export function dataOf<Data>({ data }: RunBatch<Data>): Data {
  return copyIfList(data);
}

/** The runs with only the first `count` of all their batches. */
export function firstOfRuns<Data>(runs: readonly CopyRun<Data>[], count: number): CopyRun<Data>[] {
  const first: CopyRun<Data>[] = [];
  let left = count;
  for (const run of runs) {
    if (left <= 0) break;
    first.push(run.batches.length <= left ? run : { ...run, batches: run.batches.slice(0, left) });
    left -= run.batches.length;
  }
  return first;
}

/** The runs without the first `count` of all their batches. */
export function restOfRuns<Data>(runs: readonly CopyRun<Data>[], count: number): CopyRun<Data>[] {
  let left = count;
  for (const [i, run] of runs.entries()) {
    const [before, next] = [run.batches[left - 1], run.batches[left]];
    if (next === undefined) {
      left -= run.batches.length;
      continue;
    }
    if (before === undefined) return runs.slice(i);
    const offer = offerAfter(formatSourcePosition(before.position), next, run.offer);
    return [{ ...run, offer, batches: run.batches.slice(left) }, ...runs.slice(i + 1)];
  }
  return [];
}

function offerAfter<Data>(previous: string, batch: RunBatch<Data>, first: OfferJson): OfferJson {
  const { sourceRange = FULL_RANGE } = first;
  return { position: formatSourcePosition(batch.position), previous, lowestHash: batch.lowestHash ?? 0, sourceRange };
}
