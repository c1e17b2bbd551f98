/**
 * Reads the unacknowledged entries of a standby, and sorts them by the state of their twins. Each pass reads the new entries, and
 * the earlier ones whose twins the source has just acknowledged. An entry that is left out can only be redelivered.
 */

import { type Entry, hasReached, isAfter, later, type SourcePosition } from '../../../../modules/entry/index.js';
import type { Identity } from '../../../../supervisor/core/subscriptions/index.js';
import {
  appendRange,
  commonRanges,
  type PositionRanges,
  type Range,
  rangeAt,
  rangeOfEntry,
  unionOf,
  withoutRanges,
} from '../../../../supervisor/core/subscriptions/index.js';
import type { TwinEvidence, TwinState } from './evidence.js';
import { OpenIndex } from './open-index.js';
import { RepairedOnStandby } from './repaired-copies.js';
import { type ClassicSide, entriesIn, openOn, type Reading, readRanges, SAMPLE_ENTRIES } from './twins.js';

/** Some entries of the standby. Their number of messages is an upper bound after some of them were removed. */
export class EntryTally {
  ranges: PositionRanges = [];
  private added: Range[] = [];
  /** How many more messages than entries there are. */
  private extra = 0;

  add(at: SourcePosition, { metadata }: Entry): void {
    if (rangeAt(this.ranges, at) !== undefined) return;
    appendRange(this.added, rangeOfEntry(at));
    this.extra += (metadata.numMessagesInBatch ?? 1) - 1;
  }

  /** Moves the added entries into `ranges`, and takes others out. */
  settle(removed: PositionRanges = []): void {
    this.ranges = withoutRanges(unionOf(this.ranges, this.added), removed);
    this.added = [];
    if (this.ranges.length === 0) this.extra = 0;
  }

  messagesOn(side: ClassicSide): number {
    return entriesIn(side, this.ranges) + this.extra;
  }
}

export type Judge = (twin: Identity | undefined, entry: Entry, at: SourcePosition, isNew: boolean) => TwinState;

export class StandbyPass {
  readonly acknowledged = new EntryTally();
  /** The entries whose twins are not found, although consumers may have processed them. */
  readonly unproven = new EntryTally();
  /** Positions at which readers get nothing. A marker there would keep the mark-delete position from advancing. */
  hidden: PositionRanges = [];
  /** The entries that come after a later message of their origin: a replicator or a repair has sent them again. */
  secondCopies: PositionRanges = [];
  /** All entries up to here were judged at least once. */
  judgedUpTo: SourcePosition | undefined;
  /** Why the last pass has ended early. `ahead`: the source has acknowledged nothing after that. */
  stop: 'ahead' | 'transaction' | undefined;
  readonly repaired = new RepairedOnStandby();
  /** The entries that the last pass had to judge again, and has not reached. */
  overdue: PositionRanges = [];
  private readonly index = new OpenIndex();
  /** By origin: the last message that was seen. */
  readonly latest = new Map<string, SourcePosition>();

  /** Forgets the entries that the standby has acknowledged. */
  drop(acknowledged: PositionRanges): void {
    for (const tally of [this.acknowledged, this.unproven]) tally.settle(acknowledged);
    this.hidden = withoutRanges(this.hidden, acknowledged);
    this.secondCopies = withoutRanges(this.secondCopies, acknowledged);
  }

  *run(standby: ClassicSide, evidence: TwinEvidence, judge: Judge): Reading<void> {
    const { judgedUpTo, index, latest } = this;
    const open = this.openOn(standby);
    index.keepOnly(open);
    const unseen = withoutRanges(open, judgedUpTo ? [[undefined, judgedUpTo]] : []);
    const due = index.rangesWith(evidence.isOutdated ? 'all' : evidence.fresh);
    const changed = commonRanges(open, unionOf(due, this.overdue));
    const visited: Range[] = [];
    const again: Range[] = [];
    let openInARow = 0;
    let isAhead = false;
    const stoppedAt = yield* readRanges(standby, unionOf(changed, unseen), (twin, entry, at) => {
      const isNew = isAfter(at, judgedUpTo);
      const state = judge(twin, entry, at, isNew);
      if (state !== 'open' && state !== 'passed') this[state === 'acknowledged' ? state : 'unproven'].add(at, entry);
      if (!isNew) return true;
      appendRange(visited, rangeOfEntry(at));
      if (twin !== undefined) {
        if (hasReached(latest.get(twin.cluster), twin.position)) appendRange(again, rangeOfEntry(at));
        latest.set(twin.cluster, later(latest.get(twin.cluster) ?? twin.position, twin.position));
        if (state !== 'acknowledged') index.add(at, twin);
      }
      openInARow = state === 'open' ? openInARow + 1 : 0;
      isAhead =
        openInARow >= SAMPLE_ENTRIES &&
        [...evidence.highest].every(([origin, last]) => hasReached(latest.get(origin), last));
      return !isAhead;
    });
    this.secondCopies = unionOf(this.secondCopies, again);
    this.stop = stoppedAt && (isAhead ? 'ahead' : 'transaction');
    this.overdue = stoppedAt ? withoutRanges(changed, [[undefined, stoppedAt]]) : [];
    this.judgedUpTo = later(judgedUpTo, stoppedAt ?? standby.ledgers.at(-1));
    const covered = commonRanges(unseen, this.judgedUpTo ? [[undefined, this.judgedUpTo]] : []);
    this.hidden = unionOf(this.hidden, withoutRanges(covered, visited));
    yield* this.judgeRepaired(standby, withoutRanges(unseen, covered), evidence, judge);
    this.acknowledged.settle();
    this.unproven.settle(this.decided);
  }

  /** The entries that stay unacknowledged. */
  openOn(standby: ClassicSide): PositionRanges {
    return withoutRanges(openOn(standby), this.decided);
  }

  /** The number of unacknowledged entries whose twins are taken to be unacknowledged too. */
  undecidedOn(standby: ClassicSide): number {
    return entriesIn(standby, withoutRanges(this.openOn(standby), this.unproven.ranges));
  }

  /** Consumers can have processed a repaired message long before the pass comes to its copy. */
  private *judgeRepaired(
    standby: ClassicSide,
    unseen: PositionRanges,
    evidence: TwinEvidence,
    judge: Judge,
  ): Reading<void> {
    const { repaired } = this;
    const { unjudged } = repaired;
    repaired.unjudged = [];
    const due = unionOf(unjudged, repaired.rangesWith(evidence.isOutdated ? 'all' : evidence.fresh));
    yield* readRanges(standby, commonRanges(due, unseen), (twin, entry, at) => {
      const state = judge(twin, entry, at, rangeAt(unjudged, at) !== undefined);
      if (state === 'acknowledged') this.acknowledged.add(at, entry);
      return true;
    });
  }

  private get decided(): PositionRanges {
    return unionOf(this.hidden, this.acknowledged.ranges);
  }
}
