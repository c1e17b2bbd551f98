/** A position for some ranges of keys. The steps of a list are in the order of their ranges, and do not overlap. */
import { comparePositions, isAfter, type SourcePosition } from '../entry/index.js';
import { type HashRange, intersection } from '../ring/index.js';

export interface Step {
  readonly range: HashRange;
  readonly position: SourcePosition;
}

/** The steps, cut to a range. */
export function stepsIn(steps: readonly Step[], keys: HashRange): Step[] {
  const overlapping = steps.slice(countBefore(steps, keys.start), countUpTo(steps, keys.end));
  return overlapping.map(({ range, position }) => ({ range: intersection(range, keys), position }));
}

/** True if each key of the range has this position or a later one. */
export function reaches(steps: readonly Step[], { range, position }: Step): boolean {
  let next = range.start;
  for (const step of stepsIn(steps, range)) {
    if (step.range.start > next || isAfter(position, step.position)) return false;
    next = step.range.end + 1;
  }
  return next > range.end;
}

/** The parts of a range that have no step. The steps lie within that range. */
export function rangesWithout(steps: readonly Step[], keys: HashRange): HashRange[] {
  const starts = [keys.start, ...steps.map(({ range }) => range.end + 1)];
  const ranges = starts.map((start, i) => ({ start, end: (steps[i]?.range.start ?? keys.end + 1) - 1 }));
  return ranges.filter(({ start, end }) => start <= end);
}

/** Each key gets the later of its two positions. Neighbours with equal positions become one step. */
export function joinSteps(a: readonly Step[], b: readonly Step[]): readonly Step[] {
  return a.length < b.length ? a.reduce(raise, b) : b.reduce(raise, a);
}

function raise(steps: readonly Step[], { range, position }: Step): readonly Step[] {
  // The neighbours on both sides can merge with the new step.
  const first = countBefore(steps, range.start - 1);
  const end = countUpTo(steps, range.end + 1);
  const near = steps.slice(first, end);
  const pieces = stepsIn(near, { start: -1, end: range.start - 1 });
  let next = range.start;
  for (const later of stepsIn(near, range).filter((step) => isAfter(step.position, position))) {
    if (later.range.start > next) pieces.push({ range: { start: next, end: later.range.start - 1 }, position });
    pieces.push(later);
    next = later.range.end + 1;
  }
  if (next <= range.end) pieces.push({ range: { start: next, end: range.end }, position });
  const after = stepsIn(near, { start: range.end + 1, end: Number.POSITIVE_INFINITY });
  return steps.slice(0, first).concat(merged(pieces.concat(after)), steps.slice(end));
}

function merged(pieces: readonly Step[]): Step[] {
  const steps: Step[] = [];
  for (const piece of pieces) {
    const last = steps.at(-1);
    const continues =
      last?.range.end === piece.range.start - 1 && comparePositions(last.position, piece.position) === 0;
    if (continues) steps[steps.length - 1] = { ...last, range: { start: last.range.start, end: piece.range.end } };
    else steps.push(piece);
  }
  return steps;
}

function countBefore(steps: readonly Step[], hash: number): number {
  return countWhile(steps, ({ range }) => range.end < hash);
}

function countUpTo(steps: readonly Step[], hash: number): number {
  return countWhile(steps, ({ range }) => range.start <= hash);
}

function countWhile(steps: readonly Step[], holds: (step: Step) => boolean): number {
  let low = 0;
  let high = steps.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(steps[middle] as Step)) low = middle + 1;
    else high = middle;
  }
  return low;
}
