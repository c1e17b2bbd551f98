/** Describes the segments of the destination, and their windows, to a sender. */
import { type DedupSnapshot, DedupWindow } from '../../../modules/dedup-keys/index.js';
import { checkFunction, checkObject, IsthmusError, refuseArgument, show } from '../../../modules/errors.js';
import { findActiveSegment, hasShape, type Layout, type Segment } from '../../../modules/layout/index.js';
import { checkRange, contains, overlapSearch, RING_END } from '../../../modules/ring/index.js';
import { checkCount, checkLayout, checkProducerKey, checkSourceList } from './checks.js';
import type { DescribedSegment, DescribedSource, DescribeRequest, StoredWindow } from './messages.js';

/** A layout with so many active segments is always described in full. */
const FEW_SEGMENTS = 16;
/** Each overlap costs the host a read. This is enough for 65,536 segments, each with all 16 ancestors that its splits have left. */
const MAX_OVERLAPS = 2 ** 21;

/** Returns the stored window of a segment for a producer key, or undefined or null if there is none. */
export type ReadWindow = (
  segmentId: number,
  producer: string,
) => DedupSnapshot | null | undefined | Promise<DedupSnapshot | null | undefined>;

/**
 * Answers a `DescribeRequest`. It reads the necessary windows one after the other, and needs no transaction. Read the layout
 * and the windows from the primary of your store, because old values look like a restore. Rejects with
 * `invalidArgument` for a malformed request or a request for another cluster, with `tooLarge` for more than 131,072 sources
 * or 2,097,152 overlaps of a source and a segment, and with each error of `readWindow`.
 *
 * In a layout with more than 16 active segments, one element stands for each run of neighbours that no source overlaps. A request without
 * sources gets all segments.
 *
 * @param cluster - The name of this cluster.
 */
export function describeSegments(
  request: DescribeRequest,
  cluster: string,
  layout: Layout,
  readWindow: ReadWindow,
): Promise<DescribedSegment[]> {
  return describeLayout(request, cluster, layout, readWindow, true);
}

/**
 * Like `describeSegments`. Without `isBrief`, each active segment has its own element. Before the first read, `countWork` gets the number
 * of segments and overlaps, and can throw.
 */
export async function describeLayout(
  request: DescribeRequest,
  cluster: string,
  layout: Layout,
  readWindow: ReadWindow,
  isBrief: boolean,
  countWork?: (count: number) => void,
): Promise<DescribedSegment[]> {
  checkRequest(request, cluster);
  checkLayout('layout', layout);
  checkFunction('readWindow', readWindow);
  const sourcesIn = overlapSearch(withoutRepeats(request.sources));
  const listed = isBrief ? briefSegments(layout, request.sources) : layout.active;
  let overlaps = 0;
  for (const { range } of listed) {
    overlaps += sourcesIn(range).length;
    checkCount('or more overlaps of a source and a segment', overlaps, MAX_OVERLAPS);
  }
  countWork?.(listed.length + overlaps);
  const segments: DescribedSegment[] = [];
  for (const { segmentId, createdAtMs, range, entryBucketSplits } of listed) {
    const windows: StoredWindow[] = [];
    const sources = sourcesIn(range);
    // Each child of a segment names it as its ancestor.
    for (const producer of new Set(sources.map((source) => source.producer))) {
      const stored = await readWindow(segmentId, producer);
      if (stored === undefined || stored === null) continue;
      windows.push({ segmentId, producer, snapshot: DedupWindow.restore(stored).snapshot(producer) });
    }
    segments.push({ segmentId, createdAtMs, range, entryBucketSplits, windows });
  }
  return segments;
}

function withoutRepeats(sources: readonly DescribedSource[]): DescribedSource[] {
  const keyOf = ({ producer, range }: DescribedSource) => `${range.start} ${range.end} ${producer}`;
  return [...new Map(sources.map((source) => [keyOf(source), source])).values()];
}

/**
 * Each source segment asks for itself, so full responses would make a start quadratic. The result still covers all hashes, because a
 * sender checks that. No copy goes to a segment outside the sources.
 */
function briefSegments(layout: Layout, sources: readonly DescribedSource[]): readonly Segment[] {
  if (layout.active.length <= FEW_SEGMENTS || sources.length === 0 || !hasShape(layout)) return layout.active;
  const segments: Segment[] = [];
  let next = 0;
  const passUpTo = (end: number): void => {
    if (next <= end) segments.push({ ...findActiveSegment(layout, next), range: { start: next, end } });
  };
  for (const { range } of sources.toSorted((a, b) => a.range.start - b.range.start)) {
    for (let hash = Math.max(next, range.start); hash <= range.end; hash = next) {
      const segment = findActiveSegment(layout, hash);
      // The host has built the layout itself, and has not ordered it by range.
      if (!contains(segment.range, hash)) return layout.active;
      passUpTo(segment.range.start - 1);
      segments.push(segment);
      next = segment.range.end + 1;
    }
  }
  passUpTo(RING_END);
  return segments;
}

function checkRequest(request: DescribeRequest, cluster: string): void {
  checkObject('the request', request);
  if (typeof cluster !== 'string') refuseArgument('cluster', cluster, 'the name of this cluster');
  if (request.cluster !== cluster) {
    const found = `the request is for the cluster ${show(request.cluster)}, and has reached ${show(cluster)}`;
    throw new IsthmusError('invalidArgument', `${found}: check the address that the sender uses`);
  }
  checkSourceList(request.sources);
  for (const [i, source] of request.sources.entries()) {
    checkProducerKey(`sources[${i}].producer`, source?.producer);
    checkRange(source.range, `sources[${i}].range`, 'invalidArgument');
  }
}
