import type { Layout, Segment } from '../../../../modules/layout/index.js';
import { recordOf } from './cursor.js';
import type { CursorRecord } from './cursor-record.js';

/**
 * True if replication of a segment may start, because all segments that it has replaced are fully replicated. This keeps the
 * messages of each key in order. A parent that is missing from the layout is drained: the source prunes only drained segments.
 */
export function areParentsDrained(
  { parentIds }: Pick<Segment, 'parentIds'>,
  layout: Pick<Layout, 'segments'>,
  hasDrained: (segmentId: number) => boolean | undefined,
): boolean {
  return parentIds.every((parent) => hasDrained(parent) === true || !layout.segments.has(parent));
}

/**
 * True if a child of the segment has a cursor, which proves that the segment was drained up to its present end. Its own cursor
 * does not prove that: a restored source can give the segment new entries, and seal it again with new children.
 */
export function hasStartedChild(
  { childIds }: Pick<Segment, 'childIds'>,
  layout: Pick<Layout, 'segments'> | undefined,
  records: ReadonlyMap<number, CursorRecord>,
): boolean {
  const children = childIds.flatMap((id) => layout?.segments.get(id) ?? []);
  return children.some((child) => recordOf(child, records) !== undefined);
}
