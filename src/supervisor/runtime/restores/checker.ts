/** Decides when one source segment looks for a step back of its clusters, and ends its replication if there is one. */

import { earliest, isAfter } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import type { SourceSegment } from '../../../modules/fit-checks/index.js';
import { after, orAborted, orUndefined, timeOfDay } from '../../../platform/index.js';
import {
  type ContinuityFacts,
  firstCopies,
  hasCopy,
  type LastCopy,
  type Rewinds,
  recordOf,
} from '../../core/replication/index.js';
import type { CursorRecord } from '../../ports/index.js';
import { type CheckPorts, StepBackCheck } from './check.js';
import { SegmentEvidence } from './evidence.js';
import { firstNameCopies } from './producer-names.js';

export interface CheckerContext extends CheckPorts {
  /** Ends the replication of a segment at once, stores the records, and begins a new run of the replicator. */
  wentBack(segmentId: number, rewinds: Rewinds): void;
  failed(segmentId: number | undefined, error: unknown): void;
  /** A check that began at this time, in milliseconds since the epoch, has found all copies of these cursors. */
  checked(cursors: ReadonlyMap<number, CursorRecord>, beganAtMs: number): void;
}

/** The least time between two polls of the remote, in milliseconds. A question to a remote that is read back opens readers. */
export const POLL_MS = { window: 10_000, readBack: 60_000 };

const NOTE_MS = 2_000;
/** An idle source suspends the polls, and nothing would end the report of the last failure. */
const FAILURE_MS = 90_000;

export class StepBackChecker {
  readonly evidence: SegmentEvidence;
  private readonly check: StepBackCheck;
  private isPolling = false;
  private failed: { readonly reason: string; readonly atMs: number } | undefined;
  private remoteAskedAtMs = Number.NEGATIVE_INFINITY;
  private hasPassed = false;
  private readonly startedAtMs: number;

  constructor(
    private readonly context: CheckerContext,
    private readonly segment: SourceSegment,
    private readonly record: () => CursorRecord,
    private readonly ending: AbortSignal,
    onFound: (facts: ContinuityFacts, rewound: CursorRecord) => void,
    /** Asks for a write of the cursor. */
    store: () => void,
  ) {
    this.startedAtMs = context.clock.now();
    this.evidence = new SegmentEvidence(record(), context.remote, context.remoteLayout, store);
    this.check = new StepBackCheck(context, segment, this.evidence, record, ending, onFound);
  }

  /** Why the latest poll has failed, if that was recent. A segment that has ended needs no check, and no poll would end its failure. */
  get failure(): string | undefined {
    if (this.ending.aborted) return undefined;
    const { failed, context } = this;
    return failed !== undefined && context.clock.now() - failed.atMs < FAILURE_MS ? failed.reason : undefined;
  }

  /** True if a check has found all copies on the remote, and no later check is about to find a restore. */
  get hasFoundCopies(): boolean {
    return this.hasPassed && !this.check.isSearching && !this.evidence.hasUndoneCopy;
  }

  /** Rejects if the source has gone back in time, or does not answer. */
  async checkSource(): Promise<void> {
    this.act(await this.check.run(false, true));
  }

  /** Rejects if a cluster has gone back in time, or does not answer. */
  async checkBoth(asksSource = true, isSent = false): Promise<void> {
    const askedAtMs = this.context.clock.now();
    const hasLayout = this.context.remoteLayout() !== undefined;
    if (!hasLayout && this.evidence.lastCopies.length > 0) throw new Error("the remote's layout is not known yet");
    const { source, clock } = this.context;
    const beganAtMs = timeOfDay(clock);
    const isNeeded = source.needsLateAcknowledgements || (source.checked !== undefined && this.isWorthStoring);
    const covered = isNeeded ? this.coveredCursors() : undefined;
    this.act(await this.check.run(hasLayout, asksSource, isSent));
    if (!hasLayout) return;
    this.remoteAskedAtMs = askedAtMs;
    this.hasPassed = true;
    if (covered === undefined) return;
    if (source.needsLateAcknowledgements) this.context.checked(covered, beganAtMs);
    else void this.tellSource(covered, askedAtMs);
  }

  /** Most sealed segments drain at once, and the checks of their descendants then cover them all in one write. */
  private get isWorthStoring(): boolean {
    const { clock } = this.context;
    const isSealed = this.context.sourceLayout()?.segments.get(this.segment.segmentId)?.state === 'sealed';
    return !isSealed || clock.now() - this.startedAtMs >= POLL_MS.window;
  }

  /** The stored cursors whose copies a check vouches for: that of the segment, and those of its drained ancestors. */
  private coveredCursors(): ReadonlyMap<number, CursorRecord> {
    const segments = this.context.sourceLayout()?.segments;
    const covered = new Map([[this.segment.segmentId, this.record()]]);
    // The loop also visits the ancestors that it adds.
    for (const segmentId of covered.keys()) {
      for (const parent of segments?.get(segmentId)?.parentIds.flatMap((id) => segments.get(id) ?? []) ?? []) {
        const record = recordOf(parent, this.context.records);
        if (record?.drained) covered.set(parent.segmentId, record);
      }
    }
    return covered;
  }

  /** After a failure, the source keeps its entries until it gets the result of the next check. */
  private async tellSource(covered: ReadonlyMap<number, CursorRecord>, askedAtMs: number): Promise<void> {
    const { source, clock } = this.context;
    try {
      await source.checked?.(covered, clock.now() - askedAtMs);
    } catch (error) {
      if (!this.ending.aborted) this.context.failed(this.segment.segmentId, error);
    }
  }

  /** No later check covers a drained segment. If it never had an entry, only its children need the copies of its parents. */
  checkDrained({ settled, stepBack }: CursorRecord): Promise<void> {
    if (stepBack !== undefined || this.context.remote.supports.dedup === 'window') return this.checkBoth();
    const wasEmpty = settled === undefined && this.evidence.lastCopies.length === 0;
    return wasEmpty ? this.checkSource() : this.checkBoth(true, settled !== undefined);
  }

  /** The cursor of a drained segment outlasts the segment, and its descendants then check its copies. */
  withRange(record: CursorRecord): CursorRecord {
    const isNeeded = record.drained && !this.context.areCursorsOnRemote && !this.segment.legacy;
    return isNeeded ? { ...record, range: this.segment.range } : record;
  }

  /** Call this before a failed cursor write is repeated, because the remote may have lost the copies that it would confirm. */
  async checkUnstored(): Promise<void> {
    const isUnstored = (copy: LastCopy) => !hasCopy(this.record(), copy);
    const { remote, areCursorsOnRemote } = this.context;
    const isNeeded = remote.stateOf !== undefined || (areCursorsOnRemote && remote.supports.dedup === 'readBack');
    const unstored = this.evidence.lastCopies.filter(isUnstored);
    if (!isNeeded || unstored.length === 0) return;
    await this.checkBoth(false);
    const pruned = unstored.filter(({ segmentId }) => this.context.remoteLayout()?.segments.has(segmentId) === false);
    if (pruned.length > 0 && remote.pin !== undefined) await this.checkPruned(pruned);
  }

  /** The pin keeps a segment that has a copy after its stored checkpoint. If it is pruned, it had lost that copy. */
  private async checkPruned(copies: readonly LastCopy[]): Promise<void> {
    const { segmentId } = this.segment;
    // The failed write may have been stored, and have let the pin move.
    const stored = (await this.context.cursors.load()).get(segmentId);
    if (stored?.session !== this.record().session || stored.readBack === 'nothing') return;
    const isPinned = (copy: LastCopy) => {
      const checkpoint = stored.checkpoints.get(copy.segmentId);
      return checkpoint !== undefined && isAfter(copy.position, checkpoint) && !hasCopy(stored, copy);
    };
    if (copies.some(isPinned)) this.act(new Map([[segmentId, stored]]));
  }

  /** True if a cursor replaces a copy under the first producer name. No check after its write looks for that copy. */
  dropsFirstName({ lastCopies = [], renamed }: CursorRecord): boolean {
    return firstNameCopies(this.record()).some(({ segmentId }) =>
      lastCopies.some((copy) => copy.segmentId === segmentId && isAfter(copy.position, renamed?.after)),
    );
  }

  /**
   * True if a cursor has the first copy of some keys of a segment with parents. Once it is stored, that copy vouches for the parents.
   * But the remote may have been restored between the check of the lane and that send.
   */
  addsFirstCopy({ lastCopies = [] }: CursorRecord): boolean {
    const { remote, sourceLayout } = this.context;
    const hasParents = (sourceLayout()?.segments.get(this.segment.segmentId)?.createdAtEpoch ?? 0) > 0;
    return hasParents && remote.supports.dedup === 'window' && firstCopies(lastCopies, this.record()).length > 0;
  }

  /** Checks in the background. Only this finds a step back while nothing is read or sent. */
  poll(asksSource = true): void {
    if (this.isPolling || this.ending.aborted) return;
    const { clock, remote } = this.context;
    const isDue = clock.now() - this.remoteAskedAtMs >= POLL_MS[remote.supports.dedup];
    if (!isDue && !asksSource) return;
    this.isPolling = true;
    void (isDue ? this.checkBoth(asksSource) : this.checkSource())
      .then(() => undefined, messageOf)
      .then((reason) => {
        this.failed = reason === undefined || this.awaitsParent ? undefined : { reason, atMs: clock.now() };
        this.isPolling = false;
      });
  }

  /** Notes a cursor on the source before it is stored. If the source does not answer in time, the last note has to do. */
  async noted(record: CursorRecord, isShared: boolean): Promise<CursorRecord> {
    const { source, clock } = this.context;
    if (source.notes === undefined) return record;
    const write = async () => source.notes?.write(this.segment.segmentId, record, this.record(), isShared);
    // `within` would create an abort signal, which costs more than a shared note.
    const late = Promise.withResolvers<'late'>();
    const cancel = after(clock, NOTE_MS, () => late.resolve('late'));
    const result = await orAborted(Promise.race([write(), late.promise]), this.ending).catch(() => 'late');
    cancel();
    const noted = result === 'late' ? earliest(this.record().noted, record.settled) : record.settled;
    return noted === undefined ? record : { ...record, noted };
  }

  /** A restore of the source can take only the cursor and the subscription back. A load notices that, and begins a new run. */
  checkCursors(): void {
    const { areCursorsOnRemote, cursors } = this.context;
    if (!areCursorsOnRemote && !this.ending.aborted) void orUndefined(() => cursors.load());
  }

  /** Lets the next poll ask the remote. */
  doubt(): void {
    this.remoteAskedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** The pin lets the remote prune a sealed segment long before the next poll. */
  layoutChanged(): void {
    if (this.context.areCursorsOnRemote || this.context.remote.supports.dedup === 'window') return;
    this.doubt();
    this.poll(false);
  }

  /** True until the parents are drained for the first check. It cannot pass before that, and the parents have their own checks. */
  private get awaitsParent(): boolean {
    if (this.hasPassed) return false;
    const segments = this.context.sourceLayout()?.segments;
    const parents = segments?.get(this.segment.segmentId)?.parentIds.flatMap((id) => segments.get(id) ?? []) ?? [];
    return parents.some((parent) => recordOf(parent, this.context.records)?.drained !== true);
  }

  private act(rewinds: Rewinds): void {
    if (rewinds.size === 0) return;
    if (!this.ending.aborted) this.context.wentBack(this.segment.segmentId, rewinds);
    throw new Error('a cluster was restored');
  }
}
