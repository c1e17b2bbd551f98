/**
 * The entries that a subscription has consumed on the source, by their identities. The brokers' replicator can lose messages
 * without a trace, so its cursor proves nothing: a twin is proven only by reading it, or by the deletion of its original's ledger.
 *
 * It reads each entry when it is newly acknowledged, and keeps only the latest ones. Older ones are read again on demand.
 */
import { hasReached, isAfter, later, positionBefore, type SourcePosition } from '../entry/index.js';
import { continuity } from '../replication/index.js';
import { EntrySet, type Identity } from './entry-set.js';
import {
  appendRange,
  type PositionRanges,
  type Range,
  rangeAt,
  rangeOfEntry,
  unionOf,
  withoutRanges,
} from './position-ranges.js';
import type { Bounds } from './stretches.js';
import { allOf, positionFact, publishedBefore, type Reading, readRanges, sample, type TwinSide } from './twins.js';

/**
 * The state of a twin on the source. `open` includes a twin that has not arrived. `passed`: it is open or not read yet, and later
 * entries are acknowledged. `unnamed`: a copy lacks its position. `forgotten`: the source has gone back in time, and no longer has it.
 */
export type TwinState = 'consumed' | 'open' | 'passed' | 'unproven' | 'unnamed' | 'forgotten';

export type TwinSource = TwinSide & { readonly createdAtMs: number };

/** No restore is faster than this. */
const PRECISION_MS = 2_000;
/** The sizes of the set of consumed entries: before a pass over the destination, and after it. */
const BLOCKS = { read: 1_000, kept: 8 };
const MAX_RANGES = 20_000;

export class TwinEvidence {
  /** By origin: the positions that were read since `settle`. Only the twins of these have to be judged again. */
  readonly fresh = new Map<string, PositionRanges>();
  /** By origin: the position of the last consumed entry that was read. */
  readonly highest = new Map<string, SourcePosition>();
  private readonly consumed = new EntrySet(PRECISION_MS);
  /** The acknowledged entries that need not be read. */
  private read: PositionRanges;
  /** The positions of the source that the last read has delivered. */
  private delivered: Range[] = [];
  /** `consumed` has all consumed copies that were published from then on. */
  private sinceMs = Number.POSITIVE_INFINITY;
  /** The originals and the oldest copy that `stateOf` has lacked. */
  private wanted: { originals?: Bounds; copyMs?: number } = {};
  private hasCopies = false;
  /** The latest publish time of a consumed copy that lacks its position. */
  private unnamedMs = Number.NEGATIVE_INFINITY;
  /** The first entries of the source that can prove anything. Earlier copies are deleted, or before its mark. */
  private oldest: readonly Identity[] | undefined;
  /** True if all twins have to be judged again, for example because the source has deleted entries. */
  isOutdated = false;

  constructor(private source: TwinSource) {
    this.read = this.existing(source.acknowledged);
  }

  update(source: TwinSource): void {
    if (source.ledgers[0]?.ledgerId !== this.source.ledgers[0]?.ledgerId)
      [this.oldest, this.isOutdated] = [undefined, true];
    this.source = source;
  }

  /** Reads a part of the acknowledged entries that are new or wanted. Returns true if there is anything to judge. */
  *gather(): Reading<boolean> {
    const { source } = this;
    const { originals, copyMs } = this.wanted;
    this.wanted = {};
    if (originals !== undefined) this.read = withoutRanges(this.read, [[positionBefore(originals[0]), originals[1]]]);
    if (copyMs !== undefined) {
      const older = yield* publishedBefore(source, copyMs);
      this.read = withoutRanges(this.read, withoutRanges(allOf(source), older));
      this.sinceMs = older.length === 0 ? Number.NEGATIVE_INFINITY : copyMs;
    }
    const unproven: PositionRanges = source.marks.unproven ? [[undefined, source.marks.unproven]] : [];
    this.isOutdated ||= this.hasCopies && this.oldest === undefined;
    if (this.hasCopies && !this.oldest?.length)
      this.oldest = yield* sample(source, withoutRanges(allOf(source), unproven));
    const proven = withoutRanges(this.existing(source.acknowledged), unproven);
    const unread = withoutRanges(proven, this.read);
    const found = new Map<string, Range[]>([[source.cluster, this.delivered]]);
    const stoppedAt = yield* readRanges(source, unread, (identity, { metadata }, at) => {
      appendRange(this.delivered, rangeOfEntry(at));
      if (identity === undefined) {
        [this.unnamedMs, this.isOutdated] = [Math.max(this.unnamedMs, metadata.publishTimeMs), true];
        return this.delivered.length < MAX_RANGES;
      }
      const { cluster, position } = identity;
      this.consumed.add(identity);
      this.highest.set(cluster, later(position, this.highest.get(cluster) ?? position));
      const ranges = found.get(cluster) ?? [];
      // A copy that is stored twice comes out of order.
      if (isAfter(position, ranges.at(-1)?.[1])) appendRange(ranges, rangeOfEntry(position));
      else if (cluster !== source.cluster) ranges.push(rangeOfEntry(position));
      found.set(cluster, ranges);
      return this.consumed.size < BLOCKS.read && this.delivered.length + ranges.length < MAX_RANGES;
    });
    const left = stoppedAt === undefined ? [] : withoutRanges(unread, [[undefined, stoppedAt]]);
    this.read = withoutRanges(unionOf(this.read, proven), left);
    for (const [cluster, ranges] of found) if (ranges.length > 0) this.fresh.set(cluster, unionOf(ranges, []));
    return this.fresh.size > 0 || this.isOutdated;
  }

  /** Call this when the twins of all fresh entries are judged. */
  settle(): void {
    this.fresh.clear();
    [this.delivered, this.isOutdated] = [[], false];
    this.sinceMs = Math.max(this.sinceMs, this.consumed.trim(BLOCKS.kept) + 1);
  }

  /** If `isNew` is set, the next `gather` reads the twin if necessary. A deletion proves nothing if `mayBeForgotten` is set. */
  stateOf(twin: Identity, { isNew, mayBeForgotten }: Record<'isNew' | 'mayBeForgotten', boolean>): TwinState {
    if (this.consumed.has(twin)) return 'consumed';
    return twin.cluster === this.source.cluster
      ? this.ofOriginal(twin, isNew, mayBeForgotten)
      : this.ofCopy(twin, isNew);
  }

  private ofOriginal({ position, publishTimeMs }: Identity, isNew: boolean, mayBeForgotten: boolean): TwinState {
    const { source } = this;
    // If the position was read and the twin was not found, another entry is there.
    const entry = rangeAt(this.delivered, position) ? 'gone' : positionFact(source, position);
    const segment = entry === 'deleted' && publishTimeMs < source.createdAtMs ? 'replaced' : 'same';
    const { answer } = continuity({ segment, entry });
    if (answer !== 'continues') return answer === 'wentBack' ? 'forgotten' : 'unproven';
    if (hasReached(source.marks.unproven, position)) return 'unproven';
    if (entry === 'deleted') return mayBeForgotten ? 'unproven' : 'consumed';
    if (isNew && rangeAt(source.acknowledged, position) !== undefined) {
      const [first, last] = this.wanted.originals ?? [position, position];
      this.wanted.originals = [isAfter(first, position) ? position : first, later(last, position)];
    }
    return hasReached(source.acknowledged.at(-1)?.[1], position) ? 'passed' : 'open';
  }

  private ofCopy({ cluster, position, publishTimeMs }: Identity, isNew: boolean): TwinState {
    this.hasCopies = true;
    if (isNew && publishTimeMs < this.sinceMs)
      this.wanted.copyMs = Math.min(publishTimeMs, this.wanted.copyMs ?? publishTimeMs);
    if (publishTimeMs <= this.unnamedMs) return 'unnamed';
    if (this.oldest === undefined) return 'open';
    const first = this.oldest.find((one) => one.cluster === cluster);
    const isOlder = first
      ? isAfter(first.position, position)
      : this.oldest.every((one) => publishTimeMs < one.publishTimeMs);
    return isOlder ? 'unproven' : 'open';
  }

  /** A cursor can be newer than the list of ledgers in the same answer. */
  private existing(ranges: PositionRanges): PositionRanges {
    return withoutRanges(ranges, withoutRanges(ranges, allOf(this.source)));
  }
}
