/** Reads the destination of a move once, and brings the positions of all subscriptions up to date. */

import { hasReached } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import type { CursorRecord } from '../../core/replication/index.js';
import {
  acknowledgedBy,
  type ByPartition,
  type DeletedRule,
  forgottenIn,
  MovedPosition,
  mayHaveDeletedUnread,
  movedOriginals,
  type PartitionCursors,
  PartitionPass,
  SourceCursor,
  Unacknowledged,
} from '../../core/subscriptions/index.js';
import type { ReadProgress } from '../audit/read-progress.js';
import { TopicReader } from '../audit/reader.js';
import { SLICE_ENTRIES } from '../audit/verify.js';
import type { PlannedTransfer } from '../subscriptions/index.js';
import { layoutOf } from '../subscriptions/layout.js';
import { CountedCursors } from './counted-cursors.js';
import { MAX_BOUNDS } from './preparation.js';
import type { CutoverRun, MoveCursors } from './run.js';

/** Shares of a slice: the fewest entries that a pass skips, the entries of a new stretch, and the margin of a guess. */
const RATIOS = { skipped: 0.0002, stretch: 0.0001, margin: 0.0002 };
/**
 * A topic is wide if its subscriptions times its partitions exceed this. A broker creates a ledger at the first acknowledgement of
 * each, and lists each lock in its statistics. So only one partition stays locked, which refuses a consumer of the whole topic.
 */
const MAX_CURSORS = 1_000;

export class Pass {
  readonly positions: readonly MovedPosition<SourceCursor>[];
  private readonly partitionOf: ReadonlyMap<bigint, number>;

  private constructor(
    private readonly run: CutoverRun,
    private readonly cursors: Record<'source' | 'destination', ReadonlyMap<number, PartitionCursors>>,
    private readonly records: ReadonlyMap<number, CursorRecord>,
    names: readonly string[],
    ruleOf: (acknowledged: ByPartition) => DeletedRule,
  ) {
    const rests = () => new Unacknowledged(run.ports.source.cluster, new Map(), run.options.codecs, true);
    this.positions = names.map((name) => {
      const acknowledged = acknowledgedBy(cursors.source, name);
      const source = new SourceCursor(cursors.source, acknowledged, ruleOf(acknowledged));
      const before = { surveys: run.positions.surveys, prepared: run.positions.subscriptions.get(name) };
      return new MovedPosition(name, source, cursors.destination, rests(), before);
    });
    this.partitionOf = partitionsByLedger(cursors.source);
  }

  static async begin(
    run: CutoverRun,
    ports: MoveCursors,
    names: readonly string[],
    phase: 'preparing' | 'stopping',
  ): Promise<Pass> {
    const counted = ports.source instanceof CountedCursors ? ports.source : undefined;
    const margin = Math.floor((run.options.sliceEntries ?? SLICE_ENTRIES) * RATIOS.margin);
    const destination = await ports.destination.cursors(names);
    const source = await (counted && phase === 'preparing'
      ? counted.guess(names, margin)
      : ports.source.cursors(names));
    const [records, layout] = await Promise.all([
      run.ports.compared.cursors.load(),
      counted && layoutOf(run.ports.source),
    ]);
    if (layout !== undefined && mayHaveDeletedUnread(layout, source))
      throw new Error('the segments of the source have changed while its subscriptions were read');
    const ruleOf = (acknowledged: ByPartition): DeletedRule => {
      if (layout === undefined) return 'passed';
      return mayHaveDeletedUnread(layout, acknowledged) ? 'none' : 'all';
    };
    run.checkStepBack(records);
    const hasLost = [...run.positions.surveys].some(([partition, { first, seen }]) => {
      const ledgers = destination.get(partition)?.ledgers ?? [];
      return (
        first && !(ledgers.some(({ ledgerId }) => ledgerId === first.ledgerId) && hasReached(ledgers.at(-1), seen))
      );
    });
    if (hasLost) run.dropPositions('the destination has deleted messages since they were compared');
    const pass = new Pass(run, { source, destination }, records, names, ruleOf);
    const unknown = pass.positions.find(
      (one) => (one.source.acknowledged.size === 0 && !counted) || one.destination.size === 0,
    );
    if (unknown !== undefined) throw new Error(`the brokers report no position of the subscription ${unknown.name}`);
    return pass;
  }

  get isWide(): boolean {
    const { source, destination } = this.cursors;
    return this.positions.length * Math.max(source.size, destination.size) > MAX_CURSORS;
  }

  /** Reads about `maxNew` entries that no pass has seen. Returns true if that were all. */
  async read(maxNew: number, progress?: ReadProgress): Promise<boolean> {
    const { run, positions, partitionOf } = this;
    const { clock, signal, sliceEntries = SLICE_ENTRIES } = run.options;
    const reader = new TopicReader(run.ports.compared.destination, { clock, signal, pace: progress?.add });
    const from = run.ports.source.cluster;
    const originalOf = movedOriginals(from, new Map([[from, forgottenIn(this.records)]]), partitionOf);
    const stretchLimits = {
      entries: sliceEntries * RATIOS.stretch,
      bounds: MAX_BOUNDS / this.cursors.destination.size,
    };
    const shared = { positions, originalOf, stretchLimits, minSkipped: sliceEntries * RATIOS.skipped };
    const surveys = new Map(run.positions.surveys);
    let { readBytes } = run.positions;
    let added = 0;
    const readSegment = async (segment: Segment) => {
      const partition = segment.segmentId;
      const ledgers = this.cursors.destination.get(partition)?.ledgers ?? [];
      const before = surveys.get(partition);
      const pass = new PartitionPass({ ...shared, partition, ledgers }, before);
      surveys.set(partition, pass.survey);
      while (added < maxNew) {
        let goesOn = true;
        await reader.read(segment, pass.skip(), ledgers.at(-1), (entry) => {
          if (!hasReached(before?.seen, entry.position)) {
            added++;
            readBytes += entry.bytes.length;
          }
          goesOn = pass.add(entry) && (added < maxNew || pass.survey.seen === before?.seen);
          return goesOn;
        });
        if (!goesOn) continue;
        pass.end();
        return true;
      }
      return false;
    };
    const isDone = await reader.each(await reader.layout(), readSegment, () => false);
    const subscriptions = new Map(positions.map(({ name, prepared }) => [name, prepared]));
    run.setPositions({ surveys, subscriptions, readBytes }, reader);
    return isDone;
  }

  countsOf(one: MovedPosition<SourceCursor>): Omit<PlannedTransfer, 'apply'> {
    const stored = { messages: 0, unproven: 0 };
    for (const [partition, { messages, unproven }] of this.run.positions.surveys) {
      if (!one.destination.has(partition)) continue;
      stored.messages += messages;
      stored.unproven += unproven;
    }
    const counts = one.counts(stored);
    return { ...counts, notDelivered: counts.notDelivered + skippedIn(this.records, one.source) };
  }
}

export function partitionsByLedger(cursors: ReadonlyMap<number, PartitionCursors>): ReadonlyMap<bigint, number> {
  return new Map(
    [...cursors].flatMap(([partition, { ledgers }]) => ledgers.map(({ ledgerId }) => [ledgerId, partition])),
  );
}

/** Counts the unprocessed entries that an operator has skipped. They have no copy, and may be unreadable, so each counts as one message. */
export function skippedIn(records: ReadonlyMap<number, CursorRecord>, source: SourceCursor): number {
  return [...records].flatMap(([partition, { skipped }]) =>
    skipped.filter((position) => source.acknowledged.has(partition) && !source.isConsumed({ position, partition })),
  ).length;
}
