/** Which segments of a layout a source reaches, and the offers that go to them. */

import { contains, intersection, overlaps } from '../../../modules/ring/index.js';
import type { Origin } from '../contract/batch.js';
import type { HashOf } from '../contract/destination.js';
import type { SpanOffer } from '../contract/span.js';
import { reachOf } from './divide.js';
import { placeOf } from './place.js';
import type { Target, Targets } from './targets.js';

export interface Route {
  readonly origin: Origin;
  readonly targets: Targets;
  /** The segments in which the source can have records, each with that part of its range. */
  readonly segments: readonly Target[];
}

/** With `isByKey`, the route reaches all partitions, even if the source has as many. */
export function routeOf(given: Origin, targets: Targets, isByKey = false): Route {
  const origin = isByKey && targets.partitions !== undefined ? { ...given, sourcePartitions: undefined } : given;
  const reach = reachOf(origin, targets);
  const segments = targets.segments
    .filter(({ range }) => overlaps(range, reach))
    .map(({ segmentId, range }) => ({ segmentId, range: intersection(range, reach) }));
  return { origin, targets, segments };
}

/** If a partition passes verbatim to the partition of its number: another partition of the destination. Otherwise undefined. */
export function neighbourOf({ targets, segments }: Route): Target | undefined {
  if (targets.partitions === undefined || segments.length === targets.partitions) return undefined;
  return targets.segments[((segments.at(-1)?.segmentId ?? 0) + 1) % targets.partitions];
}

/** True if the key of some record belongs to a partition that the route does not reach. */
export function isMisplaced<Item>(
  { origin, targets }: Route,
  records: Iterable<Item>,
  format: { readonly hashOf: HashOf<Item> },
): boolean {
  const reach = reachOf(origin, targets);
  return Array.from(records).some(
    (one) => !contains(reach, placeOf(format.hashOf(one), targets.partitions, reach.start)),
  );
}

/** True if the source reaches the same segments in this layout. */
export function fitsLayout(route: Route, targets: Targets): boolean {
  const { segments } = routeOf(route.origin, targets);
  return targets.partitions === route.targets.partitions && JSON.stringify(segments) === JSON.stringify(route.segments);
}

export function offerOf<Item, Whole extends Iterable<Item>>(
  { origin, targets, segments }: Route,
  { segmentId, range }: Target,
  span: { readonly after: bigint; readonly upTo: bigint; readonly records: Whole | readonly Item[] },
): SpanOffer<Item, Whole> {
  const isByKey = segments.length > 1 && segments.length === targets.partitions;
  return {
    source: origin.source,
    segmentId,
    range,
    partitions: targets.partitions,
    after: `${span.after}`,
    upTo: `${span.upTo}`,
    isFirst: false,
    records: span.records,
    ...(isByKey && { isByKey }),
  };
}

/** An empty offer that asks what a segment has, or that opens its window at this position. It names the parents that reach there. */
export function openerOf<Item, Whole extends Iterable<Item>>(
  route: Route,
  target: Target,
  kind: 'isQuestion' | 'isFirst',
  at: bigint,
  allParents: readonly Origin[],
): SpanOffer<Item, Whole> {
  const parents = allParents.flatMap((parent) => {
    const reach = reachOf(parent, route.targets);
    return overlaps(reach, target.range) ? [{ source: parent.source, range: intersection(reach, target.range) }] : [];
  });
  const offer = offerOf<Item, Whole>(route, target, { after: at, upTo: at, records: [] });
  return { ...offer, [kind]: true, ...(parents.length > 0 && { parents }) };
}
