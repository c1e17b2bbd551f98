/**
 * The position of one subscription on the destination of a move. It is worked out in passes over the destination, and each pass
 * judges only the copies that earlier ones have not found consumed.
 *
 * Invariant: each copy in `consumed` has an original that is in `source`, or that the source has deleted. So `consumed` may be
 * acknowledged as long as the subscription on the source has acknowledged all of `source`. After a seek, it starts empty.
 */
import type { SourcePosition } from '../entry/index.js';
import { hasReached, type StoredEntry } from '../replication/index.js';
import { countUnacknowledged, type DeliveredEntry } from './ack-set.js';
import {
  appendRange,
  countEntries,
  type PositionRanges,
  prefixOf,
  rangeAt,
  runsIn,
  unionOf,
  withoutRanges,
} from './position-ranges.js';
import type { Acknowledgement } from './segment-progress.js';
import type { Unacknowledged } from './unacknowledged.js';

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

export interface MoveCursors {
  /** Taken before those of the source, so that the source knows the ledger of every copy, unless it has deleted it. */
  readonly destination: ReadonlyMap<number, PartitionCursors>;
  readonly source: ReadonlyMap<number, PartitionCursors>;
}

type ByPartition = ReadonlyMap<number, PositionRanges>;

export interface PreparedPosition {
  readonly source: ByPartition;
  readonly consumed: ByPartition;
  /** The messages in `consumed`, and those of its entries that the destination had not acknowledged when they were judged. */
  readonly messages: number;
  readonly entries: number;
}

/** An entry of the destination. */
export interface JudgedEntry extends StoredEntry {
  readonly partition: number;
  /** Consumers get no entry between this position and the entry. */
  readonly before: SourcePosition | undefined;
  readonly messages: number;
  /** Undefined unless the source has certainly stored the entry. It has no partition if its ledger is deleted. */
  readonly original: { readonly position: SourcePosition; readonly partition: number | undefined } | undefined;
}

const NONE: PositionRanges = [];
const UNPREPARED: PreparedPosition = { source: new Map(), consumed: new Map(), messages: 0, entries: 0 };
/** Limits the memory for single acknowledgements. */
const ENTRIES_AT_ONCE = 50_000;

export class MovedPosition {
  /** The present acknowledgements in the partitions that have the subscription. */
  readonly source: ByPartition;
  readonly destination: ByPartition;
  private readonly known: PreparedPosition;
  private readonly deletedUpTo: SourcePosition | undefined;
  private readonly found = new Map<number, PositionRanges[number][]>();
  /** By source partition: the batches that are partly acknowledged. */
  private readonly batches = new Map<number, PositionRanges[number][]>();
  /** By destination partition: the acknowledgements for the copies of those batches. */
  private readonly parts = new Map<number, Acknowledgement['entries'][number][]>();
  private readonly counted = { messages: 0, entries: 0, withheld: 0, withheldUnproven: 0, notDelivered: 0 };

  constructor(
    readonly name: string,
    private readonly cursors: MoveCursors,
    /** Matches the messages of a partly acknowledged batch with those of its copies. */
    private readonly rests: Unacknowledged,
    prepared = UNPREPARED,
  ) {
    this.source = rangesOf(cursors.source, name);
    this.destination = rangesOf(cursors.destination, name);
    const isStillAcknowledged = [...prepared.source].every(([partition, ranges]) => {
      const takenBack = withoutRanges(ranges, this.source.get(partition) ?? NONE);
      return runsIn(takenBack, cursors.source.get(partition)?.ledgers ?? []).length === 0;
    });
    const hasPartitions = [...prepared.consumed.keys()].every((partition) => this.destination.has(partition));
    this.known = isStillAcknowledged && hasPartitions ? prepared : UNPREPARED;
    this.deletedUpTo = Array.from(this.source.values(), prefixOf).reduce(laterOf, undefined);
  }

  /** For each source partition with a backlog: its last entry, and the highest acknowledged position. */
  backlogs(): ReadonlyMap<number, { last: SourcePosition; acknowledged: SourcePosition | undefined }> {
    const backlogs = [...this.source].flatMap(([partition, ranges]) => {
      const ledgers = this.cursors.source.get(partition)?.ledgers ?? [];
      const end = ledgers.at(-1);
      const run = end && runsIn(withoutRanges([[undefined, end]], ranges), ledgers).at(-1);
      if (run === undefined) return [];
      return [
        [partition, { last: { ledgerId: run.ledgerId, entryId: run.last }, acknowledged: ranges.at(-1)?.[1] }] as const,
      ];
    });
    return new Map(backlogs);
  }

  /** Adds a partly acknowledged batch of the source, in stored order and before the first `add`. */
  addBatch(partition: number, batch: DeliveredEntry): void {
    const { position } = batch;
    this.rests.add(batch);
    appendRange(listIn(this.batches, partition), [{ ...position, entryId: position.entryId - 1n }, position]);
  }

  /** No message after this position of a source partition is acknowledged. */
  frontierOf(partition: number): SourcePosition | undefined {
    return laterOf(this.source.get(partition)?.at(-1)?.[1], this.batches.get(partition)?.at(-1)?.[1]);
  }

  /** Returns how far a reader of the destination can skip from a position, because all entries are known to be consumed. */
  knownUpTo(partition: number, at: SourcePosition | undefined): SourcePosition | undefined {
    const ranges = this.known.consumed.get(partition) ?? NONE;
    return at === undefined ? prefixOf(ranges) : (rangeAt(ranges, at)?.[1] ?? at);
  }

  isConsumed({ position, partition }: NonNullable<JudgedEntry['original']>): boolean {
    if (partition === undefined) return hasReached(this.deletedUpTo, position);
    return rangeAt(this.source.get(partition) ?? NONE, position) !== undefined;
  }

  /** Judges an entry of the destination. Add the entries of each partition in stored order. */
  add(entry: JudgedEntry): void {
    const { partition, position, original, messages } = entry;
    const { counted } = this;
    if (rangeAt(this.known.consumed.get(partition) ?? NONE, position) !== undefined) return;
    const isAcknowledged = rangeAt(this.destination.get(partition) ?? NONE, position) !== undefined;
    if (original !== undefined && this.isConsumed(original)) {
      appendRange(listIn(this.found, partition), [entry.before, position]);
      counted.messages += messages;
      if (!isAcknowledged) counted.entries++;
      return;
    }
    const isPart =
      original?.partition !== undefined && rangeAt(this.batches.get(original.partition) ?? NONE, original.position);
    const needed = isPart ? this.rests.remaining(entry, '') : 'all';
    const left =
      needed === 'all' ? messages : needed === 'none' ? 0 : countUnacknowledged({ ...entry, ackSet: needed });
    counted.withheld += isAcknowledged ? messages : messages - left;
    if (isAcknowledged) counted[original === undefined ? 'withheldUnproven' : 'notDelivered'] += left;
    else if (needed !== 'all')
      listIn(this.parts, partition).push({ position, ...(needed !== 'none' && { ackSet: needed }) });
  }

  /** Adds a range without entries for consumers, so that it does not stay in a backlog that is otherwise empty. */
  addEmpty(partition: number, after: SourcePosition | undefined, through: SourcePosition): void {
    if (hasReached(prefixOf(this.consumedIn(partition)), after))
      appendRange(listIn(this.found, partition), [after, through]);
  }

  get prepared(): PreparedPosition {
    const { known, counted, source } = this;
    const consumed = new Map(
      Array.from(this.destination.keys(), (partition) => [partition, this.consumedIn(partition)]),
    );
    return { source, consumed, messages: known.messages + counted.messages, entries: known.entries + counted.entries };
  }

  /** `stored` counts the messages of the partitions that have the subscription. */
  counts(stored: { readonly messages: number; readonly unproven: number }) {
    const { known, counted } = this;
    const parts = [...this.parts.values()].flat();
    const divided = parts.filter(({ ackSet }) => ackSet !== undefined).length;
    return {
      acknowledged: known.entries + counted.entries + parts.length - divided,
      divided,
      remaining: stored.messages - known.messages - counted.messages - counted.withheld,
      unproven: stored.unproven - counted.withheldUnproven,
      notDelivered: counted.notDelivered,
    };
  }

  /** The number of entries that have to be acknowledged one by one, because they follow a gap. */
  get singleEntries(): number {
    return [...this.destination.keys()].reduce((sum, partition) => sum + countEntries(this.openIn(partition).runs), 0);
  }

  /** The acknowledgements that the destination lacks in a partition. */
  *acknowledgements(partition: number): Generator<Acknowledgement, void, undefined> {
    const { upTo, runs } = this.openIn(partition);
    let next = { ...(upTo && { upTo }), entries: [...(this.parts.get(partition) ?? [])] };
    for (const { ledgerId, first, last } of runs) {
      for (let entryId = first; entryId <= last; entryId++) {
        if (next.entries.push({ position: { ledgerId, entryId } }) < ENTRIES_AT_ONCE) continue;
        yield next;
        next = { entries: [] };
      }
    }
    if (next.upTo !== undefined || next.entries.length > 0) yield next;
  }

  private openIn(partition: number) {
    const [consumed, done] = [this.consumedIn(partition), this.destination.get(partition) ?? NONE];
    const prefix = prefixOf(consumed);
    const later = withoutRanges(prefix === undefined ? consumed : consumed.slice(1), done);
    return {
      upTo: hasReached(prefixOf(done), prefix) ? undefined : prefix,
      runs: runsIn(later, this.cursors.destination.get(partition)?.ledgers ?? []),
    };
  }

  private consumedIn(partition: number): PositionRanges {
    return unionOf(this.known.consumed.get(partition) ?? NONE, this.found.get(partition) ?? NONE);
  }
}

function rangesOf(partitions: ReadonlyMap<number, PartitionCursors>, name: string): ByPartition {
  const found = new Map<number, PositionRanges>();
  for (const [partition, { acknowledged }] of partitions) {
    const ranges = acknowledged.get(name);
    if (ranges !== undefined) found.set(partition, ranges);
  }
  return found;
}

function laterOf(a: SourcePosition | undefined, b: SourcePosition | undefined): SourcePosition | undefined {
  return hasReached(a, b) ? a : b;
}

function listIn<T>(lists: Map<number, T[]>, partition: number): T[] {
  const list = lists.get(partition) ?? [];
  if (list.length === 0) lists.set(partition, list);
  return list;
}
