/** Precondition checks shared by the layout operations. Each error names the invalid value and the violated rule. */
import { IsthmusError, show } from '../errors.js';
import { equalRanges, FULL_RANGE } from '../ring/index.js';
import { isLegacy, type Layout, type Segment } from './segment.js';

/** True if the active segments cover all hashes exactly once. Several legacy segments do not, because each has the full range. */
export function hasShape({ active }: Layout): boolean {
  const [first] = active;
  if (first === undefined || !isLegacy(first)) return true;
  return active.length === 1 && equalRanges(first.range, FULL_RANGE);
}

/** Throws `invalidOperation` if the active segments do not cover all hashes exactly once. */
export function requireShape(layout: Layout): void {
  if (hasShape(layout)) return;
  throw new IsthmusError(
    'invalidOperation',
    `active segments ${show(layout.active.map((segment) => segment.segmentId))} are legacy: their ranges overlap`,
  );
}

/** Returns an active segment. Throws `invalidOperation` if it is missing or sealed, or if several legacy segments are active. */
export function requireActive(layout: Layout, segmentId: number): Segment {
  const segment = layout.segments.get(segmentId);
  if (segment === undefined) {
    throw new IsthmusError('invalidOperation', `segment ${show(segmentId)} does not exist in this layout`);
  }
  if (segment.state === 'sealed') {
    throw new IsthmusError('invalidOperation', `segment ${segmentId} is sealed: only active segments can be replaced`);
  }
  requireShape(layout);
  return segment;
}
