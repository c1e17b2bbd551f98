/**
 * Carries the acknowledgements of one subscription in one partition to another cluster. The destination's cursor is the state: all
 * that is kept here only saves reads.
 */

import { hasReached, isAfter, later, type SourcePosition } from '../../../../modules/entry/index.js';
import type { Acknowledgement, Fact } from '../../../../supervisor/core/subscriptions/index.js';
import {
  commonRanges,
  openRuns,
  type PositionRanges,
  prefixOf,
  rangeAt,
  rangeOfRun,
  runsIn,
  SegmentPlan,
  unionOf,
  withoutRanges,
} from '../../../../supervisor/core/subscriptions/index.js';
import { hasPassedOpen } from './backlogs.js';
import { type Cut, cutOf, surplusOf } from './balance.js';
import { TwinEvidence } from './evidence.js';
import { type Judge, StandbyPass } from './pass.js';
import { lastBeforeReplicator, lastUncounted, type Receipts } from './receipts.js';
import {
  type ClassicSide,
  type ClassicSource,
  entriesIn,
  keepsLedgers,
  type Marks,
  openOn,
  type Reading,
} from './twins.js';
import type { Unsynced } from './usage.js';

export interface ClassicDestination extends ClassicSide {
  readonly marks: Marks;
  /** See `Role`. If it is true, each survey looks for skipped messages. */
  readonly isIncomplete?: boolean | undefined;
  /** The source's subscription may have lacked the messages that were published up to this time, so their deletion proves nothing. */
  readonly mayLackUpToMs?: number | undefined;
}

export interface ClassicPlan {
  readonly acknowledgements: () => Iterable<Acknowledgement>;
  /** The positions, entries and messages that the plan acknowledges. */
  readonly added: PositionRanges;
  readonly entries: number;
  readonly messages: number;
  /** The counters of the source have to account for these messages. */
  readonly unsynced: Unsynced;
  /** An upper bound on the messages that stay although consumers may have processed them. */
  readonly unproven: number;
  /** About how many messages stay although consumers on the source will not get them. 0 if copies lack their positions. */
  readonly surplus: number;
  /** The number of separate ranges that the destination then has after its first unacknowledged entry. */
  readonly ranges: number;
  /** True if some of the unproven messages are copies that do not name their original. */
  readonly lacksPositions: boolean;
  /** True if the destination has acknowledged a message that is unacknowledged on the source. */
  readonly skips: boolean;
  /** False if `skips` can miss a message, as after the first survey, which does not know yet what the destination should have got. */
  readonly isCompared: boolean;
  /** True if an open transaction has kept this plan from reading any new entry of the destination. */
  readonly isBlocked: boolean;
  /** True if the destination has a backlog, and the plan leaves its first entry. */
  readonly isStill: boolean;
  /** The marks that the destination needs, whether they are stored or not. */
  readonly marks: Marks;
  /** The last message of the destination's own producers that was read. */
  readonly lastOwn: SourcePosition | undefined;
  /** The first entry that stays because its twin is unacknowledged, or because it is not read yet. */
  readonly firstUndecided: SourcePosition | undefined;
}

export class ClassicTransfer {
  private readonly evidence: TwinEvidence;
  private readonly pass = new StandbyPass();
  private publishedAtMs = 0;
  private lacksPositions = false;
  private isBlocked = false;
  private skips: Fact = 'no';
  private isCompared = false;
  private firstOpen = { key: undefined as string | undefined, rounds: 0 };
  /** The acknowledgements of the destination after the last plan. */
  private expected: PositionRanges = [];
  private isMovedByOthers = true;
  /** Those of the last two surveys. */
  private cuts: { readonly earlier?: Cut | undefined; readonly last?: Cut | undefined } = {};
  /** The source's replicator had sent its messages up to here before the destination was read. */
  private arrived: SourcePosition | undefined;
  /** By how many entries the destination's backlog may exceed the source's without a repair, and the source's end at that time. */
  private usual: { readonly surplus: number; readonly end?: SourcePosition | undefined } = { surplus: 0 };

  constructor(
    private source: ClassicSource,
    private destination: ClassicDestination,
    private marks: Marks = {},
  ) {
    this.evidence = new TwinEvidence(source, destination.cluster);
  }

  /** Returns the transfer for newer facts. That is a new one after a seek, a restore, or the loss of our acknowledgements. */
  with(source: ClassicSource, destination: ClassicDestination): ClassicTransfer {
    if (!keepsLedgers(this.destination, destination)) return new ClassicTransfer(source, destination);
    // A restored source has lost copies that their replicator will not send again.
    if (source.createdAtMs !== this.source.createdAtMs || !keepsLedgers(this.source, source))
      return new ClassicTransfer(source, destination, { ...this.marks, lost: destination.ledgers.at(-1) });
    const keeps = (now: ClassicSide, before: PositionRanges) =>
      entriesIn(now, withoutRanges(before, now.acknowledged)) === 0;
    if (!keeps(source, this.source.acknowledged) || !keeps(destination, this.expected))
      return new ClassicTransfer(source, destination, this.marks);
    const hasDeleted = destination.ledgers[0]?.ledgerId !== this.destination.ledgers[0]?.ledgerId;
    const moved = withoutRanges(destination.acknowledged.slice(0, 1), this.expected);
    this.isMovedByOthers = hasDeleted || entriesIn(destination, moved) > 0;
    this.arrived = this.source.replicated;
    this.isCompared = true;
    this.source = source;
    this.destination = destination;
    this.evidence.update(source);
    return this;
  }

  /** Reads what is new on both clusters. The facts of the destination must be older than those of the source. */
  *survey(): Reading<void> {
    const { source, destination, evidence, pass } = this;
    const { judgedUpTo } = pass;
    this.marks = laterMarks(this.marks, destination.marks);
    pass.drop(destination.acknowledged);
    yield* this.judgeTwins(pass.stop !== 'ahead');
    yield* this.followRepairs();
    if (pass.stop !== 'transaction') evidence.skipUnneeded(destination, pass.stop === 'ahead', pass.judgedUpTo);
    evidence.deleted.settle(evidence.passed, pass.latest);
    this.isBlocked = pass.stop === 'transaction' && hasReached(judgedUpTo, pass.judgedUpTo);
    this.cuts = { earlier: this.cuts.last, last: cutOf(source, destination.cluster, pass) ?? this.cuts.last };
    this.lacksPositions &&= pass.unproven.ranges.length > 0;
    // A message that the destination has dropped can reach the source later, so one that stays unacknowledged is checked too.
    const [first] = openRuns(source.acknowledged, source.ledgers);
    const isSent = first && hasReached(this.arrived, { ledgerId: first.ledgerId, entryId: first.first });
    const key = first && `${first.ledgerId}:${first.first} ${isSent}`;
    this.firstOpen = { key, rounds: key === this.firstOpen.key ? this.firstOpen.rounds + 1 : 0 };
    const isSuspect = this.isMovedByOthers || this.skips === 'yes' || destination.isIncomplete === true;
    if (!isSuspect && this.firstOpen.rounds !== 1) return;
    // The source's newest entries are usually on their way, and would be read for nothing.
    const upTo = isSent && !isSuspect ? this.arrived : 'end';
    const kept = pass.latest.has(source.cluster) ? pass.openOn(destination) : [];
    this.skips = yield* hasPassedOpen(source, destination, { arrived: this.arrived, upTo, kept }, pass.repaired);
  }

  /** The origins whose receipts `confirm` needs before the plan may be used. Empty if the survey has found the twin of each entry. */
  get unconfirmed(): ReadonlySet<string> {
    return this.evidence.presumed.origins;
  }

  /**
   * Checks the entries whose copies the survey has taken for deleted. If the source may never have got one, this returns a transfer
   * that keeps those entries, and that has made its own survey.
   */
  *confirm(receipts: Receipts): Reading<ClassicTransfer> {
    const { source, destination, evidence } = this;
    const ranges = unionOf(evidence.presumed.ranges, []);
    evidence.presumed = { ranges: [], origins: new Set() };
    const first = firstIn(destination, ranges);
    if (first === undefined) return this;
    const passage = { to: source.cluster, first, passed: source.sent.get(destination.cluster) };
    const unsent = yield* lastUncounted(destination, passage, receipts);
    const lost = later(unsent, yield* lastBeforeReplicator(destination, ranges, receipts.sinceMs));
    if (!hasReached(lost, first)) return this;
    const doubting = new ClassicTransfer(source, destination, laterMarks(this.marks, { lost }));
    yield* doubting.survey();
    return doubting;
  }

  private *judgeTwins(hasUnjudged: boolean): Reading<void> {
    const { destination, evidence, pass } = this;
    // Usually the standby comes first, because its copies say which entries of the source need not be read.
    if (evidence.hasMostlyCopies) yield* evidence.gather(destination, false);
    let isDue = hasUnjudged || evidence.hasNews;
    do {
      if (isDue) yield* pass.run(destination, evidence, this.judge);
      // An overdue entry still needs its evidence.
      evidence.settle(pass.overdue.length > 0 ? new Map() : pass.latest);
      yield* evidence.gather(destination, pass.stop === 'ahead');
      isDue = evidence.hasNews;
    } while (isDue);
  }

  /** A pass leaves most of a backlog unread. That rest is searched for repaired copies if it has grown more than the source's. */
  private *followRepairs(): Reading<void> {
    const { source, destination, pass } = this;
    const end = source.ledgers.at(-1);
    const sent = source.replicated ?? end;
    const expected = entriesIn(source, commonRanges(openOn(source), sent ? [[undefined, sent]] : []));
    let surplus = pass.undecidedOn(destination) - expected;
    if (pass.stop === 'ahead' && surplus > this.usual.surplus) pass.repaired.want(destination);
    yield* pass.repaired.search(destination);
    if (pass.repaired.unjudged.length > 0) {
      yield* this.judgeTwins(true);
      surplus = pass.undecidedOn(destination) - expected;
    }
    // The clusters are not read at the same moment, so the surplus varies by up to the traffic of a round.
    const traffic = end && this.usual.end ? entriesIn(source, [[this.usual.end, end]]) : 0;
    this.usual = { surplus: surplus > 0 ? surplus + traffic : Math.min(0, surplus + traffic), end };
  }

  /** The result of the last survey. The next survey expects that the last plan was applied. */
  plan(): ClassicPlan {
    const { source, destination, pass, publishedAtMs } = this;
    const { ledgers, acknowledged } = destination;
    const twins = pass.acknowledged.ranges;
    const added = unionOf(twins, pass.hidden);
    this.expected = unionOf(acknowledged, added);
    const runs = runsIn(added, ledgers).map(rangeOfRun);
    const upTo = runs.findLast(([, last]) => hasReached(prefixOf(this.expected), last))?.[1];
    const plan = new SegmentPlan(ledgers, acknowledged, unionOf(upTo ? [[undefined, upTo]] : [], runs));
    const [first] = openRuns(acknowledged, ledgers);
    const messages = pass.acknowledged.messagesOn(destination);
    return {
      acknowledgements: () => plan.acknowledgements(),
      added: runs.length > 0 ? added : [],
      entries: entriesIn(destination, twins),
      messages,
      unsynced: { messages, publishedAtMs, hasGaps: source.acknowledged.length > 1 },
      unproven: pass.unproven.messagesOn(destination),
      surplus: this.lacksPositions ? 0 : surplusOf(source, destination, pass, this.cuts.earlier),
      ranges: this.expected.filter(([after]) => after !== undefined).length,
      lacksPositions: this.lacksPositions,
      skips: this.skips === 'yes',
      isCompared: this.isCompared && this.skips !== 'unknown',
      isBlocked: this.isBlocked,
      isStill: first !== undefined && !rangeAt(added, { ledgerId: first.ledgerId, entryId: first.first }),
      marks: laterMarks(this.marks, { lost: this.lastLost() }),
      lastOwn: pass.latest.get(destination.cluster),
      firstUndecided: firstIn(destination, withoutRanges(pass.openOn(destination), pass.unproven.ranges)),
    };
  }

  /** The last message of the destination's own producers that is known not to have reached the source. */
  private lastLost(): SourcePosition | undefined {
    const { destination, evidence, expected } = this;
    const judged = evidence.deleted.judged.get(destination.cluster);
    const open = commonRanges(openOn({ ...destination, acknowledged: expected }), judged ? [[undefined, judged]] : []);
    const last = runsIn(open, destination.ledgers).at(-1);
    return last && rangeOfRun(last)[1];
  }

  private readonly judge: Judge = (twin, entry, at, isNew) => {
    const { source, destination, marks } = this;
    const { replicatedFrom = destination.cluster, replicateTo, publishTimeMs } = entry.metadata;
    if (replicatedFrom !== source.cluster && replicateTo.length > 0 && !replicateTo.includes(source.cluster))
      return 'passed';
    const mayLack = destination.mayLackUpToMs !== undefined && publishTimeMs <= destination.mayLackUpToMs;
    const mayBeForgotten = mayLack || hasReached(marks.forgotten, at);
    const doubts = { isNew, mayBeForgotten, mayBeLost: hasReached(marks.lost, at) };
    const state = twin === undefined ? 'unnamed' : this.evidence.stateOf({ at, ...twin }, doubts);
    this.lacksPositions ||= state === 'unnamed';
    // The origin was upgraded since. Later copies from before that can have the position that a retry has passed on.
    const wasOld = twin === undefined && !destination.oldClusters?.has(replicatedFrom);
    // Later copies may be forgotten too, although new entries have got the positions of their originals.
    if ((state === 'forgotten' || wasOld) && isAfter(at, marks.forgotten))
      this.marks = { ...marks, forgotten: destination.ledgers.at(-1) };
    if (state === 'acknowledged') this.publishedAtMs = Math.max(this.publishedAtMs, publishTimeMs);
    return state;
  };
}

function firstIn({ ledgers }: ClassicSide, ranges: PositionRanges): SourcePosition | undefined {
  const [run] = runsIn(ranges, ledgers);
  return run && { ledgerId: run.ledgerId, entryId: run.first };
}

export function laterMarks(a: Marks, b: Marks): Marks {
  return { forgotten: later(a.forgotten, b.forgotten), lost: later(a.lost, b.lost) };
}
