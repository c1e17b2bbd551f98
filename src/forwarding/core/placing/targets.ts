/** Reads and checks the layout of a destination. */

import { checkInteger, IsthmusError, show } from '../../../modules/errors.js';
import { checkRange, RING_END } from '../../../modules/ring/index.js';
import { checkPartitions } from '../contract/checks.js';
import type { DestinationLayout, DestinationSegment } from '../contract/destination.js';

/** A segment, or the part of it that a source reaches. For a partition, both ends of the range are its number. */
export type Target = DestinationSegment;

/** A checked copy of a layout. */
export interface Targets {
  /** In the order of their ranges. */
  readonly segments: readonly Target[];
  /** The first place of each segment but the first. */
  readonly starts: readonly number[];
  readonly partitions: number | undefined;
}

/** Returns a function that reads the layout. Its callers share a call that is under way. */
export function sharedLayout(destination: { layout(): Promise<DestinationLayout> }): () => Promise<DestinationLayout> {
  let pending: Promise<DestinationLayout> | undefined;
  return () => {
    pending ??= (async () => destination.layout())().finally(() => {
      pending = undefined;
    });
    return pending;
  };
}

export function targetsOf(layout: DestinationLayout): Targets {
  if (typeof layout !== 'object' || layout === null || !(Array.isArray(layout) || 'partitions' in layout)) {
    refuse(layout, 'must be a list of segments, or have the number `partitions`');
  }
  const partitions = 'partitions' in layout ? checkPartitions(layout.partitions) : undefined;
  const segments =
    'partitions' in layout
      ? Array.from({ length: layout.partitions }, (_, at) => ({ segmentId: at, range: { start: at, end: at } }))
      : checkedSegments(layout);
  return { segments, starts: segments.slice(1).map(({ range }) => range.start), partitions };
}

function checkedSegments(layout: readonly Target[]): Target[] {
  const segments = layout.map((segment, i) => {
    checkRange(segment?.range, `layout[${i}].range`, 'invalidLayout');
    const segmentId = checkInteger(`layout[${i}].segmentId`, segment.segmentId, 0, undefined, 'invalidLayout');
    return { segmentId, range: { start: segment.range.start, end: segment.range.end } };
  });
  segments.sort((a, b) => a.range.start - b.range.start);
  let next = 0;
  for (const { range } of segments) {
    if (range.start !== next) break;
    next = range.end + 1;
  }
  const size = segments.reduce((sum, { range }) => sum + range.end - range.start + 1, 0);
  if (next !== RING_END + 1 || size !== next) refuse(segments, 'its ranges must cover 0..65535 exactly once');
  if (new Set(segments.map(({ segmentId }) => segmentId)).size < segments.length) {
    refuse(segments, 'each segment needs an id of its own');
  }
  return segments;
}

function refuse(layout: unknown, rule: string): never {
  throw new IsthmusError('invalidLayout', `the layout is ${show(layout)}: ${rule}`);
}
