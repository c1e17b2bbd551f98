/** Sets of positions in one segment. Their size depends on the number of gaps, and not on the number of entries. */
import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';

/** The positions after the first one, up to the second. Undefined is the start of the segment. */
export type Range = readonly [after: SourcePosition | undefined, through: SourcePosition];

/** Ascending, and without overlaps. */
export type PositionRanges = readonly Range[];

/** The first range that has a position from `position` to `last`. */
export function rangeAt(ranges: PositionRanges, position: SourcePosition, last = position): Range | undefined {
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (hasReached(ranges[middle]?.[1], position)) high = middle;
    else low = middle + 1;
  }
  const range = ranges[low];
  return range === undefined || hasReached(range[0], last) ? undefined : range;
}

export function rangeOfEntry(position: SourcePosition): Range {
  return [{ ...position, entryId: position.entryId - 1n }, position];
}

/** The position up to which the ranges have no gap. */
export function prefixOf([first]: PositionRanges): SourcePosition | undefined {
  return first?.[0] === undefined ? first?.[1] : undefined;
}

/** Adds a range that does not begin before the last one. */
export function appendRange(ranges: Range[], range: Range): void {
  const last = ranges.at(-1);
  if (last === undefined || !hasReached(last[1], range[0])) ranges.push(range);
  else if (hasReached(range[1], last[1])) ranges[ranges.length - 1] = [last[0], range[1]];
}

export function unionOf(a: PositionRanges, b: PositionRanges): PositionRanges {
  const all: Range[] = [];
  const sorted = a.concat(b);
  // Most lists are short and in order already, and each call of `sort` allocates much.
  if (sorted.some(([after], index) => index > 0 && !hasReached(after, sorted[index - 1]?.[0])))
    sorted.sort(([x], [y]) => Number(hasReached(x, y)) - Number(hasReached(y, x)));
  for (const range of sorted) appendRange(all, range);
  return all;
}

export function withoutRanges(ranges: PositionRanges, removed: PositionRanges): PositionRanges {
  const rest: Range[] = [];
  let next = 0;
  for (const [start, through] of ranges) {
    let after = start;
    for (let cut = removed[next]; cut !== undefined && !hasReached(cut[0], through); cut = removed[++next]) {
      if (cut[0] !== undefined && !hasReached(after, cut[0])) rest.push([after, cut[0]]);
      if (hasReached(cut[1], after)) after = cut[1];
      if (hasReached(after, through)) break;
    }
    if (!hasReached(after, through)) rest.push([after, through]);
  }
  return rest;
}

export function commonRanges(a: PositionRanges, b: PositionRanges): PositionRanges {
  return withoutRanges(a, withoutRanges(a, b));
}

/** Consecutive entries of one ledger. */
export interface EntryRun {
  readonly ledgerId: bigint;
  readonly first: bigint;
  readonly last: bigint;
}

/** The entries that exist in some ranges. `ledgers` has the last position of each ledger, in ascending order. */
export function runsIn(ranges: PositionRanges, ledgers: readonly SourcePosition[]): readonly EntryRun[] {
  const runs: EntryRun[] = [];
  let next = 0;
  for (const [after, through] of ranges) {
    for (let end = ledgers[next]; end !== undefined && end.ledgerId <= through.ledgerId; end = ledgers[++next]) {
      if (hasReached(after, end)) continue;
      const { ledgerId } = end;
      const isWhole = hasReached(through, end);
      const first = after?.ledgerId === ledgerId ? after.entryId + 1n : 0n;
      const last = (isWhole ? end : through).entryId;
      if (first <= last) runs.push({ ledgerId, first, last });
      if (!isWhole) break;
    }
  }
  return runs;
}

export function countEntries(runs: readonly EntryRun[]): number {
  return runs.reduce((sum, { first, last }) => sum + Number(last - first) + 1, 0);
}

/** The entries that exist outside of some ranges. */
export function openRuns(acknowledged: PositionRanges, ledgers: readonly SourcePosition[]): readonly EntryRun[] {
  const end = ledgers.at(-1);
  return end === undefined ? [] : runsIn(withoutRanges([[undefined, end]], acknowledged), ledgers);
}

export function rangeOfRun({ ledgerId, first, last }: EntryRun): Range {
  return [
    { ledgerId, entryId: first - 1n },
    { ledgerId, entryId: last },
  ];
}

/** All entries of a segment except the last `count`. */
export function allButLast(ledgers: readonly SourcePosition[], count: number): PositionRanges {
  let left = BigInt(count);
  for (const { ledgerId, entryId } of ledgers.toReversed()) {
    if (left <= entryId) return [[undefined, { ledgerId, entryId: entryId - left }]];
    left -= entryId + 1n;
  }
  return [];
}
