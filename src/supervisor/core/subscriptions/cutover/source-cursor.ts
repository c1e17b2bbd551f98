/** The entries that one subscription has consumed on the source of a move. */
import { hasReached, later, type SourcePosition } from '../../../../modules/entry/index.js';
import {
  openRuns,
  type PositionRanges,
  prefixOf,
  rangeAt,
  rangeOfRun,
  runsIn,
  withoutRanges,
} from '../position-ranges.js';
import type { Bounds, Stretch } from '../stretches.js';

/** The ledgers of a partition, and the acknowledgements of its subscriptions. */
export interface PartitionCursors {
  /** The last position of each ledger that has entries and is not deleted, in ascending order. Entry ids count from 0. */
  readonly ledgers: readonly SourcePosition[];
  /** The wholly acknowledged entries of each durable subscription, as ascending ranges without overlaps. */
  readonly acknowledged: ReadonlyMap<
    string,
    readonly (readonly [after: SourcePosition | undefined, through: SourcePosition])[]
  >;
}

export type ByPartition = ReadonlyMap<number, PositionRanges>;

/** The place of an entry on the source. It has no partition if its ledger is deleted. */
export interface Original {
  readonly position: SourcePosition;
  readonly partition: number | undefined;
}

/**
 * Which deleted entries a subscription has consumed: those before one of its positions, all, or none for certain. The first rule
 * does not suit a topic that deletes segments, because their positions go with them.
 */
export type DeletedRule = 'passed' | 'all' | 'none';

export class SourceCursor {
  private readonly open = new Map<number, PositionRanges>();
  private readonly passed: SourcePosition | undefined;

  constructor(
    private readonly partitions: ReadonlyMap<number | undefined, PartitionCursors>,
    /** In the partitions that have the subscription. */
    readonly acknowledged: ByPartition,
    private readonly deleted: DeletedRule,
  ) {
    this.passed = Array.from(acknowledged.values(), prefixOf).reduce(later, undefined);
  }

  isConsumed({ position, partition }: Original): boolean {
    if (partition === undefined || !this.partitions.has(partition)) return this.hasConsumedDeleted(position);
    return rangeAt(this.acknowledged.get(partition) ?? [], position) !== undefined;
  }

  /** True if the originals of all entries of a stretch are consumed. */
  covers({ unproven, originals }: Stretch): boolean {
    for (const [partition, bounds] of originals) {
      if (rangeAt(this.openIn(partition), ...bounds) !== undefined) return false;
      if (!this.keeps(partition, bounds) && !this.hasConsumedDeleted(bounds[1])) return false;
    }
    return unproven === 0;
  }

  /** False if the subscription may not have consumed an entry of these ranges, as after a seek. */
  includes(earlier: ByPartition): boolean {
    if (this.deleted === 'none') return false;
    return [...earlier].every(([partition, ranges]) => {
      const takenBack = withoutRanges(ranges, this.acknowledged.get(partition) ?? []);
      return runsIn(takenBack, this.partitions.get(partition)?.ledgers ?? []).length === 0;
    });
  }

  /** True if a partition still has all entries between two of its positions. */
  keeps(partition: number | undefined, [first, last]: Bounds): boolean {
    const ledgers = this.partitions.get(partition)?.ledgers ?? [];
    return hasReached(ledgers.at(-1), last) && first.ledgerId >= (ledgers[0]?.ledgerId ?? 0n);
  }

  /** For each partition with a backlog: its last entry, and the highest acknowledged position. */
  backlogs(): ReadonlyMap<number, { last: SourcePosition; acknowledged: SourcePosition | undefined }> {
    const backlogs = [...this.acknowledged].flatMap(([partition, ranges]) => {
      const last = this.openIn(partition).at(-1)?.[1];
      return last === undefined ? [] : [[partition, { last, acknowledged: ranges.at(-1)?.[1] }] as const];
    });
    return new Map(backlogs);
  }

  private hasConsumedDeleted(position: SourcePosition): boolean {
    return this.deleted === 'passed' ? hasReached(this.passed, position) : this.deleted === 'all';
  }

  /** The backlog of a partition. */
  private openIn(partition: number | undefined): PositionRanges {
    if (partition === undefined) return [];
    const open =
      this.open.get(partition) ??
      openRuns(this.acknowledged.get(partition) ?? [], this.partitions.get(partition)?.ledgers ?? []).map(rangeOfRun);
    this.open.set(partition, open);
    return open;
  }
}

export function acknowledgedBy(partitions: ReadonlyMap<number, PartitionCursors>, name: string): ByPartition {
  const found = new Map<number, PositionRanges>();
  for (const [partition, { acknowledged }] of partitions) {
    const ranges = acknowledged.get(name);
    if (ranges !== undefined) found.set(partition, ranges);
  }
  return found;
}
