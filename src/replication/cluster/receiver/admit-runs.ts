/** Decides which runs of a job are new. A run is admitted whole, or not at all. */
import { comparePositions, parseSourcePosition } from '../../../modules/dedup-keys/index.js';
import { checkInteger, checkList, checkObject, IsthmusError, refuseArgument } from '../../../modules/errors.js';
import type { Layout } from '../../../modules/layout/index.js';
import {
  admitCopies,
  type CopyAnswer,
  copiesBySegment,
  type DedupSnapshot,
  type RequestedCopy,
  type SegmentCopies,
} from '../../send-queue/index.js';
import { windowKey } from '../records.js';
import type { Run, StoreJob } from '../wire/index.js';

/** A run with its batches. */
export interface LoadedRun<Data> {
  /** Its index among the runs of the job. */
  readonly index: number;
  /** The index of its first batch among the batches of the job. */
  readonly start: number;
  readonly segmentId: number;
  readonly batches: readonly Data[];
}

/** A job that has been checked. A window sees a run as two copies: its first batch, and its last batch directly after that. */
export interface CheckedRuns<Data> {
  readonly runs: readonly LoadedRun<Data>[];
  readonly bySegment: readonly SegmentCopies<LoadedRun<Data>>[];
}

export interface RunsAdmission {
  /** For the first runs. The list ends with a run that the window holds in part. */
  readonly answers: readonly CopyAnswer[];
  /** The new windows, by segment id. */
  readonly windows: ReadonlyMap<number, DedupSnapshot>;
}

/** Throws for a malformed job. */
export function checkedRuns<Data>(job: StoreJob, batches: readonly Data[]): CheckedRuns<Data> {
  checkList('runs', job.runs);
  let start = 0;
  const runs: LoadedRun<Data>[] = [];
  const copies = job.runs.flatMap((run, index) => {
    checkObject(`runs[${index}]`, run);
    const count = checkInteger(`runs[${index}].count`, run.count ?? 1, 0, batches.length - start);
    const loaded = { index, start, segmentId: run.segmentId, batches: batches.slice(start, start + count) };
    start += count;
    runs.push(loaded);
    return endsOf(run, loaded);
  });
  if (start !== batches.length) {
    throw new IsthmusError('invalidArgument', `the job has ${batches.length} batches, and its runs have ${start}`);
  }
  return { runs, bySegment: copiesBySegment({ ...job.request, copies }) };
}

function endsOf<Data>(run: Run, data: LoadedRun<Data>): RequestedCopy<LoadedRun<Data>>[] {
  const { count = 1, first = '', ...copy } = run;
  if (count <= 1) return [{ ...copy, data }];
  const last = parseSourcePosition(copy.offer?.position);
  if (comparePositions(parseSourcePosition(first), last) >= 0) {
    refuseArgument(`runs[${data.index}].first`, first, `a position before ${copy.offer.position}`);
  }
  return [
    { ...copy, offer: { ...copy.offer, position: first }, data },
    // Both can be parts of one batch. Only the first part can overlap with what the window had before.
    { ...copy, offer: { ...copy.offer, previous: first, lowestHash: last.part ?? 0 }, data },
  ];
}

/** Decides on the first `count` runs. `stored` has the window for each element of `bySegment`, by its key. */
export function admitRuns<Data>(
  checked: CheckedRuns<Data>,
  count: number,
  layout: Layout,
  stored: ReadonlyMap<string, DedupSnapshot | undefined>,
): RunsAdmission {
  const answers = new Array<CopyAnswer>(count);
  const windows = new Map<number, DedupSnapshot>();
  let firstPartial = count;
  // An element without copies checks the window of an ancestor for the element that follows it.
  for (const group of checked.bySegment) {
    const { segmentId } = group;
    const copies = group.copies.filter(({ data }) => data.index < count);
    const segment = layout.segments.get(segmentId);
    const state = segment && { createdAtMs: segment.createdAtMs, isSealed: segment.state === 'sealed' };
    const { snapshot, response } = admitCopies(
      { ...group, copies },
      state,
      stored.get(windowKey(segmentId, group.producer)),
    );
    if (snapshot !== undefined) windows.set(segmentId, snapshot);
    for (const [i, { data: run }] of copies.entries()) {
      const answer = response.answers[i] as CopyAnswer;
      answers[run.index] ??= answer;
      if (answers[run.index] !== answer) firstPartial = Math.min(firstPartial, run.index);
    }
  }
  if (firstPartial === count) return { answers, windows };
  const before = admitRuns(checked, firstPartial, layout, stored);
  return { answers: [...before.answers, 'partial'], windows: before.windows };
}
