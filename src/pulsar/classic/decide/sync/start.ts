/** Finds where a new mirror begins, so that the follower need not read the messages that the clusters only retain. */

import { earliest, hasReached, positionBefore, type SourcePosition } from '../../../../modules/entry/index.js';
import type { BacklogSize } from '../../../../supervisor/core/comparison/index.js';
import { type PositionRanges, prefixOf, withoutRanges } from '../../../../supervisor/core/subscriptions/index.js';
import { firstOpenOf } from './backlogs.js';
import { upTo } from './balance.js';
import {
  allBefore,
  allOf,
  type ClassicSide,
  entriesIn,
  openOn,
  type Reading,
  readRanges,
  SAMPLE_ENTRIES,
  sample,
} from './twins.js';

/** A history of up to this many entries is read before a mirror begins after it. */
const SHORT_HISTORY_ENTRIES = 1_000;

/** By origin: the source needs none of its messages up to this position. */
type Limits = ReadonlyMap<string, SourcePosition | undefined>;

/** The search reads the backlog of the source, which must cost less than it saves. */
export function isWorthSearching(source: ClassicSide, destination: ClassicSide): boolean {
  return entriesIn(destination, allOf(destination)) > 2 * entriesIn(source, openOn(source)) + SAMPLE_ENTRIES;
}

/**
 * Returns a position of the destination up to which the source needs no message; undefined for the first entry. `lagging` has the
 * clusters whose replicators have not sent everything to the source, each with how far it is. The source's facts must be the newest.
 */
export function* startOfMirror(
  source: ClassicSide,
  destination: ClassicSide,
  lagging: Limits,
): Reading<SourcePosition | undefined> {
  const limits = yield* limitsOf(source, lagging);
  return limits && (yield* searchBackwards(source, destination, limits));
}

/**
 * Like `startOfMirror`, but goes on to the first message that the source may need. The search alone ends at a copy that the source has
 * acknowledged, so it misses the messages of other origins directly after that copy.
 */
export function* endOfUnowed(
  source: ClassicSide,
  destination: ClassicSide,
  lagging: Limits,
): Reading<SourcePosition | undefined> {
  const limits = yield* limitsOf(source, lagging);
  if (limits === undefined) return undefined;
  let end = yield* searchBackwards(source, destination, limits);
  yield* readRanges(destination, withoutRanges(openOn(destination), upTo(end)), (one, _, at) => {
    const isUnowed =
      one !== undefined && (!limits.has(one.cluster) || hasReached(limits.get(one.cluster), one.position));
    if (isUnowed) end = at;
    return isUnowed;
  });
  return end;
}

/**
 * Returns how far some entries of a standby reach before a message that a third cluster may still send to the source. `sent` says for
 * each known cluster how far its replicator to the source is; `all` means that no message is on its way.
 */
export function* endOfSettled(
  standby: ClassicSide,
  { ranges, end }: { readonly ranges: PositionRanges; readonly end: SourcePosition },
  sent: ReadonlyMap<string, SourcePosition | 'all' | undefined>,
): Reading<SourcePosition | undefined> {
  const first = yield* readRanges(standby, ranges, (one, { metadata }) => {
    const passed = sent.get(metadata.replicatedFrom ?? standby.cluster);
    return passed === 'all' || (one !== undefined && hasReached(passed, one.position));
  });
  return first === undefined ? end : prefixOf(allBefore(standby, first, 1));
}

/** Undefined if the backlog of the source cannot be read to its end. */
function* limitsOf(source: ClassicSide, lagging: Limits): Reading<Limits | undefined> {
  const firstOpen = yield* firstOpenOf(source);
  if (firstOpen === undefined) return undefined;
  const limits = new Map(lagging);
  for (const [origin, position] of firstOpen) {
    const before = positionBefore(position);
    limits.set(origin, limits.has(origin) ? earliest(limits.get(origin), before) : before);
  }
  return limits;
}

function* searchBackwards(
  source: ClassicSide,
  destination: ClassicSide,
  all: Limits,
): Reading<SourcePosition | undefined> {
  const backlog = entriesIn(source, openOn(source));
  const limits = new Map(all);
  const end = limits.has(destination.cluster) ? limits.get(destination.cluster) : destination.ledgers.at(-1);
  limits.delete(destination.cluster);
  for (let count = 0; ; count = Math.max(1, 2 * count, backlog + 1)) {
    const older = allBefore(destination, end, count);
    if (older.length === 0 || limits.size === 0) return prefixOf(older);
    // The copies of one origin keep their order, so one within its limit vouches for all before it.
    const next = yield* sample(destination, withoutRanges(allOf(destination), older));
    const isWithin = ([origin, limit]: readonly [string, SourcePosition | undefined]) =>
      next.some(({ cluster, position }) => cluster === origin && hasReached(limit, position));
    if ([...limits].every(isWithin)) return prefixOf(older);
  }
}

/** The messages before the start of a new mirror that the source may never have got. */
export interface Unreplicated {
  /** The start that keeps them; undefined for the first entry. */
  readonly start: SourcePosition | undefined;
  readonly entries: number;
}

/** True if the history before a start costs little to read and to keep. */
export function isShortHistory(destination: ClassicSide, start: SourcePosition): boolean {
  return entriesIn(destination, allBefore(destination, start, 0)) <= SHORT_HISTORY_ENTRIES;
}

/** True if a history of this size fills at most half of the quota. False for each quota by age, because a history is old. */
export function fitsQuota(historyBytes: number, { bytes, ageMs }: BacklogSize): boolean {
  return ageMs === 0 && (bytes === 0 || historyBytes <= bytes / 2);
}

/** Returns the start before the first message that the source has not produced. The follower then compares each such message. */
export function* startBeforeOthers(
  destination: ClassicSide,
  start: SourcePosition,
  source: string,
): Reading<SourcePosition | undefined> {
  const older = allBefore(destination, start, 0);
  const first = yield* readRanges(destination, older, (_, { metadata }) => metadata.replicatedFrom === source);
  return first === undefined ? start : prefixOf(allBefore(destination, first, 1));
}

/**
 * Finds the messages of a long history that are older than the replicator of their origin. `sinceMs` says for each origin when its
 * replicator to the source was created. The rest of the history is not read, because the replicators have confirmed it.
 */
export function* unreplicatedBefore(
  destination: ClassicSide,
  start: SourcePosition,
  sinceMs: ReadonlyMap<string, number>,
): Reading<Unreplicated> {
  const latestMs = Math.max(...sinceMs.values());
  let first: SourcePosition | undefined;
  let entries = 0;
  // Publish times are not strictly in order, so one newer entry does not end the search.
  let newerInARow = 0;
  yield* readRanges(destination, allBefore(destination, start, 0), (_, { metadata }, at) => {
    const { replicatedFrom = destination.cluster, publishTimeMs } = metadata;
    if (publishTimeMs < (sinceMs.get(replicatedFrom) ?? 0)) {
      first ??= at;
      entries++;
    }
    newerInARow = publishTimeMs < latestMs ? 0 : newerInARow + 1;
    return newerInARow < SAMPLE_ENTRIES;
  });
  return { start: first === undefined ? start : prefixOf(allBefore(destination, first, 1)), entries };
}
