/** Divides records among the segments of a destination. */

import { IsthmusError, show } from '../../../modules/errors.js';
import { bucketIndex, contains, type HashRange, RING_END } from '../../../modules/ring/index.js';
import type { Origin } from '../contract/batch.js';
import type { HashOf } from '../contract/destination.js';
import { placeOf } from './place.js';
import type { Targets } from './targets.js';

/** The places in which a source can have records. Its range says nothing about a destination that counts places differently. */
export function reachOf({ sourceRange, sourcePartitions }: Origin, { partitions }: Targets): HashRange {
  if (sourceRange !== undefined && sourcePartitions === partitions) return sourceRange;
  return { start: 0, end: (partitions ?? RING_END + 1) - 1 };
}

/**
 * Returns the records of each segment that gets some, by its index. Does not look at them if the source reaches only
 * one. The weights of several parts are the sums of their `sizes`, or by default their numbers of records.
 */
export function divide<Item, Whole extends Iterable<Item>>(
  origin: Origin,
  records: Whole,
  targets: Targets,
  hashOf: HashOf<Item>,
  sizes?: readonly number[],
): (readonly [index: number, records: Whole | readonly Item[], weight: number])[] {
  const { starts, partitions } = targets;
  const reach = reachOf(origin, targets);
  const first = bucketIndex(starts, reach.start);
  if (first === bucketIndex(starts, reach.end)) return [[first, records, 1]];

  const keyless = partitions === undefined ? reach.start : (origin.sourceRange?.start ?? 0) % partitions;
  const parts: { readonly index: number; readonly records: Item[]; weight: number }[] = [];
  const byIndex: typeof parts = [];
  let count = 0;
  for (const record of records) {
    const place = placeOf(hashOf(record), partitions, keyless);
    if (!contains(reach, place)) {
      const found = `a batch of ${show(origin.source)} has a record at ${place}`;
      throw new IsthmusError('invalidArgument', `${found}: must be in its sourceRange ${reach.start}..${reach.end}`);
    }
    const index = partitions === undefined ? bucketIndex(starts, place) : place;
    let part = byIndex[index];
    if (part === undefined) {
      part = { index, records: [], weight: 0 };
      byIndex[index] = part;
      parts.push(part);
    }
    part.records.push(record);
    part.weight += sizes?.[count] ?? 1;
    count++;
  }
  // A partition whose keys all stay in it passes verbatim, also if the source has not given its number of partitions.
  const stays = partitions !== undefined && parts.length === 1 && parts[0]?.index === origin.sourceRange?.start;
  if (stays && origin.sourceRange?.end === keyless) return [[keyless, records, 1]];
  return parts.map((part) => [part.index, part.records, part.weight]);
}
