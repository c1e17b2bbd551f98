/**
 * Carries the acknowledgements of one subscription in one partition to another cluster, with the passes of a cut-over. Each origin
 * takes the place of a partition of the source. The destination's cursor is the state: all that is kept here only saves reads.
 */
import { type Entry, hasReached, isAfter, later, positionBefore, type SourcePosition } from '../entry/index.js';
import { continuity, type StoredEntry } from '../replication/index.js';
import { MovedPosition, type PreparedPosition } from './moved-position.js';
import { PartitionPass, type PartitionSurvey } from './partition-pass.js';
import { SegmentPlan } from './plan.js';
import {
  appendRange,
  openRuns,
  type PositionRanges,
  prefixOf,
  type Range,
  rangeAt,
  rangeOfEntry,
  runsIn,
  unionOf,
  withoutRanges,
} from './position-ranges.js';
import type { Acknowledgement } from './segment-progress.js';
import { hasPassedOpen } from './twin-backlogs.js';
import { TwinEvidence, type TwinSource, type TwinState } from './twin-evidence.js';
import {
  entriesIn,
  identityIn,
  type Marks,
  MIN_SKIPPED,
  positionFact,
  type Reading,
  SAMPLE_ENTRIES,
  type TwinSide,
} from './twins.js';

export interface TwinPlan {
  readonly acknowledgements: () => Iterable<Acknowledgement>;
  /** The entries and messages that the plan acknowledges. */
  readonly entries: number;
  readonly messages: number;
  /** An upper bound on the messages that stay although consumers may have processed them. */
  readonly unproven: number;
  /** The number of separate ranges that the destination then has after its first open entry. */
  readonly ranges: number;
  /** True if some of those messages are copies that do not name their original. */
  readonly lacksPositions: boolean;
  /** True if the destination's position has passed a message that is open on the source. */
  readonly skips: boolean;
  /** True if an open transaction has kept this plan from reading any new entry of the destination. */
  readonly isBlocked: boolean;
  /** True unless the destination's acknowledgements are those of the plan before. */
  readonly isChanged: boolean;
  /** The marks that the destination needs, if they are new. */
  readonly marks: Marks | undefined;
}

/** The destination is the only partition of each pass. */
const ONLY = 0;
const MARKS = ['unproven', 'forgotten'] as const;
const STRETCH_LIMITS = { entries: 32, bounds: 200 };

export class TwinTransfer {
  private readonly evidence: TwinEvidence;
  private readonly origins: string[] = [];
  private survey: PartitionSurvey | undefined;
  /** True if the passes have ended before the last entry, because nothing after that is consumed. */
  private isAhead = false;
  /** True if they have ended at an open transaction. */
  private isHeldBack = false;
  /** The open entries without evidence, and how many more messages than entries they have. */
  private unproven = { ranges: [] as PositionRanges, extra: 0, lacksPositions: false };
  /** The marks that the destination needs, whether they are stored or not. */
  private marks: Marks = {};
  private skips = false;
  private firstOpen = { key: undefined as string | undefined, rounds: 0 };
  /** The acknowledgements of the destination after the last plan. */
  private expected: PositionRanges | undefined;

  constructor(
    private source: TwinSource,
    private destination: TwinSide,
  ) {
    this.evidence = new TwinEvidence(source);
  }

  /** Returns the transfer for newer facts. That is a new one after a seek, a restore, or the loss of our acknowledgements. */
  with(source: TwinSource, destination: TwinSide): TwinTransfer {
    const continues = (before: TwinSide, now: TwinSide, acknowledged = before.acknowledged) => {
      const isKept = (end: SourcePosition) => continuity({ entry: positionFact(now, end) }).answer === 'continues';
      return before.ledgers.every(isKept) && entriesIn(now, withoutRanges(acknowledged, now.acknowledged)) === 0;
    };
    const isSame = source.createdAtMs === this.source.createdAtMs && continues(this.source, source);
    if (!isSame || !continues(this.destination, destination, this.expected))
      return new TwinTransfer(source, destination);
    const moved = withoutRanges(destination.acknowledged.slice(0, 1), this.expected ?? []);
    // A position also moves over the gap between two ledgers, but entries may have come and gone there.
    const hasDeleted = destination.ledgers[0]?.ledgerId !== (this.destination.ledgers[0]?.ledgerId ?? -1n);
    if (hasDeleted ? moved.length > 0 : entriesIn(destination, moved) > 0) this.expected = undefined;
    [this.source, this.destination] = [source, destination];
    this.evidence.update(source);
    return this;
  }

  /** The destination must have no consumers, and its facts must be older than those of the source. */
  *plan(): Reading<TwinPlan> {
    const { source, destination, evidence, survey } = this;
    // The position of a standby also moves when messages expire or are cleared, and a new subscription can begin at the end.
    const isMovedByOthers = this.expected === undefined;
    const isChanged = entriesIn(destination, withoutRanges(destination.acknowledged, this.expected ?? [])) > 0;
    const moved = isMovedByOthers ? prefixOf(destination.acknowledged) : this.marks.unproven;
    const { unproven, forgotten } = destination.marks;
    this.marks = { unproven: later(unproven, moved), forgotten: later(forgotten, this.marks.forgotten) };
    const consumed = new Map([[ONLY, destination.acknowledged]]);
    let prepared: PreparedPosition = { source: new Map(), consumed, messages: 0, entries: 0 };
    for (let isFirst = true; (yield* evidence.gather()) || (isFirst && !this.isAhead); isFirst = false) {
      prepared = yield* this.pass(this.positionAfter(prepared));
      evidence.settle();
    }
    // A message that the destination has dropped can reach the source later, so one that stays open is checked too.
    const [first] = openRuns(source.acknowledged, source.ledgers);
    const key = first && `${first.ledgerId}:${first.first}`;
    this.firstOpen = { key, rounds: key === this.firstOpen.key ? this.firstOpen.rounds + 1 : 0 };
    if (isMovedByOthers || this.skips || this.firstOpen.rounds === 1)
      this.skips = yield* hasPassedOpen(source, destination);
    const areNew = MARKS.some((name) => isAfter(this.marks[name], destination.marks[name]));
    this.expected = prepared.consumed.get(ONLY) ?? [];
    const ranges = withoutRanges(this.unproven.ranges, this.expected);
    const open = entriesIn(destination, ranges);
    this.unproven = open === 0 ? { ranges: [], extra: 0, lacksPositions: false } : { ...this.unproven, ranges };
    const plan = new SegmentPlan(destination.ledgers, destination.acknowledged, this.expected);
    return {
      acknowledgements: () => plan.acknowledgements(),
      entries: prepared.entries,
      messages: prepared.messages,
      unproven: open + this.unproven.extra,
      ranges: plan.ranges,
      lacksPositions: this.unproven.lacksPositions,
      skips: this.skips,
      isBlocked: this.isHeldBack && hasReached(survey?.seen, this.survey?.seen),
      isChanged: isChanged || areNew,
      marks: areNew ? this.marks : undefined,
    };
  }

  private positionAfter(prepared: PreparedPosition): MovedPosition {
    const { evidence, destination, survey } = this;
    const changed = new Map(Array.from(evidence.fresh, ([cluster, ranges]) => [this.numberOf(cluster), ranges]));
    if (evidence.isOutdated)
      for (const [origin, [last]] of survey?.latest ?? []) changed.set(origin, [[undefined, last]]);
    const source = { acknowledged: changed, ...JUDGED_ALREADY };
    const cursors = { ledgers: destination.ledgers, acknowledged: new Map([['', destination.acknowledged]]) };
    return new MovedPosition('', source, new Map([[ONLY, cursors]]), undefined, { prepared, surveys: new Map() });
  }

  /** Judges the twins of the fresh evidence, and the new entries until all evidence is passed. */
  private *pass(position: MovedPosition): Reading<PreparedPosition> {
    const { destination, evidence } = this;
    const { ledgers, acknowledged } = destination;
    const [seen, known] = [this.survey?.seen, position.prepared.consumed.get(ONLY) ?? []];
    const unproven: Range[] = [];
    // Readers never get markers. Each would stay on the destination for ever, and keep its position from advancing.
    const passHidden = (after: SourcePosition | undefined, through: SourcePosition | undefined) => {
      const run = through && isAfter(through, after) ? runsIn([[after, through]], ledgers).at(-1) : undefined;
      if (run !== undefined) position.plan.of(ONLY).addEmpty([after, { ledgerId: run.ledgerId, entryId: run.last }]);
    };
    let openInARow = 0;
    const originalOf = (entry: Entry, at: SourcePosition) => {
      const identity = identityIn(entry, destination.cluster, at);
      const isNew = isAfter(at, seen);
      const state = rangeAt(known, at) ? 'consumed' : this.stateOf(entry, at, isNew);
      openInARow = isNew && state === 'open' ? openInARow + 1 : 0;
      // Later copies may be forgotten too, although new entries have got the positions of their originals.
      if (state === 'forgotten' && isAfter(at, this.marks.forgotten))
        this.marks = { ...this.marks, forgotten: ledgers.at(-1) };
      if (['unproven', 'unnamed', 'forgotten'].includes(state) && !rangeAt(this.unproven.ranges, at)) {
        appendRange(unproven, rangeOfEntry(at));
        this.unproven.extra += (entry.metadata.numMessagesInBatch ?? 1) - 1;
      }
      this.unproven.lacksPositions ||= state === 'unnamed';
      const isConsumed = state === 'consumed';
      return identity && { position: identity.position, partition: this.numberOf(identity.cluster), isConsumed };
    };
    const options = { partition: ONLY, ledgers, positions: [position], originalOf };
    const pass = new PartitionPass({ ...options, minSkipped: MIN_SKIPPED, stretchLimits: STRETCH_LIMITS }, this.survey);
    const hasPassedEvidence = () =>
      [...evidence.highest].every(([cluster, last]) =>
        hasReached(pass.survey.latest.get(this.numberOf(cluster))?.[0], last),
      );
    [this.isAhead, this.isHeldBack] = [false, false];
    for (let isAtEnd = false; !isAtEnd && !this.isAhead && !this.isHeldBack; ) {
      let after = pass.skip();
      // The first pass must not read all that the destination retains.
      if (hasReached(after, pass.survey.seen)) after = pass.leaveOut(acknowledgedAfter(destination, after));
      const through = ledgers.at(-1);
      isAtEnd = true;
      if (through === undefined || hasReached(after, through)) break;
      const visit = (entry: StoredEntry) => {
        passHidden(pass.survey.judged, positionBefore(entry.position));
        const done = isAfter(entry.position, seen) ? rangeAt(acknowledged, entry.position) : undefined;
        isAtEnd = pass.add(entry) && !(done && entriesIn(destination, [[entry.position, done[1]]]) >= MIN_SKIPPED);
        this.isAhead = openInARow >= SAMPLE_ENTRIES && hasPassedEvidence();
        return isAtEnd && !this.isAhead;
      };
      this.isHeldBack = yield { side: destination, after, through, visit };
    }
    if (!this.isAhead && !this.isHeldBack) {
      passHidden(pass.survey.judged, ledgers.at(-1));
      pass.end();
    }
    this.unproven.ranges = unionOf(this.unproven.ranges, unproven);
    const { prepared } = position;
    const consumed = prepared.consumed.get(ONLY) ?? [];
    const stretches = pass.survey.stretches.filter(
      ({ through }, index, all) =>
        entriesIn(destination, withoutRanges([[all[index - 1]?.through, through]], consumed)) > 0,
    );
    this.survey = { ...pass.survey, stretches };
    return { ...prepared, source: new Map() };
  }

  private stateOf(entry: Entry, at: SourcePosition, isNew: boolean): TwinState {
    const { source, destination } = this;
    const { replicatedFrom = destination.cluster, replicateTo } = entry.metadata;
    const isKeptAway =
      replicatedFrom !== source.cluster && replicateTo.length > 0 && !replicateTo.includes(source.cluster);
    const twin = identityIn(entry, destination.cluster, at);
    if (isKeptAway || twin === undefined) return isKeptAway ? 'passed' : 'unnamed';
    return this.evidence.stateOf(twin, { isNew, mayBeForgotten: hasReached(this.marks.forgotten, at) });
  }

  private numberOf(cluster: string): number {
    if (!this.origins.includes(cluster)) this.origins.push(cluster);
    return this.origins.indexOf(cluster);
  }
}

/** `originalOf` has judged each entry, and no entry counts as consumed without that. */
const JUDGED_ALREADY = {
  isConsumed: (original: object) => 'isConsumed' in original && original.isConsumed === true,
  covers: () => false,
  includes: () => true,
  keeps: () => true,
};

/** The last of the acknowledged entries that follow a position without a gap, or that position. */
function acknowledgedAfter({ ledgers, acknowledged }: TwinSide, position: SourcePosition | undefined) {
  const [open] = openRuns(unionOf(acknowledged, position ? [[undefined, position]] : []), ledgers);
  const start = open && { ledgerId: open.ledgerId, entryId: open.first };
  return later(position, acknowledged.findLast(([, through]) => !start || isAfter(start, through))?.[1]);
}
