/** Divides records among the segments of a destination. */

import { IsthmusError, show } from '../../errors.js';
import { bucketIndex, contains, type HashRange, RING_END } from '../../ring/index.js';
import type { Origin } from '../contract/batch.js';
import type { HashOf } from '../contract/destination.js';
import { placeOf } from './place.js';
import type { Targets } from './targets.js';

/** The places in which a source can have records. Its range says nothing about a destination that counts places differently. */
export function reachOf({ sourceRange, sourcePartitions }: Origin, { partitions }: Targets): HashRange {
  if (sourceRange !== undefined && sourcePartitions === partitions) return sourceRange;
  return { start: 0, end: (partitions ?? RING_END + 1) - 1 };
}

/** Returns the records of each segment that gets some, by its index. Does not look at them if the source reaches only one. */
export function divide<Item, Whole extends Iterable<Item>>(
  origin: Origin,
  records: Whole,
  targets: Targets,
  hashOf: HashOf<Item>,
): (readonly [index: number, records: Whole | readonly Item[]])[] {
  const { starts, partitions } = targets;
  const reach = reachOf(origin, targets);
  const first = bucketIndex(starts, reach.start);
  if (first === bucketIndex(starts, reach.end)) return [[first, records]];

  const keyless = partitions === undefined ? reach.start : (origin.sourceRange?.start ?? 0) % partitions;
  const parts: [number, Item[]][] = [];
  const byIndex: Item[][] = [];
  for (const record of records) {
    const place = placeOf(hashOf(record), partitions, keyless);
    if (!contains(reach, place)) {
      const found = `a batch of ${show(origin.source)} has a record at ${place}`;
      throw new IsthmusError('invalidArgument', `${found}: must be in its sourceRange ${reach.start}..${reach.end}`);
    }
    const index = partitions === undefined ? bucketIndex(starts, place) : place;
    const part = byIndex[index];
    if (part !== undefined) part.push(record);
    else {
      byIndex[index] = [record];
      parts.push([index, byIndex[index]]);
    }
  }
  // A partition whose keys all stay in it passes verbatim, also if the source has not given its number of partitions.
  const stays = partitions !== undefined && parts.length === 1 && parts[0]?.[0] === origin.sourceRange?.start;
  return stays && origin.sourceRange?.end === keyless ? [[keyless, records]] : parts;
}
