/** The index of a segment in memory. A run describes the batches of one append, which are neighbours in the file. */
import { comparePositions, nextPosition, type ReadLimit, type SourcePosition } from 'isthmus/replication';

export interface Run {
  readonly isCopy: boolean;
  readonly count: number;
  /** The ledger id and the entry id of each batch. */
  readonly positions: BigInt64Array;
  /** Where each batch starts among the bytes of the run, and then where the last batch ends. */
  readonly starts: Uint32Array;
}

/** The batches of a run from the index `from` to the index before `to`. */
export interface Slice<Of extends Run> {
  readonly run: Of;
  readonly from: number;
  readonly to: number;
  /** False for copies whose data the reader ignores. They do not count for `maxBytes`. */
  readonly needsData: boolean;
}

export function runOf(batches: readonly Uint8Array[], isCopy: boolean, after: SourcePosition | undefined): Run {
  const positions = new BigInt64Array(2 * batches.length);
  const starts = new Uint32Array(batches.length + 1);
  const nowMs = Date.now();
  let position = after;
  let count = 0;
  let bytes = 0;
  for (const { length } of batches) {
    position = nextPosition(position, nowMs);
    positions[2 * count] = position.ledgerId;
    positions[2 * count + 1] = position.entryId;
    bytes += length;
    starts[++count] = bytes;
  }
  return { isCopy, count, positions, starts };
}

export function positionAt({ positions }: Run, index: number): SourcePosition {
  return { ledgerId: positions[2 * index] ?? 0n, entryId: positions[2 * index + 1] ?? 0n };
}

export function startOf({ starts }: Run, index: number): number {
  return starts[index] ?? 0;
}

export function lastPositionOf(runs: readonly Run[]): SourcePosition | undefined {
  const run = runs.at(-1);
  return run && positionAt(run, run.count - 1);
}

/** Finds the next batches after a position, within the limit. The first batch may exceed `maxBytes`. */
export function slicesAfter<Of extends Run>(
  runs: readonly Of[],
  after: SourcePosition | undefined,
  { maxBatches, maxBytes, ignoresCopyData }: ReadLimit,
): Slice<Of>[] {
  const slices: Slice<Of>[] = [];
  let count = 0;
  let bytes = 0;
  const first = firstWhere(runs.length, (i) => endsAfter(runs[i], after));
  for (let i = first, run = runs[i]; run !== undefined; run = runs[++i]) {
    const whole = run;
    const from = i === first ? firstWhere(run.count, (index) => isAfter(whole, index, after)) : 0;
    const needsData = !(run.isCopy && ignoresCopyData);
    let to = from;
    for (; to < run.count && count < maxBatches; to++, count++) {
      if (needsData) bytes += startOf(run, to + 1) - startOf(run, to);
      if (bytes > maxBytes && count > 0) break;
    }
    if (to > from) slices.push({ run, from, to, needsData });
    if (to < run.count) break;
  }
  return slices;
}

function endsAfter(run: Run | undefined, position: SourcePosition | undefined): boolean {
  return run !== undefined && isAfter(run, run.count - 1, position);
}

function isAfter(run: Run, index: number, position: SourcePosition | undefined): boolean {
  return position === undefined || comparePositions(positionAt(run, index), position) > 0;
}

/** A binary search. It returns `length` if no index passes the test. */
function firstWhere(length: number, test: (index: number) => boolean): number {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (test(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
