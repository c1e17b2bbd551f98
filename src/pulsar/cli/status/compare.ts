/**
 * Compares the layouts of clusters: finds the hash ranges with the same segments and buckets, and describes the others.
 * Planned changes of a controller are not considered.
 */
import { equalShapes, type HashRange, type Layout, type Segment, shapeOf } from '../../../supervisor/core/index.js';
import { plural } from './words.js';

/**
 * The result of comparing the clusters' layouts. If they differ, `ranges` covers the whole hash space in ascending order, and
 * says for each range whether the layouts match.
 */
export type Convergence =
  | { readonly state: 'converged' }
  | { readonly state: 'diverged'; readonly ranges: readonly ComparedRange[] }
  | { readonly state: 'unknown'; readonly reason: string };

export interface ComparedRange extends HashRange {
  readonly same: boolean;
  /** Describes what each cluster has in a range that differs. */
  readonly difference?: string;
}

interface Side {
  readonly cluster: string;
  readonly layout?: Layout;
}

export function compareLayouts(...sides: readonly Side[]): Convergence {
  for (const { cluster, layout } of sides) {
    const reason = layout === undefined ? 'is not known yet' : unshapely(layout);
    if (reason !== undefined) return { state: 'unknown', reason: `the layout of ${cluster} ${reason}` };
  }
  const ranges = joinNeighbours(pieces(sides.map(({ layout }) => layout?.active ?? [])));
  if (ranges.every(({ same }) => same)) return { state: 'converged' };
  return {
    state: 'diverged',
    ranges: ranges.map((range) =>
      range.same ? range : { ...range, difference: sides.map((side) => inWords(side, range)).join(', ') },
    ),
  };
}

/** Returns why a layout cannot be compared with others (it has overlapping legacy segments), or undefined if it can. */
function unshapely(layout: Layout): string | undefined {
  try {
    shapeOf(layout);
    return undefined;
  } catch {
    return 'still has the segments of a classic topic, whose ranges overlap';
  }
}

function pieces([first = [], ...others]: readonly (readonly Segment[])[]): ComparedRange[] {
  const byEnd = others.map((segments) => new Map(segments.map((segment) => [segment.range.end, segment])));
  const found: ComparedRange[] = [];
  let start = 0;
  for (const own of first) {
    const { end } = own.range;
    const theirs = byEnd.flatMap((segments) => segments.get(end) ?? []);
    if (theirs.length < others.length) continue;
    found.push({ start, end, same: start === own.range.start && theirs.every((their) => isSame(own, their)) });
    start = end + 1;
  }
  return found;
}

function isSame(a: Segment, b: Segment): boolean {
  return equalShapes({ cells: [a] }, { cells: [b] });
}

function joinNeighbours(ranges: readonly ComparedRange[]): ComparedRange[] {
  const joined: ComparedRange[] = [];
  for (const range of ranges) {
    const last = joined.at(-1);
    if (last?.same === range.same) joined[joined.length - 1] = { ...last, end: range.end };
    else joined.push(range);
  }
  return joined;
}

/** Returns text such as `us has 2 segments of 4 buckets`. */
function inWords({ cluster, layout }: Side, { start, end }: HashRange): string {
  const inside = layout?.active.filter(({ range }) => start <= range.start && range.end <= end) ?? [];
  const buckets = [...new Set(inside.map(({ entryBucketSplits }) => entryBucketSplits.length + 1))];
  const counts = buckets.sort((a, b) => a - b).join(' or ');
  return `${cluster} has ${plural(inside.length, 'segment')} of ${counts} ${counts === '1' ? 'bucket' : 'buckets'}`;
}
