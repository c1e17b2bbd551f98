/** Divides a batch into one offer for each segment that gets records. */
import { checkInteger, IsthmusError, show } from '../errors.js';
import { bucketIndex, checkRange, contains, covers, type HashRange, RING_END } from '../ring/index.js';
import { type BatchOffer, checkPartitions, type HashOf, placeOf, type SourceBatch } from './batch.js';

interface Target {
  readonly segmentId: number;
  readonly range: HashRange;
}

/** A checked copy of a layout. */
export interface Targets {
  /** In the order of their ranges. */
  readonly segments: readonly Target[];
  /** The first place of each segment but the first. */
  readonly starts: readonly number[];
  readonly partitions: number | undefined;
}

export function targetsOf(layout: readonly Target[] | { readonly partitions: number }): Targets {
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

/** Does not look at the records if one segment covers the range of the source. */
export function divide<Item, Whole extends Iterable<Item>>(
  { source, position, records, sourceRange }: SourceBatch<Item, Whole | readonly Item[]>,
  { segments, starts, partitions }: Targets,
  hashOf: HashOf<Item>,
): BatchOffer<Item, Whole>[] {
  const all = { start: 0, end: (partitions ?? RING_END + 1) - 1 };
  const from = sourceRange ?? all;
  if (!covers(all, from)) {
    const rule = `must name partitions of 0..${all.end}, because the destination has ${partitions}`;
    throw new IsthmusError('invalidArgument', `sourceRange is ${show(from)}: ${rule}`);
  }
  const offerOf = (index: number, some: Whole | readonly Item[]) => {
    const { segmentId, range } = segments[index] as Target;
    return { source, position, sourceRange, segmentId, range, partitions, records: some };
  };
  const first = bucketIndex(starts, from.start);
  if (first === bucketIndex(starts, from.end)) return [offerOf(first, records)];

  const parts = new Map<number, Item[]>();
  for (const record of records) {
    const place = placeOf(hashOf(record), partitions, from.start);
    if (!contains(from, place)) {
      const found = `batch ${position} of ${show(source)} has a record at ${place}`;
      throw new IsthmusError('invalidArgument', `${found}: must be in its sourceRange ${from.start}..${from.end}`);
    }
    const index = partitions === undefined ? bucketIndex(starts, place) : place;
    const part = parts.get(index);
    if (part === undefined) parts.set(index, [record]);
    else part.push(record);
  }
  return Array.from(parts, ([index, part]) => offerOf(index, part));
}
