/**
 * The position of one subscription on the destination of a move, or on a standby. It is worked out in passes over the destination, and each pass
 * judges only the copies that earlier ones have not found consumed.
 *
 * Invariant: each copy in `consumed` has an original that is in `source`, or that the source has deleted. So `consumed` may be
 * acknowledged as long as the subscription on the source has acknowledged all of `source`. After a seek or a wrong guess,
 * it starts again with the stretches that are wholly consumed.
 */
import { FIRST_POSITION, hasReached, later, type SourcePosition } from '../../../../modules/entry/index.js';
import type { DeliveredEntry } from '../ack-set.js';
import { type Needed, type PlannedEntry, SegmentPlan, TransferPlan } from '../plan.js';
import {
  appendRange,
  countEntries,
  type PositionRanges,
  prefixOf,
  type Range,
  rangeAt,
  rangeOfEntry,
  rangeOfRun,
  runsIn,
  unionOf,
  withoutRanges,
} from '../position-ranges.js';
import type { Bounds, Stretch } from '../stretches.js';
import type { Unacknowledged } from '../switch/unacknowledged.js';
import {
  acknowledgedBy,
  type ByPartition,
  type Original,
  type PartitionCursors,
  type SourceCursor,
} from './source-cursor.js';

export interface PreparedPosition {
  readonly source: ByPartition;
  readonly consumed: ByPartition;
  /** The messages in `consumed`, and those of its entries that the destination had not acknowledged when they were judged. */
  readonly messages: number;
  readonly entries: number;
}

/** An entry of the destination. */
export interface JudgedEntry extends PlannedEntry {
  readonly partition: number;
  /** Undefined unless the source has certainly stored the entry. */
  readonly original: Original | undefined;
}

type Surveys = ReadonlyMap<number, { readonly stretches: readonly Stretch[] }>;

type SourceEvidence = Pick<SourceCursor, 'acknowledged' | 'isConsumed' | 'covers' | 'includes' | 'keeps'>;

const NONE: PositionRanges = [];

export class MovedPosition<Source extends SourceEvidence = SourceEvidence> {
  /** The present acknowledgements in the partitions that have the subscription. */
  readonly destination: ByPartition;
  readonly plan = new TransferPlan();
  private readonly known: PreparedPosition;
  /** By source partition: the batches that are partly acknowledged. */
  private readonly batches = new Map<number, Range[]>();

  constructor(
    readonly name: string,
    /** Taken after `partitions`, so that the source knows the ledger of every copy, unless it has deleted it. */
    readonly source: Source,
    private readonly partitions: ReadonlyMap<number, PartitionCursors>,
    /** Matches the messages of a partly acknowledged batch with those of its copies. */
    private readonly rests: Unacknowledged | undefined,
    { prepared, surveys }: { readonly prepared: PreparedPosition | undefined; readonly surveys: Surveys },
  ) {
    this.destination = acknowledgedBy(partitions, name);
    const isValid =
      prepared !== undefined &&
      source.includes(prepared.source) &&
      [...prepared.consumed].every(([partition, { length }]) => length === 0 || this.destination.has(partition));
    this.known = isValid ? prepared : this.consumedStretches(surveys);
    for (const [id, acknowledged] of this.destination)
      this.plan.segments.set(
        id,
        new SegmentPlan(partitions.get(id)?.ledgers, acknowledged, this.known.consumed.get(id)),
      );
  }

  /** Adds a partly acknowledged batch of the source, in stored order and before the first `add`. */
  addBatch(partition: number, batch: DeliveredEntry): void {
    this.rests?.add(batch);
    const ranges = this.batches.get(partition) ?? [];
    appendRange(ranges, rangeOfEntry(batch.position));
    this.batches.set(partition, ranges);
  }

  /** No message after this position of a source partition is acknowledged. */
  frontierOf(partition: number): SourcePosition | undefined {
    return later(this.source.acknowledged.get(partition)?.at(-1)?.[1], this.batches.get(partition)?.at(-1)?.[1]);
  }

  /**
   * Returns the entries of a partition that need not be read: those known to be consumed, and the stretches in which nothing was
   * acknowledged since they were judged. `isJudged` is false if the latest pass has ended early.
   */
  settledIn(partition: number, stretches: readonly Stretch[], isJudged: boolean): PositionRanges {
    const { known, source, batches } = this;
    const consumed = known.consumed.get(partition);
    const judged = isJudged && consumed !== undefined ? known.source : undefined;
    const onlyThere = withoutRanges(this.destination.get(partition) ?? NONE, consumed ?? NONE);
    const ahead = runsIn(onlyThere, this.partitions.get(partition)?.ledgers ?? []).map(rangeOfRun);
    const changes = new Map<number, PositionRanges>();
    const isChanged = ([from, bounds]: readonly [number | undefined, Bounds]) => {
      if (from === undefined || !source.keeps(from, bounds)) return true;
      const changed =
        changes.get(from) ?? withoutRanges(source.acknowledged.get(from) ?? NONE, judged?.get(from) ?? NONE);
      changes.set(from, changed);
      return [changed, batches.get(from) ?? NONE].some((ranges) => rangeAt(ranges, ...bounds) !== undefined);
    };
    const prefix = prefixOf(consumed ?? NONE);
    const unchanged: Range[] = [];
    for (const [index, { through, originals }] of stretches.entries()) {
      const after = stretches[index - 1]?.through;
      if (hasReached(prefix, through) || rangeAt(ahead, after ?? FIRST_POSITION, through) !== undefined) continue;
      if (![...originals].some(isChanged)) appendRange(unchanged, [after, through]);
    }
    return unionOf(consumed ?? NONE, unchanged);
  }

  /** Judges an entry of the destination. Add the entries of each partition in stored order. */
  add(entry: JudgedEntry): void {
    if (rangeAt(this.known.consumed.get(entry.partition) ?? NONE, entry.position) === undefined)
      this.plan.of(entry.partition).add(entry, this.needed(entry));
  }

  get prepared(): PreparedPosition {
    const { known, plan } = this;
    return {
      source: this.source.acknowledged,
      consumed: new Map(Array.from(plan.segments, ([partition, { consumed }]) => [partition, consumed])),
      messages: known.messages + plan.sum('consumed'),
      entries: known.entries + plan.sum('entries'),
    };
  }

  /** `stored` counts the messages of the partitions that have the subscription, also those that this pass has not judged. */
  counts(stored: { readonly messages: number; readonly unproven: number }) {
    const { known, plan } = this;
    const { acknowledged, divided, remaining } = plan.counts;
    return {
      acknowledged: known.entries + acknowledged,
      divided,
      remaining: stored.messages - known.messages - plan.sum('judged') + remaining,
      unproven: stored.unproven - plan.sum('skippedUnproven'),
      notDelivered: plan.sum('skipped'),
    };
  }

  get singleEntries(): number {
    return [...this.plan.segments.values()].reduce((sum, { singleEntries }) => sum + singleEntries, 0);
  }

  private needed(entry: JudgedEntry): Needed {
    const { original } = entry;
    if (original === undefined) return 'unproven';
    if (this.source.isConsumed(original)) return 'none';
    const isPart =
      original.partition !== undefined && rangeAt(this.batches.get(original.partition) ?? NONE, original.position);
    const needed = (isPart && this.rests?.remaining(entry, '')) || 'all';
    // An empty bitmap keeps the copy out of `consumed`, because its original is not in `source`.
    return needed === 'none' ? [] : needed;
  }

  private consumedStretches(surveys: Surveys): PreparedPosition {
    const found = { source: new Map(), consumed: new Map<number, Range[]>(), messages: 0, entries: 0 };
    for (const [partition, done] of this.destination) {
      const stretches = surveys.get(partition)?.stretches ?? [];
      const ranges: Range[] = [];
      found.consumed.set(partition, ranges);
      let entries = 0;
      for (const [index, stretch] of stretches.entries()) {
        if (!this.source.covers(stretch)) continue;
        appendRange(ranges, [stretches[index - 1]?.through, stretch.through]);
        found.messages += stretch.messages;
        entries += stretch.entries;
      }
      const open = runsIn(withoutRanges(ranges, done), this.partitions.get(partition)?.ledgers ?? []);
      found.entries += Math.min(entries, countEntries(open));
    }
    return found;
  }
}
