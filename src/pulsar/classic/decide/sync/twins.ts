/**
 * One partition of a topic that the brokers replicate themselves, on two clusters. Two entries are twins if they have the same
 * identity, in whichever cluster they were first stored. The procedures of this kind are generators: each yields the reads that it
 * needs, and continues when the runtime has made them.
 */

import {
  type Entry,
  hasReached,
  isAfter,
  isRepaired,
  later,
  parseEntry,
  positionBefore,
  type SourcePosition,
} from '../../../../modules/entry/index.js';
import { originOf } from '../../../../supervisor/core/comparison/index.js';
import type { Fact, StoredEntry } from '../../../../supervisor/core/replication/index.js';
import type { Identity } from '../../../../supervisor/core/subscriptions/index.js';
import {
  allButLast,
  countEntries,
  type PositionRanges,
  prefixOf,
  rangeAt,
  rangeOfEntry,
  runsIn,
  withoutRanges,
} from '../../../../supervisor/core/subscriptions/index.js';

/** Positions that are stored with a subscription, because its cursor does not show them. */
export interface Marks {
  /** Up to here, there are copies whose originals are forgotten or wrongly named. A deleted original proves nothing for them. */
  readonly forgotten?: SourcePosition | undefined;
  /** Up to here, there are messages that never reached the active cluster. A deleted ledger proves nothing for them. */
  readonly lost?: SourcePosition | undefined;
}

/** A subscription in one partition of one cluster. */
export interface ClassicSide {
  readonly cluster: string;
  /** See `PartitionCursors`. */
  readonly ledgers: readonly SourcePosition[];
  readonly acknowledged: PositionRanges;
  /** The clusters whose brokers write no source position. One in their copies is that of another message, which a retry has passed on. */
  readonly oldClusters?: ReadonlySet<string>;
}

export interface ClassicSource extends ClassicSide {
  /** The clusters to which it has a replicator. */
  readonly receivers?: readonly string[];
  readonly createdAtMs: number;
  /** The first ledger that is not deleted. It can be empty. */
  readonly oldestLedger: bigint;
  /** See `ClassicPartition`. */
  readonly newestLedgerBegan: string | undefined;
  /** By origin: how far its replicator to this cluster was, before this cluster was read. */
  readonly sent: ReadonlyMap<string, SourcePosition | undefined>;
  /** How far the replicator from this cluster to the destination is. */
  readonly replicated: SourcePosition | undefined;
}

/** Asks for the entries after a position, up to `through` or until `visit` returns false. */
export interface ClassicRead {
  readonly side: ClassicSide;
  readonly after: SourcePosition | undefined;
  readonly through: SourcePosition;
  visit(entry: StoredEntry): boolean;
}

/** The answer to a read is true if it has ended early, because an open transaction holds the next entries back. */
export type Reading<Result> = Generator<ClassicRead, Result, boolean>;

/** Fewer entries than these are read rather than skipped, because a new reader costs several round trips. */
export const MIN_SKIPPED = 500;
/** How far the order of publish times may differ from the stored order. A greater difference can only cause repeats. */
export const DISORDER_MS = 10_000;
export const SAMPLE_ENTRIES = 100;

/** Undefined for a copy that does not name its original. */
export function identityIn(
  entry: Entry,
  { cluster, oldClusters }: ClassicSide,
  at: SourcePosition,
): Identity | undefined {
  if (oldClusters?.has(entry.metadata.replicatedFrom ?? '')) return undefined;
  const origin = originOf(entry, cluster, at);
  return (
    origin?.position && {
      cluster: origin.cluster,
      position: origin.position,
      publishTimeMs: entry.metadata.publishTimeMs,
    }
  );
}

/** False if the producer has kept the entry from that cluster. */
export function isMeantFor(cluster: string, { metadata: { replicateTo } }: Entry): boolean {
  return replicateTo.length === 0 || replicateTo.includes(cluster);
}

/** Whether the ledgers have a position that the partition once had. */
export function positionFact({ ledgers, acknowledged }: ClassicSide, position: SourcePosition): Fact<'entry'> {
  const [first] = ledgers;
  if (first === undefined) return hasReached(prefixOf(acknowledged), position) ? 'deleted' : 'gone';
  if (position.ledgerId < first.ledgerId) return 'deleted';
  const end = ledgers.findLast(({ ledgerId }) => ledgerId === position.ledgerId);
  return hasReached(end, position) ? 'same' : 'gone';
}

/** False if the partition has lost entries other than by the deletion of old ledgers. */
export function keepsLedgers(before: ClassicSide, now: ClassicSide): boolean {
  return before.ledgers.every((end) => positionFact(now, end) !== 'gone');
}

export function openOn(side: ClassicSide): PositionRanges {
  return withoutRanges(allOf(side), side.acknowledged);
}

export function entriesIn({ ledgers }: Pick<ClassicSide, 'ledgers'>, ranges: PositionRanges): number {
  return countEntries(runsIn(ranges, ledgers));
}

export function allOf({ ledgers }: ClassicSide): PositionRanges {
  return ledgers.slice(-1).map((end) => [undefined, end]);
}

/** The entries up to a position, except the last `count` of them. */
export function allBefore(
  { ledgers }: ClassicSide,
  through: SourcePosition | undefined,
  count: number,
): PositionRanges {
  const runs = runsIn(through === undefined ? [] : [[undefined, through]], ledgers);
  return allButLast(
    runs.map(({ ledgerId, last }) => ({ ledgerId, entryId: last })),
    count,
  );
}

type Visit = (identity: Identity | undefined, entry: Entry, at: SourcePosition) => boolean;

/** Visits the entries in some ranges. If `visit` or an open transaction ends that early, it returns how far it has come. */
export function* readRanges(
  side: ClassicSide,
  ranges: PositionRanges,
  visit: Visit,
): Reading<SourcePosition | undefined> {
  const spans: { after: SourcePosition | undefined; through: SourcePosition }[] = [];
  for (const { ledgerId, first, last } of runsIn(ranges, side.ledgers)) {
    const [span, through] = [spans.at(-1), { ledgerId, entryId: last }];
    const start = { ledgerId, entryId: first };
    if (span !== undefined && entriesIn(side, [[span.through, start]]) <= MIN_SKIPPED) span.through = through;
    else spans.push({ after: positionBefore(start), through });
  }
  let stoppedAt: SourcePosition | undefined;
  let visited: SourcePosition | undefined;
  const visitStored = ({ position, bytes }: StoredEntry) => {
    visited = position;
    if (rangeAt(ranges, position) === undefined) return true;
    const entry = parseEntry(bytes);
    if (entry.metadata.markerType !== undefined) return true;
    if (!visit(identityIn(entry, side, position), entry, position)) stoppedAt = position;
    return stoppedAt === undefined;
  };
  for (const span of spans) {
    if (stoppedAt === undefined && (yield { side, ...span, visit: visitStored }))
      return later(visited, span.after) ?? { ledgerId: 0n, entryId: -1n };
  }
  return stoppedAt;
}

export interface Sampled extends Identity {
  readonly at: SourcePosition;
}

/** Returns the first entries in some ranges. Repaired copies say nothing about the entries around them, so they are left out. */
export function* sample(
  side: ClassicSide,
  ranges: PositionRanges,
  { withRepaired = false, meantFor }: { readonly withRepaired?: boolean; readonly meantFor?: string } = {},
): Reading<readonly Sampled[]> {
  const found: Sampled[] = [];
  let count = 0;
  yield* readRanges(side, ranges, (identity, entry, at) => {
    const isWanted = (withRepaired || !isRepaired(entry)) && (meantFor === undefined || isMeantFor(meantFor, entry));
    if (identity !== undefined && isWanted) found.push({ at, ...identity });
    return ++count < SAMPLE_ENTRIES;
  });
  return found;
}

/** Searches backwards from the last acknowledgement, until a sample is old enough. Returns the entries before that sample. */
function* searchBack(side: ClassicSide, isOld: (next: readonly Sampled[]) => boolean): Reading<PositionRanges> {
  const last = side.acknowledged.at(-1)?.[1];
  for (let count = MIN_SKIPPED; ; count *= 4) {
    const older = allBefore(side, last, count);
    if (older.length === 0 || isOld(yield* sample(side, withoutRanges(allOf(side), older)))) return older;
  }
}

function areOlder(all: readonly Identity[], thanMs: number): boolean {
  return all.length > 0 && all.every(({ publishTimeMs }) => publishTimeMs + DISORDER_MS < thanMs);
}

/** Returns the entries that were published before `sinceMs`, or fewer. */
export function publishedBefore(side: ClassicSide, sinceMs: number): Reading<PositionRanges> {
  return searchBack(side, (next) => areOlder(next, sinceMs));
}

/**
 * Returns entries of the source that are older than its copy of an entry on the standby. The standby's own message is newer than each
 * original whose copy is before it, and the copies of one origin keep their order. Publish times decide only where neither helps.
 */
export function* beforeCopyOf(twin: Sampled, source: ClassicSide, standby: ClassicSide): Reading<PositionRanges> {
  const near = withoutRanges([[undefined, twin.at]], allBefore(standby, twin.at, SAMPLE_ENTRIES));
  const earlier = twin.cluster === standby.cluster ? yield* sample(standby, near) : [];
  const copy = earlier.findLast(({ cluster }) => cluster === source.cluster);
  const [original] = copy ? yield* sample(source, [rangeOfEntry(copy.position)]) : [];
  if (original !== undefined && original.publishTimeMs === copy?.publishTimeMs) return [[undefined, original.at]];
  return yield* searchBack(source, (next) => {
    const first = next.find(({ cluster }) => cluster === twin.cluster);
    return first ? !isAfter(first.position, twin.position) : areOlder(next, twin.publishTimeMs);
  });
}
