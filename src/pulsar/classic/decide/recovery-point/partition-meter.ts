/** Measures the entries of one partition that Pulsar's replicator has not sent to one cluster. Times are since the epoch. */

import { hasReached, isAfter, type SourcePosition } from '../../../../modules/entry/index.js';
import { isMoveOrigin } from '../../../../supervisor/core/recovery-point/index.js';
import {
  openRuns,
  type PositionRanges,
  rangeAt,
  unionOf,
  withoutRanges,
} from '../../../../supervisor/core/subscriptions/index.js';
import { allOf, entriesIn, isMeantFor, type Reading, readRanges } from '../sync/twins.js';

export interface MeteredPartition {
  readonly ledgers: readonly SourcePosition[];
  /** By subscription, and by destination of a replicator. */
  readonly acknowledged: ReadonlyMap<string, PositionRanges>;
  readonly replicated: ReadonlyMap<string, PositionRanges>;
}

export interface Amount {
  readonly messages: number;
  /** When the oldest of them was stored. Infinite without a message, and NaN if it is not known. */
  readonly oldestMs: number;
  readonly isEstimate: boolean;
}

export const NOTHING: Amount = { messages: 0, oldestMs: Number.POSITIVE_INFINITY, isEstimate: false };

export function added(a: Amount, b: Amount): Amount {
  return {
    messages: a.messages + b.messages,
    oldestMs: Math.min(a.oldestMs, b.oldestMs),
    isEstimate: a.isEstimate || b.isEstimate,
  };
}

/** The entries after the previous mark, up to `end`, were stored between the two times. */
interface Mark {
  readonly end: SourcePosition;
  readonly afterMs: number;
  readonly atMs: number;
}

interface Sample {
  /** The entries that were read, and the messages for the destination among them. */
  readonly covered: PositionRanges;
  readonly found: readonly { readonly at: SourcePosition; readonly messages: number; readonly publishTimeMs: number }[];
}

const SAMPLE_ENTRIES = 200;
const MAX_MARKS = 64;

export class PartitionMeter {
  /** The replicator's cursor as it was last seen, and at the reading before. A broker deletes it with the replicator. */
  passed: PositionRanges | undefined;
  passedBefore: PositionRanges = [];
  hasReplicator = false;
  /** Since when the same entry is the first one that waits. */
  stillSinceMs = 0;
  private ledgers: readonly SourcePosition[] = [];
  private atMs = Number.NEGATIVE_INFINITY;
  private marks: readonly Mark[] = [];
  private sample: Sample = { covered: [], found: [] };

  constructor(
    private readonly from: string,
    private readonly to: string,
  ) {}

  get backlog(): number {
    return entriesIn(this.side, this.outside([]));
  }

  /** All entries that were stored before this time are passed. Not finite if there is no such time yet. */
  get completeBeforeMs(): number {
    return this.marks[0]?.afterMs ?? this.atMs;
  }

  /** True if an entry of the reading before the last one still waits. */
  get isLate(): boolean {
    return this.marks.some(({ atMs }) => atMs < this.atMs);
  }

  /** True if a reading shows that all entries of the last one are passed, or that there is still no replicator. */
  isCaughtUpIn({ ledgers, replicated }: MeteredPartition): boolean {
    const passed = replicated.get(this.to);
    if (passed === undefined) return this.passed === undefined;
    return firstOutside(passed, this.ledgers) === undefined && !this.isNewerThan(ledgers);
  }

  add({ ledgers, replicated }: MeteredPartition, atMs: number): void {
    const before = this.passed && firstOutside(this.passed, this.ledgers);
    if (this.isNewerThan(ledgers)) {
      // After a restore, the same positions can name other entries.
      this.marks = [];
      this.sample = { covered: [], found: [] };
      this.passed = undefined;
    }
    this.passedBefore = this.passed ?? [];
    this.hasReplicator = replicated.has(this.to);
    this.passed = replicated.get(this.to) ?? this.passed;
    const first = this.passed && firstOutside(this.passed, ledgers);
    if (before === undefined || first === undefined || isAfter(first, before)) this.stillSinceMs = atMs;
    const end = ledgers.at(-1);
    const marks = this.marks.filter((mark) => first !== undefined && hasReached(mark.end, first));
    if (first && end && isAfter(end, marks.at(-1)?.end)) marks.push({ end, afterMs: this.atMs, atMs });
    if (first === undefined) this.sample = { covered: [], found: [] };
    this.marks = marks.length > MAX_MARKS ? thinned(marks) : marks;
    this.ledgers = ledgers;
    this.atMs = atMs;
  }

  /** Reads the first entries that wait, each only once. A cursor shows neither their age, nor their messages, nor which are copies. */
  *read(): Reading<void> {
    const { side } = this;
    const waiting = this.outside([]);
    const unread = withoutRanges(waiting, this.sample.covered);
    let room = SAMPLE_ENTRIES - (entriesIn(side, waiting) - entriesIn(side, unread));
    if (room <= 0) return;
    const found = this.sample.found.filter(({ at }) => rangeAt(waiting, at));
    const stoppedAt = yield* readRanges(side, unread, (_, entry, at) => {
      const { replicatedFrom, numMessagesInBatch: messages = 1, publishTimeMs } = entry.metadata;
      const isOnlyHere = replicatedFrom === undefined || isMoveOrigin(replicatedFrom);
      if (isOnlyHere && isMeantFor(this.to, entry)) found.push({ at, messages, publishTimeMs });
      return --room > 0;
    });
    this.sample = {
      found,
      covered: withoutRanges(waiting, stoppedAt ? withoutRanges(unread, [[undefined, stoppedAt]]) : []),
    };
  }

  /** The messages that wait, except the `acknowledged` ones. `batchSize` is for a backlog of which no message was read. */
  amount(acknowledged: PositionRanges, batchSize = 1): Amount {
    if (this.passed === undefined || this.marks.length === 0) return NOTHING;
    const { side, sample } = this;
    const wanted = this.outside(acknowledged);
    const messagesOf = (all: Sample['found']) => all.reduce((sum, { messages }) => sum + messages, 0);
    const known = sample.found.filter(({ at }) => rangeAt(wanted, at));
    const unread = withoutRanges(wanted, sample.covered);
    const entries = entriesIn(side, unread);
    const sampled = entriesIn(side, sample.covered);
    const perEntry =
      sample.found.length === 0 ? batchSize : messagesOf(sample.found) / Math.max(sampled, sample.found.length);
    const first = known[0]?.at ?? firstOutside(withoutRanges(allOf(side), unread), this.ledgers);
    const mark = first && this.marks.find(({ end }) => hasReached(end, first));
    if (mark === undefined) return NOTHING;
    // The clock of a producer can be wrong, so its time counts only between those of the mark.
    const earlier = Number.isFinite(mark.afterMs) ? undefined : sample.found.at(-1);
    const guessMs = Number.isFinite(mark.afterMs) || this.isLate ? mark.atMs : Number.NaN;
    return {
      messages: messagesOf(known) + Math.ceil(entries * perEntry),
      oldestMs: Math.min(mark.atMs, Math.max(mark.afterMs, (known[0] ?? earlier)?.publishTimeMs ?? guessMs)),
      isEstimate: entries > 0 || !this.hasReplicator,
    };
  }

  private get side() {
    return { cluster: this.from, ledgers: this.ledgers, acknowledged: [] };
  }

  private outside(acknowledged: PositionRanges): PositionRanges {
    return this.passed === undefined ? [] : withoutRanges(allOf(this.side), unionOf(this.passed, acknowledged));
  }

  private isNewerThan(ledgers: readonly SourcePosition[]): boolean {
    return ledgers.length > 0 && isAfter(this.ledgers.at(-1), ledgers.at(-1));
  }
}

function firstOutside(ranges: PositionRanges, ledgers: readonly SourcePosition[]): SourcePosition | undefined {
  const [run] = openRuns(ranges, ledgers);
  return run && { ledgerId: run.ledgerId, entryId: run.first };
}

/** Joins the two neighbours that span the shortest time, except the newest. That can only make an age greater. */
function thinned(marks: readonly Mark[]): readonly Mark[] {
  const spans = marks.slice(2).map(({ atMs }, i) => atMs - (marks[i]?.atMs ?? 0));
  const index = spans.indexOf(Math.min(...spans));
  const [older, newer] = marks.slice(index);
  return older && newer ? marks.toSpliced(index, 2, { ...older, end: newer.end }) : marks;
}
