/** Finds the messages that are open on the source, and that consumers would not get on the destination. */

import {
  earliest,
  hasReached,
  isAfter,
  isSameEntry,
  type SegmentPlace,
  type SourcePosition,
} from '../../../../modules/entry/index.js';
import {
  BacklogSet,
  commonRanges,
  type Fact,
  type Identity,
  type PositionRanges,
  prefixOf,
  rangeAt,
  rangeOfEntry,
  unionOf,
  withoutRanges,
} from '../../../../supervisor/core/subscriptions/index.js';
import type { RepairedOnStandby } from './repaired-copies.js';
import {
  allBefore,
  allOf,
  type ClassicSide,
  DISORDER_MS,
  entriesIn,
  openOn,
  publishedBefore,
  type Reading,
  readRanges,
  SAMPLE_ENTRIES,
  sample,
} from './twins.js';

/** Numbers of messages. A partly acknowledged batch counts in full. */
export interface BacklogDifference {
  /** Open on the destination. */
  readonly open: number;
  /** Open on the source, and not stored on the destination. */
  readonly missing: number;
  /** Open on the source, and acknowledged on the destination. */
  readonly skipped: number;
}

/** Reads a backlog, and returns the first message of each origin. Undefined if an entry is held back or does not name its original. */
export function* firstOpenOf(side: ClassicSide): Reading<ReadonlyMap<string, SourcePosition> | undefined> {
  const found = new Map<string, SourcePosition>();
  const stoppedAt = yield* readRanges(side, openOn(side), (one) => {
    if (one !== undefined) found.set(one.cluster, earliest(found.get(one.cluster) ?? one.position, one.position));
    return one !== undefined;
  });
  return stoppedAt === undefined ? found : undefined;
}

const EXACT_ENTRIES = 2_000;

/** Reads both backlogs. The ledgers of the destination must be newer than the source's, and its acknowledgements older. */
export function* compareBacklogs(source: ClassicSide, destination: ClassicSide): Reading<BacklogDifference> {
  const wanted = new BacklogSet(EXACT_ENTRIES);
  const found = new BacklogSet(EXACT_ENTRIES);
  const counts = { open: 0, missing: 0, skipped: 0 };
  let oldestMs = Number.POSITIVE_INFINITY;
  yield* readRanges(source, openOn(source), (identity, { metadata }) => {
    if (identity === undefined || wanted.add(identity)) counts.missing += metadata.numMessagesInBatch ?? 1;
    oldestMs = Math.min(oldestMs, metadata.publishTimeMs);
    return true;
  });
  const find = (identity: Identity | undefined, messages: number) => {
    const isNew = identity !== undefined && wanted.has(identity) !== 'no' && found.add(identity);
    if (isNew) counts.missing = Math.max(0, counts.missing - messages);
    return isNew;
  };
  yield* readRanges(destination, openOn(destination), (identity, { metadata: { numMessagesInBatch = 1 } }) => {
    counts.open += numMessagesInBatch;
    find(identity, numMessagesInBatch);
    return true;
  });
  if (counts.missing === 0) return counts;
  const recent = withoutRanges(destination.acknowledged, yield* publishedBefore(destination, oldestMs));
  yield* readRanges(destination, recent, (identity, { metadata: { numMessagesInBatch = 1 } }) => {
    if (find(identity, numMessagesInBatch)) counts.skipped += numMessagesInBatch;
    return counts.missing > 0;
  });
  return counts;
}

interface Progress {
  /** The source's own messages up to here were replicated before the destination was read. */
  readonly arrived: SourcePosition | undefined;
  /** The last entry of the source that is looked at. */
  readonly upTo: SegmentPlace;
  /** The entries that stay open on the destination, if copies from the source can be among them. */
  readonly kept: PositionRanges;
}

/** Returns the first open messages of the source. It does not read those that have an open copy on the destination. */
function* firstUncopied(source: ClassicSide, destination: ClassicSide, { upTo, kept }: Progress) {
  const open = commonRanges(openOn(source), upTo === 'end' ? allOf(source) : allBefore(source, upTo, 0));
  if (entriesIn(source, open) === 0) return [];
  const next = yield* sample(destination, kept, { withRepaired: true });
  const named = next.flatMap(({ cluster, position }) => (cluster === source.cluster ? [rangeOfEntry(position)] : []));
  // Entries after those of a full sample can have their copies after it.
  const last = next.length < SAMPLE_ENTRIES ? undefined : unionOf(named, []).at(-1)?.[1];
  const first = last === undefined ? open : commonRanges(open, [[undefined, last]]);
  const uncopied = withoutRanges(first, unionOf(named, []));
  return yield* sample(source, uncopied, { withRepaired: true, meantFor: destination.cluster });
}

/**
 * Whether the destination has acknowledged one of the first open messages of the source. It reads only the entries around
 * both positions, because the entries of one origin have the same order on all clusters. `unknown`: it shows no entry of such an origin.
 */
export function* hasPassedOpen(
  source: ClassicSide,
  destination: ClassicSide,
  progress: Progress,
  repaired: RepairedOnStandby,
): Reading<Fact> {
  const open = yield* firstUncopied(source, destination, progress);
  if (open.length === 0) return 'no';
  const prefix = prefixOf(destination.acknowledged);
  // A destination that has deleted everything has no entry to compare with.
  if (entriesIn(destination, allOf(destination)) === 0) {
    const gone = new Map([
      [source.cluster, progress.arrived],
      [destination.cluster, prefix],
    ]);
    return open.some(({ cluster, position }) => hasReached(gone.get(cluster), position)) ? 'yes' : 'no';
  }
  const next = yield* sample(destination, withoutRanges(allOf(destination), prefix ? [[undefined, prefix]] : []));
  const unseen = open.filter(({ cluster }) => !next.some((one) => one.cluster === cluster));
  const passed = yield* lastPassed(destination, new Set(unseen.map(({ cluster }) => cluster)));
  const lacking = open.filter(({ cluster, position, publishTimeMs }) => {
    const twins = next.filter(
      (one) => one.publishTimeMs === publishTimeMs && one.cluster === cluster && isSameEntry(one.position, position),
    );
    // A former mirror can have got a drop after a message that holds its position back.
    if (twins.length > 0) return twins.every(({ at }) => rangeAt(destination.acknowledged, at) !== undefined);
    // After a restore, a new message can have a lower position than an old one.
    const isLater = (one: Identity) => one.cluster === cluster && publishTimeMs <= one.publishTimeMs + DISORDER_MS;
    const first = next.find((one) => one.cluster === cluster);
    if (first !== undefined && !isAfter(first.position, position)) return false;
    return [...passed, ...(first ? [first] : [])].some((one) => isLater(one) && hasReached(one.position, position));
  });
  if (!(yield* repaired.hasAll(destination, lacking))) return 'yes';
  const isDue = ({ cluster, position }: Identity) =>
    cluster !== source.cluster || hasReached(progress.arrived, position);
  return unseen.some((one) => isDue(one) && passed.every(({ cluster }) => cluster !== one.cluster)) ? 'unknown' : 'no';
}

const MAX_PASSED = 16 * SAMPLE_ENTRIES;

/** The last messages before the mark-delete position. Markers and other origins can hide a `wanted` one, so it then goes further back. */
function* lastPassed(side: ClassicSide, wanted: Set<string>): Reading<readonly Identity[]> {
  const prefix = prefixOf(side.acknowledged);
  const found: Identity[] = [];
  let rest = allBefore(side, prefix, 0);
  for (let count = SAMPLE_ENTRIES; count <= MAX_PASSED; count *= 4) {
    const older = allBefore(side, prefix, count);
    yield* readRanges(side, withoutRanges(rest, older), (one) => one === undefined || found.push(one) > 0);
    for (const { cluster } of found) wanted.delete(cluster);
    if (wanted.size === 0) break;
    rest = older;
  }
  return found;
}
