import type { Layout, Segment } from '../../layout/index.js';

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
