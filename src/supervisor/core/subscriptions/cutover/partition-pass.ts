/**
 * One pass over a partition of the destination, for all subscriptions. The first pass reads everything. A later one reads
 * the new entries, and for each subscription those between what it had consumed before and what it has consumed now.
 *
 * Leaving an entry out can only make a consumer get it again, because an entry is acknowledged only after it was judged.
 */
import { type Entry, hasReached, parseEntry, type SourcePosition } from '../../../../modules/entry/index.js';
import { originalPositionOf, type StoredEntry } from '../../replication/index.js';
import { type Arrivals, hasArrived } from '../arrivals.js';
import { countEntries, type PositionRanges, prefixOf, rangeAt, runsIn } from '../position-ranges.js';
import { type Stretch, Stretches, type StretchLimits } from '../stretches.js';
import type { JudgedEntry, MovedPosition } from './moved-position.js';

/** The results of the earlier passes for a partition. */
export interface PartitionSurvey {
  /** The entries from `first` to `seen` were counted. */
  readonly first?: SourcePosition | undefined;
  readonly seen?: SourcePosition | undefined;
  readonly messages: number;
  /** The messages that the source may never have stored. */
  readonly unproven: number;
  /** By source partition: its latest original, and the position of that copy. */
  readonly latest: ReadonlyMap<number, readonly [original: SourcePosition, at: SourcePosition]>;
  /** After this position, the copies of each source partition are known to be in the order of their originals. */
  readonly orderedAfter?: SourcePosition | undefined;
  readonly stretches: readonly Stretch[];
  /** How far the latest pass has come. */
  readonly judged?: SourcePosition | undefined;
}

export interface PassOptions {
  readonly partition: number;
  /** See `PartitionCursors`. The pass ends with the last of them. */
  readonly ledgers: readonly SourcePosition[];
  readonly positions: readonly MovedPosition[];
  /** See `JudgedEntry.original`. It is called once for each entry that is added. */
  readonly originalOf: (entry: Entry, position: SourcePosition) => JudgedEntry['original'];
  /** Fewer entries than these are read rather than skipped, because a new reader costs several round trips. */
  readonly minSkipped: number;
  readonly stretchLimits: StretchLimits;
}

/** Finds the originals of the copies of a move. `arrivals` lists the entries that the source `from` has forgotten. */
export function movedOriginals(from: string, arrivals: Arrivals, partitionOf: ReadonlyMap<bigint, number>) {
  return (entry: Entry): JudgedEntry['original'] => {
    const named = originalPositionOf(entry, from);
    if (named === undefined) return undefined;
    const position = { ledgerId: named.ledgerId, entryId: named.entryId };
    if (!hasArrived(from, arrivals, entry, { cluster: from, position })) return undefined;
    return { position, partition: partitionOf.get(position.ledgerId) };
  };
}

/** A pass looks for entries to skip this often during `minSkipped` entries. */
const LOOKS = 50;

export class PartitionPass {
  readonly survey: { -readonly [Name in keyof PartitionSurvey]: PartitionSurvey[Name] };
  private readonly latest: Map<number, readonly [SourcePosition, SourcePosition]>;
  private readonly stretches: Stretches;
  /** The subscriptions of this partition, each with the entries that it does not need. */
  private readonly positions = new Map<MovedPosition, PositionRanges>();
  /** By source partition: the original of the last copy that this pass has read. */
  private readonly passed = new Map<number, SourcePosition>();
  private sinceLook = 0;

  constructor(
    private readonly options: PassOptions,
    before: PartitionSurvey | undefined,
  ) {
    this.latest = new Map(before?.latest);
    this.stretches = new Stretches(before?.stretches ?? [], options.stretchLimits);
    const stretches = this.stretches.all;
    this.survey = { messages: 0, unproven: 0, ...before, latest: this.latest, stretches, judged: undefined };
    const isJudged = hasReached(before?.judged, before?.seen);
    for (const one of options.positions.filter(({ destination }) => destination.has(options.partition)))
      this.positions.set(one, one.settledIn(options.partition, stretches, isJudged));
  }

  /** Skips what no subscription needs, and returns the position after which reading goes on. */
  skip(): SourcePosition | undefined {
    this.survey.judged = this.neededAfter();
    return this.survey.judged;
  }

  /** Adds the next entry. Returns false if the reader should `skip`. */
  add({ position, bytes }: StoredEntry): boolean {
    const { partition, ledgers, minSkipped } = this.options;
    const entry = parseEntry(bytes);
    const { markerType, numMessagesInBatch: messages = 1 } = entry.metadata;
    if (markerType !== undefined) return true;
    const original = this.options.originalOf(entry, position);
    const judged = { position, bytes, partition, messages, original, before: this.survey.judged };
    for (const one of this.positions.keys()) one.add(judged);
    this.survey.judged = position;
    if (original?.partition !== undefined) this.passed.set(original.partition, original.position);
    if (!hasReached(this.survey.seen, position)) this.count(judged);
    else if (++this.sinceLook >= minSkipped / LOOKS) {
      this.sinceLook = 0;
      const next = this.neededAfter() ?? position;
      return !hasReached(next, ledgers.at(-1)) && countEntries(runsIn([[position, next]], ledgers)) < minSkipped;
    }
    return true;
  }

  /** Call this when the reader has reached the end. */
  end(): void {
    const { partition, ledgers } = this.options;
    const end = ledgers.at(-1);
    if (end === undefined || hasReached(this.survey.judged, end)) return;
    // The markers at the end must not stay in a backlog that is otherwise empty.
    for (const plan of Array.from(this.positions.keys(), (one) => one.plan.of(partition)))
      if (hasReached(prefixOf(plan.consumed), this.survey.judged)) plan.addEmpty([this.survey.judged, end]);
    this.leaveOut(end);
  }

  /** Passes new entries that no subscription needs, without counting them. Returns the position. */
  leaveOut(through: SourcePosition | undefined): SourcePosition | undefined {
    if (through !== undefined) this.stretches.addEmpty(through);
    [this.survey.seen, this.survey.judged] = [through, through];
    return through;
  }

  private count({ position, messages, original }: JudgedEntry): void {
    const { survey, latest } = this;
    survey.first ??= position;
    survey.seen = position;
    survey.messages += messages;
    this.stretches.add(position, messages, original);
    if (original === undefined) survey.unproven += messages;
    else if (original.partition !== undefined && hasReached(original.position, latest.get(original.partition)?.[0]))
      latest.set(original.partition, [original.position, position]);
    else survey.orderedAfter = position;
  }

  private neededAfter(): SourcePosition | undefined {
    const { judged: at, seen } = this.survey;
    let next = seen;
    for (const [one, settled] of this.positions) {
      const known = at === undefined ? prefixOf(settled) : (rangeAt(settled, at)?.[1] ?? at);
      if (!hasReached(known, next) && !this.isSettledAfter(one, known)) next = known;
    }
    return next;
  }

  /** True if no counted entry after a position is acknowledged, on the source or on the destination. */
  private isSettledAfter(one: MovedPosition, position: SourcePosition | undefined): boolean {
    const acknowledged = one.destination.get(this.options.partition)?.at(-1)?.[1];
    if (!hasReached(position, acknowledged) || !hasReached(position, this.survey.orderedAfter)) return false;
    for (const [source, [, lastAt]] of this.latest) {
      if (!hasReached(position, lastAt) && hasReached(one.frontierOf(source), this.passed.get(source))) return false;
    }
    return true;
  }
}
