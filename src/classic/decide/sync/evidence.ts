/**
 * The entries that a subscription has acknowledged on the source, by their identities. The brokers' replicator can lose messages
 * without a trace, so its cursor proves nothing: a twin is proven only by reading it, or by the deletion of its original's ledger.
 *
 * It reads each entry when it is newly acknowledged, and keeps only the latest ones. Older ones are read again on demand.
 */
import {
  hasReached,
  isAfter,
  isRepaired,
  later,
  positionBefore,
  type SourcePosition,
} from '../../../core/entry/index.js';
import { continuity } from '../../../core/replication/index.js';
import type { Bounds } from '../../../core/subscriptions/index.js';
import {
  appendRange,
  EntrySet,
  type Identity,
  type PositionRanges,
  prefixOf,
  type Range,
  rangeAt,
  rangeOfEntry,
  unionOf,
  withoutRanges,
} from '../../../core/subscriptions/index.js';
import { DeletedCopies } from './deleted-copies.js';
import { allOf, type ClassicSource, positionFact, publishedBefore, type Reading, readRanges } from './twins.js';

/**
 * The state of a twin on the source.
 * - `acknowledged`: it is acknowledged, or deleted.
 * - `open`: it is unacknowledged, or has not arrived. `passed`: it is open or not read yet, and later entries are acknowledged.
 * - `unproven`: it is not found. `unnamed`: a copy lacks its position. `forgotten`: the source was restored, and no longer has it.
 */
export type TwinState = 'acknowledged' | 'open' | 'passed' | 'unproven' | 'unnamed' | 'forgotten';

/** If `isNew` is set, the next `gather` reads the twin if necessary. With the other two, a deletion proves nothing; see `Marks`. */
type Doubts = Readonly<Record<'isNew' | 'mayBeForgotten' | 'mayBeLost', boolean>>;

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
  /** The same, among the entries before the mark-delete position. */
  readonly passed = new Map<string, SourcePosition>();
  readonly deleted: DeletedCopies;
  private readonly acknowledged = new EntrySet(PRECISION_MS);
  /** The acknowledged entries that need not be read. */
  private read: PositionRanges;
  /** The positions of the source that the last read has delivered. */
  private delivered: Range[] = [];
  /** The set has all acknowledged copies that were published from then on. */
  private sinceMs = Number.POSITIVE_INFINITY;
  /** The originals and the oldest copy that `stateOf` has lacked. */
  private wanted: { originals?: Bounds; copyMs?: number } = {};
  /** The latest publish time of a consumed copy that lacks its position. */
  private unnamedMs = Number.NEGATIVE_INFINITY;
  /** True while a further part of the acknowledged entries is to be read. A copy that looks deleted can be among them. */
  private hasUnread = false;
  /** True if such a copy waits for its verdict. */
  private isPostponed = false;
  /** True if all twins have to be judged again, for example because the source has deleted entries. */
  isOutdated = false;

  constructor(private source: ClassicSource) {
    this.read = source.acknowledged;
    this.deleted = new DeletedCopies(source);
  }

  update(source: ClassicSource): void {
    this.deleted.update(source);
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
    if (yield* this.deleted.gather()) this.isOutdated = true;
    const unread = withoutRanges(source.acknowledged, this.read);
    const found = new Map<string, Range[]>([[source.cluster, this.delivered]]);
    const stoppedAt = yield* readRanges(source, unread, (identity, entry, at) => {
      appendRange(this.delivered, rangeOfEntry(at));
      if (identity === undefined) {
        this.unnamedMs = Math.max(this.unnamedMs, entry.metadata.publishTimeMs);
        this.isOutdated = true;
        return this.delivered.length < MAX_RANGES;
      }
      const { cluster, position } = identity;
      this.acknowledged.add(identity);
      this.highest.set(cluster, later(position, this.highest.get(cluster) ?? position));
      if (hasReached(prefixOf(source.acknowledged), at) && !isRepaired(entry)) this.passed.set(cluster, position);
      const ranges = found.get(cluster) ?? [];
      // A copy that is stored twice or repaired comes out of order.
      if (isAfter(position, ranges.at(-1)?.[1])) appendRange(ranges, rangeOfEntry(position));
      else if (cluster !== source.cluster) ranges.push(rangeOfEntry(position));
      found.set(cluster, ranges);
      return this.acknowledged.size < BLOCKS.read && this.delivered.length + ranges.length < MAX_RANGES;
    });
    this.hasUnread = stoppedAt !== undefined;
    this.isOutdated ||= this.isPostponed && !this.hasUnread;
    this.isPostponed &&= this.hasUnread;
    const left = stoppedAt === undefined ? [] : withoutRanges(unread, [[undefined, stoppedAt]]);
    this.read = withoutRanges(unionOf(this.read, source.acknowledged), left);
    for (const [cluster, ranges] of found) if (ranges.length > 0) this.fresh.set(cluster, unionOf(ranges, []));
    return this.fresh.size > 0 || this.isOutdated;
  }

  /** Call this when the twins of all fresh entries are judged. */
  settle(): void {
    this.fresh.clear();
    this.delivered = [];
    this.isOutdated = false;
    this.sinceMs = Math.max(this.sinceMs, this.acknowledged.trim(BLOCKS.kept) + 1);
  }

  stateOf(twin: Identity, doubts: Doubts): TwinState {
    if (this.acknowledged.has(twin)) return 'acknowledged';
    return twin.cluster === this.source.cluster ? this.ofOriginal(twin, doubts) : this.ofCopy(twin, doubts);
  }

  private ofOriginal({ position, publishTimeMs }: Identity, { isNew, mayBeForgotten }: Doubts): TwinState {
    const { source } = this;
    // If the position was read and the twin was not found, another entry is there.
    const entry = rangeAt(this.delivered, position) ? 'gone' : positionFact(source, position);
    const segment = entry === 'deleted' && publishTimeMs < source.createdAtMs ? 'replaced' : 'same';
    const { answer } = continuity('position', { segment, entry });
    if (answer !== 'continues') return answer === 'wentBack' ? 'forgotten' : 'unproven';
    if (entry === 'deleted') return mayBeForgotten ? 'unproven' : 'acknowledged';
    if (isNew && rangeAt(source.acknowledged, position) !== undefined) {
      const [first, last] = this.wanted.originals ?? [position, position];
      this.wanted.originals = [isAfter(first, position) ? position : first, later(last, position)];
    }
    return hasReached(source.acknowledged.at(-1)?.[1], position) ? 'passed' : 'open';
  }

  private ofCopy(twin: Identity, { isNew, mayBeForgotten, mayBeLost }: Doubts): TwinState {
    const { publishTimeMs } = twin;
    if (isNew && publishTimeMs < this.sinceMs)
      this.wanted.copyMs = Math.min(publishTimeMs, this.wanted.copyMs ?? publishTimeMs);
    if (publishTimeMs <= this.unnamedMs) return 'unnamed';
    const place = this.deleted.placeOf(twin);
    if (place === 'ahead') return 'open';
    const isDeleted = place === 'deleted' && !mayBeForgotten && !mayBeLost;
    if (!isDeleted) return 'unproven';
    this.isPostponed ||= this.hasUnread;
    return this.hasUnread ? 'open' : 'acknowledged';
  }
}
