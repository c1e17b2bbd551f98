/**
 * Replicates one source segment. The state machine `SegmentReplicator` decides what is read, sent and stored. This code makes the
 * calls to the clusters and to the cursor store, and gives their results back as events.
 */

import { type SegmentIdentity, segmentIdentity } from '../../../modules/dedup-keys/internal.js';
import { hasReached, later, type SourcePosition } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import type { SourceSegment } from '../../../modules/fit-checks/index.js';
import {
  ABORTED,
  after,
  callHost,
  orUndefined,
  sharedAbortController,
  Timer,
  timeOfDay,
  withChecksum,
} from '../../../platform/index.js';
import { BEHIND_MS } from '../../core/health/index.js';
import {
  isOnlyProgress,
  KeptEntries,
  type MemoryBudget,
  type ReplicatorCounters,
  readFromOf,
  type SegmentEffect,
  type SegmentEvent,
  type SegmentNotice,
  SegmentReplicator,
  type SegmentReplicatorStart,
  type SegmentReport,
  SegmentTrace,
  type StepBack,
  stepBack,
  withOpenClearing,
} from '../../core/replication/index.js';
import type { CursorRecord, Random, RemoteTopic, SchemaTranslator } from '../../ports/index.js';
import { FirstSearch, type FirstSearchContext } from '../recovery/first-search.js';
import { PossibleRepeats } from '../recovery/possible-repeats.js';
import { type SearchContext, SegmentSearches } from '../recovery/segment-searches.js';
import { ConfirmedCursors } from '../recovery/sessions.js';
import { type CheckerContext, StepBackChecker } from '../restores/checker.js';
import { leaveEntry, subscriptionAtStart } from '../restores/left-entry.js';
import { sharedPosition } from '../restores/shared-notes.js';
import { witnessedOpen } from '../restores/witnessed-producers.js';
import type { SharedLimit } from '../shared-limit.js';
import { type BacklogStatus, BacklogWatch, publishedAtMs } from './backlog.js';
import type { ChunkTurns } from './chunk-turns.js';
import { lastLostIn, wasCopied } from './copied-before-crash.js';
import { type PermitContext, Permits } from './permits.js';
import { SegmentProducers } from './producers.js';
import { SegmentReads } from './reads.js';
import type { SharedLink } from './shared-link.js';
import { segmentStart } from './start.js';
import { watchingSeals } from './undone-seals.js';

export interface SegmentContext
  extends SearchContext,
    FirstSearchContext,
    PermitContext,
    Omit<CheckerContext, 'options'> {
  readonly schemas: SchemaTranslator | undefined;
  readonly rate: SharedLimit | undefined;
  readonly memory: MemoryBudget | undefined;
  readonly link: SharedLink | undefined;
  readonly counters: ReplicatorCounters;
  readonly chunkTurns: ChunkTurns;
  readonly random: Random;
  readonly maxReplicaLagMs: number;
  /** Receives a text trace of each segment's state machine, line by line. Tests can replay the trace. */
  readonly trace: ((segmentId: number, line: string) => void) | undefined;
  /** The sessions with which this run fences its own segments after a restore. A new run follows them. */
  readonly ownFences: ReadonlySet<number>;
  happened(): void;
  /** Ends all segments at once, and begins a new run of the replicator. */
  restart(): void;
  notice(
    segmentId: number,
    notice:
      | SegmentNotice
      | ({ readonly type: 'wentBack' } & StepBack)
      | { readonly type: 'gapPassed' }
      | { readonly type: 'possiblyRepeated'; readonly cause: string },
  ): void;
  /** Is called when a call to an adapter has failed and will be repeated. */
  failed(segmentId: number | undefined, error: unknown): void;
  /** Is called after a cursor was stored. */
  written(segmentId: number, record: CursorRecord): void;
}

/** How far one source segment is replicated, and what it waits for. */
export interface SegmentStatus extends Omit<SegmentReport, 'unsettledSinceMs'>, BacklogStatus {
  /** Read-back progress: the remote segment being scanned for existing copies, and the number of entries scanned so far. */
  readonly readingBack?: { readonly segmentId: number; readonly entries: number };
  /** Why the cursor cannot be written, or the source not be acknowledged. The call is being repeated. */
  readonly failure?: string;
  /** The error that has ended replication of the segment. It is a defect of an adapter or of isthmus. */
  readonly error?: unknown;
  /** True if a layout change has just created the segment, and its lag is not measured yet. @internal */
  readonly isNew?: boolean;
  /** Its sends wait for their turn on a link that answers, or its next read waits for the memory budget. @internal */
  readonly limitedBy?: 'link' | 'memory';
  /** The last time at which a limit of the remote may have deleted copies that had to be read back. @internal */
  readonly possiblyRepeated?: { readonly atMs: number; readonly cause: string };
}

/**
 * The defaults of the option `permitBytes`. The parts of one permit are sent together, which saves work here and on the remote. That
 * matters for a move, which may divide all its batches.
 */
const PERMIT_BYTES = { replication: 64 * 1024, move: 2 * 1024 * 1024 };
/** The default of the option `restMs`. Opening again costs a barrier and a cursor write, so short pauses must not close a lane. */
const REST_MS = 5 * 60_000;
/**
 * Maximum timer delay of a segment's state machine, in milliseconds. If the system clock jumps forward, entries can exceed their
 * TTL before the timer fires. This cap limits how late such entries are noticed.
 */
const MAX_WAIT_MS = 10_000;
/** A segment handles events for at most this time, in milliseconds, before it lets other tasks of the process run. */
const TURN_MS = 5;

export type SegmentEnd = 'drained' | 'stopped' | 'failed';

export class SegmentDriver {
  private readonly machine: SegmentReplicator;
  private readonly trace: SegmentTrace | undefined;
  private readonly events: SegmentEvent[] = [];
  private isStepping = false;
  private readonly timer: Timer;
  private readonly producers: SegmentProducers;
  readonly backlog: BacklogWatch;
  private readonly kept: KeptEntries | undefined;
  /** True once the cursor was compared with the subscription, which shows the entries that must be sent again. */
  knowsStart = false;
  readonly searches: SegmentSearches;
  readonly checker: StepBackChecker;
  private readonly first: FirstSearch;
  private readonly possibleRepeats: PossibleRepeats;
  /** True until `start` has found that the source has not gone back in time. Even a drained segment may have new entries then. */
  isUnchecked = true;
  private readonly ending = sharedAbortController();
  private readonly permits: Permits;
  private readonly cursors: ConfirmedCursors;
  private readonly reads: SegmentReads;
  private limit: Extract<SegmentEvent, { type: 'limit' }>;
  private error: unknown;
  /** The errors of the calls to the source, the remote or the cursor store that are being retried, by the name of the call. */
  private readonly failing = new Map<string, string>();
  private readonly end = Promise.withResolvers<SegmentEnd>();
  /** Resolves when replication of the segment has ended and all its producers are closed. */
  readonly ended = this.end.promise;
  /** Always the same object, because a host may use it as the key of a map. */
  readonly identity: SegmentIdentity;
  /** The cursor record that was stored last, or the one with which this driver began. */
  latestRecord: CursorRecord;
  /** See `withOpenClearing`. */
  private clearedUpTo: SourcePosition | undefined;
  private leavesEntry = false;
  private leaving: Promise<void> | undefined;

  constructor(
    private readonly segment: SourceSegment,
    private readonly record: CursorRecord,
    private readonly context: SegmentContext,
  ) {
    const { source, remote, options, counters, clock, random, schemas, slowPath } = context;
    this.permits = new Permits(context, () => this.dispatch({ type: 'granted' }));
    this.latestRecord = record;
    this.identity = segmentIdentity(segment.segmentId, record.renamed?.atMs ?? record.createdAtMs ?? 0);
    this.first = new FirstSearch(context, segment.segmentId, record);
    this.possibleRepeats = new PossibleRepeats(clock, (cause) =>
      context.notice(segment.segmentId, { type: 'possiblyRepeated', cause }),
    );
    this.checker = new StepBackChecker(
      context,
      segment,
      () => this.latestRecord,
      this.ending.signal,
      (facts, rewound) => this.trace?.wentBack(facts, rewound),
      () => this.dispatch({ type: 'store' }),
    );
    const open = watchingSeals(witnessedOpen(remote, this.checker.evidence), {
      clock,
      ending: this.ending.signal,
      isActive: (id) => context.remoteLayout()?.segments.get(id)?.state === 'active',
      onUndone: () => context.restart(),
    });
    this.producers = new SegmentProducers(
      { pin: remote.pin, open } as RemoteTopic,
      this.identity,
      { clock, random },
      context.chunkTurns,
      (laneId, result) => {
        if (result.type === 'stored') this.first.stored();
        this.dispatch({ type: 'result', laneId, result });
      },
      context.link && { link: context.link, isUpToDate: () => (this.status().lagMs ?? 0) <= BEHIND_MS },
    );
    const lagMs = source.needsLateAcknowledgements ? context.maxReplicaLagMs : 0;
    this.kept = lagMs === 0 ? undefined : new KeptEntries(record, lagMs);
    this.backlog = new BacklogWatch(source, clock, {
      segmentId: segment.segmentId,
      ending: this.ending.signal,
      skipsMarkers: segment.legacy && source.markers.watchMarkers !== undefined,
      kept: this.kept && { entries: this.kept, storedRecord: () => this.latestRecord },
      report: () => this.machine.report(),
      passedEntries: () => this.machine.passedEntries,
      sharedEntries: () => this.machine.sharing.entries,
      leftEntries: () => (this.knowsStart && this.latestRecord.leftEntry && this.clearedUpTo === undefined ? 1 : 0),
      publishedUpToMs: () => this.checker.evidence.lastRead?.publishedUpToMs,
      emptyUpTo: () => this.latestRecord.emptyUpTo,
      isIdle: () => this.isIdle,
      checkSource: () => this.checker.checkSource().then(() => this.checker.evidence.lastRead),
      onAcknowledged: (failure) => this.noteOutcome('acknowledge', failure),
      onMoved: (position) => this.dispatch({ type: 'acknowledged', position }),
      onWrongBacklog: () => this.checker.checkCursors(),
    });
    const usualBytes = PERMIT_BYTES[options.move === undefined ? 'replication' : 'move'];
    const permitBytes = options.permitBytes ?? (slowPath && Math.min(usualBytes, slowPath.share.bytes));
    const restMs = remote.pin?.release && (options.restMs ?? REST_MS);
    const laterSession = (session: number) => context.laterSession(segment.segmentId, session, true);
    this.cursors = new ConfirmedCursors(context.cursors, segment.segmentId, laterSession, restMs !== undefined);
    this.reads = new SegmentReads(context, segment.segmentId, {
      checker: this.checker,
      backlog: this.backlog,
      latestRecord: () => withOpenClearing(this.latestRecord, this.clearedUpTo),
      isForNew: (readId) => this.machine.reads.isForNew(readId),
      settled: () => this.machine.report().settled,
      onOutcome: (failure) => this.noteOutcome('read', failure),
      onPassed: () => context.notice(segment.segmentId, { type: 'gapPassed' }),
      dispatch: (event) => {
        const first = this.possibleRepeats.needsPublishTime && event.type === 'read' ? event.entries[0] : undefined;
        if (first !== undefined) this.possibleRepeats.judge(publishedAtMs(first) ?? 0);
        this.dispatch(event);
      },
    });
    const { maxEntryBytes, entryLimitName } = remote;
    this.limit = { type: 'limit', maxEntryBytes, entryLimitName };
    this.timer = new Timer(clock, () => this.dispatch({ type: 'wake' }));
    const start: SegmentReplicatorStart = {
      source: source.segmentHash === undefined ? segment : { ...segment, segmentHash: source.segmentHash },
      sourceCluster: source.cluster,
      remoteCluster: remote.cluster,
      maxEntryBytes,
      entryLimitName,
      supports: remote.supports,
      options: {
        ...options,
        codecs: withChecksum(options.codecs),
        permitBytes,
        restMs,
        translateSchemas: schemas !== undefined && options.translateSchemas !== false,
      },
      record,
      notesCatchUp: source.limits !== undefined,
      counters,
    };
    this.machine = new SegmentReplicator(start);
    this.searches = new SegmentSearches(context, {
      identity: this.identity,
      record,
      machine: this.machine,
      mayRest: restMs !== undefined,
      ending: this.ending.signal,
      checker: this.checker,
      first: this.first,
      possibleRepeats: this.possibleRepeats,
      dispatch: (event) => this.dispatch(event),
      onFenced: (session) => this.endAtOwnFence(session),
    });
    const { trace } = context;
    if (trace !== undefined) {
      this.trace = new SegmentTrace(start, (line) => callHost('trace', () => trace(segment.segmentId, line)));
    }
    // The cursor of a legacy segment never moves onto a marker, so the source has to acknowledge these itself.
    if (!segment.legacy)
      source.markers.watchMarkers?.(segment.segmentId, (at) => this.passMarkers(at), this.ending.signal);
  }

  /** Resends the drained segment's final acknowledgement, in case the source never received it. */
  private finishDrained(): void {
    if (this.record.settled !== undefined) void this.backlog.acknowledge(this.record.settled);
    this.finish('drained');
  }

  get isDrained(): boolean {
    return this.machine.isDrained;
  }

  /** The position of the last entry that was read, unless all such entries are settled. */
  get lastUnsettled(): SourcePosition | undefined {
    return this.machine.lastUnsettled;
  }

  private passMarkers(position: SourcePosition): void {
    const hasEntries = this.machine.report().unsettledEntries > 0 || this.reads.rateLimited !== undefined;
    if (!hasEntries) this.dispatch({ type: 'acknowledged', position });
  }

  /** True if all entries that were read are settled, and new ones were asked for. The read may still open, or find a gap. */
  get isIdle(): boolean {
    const { waitingFor, unsettledEntries } = this.machine.report();
    return waitingFor.for === 'entries' && unsettledEntries === 0 && this.reads.rateLimited === undefined;
  }

  /**
   * Asks both clusters. True if the segment has no backlog, and one read waits after the stored cursor during all these requests. So
   * each gap is judged, and a successor finds none. Rejects if a cluster has gone back in time, or does not answer.
   */
  async proveRest(): Promise<boolean> {
    if (this.isUnchecked) return false;
    if (this.isDrained) return this.backlog.isEmptyNow();
    // After a crash, the pin is needed until the lanes have searched for copies.
    if (this.machine.report().lanes.some(({ state }) => state !== 'open')) return false;
    const read = this.reads.pending;
    const stored = readFromOf(this.latestRecord);
    if (read === undefined || !hasReached(stored, read.after)) return false;
    const [isEmpty] = await Promise.all([this.backlog.isEmptyNow(), this.checker.checkBoth()]);
    const waits = isEmpty && (await this.context.source.idleness.waitsAfter(this.segment.segmentId, stored));
    return waits && this.reads.pending === read && !this.ending.signal.aborted;
  }

  /** Asks both clusters. True if the remote has the copies of all settled or acknowledged entries. False if one does not answer. */
  async proveCopies(): Promise<boolean> {
    if (!this.knowsStart || this.backlog.isResending) return false;
    const hasPassed = await orUndefined(() => this.checker.checkBoth().then(() => true));
    return hasPassed === true && this.isBacklogProven;
  }

  /**
   * True if the entries that the subscription has passed are known to be on the remote, or count as backlog again. A restore leaves
   * the subscription where it was. Only the start shows that the cursor has gone back, and only a check that copies are lost.
   */
  get isBacklogProven(): boolean {
    return this.knowsStart && this.checker.hasFoundCopies;
  }

  private get isRestoreSuspected(): boolean {
    return !this.isDrained && this.checker.evidence.hasUndoneCopy;
  }

  status(): SegmentStatus {
    const { segmentId, unsettledSinceMs, ...report } = this.machine.report();
    const limited = report.waitingFor.for === 'entries' ? this.reads.rateLimited : undefined;
    const failure = this.failing.get('write') ?? this.failing.get('acknowledge');
    const possiblyRepeated = this.possibleRepeats.suspicion;
    const limitedBy = this.limitedBy(report.waitingFor);
    const losses = this.checker.evidence.seals.addToLosses(report.losses);
    const measured = this.backlog.status(unsettledSinceMs ?? (limited && publishedAtMs(limited)));
    return {
      // A field comes first, because V8 can create a hidden class for each object that adds fields after a leading spread.
      segmentId,
      ...report,
      ...(losses === undefined ? {} : { losses }),
      ...(limited === undefined ? {} : { waitingFor: { for: 'rateLimit' } }),
      ...(measured.backlog === 0 && this.isRestoreSuspected ? {} : measured),
      ...(failure === undefined ? {} : { failure }),
      ...(limitedBy === undefined ? {} : { limitedBy }),
      ...(possiblyRepeated === undefined ? {} : { possiblyRepeated }),
      ...(this.searches.progress === undefined ? {} : { readingBack: this.searches.progress }),
      ...(this.error === undefined ? {} : { state: 'stopped', error: this.error }),
    };
  }

  private limitedBy(wait: SegmentReport['waitingFor']): SegmentStatus['limitedBy'] {
    if (wait.for !== 'results') return undefined;
    if (this.producers.isLimitedByLink) return 'link';
    return this.machine.reads.isDeferred && this.reads.isMoving && !this.context.link?.isFull ? 'memory' : undefined;
  }

  /**
   * Stops replicating the segment if a process with a higher session number has claimed it. This applies even if that process has
   * since lost its claim, because it can still write the cursor.
   */
  claimedBy(session: number): void {
    if (session > this.record.session) this.fencedBy(session);
  }

  private fencedBy(session: number): void {
    this.endAtOwnFence(session);
    this.dispatch({ type: 'writeFenced', session });
  }

  /** No other process is involved in a fence of this run, so the segment ends before its state machine can report one. */
  private endAtOwnFence(session: number): void {
    if (this.context.ownFences.has(session)) this.abandon();
  }

  /** Ends immediately, and lets the status show that another process has the segment. This also works after `abandon`. */
  leaveTo(session: number): void {
    if (this.machine.isAtRest) return;
    this.abandon();
    this.machine.tell({ type: 'writeFenced', session }, this.context.clock.now());
  }

  /** Waits for the sends in flight, and stores the cursor. With `leavesEntry`, the last settled entry then stays unacknowledged. */
  stop(leavesEntry: boolean): void {
    this.leavesEntry = leavesEntry;
    this.dispatch({ type: 'stop' });
  }

  private get mayLeaveEntry(): boolean {
    const { source, sourceLayout } = this.context;
    const isActive = sourceLayout()?.segments.get(this.segment.segmentId)?.state === 'active';
    const isStored = this.latestRecord !== this.record && !this.failing.has('write');
    return source.leftEntries !== undefined && isActive && isStored && !this.backlog.isResending;
  }

  /** Ends immediately, without waiting for the results of sends and without storing the cursor. */
  abandon(): void {
    this.backlog.abandon();
    this.finish('stopped');
  }

  /** Starts reading. Call this once all parent segments are drained. Rejects if the source is unreadable, and may be retried. */
  async start(): Promise<void> {
    const { context, segment, record } = this;
    const { signal } = this.ending;
    if (signal.aborted) return;
    try {
      const [found] = await Promise.all([
        this.machine.isDrained ? undefined : subscriptionAtStart(context.source, segment.segmentId, record),
        this.isUnchecked && this.checker.checkSource(),
      ]);
      const { acknowledged, clearedUpTo } = found ?? {};
      this.clearedUpTo = clearedUpTo;
      this.isUnchecked = false;
      if (this.machine.isDrained) return this.finishDrained();
      const known = later(acknowledged, readFromOf(record));
      const shared = record.noted && (await sharedPosition(context.source, segment.segmentId, record, known));
      const { event, resendsUpTo, skipsTo, wentBack } = await segmentStart(
        context,
        segment,
        record,
        shared ?? acknowledged,
        signal,
      );
      const lost = lastLostIn(event, record);
      const isLastCopied = lost !== undefined && (await wasCopied(context, segment, record, lost, signal));
      if (this.first.isFirst) await this.first.begin(resendsUpTo !== undefined);
      if (event.isRebuilt) this.kept?.restart();
      if (skipsTo !== undefined) this.checker.evidence.skipped(skipsTo);
      if (resendsUpTo !== undefined) this.backlog.resend(resendsUpTo);
      this.knowsStart = true;
      if (wentBack && !signal.aborted) {
        const step = stepBack('cursors', Math.floor(timeOfDay(context.clock)), record.settled, resendsUpTo);
        this.checker.evidence.stepBack = step;
        context.notice(segment.segmentId, { type: 'wentBack', ...step });
      }
      this.dispatch(isLastCopied ? { ...event, isLastCopied } : event);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Reports the first failure of an adapter call. Failed retries are not reported. */
  private failed(call: string, error: unknown): void {
    if (!this.failing.has(call)) this.context.failed(this.segment.segmentId, error);
    this.failing.set(call, `${call} has failed: ${messageOf(error)}`);
  }

  private noteOutcome(call: string, failure: { readonly error: unknown } | undefined): void {
    if (failure === undefined) this.failing.delete(call);
    else this.failed(call, failure.error);
  }

  dispatch(event: SegmentEvent): void {
    if (this.ending.signal.aborted) return;
    if (this.isUnchecked && this.machine.isDrained) return event.type === 'stop' ? this.abandon() : undefined;
    this.events.push(event);
    if (event.type !== 'wake') this.context.happened();
    if (!this.isStepping) this.step();
    if (event.type === 'stop' || event.type === 'pause') this.producers.giveBack();
  }

  /** Handles all waiting events. Lets other tasks of the process run in between, because some events take long. */
  private step(): void {
    this.isStepping = true;
    const { trace } = this;
    const { clock } = this.context;
    const untilMs = clock.now() + TURN_MS;
    try {
      const { maxEntryBytes, entryLimitName } = this.context.remote;
      if (maxEntryBytes !== this.limit.maxEntryBytes || entryLimitName !== this.limit.entryLimitName) {
        this.limit = { type: 'limit', maxEntryBytes, entryLimitName };
        this.events.unshift(this.limit);
      }
      // It is faster to handle all waiting events together. There can be hundreds, for example the results of hundreds of sends.
      while (this.events.length > 0) {
        const nowMs = clock.now();
        const events = this.events.splice(0, trace === undefined ? this.events.length : 1);
        const timeOfDayMs = clock.timeOfDay?.();
        for (const told of events) {
          trace?.event(told, nowMs);
          this.machine.tell(told, nowMs, timeOfDayMs);
        }
        const effects = this.machine.flush();
        this.reads.holds(this.machine.reads.usedBytes, nowMs);
        if (trace !== undefined) for (const effect of effects) trace.effect(effect);
        for (const effect of effects) this.perform(effect);
        if (this.events.length > 0 && clock.now() > untilMs) {
          after(clock, 0, () => {
            if (!this.ending.signal.aborted) this.step();
          });
          return;
        }
      }
      if (this.machine.isAtRest) this.finish(this.machine.isDrained ? 'drained' : 'stopped');
    } catch (error) {
      this.error = error;
      this.finish('failed');
    }
    this.events.length = 0;
    this.isStepping = false;
  }

  private perform(effect: SegmentEffect): void {
    const { context, segment } = this;
    switch (effect.type) {
      case 'send':
        return this.producers.send(effect.laneId, effect.send);
      case 'read':
        void this.reads.read(effect);
        return;
      case 'open':
        void this.open(effect);
        return;
      case 'close':
        return this.producers.close(effect.laneId);
      case 'recover':
        void this.searches
          .recover(effect)
          .then((recovery) => this.dispatch({ type: 'recovered', segmentId: effect.segmentId, recovery }));
        return;
      case 'acquire':
        return this.permits.acquire(effect.bytes, this.machine.prepared);
      case 'release':
        return this.permits.release();
      case 'write':
        void this.write(this.completed(effect.record));
        return;
      case 'acknowledge':
        // A successor would take the deletion of the left entry for a cleared backlog. The next write acknowledges again.
        if (this.latestRecord.leftEntry === undefined) void this.backlog.acknowledge(effect.position);
        return;
      case 'translate':
        void this.translate(effect.version, effect.bytes);
        return;
      case 'wake':
        return this.timer.set(Math.min(effect.atMs, this.context.clock.now() + MAX_WAIT_MS));
      case 'notice':
        return context.notice(segment.segmentId, effect.notice);
      case 'stopped':
        if (this.leavesEntry && this.mayLeaveEntry)
          this.leaving = leaveEntry(context, segment.segmentId, this.latestRecord);
        return;
      case 'drained':
        return;
    }
  }

  private finish(end: SegmentEnd): void {
    if (this.ending.signal.aborted) return;
    this.ending.abort(ABORTED);
    this.backlog.forget();
    this.timer.clear();
    this.reads.close();
    this.permits.release();
    void Promise.all([this.producers.closeAll(), this.leaving]).then(() => this.end.resolve(end));
  }

  private async open(effect: Extract<SegmentEffect, { type: 'open' }>): Promise<void> {
    const { laneId, segmentId } = effect;
    try {
      const result = await this.producers.open(laneId, segmentId, effect.unlessEmpty, this.searches.survey());
      if (result === 'empty') {
        this.failing.delete('open');
        return this.dispatch({ type: 'empty', laneId });
      }
      if (result === undefined) return;
      if (result.type !== 'opened') return this.dispatch({ type: 'openFailed', laneId, failure: result });
      const answer = await this.searches.opened(effect, result);
      if (answer.type === 'openFailed') this.producers.close(laneId);
      else this.failing.delete('open');
      this.dispatch(answer);
    } catch (error) {
      this.producers.close(laneId);
      if (this.ending.signal.aborted) return;
      this.failed('open', error);
      this.dispatch({ type: 'openFailed', laneId, failure: { type: 'unavailable', reason: messageOf(error) } });
    }
  }

  private completed(record: CursorRecord): CursorRecord {
    const withEvidence = this.checker.evidence.addTo(this.first.addTo(record));
    return this.withKept(this.withCatchUp(withOpenClearing(withEvidence, this.clearedUpTo)));
  }

  private withKept(record: CursorRecord): CursorRecord {
    const { source, clock } = this.context;
    if (!source.needsLateAcknowledgements) return record;
    const nowMs = Math.ceil(timeOfDay(clock));
    return this.kept?.addTo(record, this.machine.passedEntries, nowMs) ?? { ...record, kept: [] };
  }

  /** With notes, this time decides whether a gap is reported. An empty window does not prove that no backlog waits. */
  private withCatchUp(record: CursorRecord): CursorRecord {
    const { source, clock } = this.context;
    if (source.notes === undefined) return record;
    const { rateLimited } = this.reads;
    const publishedMs =
      this.machine.report().unsettledSinceMs ?? (rateLimited ? 0 : (record.lastRead?.publishedUpToMs ?? 0));
    const emptyAtMs = source.idleness.emptyAtMs(this.segment.segmentId, readFromOf(record)) ?? 0;
    const atMs = Math.min(timeOfDay(clock), Math.max(publishedMs, emptyAtMs, this.latestRecord.caughtUpAtMs ?? 0));
    return { ...record, caughtUpAtMs: Math.floor(atMs) };
  }

  private mayShare(record: CursorRecord): boolean {
    const { cursors, source } = this.context;
    const { segmentId } = this.segment;
    if (cursors.shared === undefined || !this.machine.sharing.isAllowed || this.backlog.isResending) return false;
    cursors.shared.offer(segmentId);
    if (!cursors.shared.isActive() || !source.idleness.hasBacklogRoom(segmentId)) return false;
    return isOnlyProgress(this.latestRecord, record);
  }

  private async write(due: CursorRecord): Promise<void> {
    const { segmentId } = this.segment;
    try {
      if (due.drained) await this.checker.checkDrained(due);
      else if (this.checker.dropsFirstName(due) || this.checker.addsFirstCopy(due)) await this.checker.checkBoth(false);
      else if (this.failing.has('write')) await this.checker.checkUnstored();
      // No write follows that of a drained segment, so it must have the result of its check.
      const { evidence } = this.checker;
      const hasReadWatermarks = due.drained && this.context.remote.supports.dedup === 'window';
      const given = this.checker.withRange(hasReadWatermarks ? evidence.addTo(due) : evidence.seals.addTo(due));
      const isShared = this.mayShare(given);
      const record = this.context.source.notes === undefined ? given : await this.checker.noted(given, isShared);
      if (this.ending.signal.aborted) return;
      const session = await this.cursors.write(record, isShared);
      if (session !== undefined) return this.fencedBy(session);
      this.failing.delete('write');
      this.latestRecord = isShared ? { ...record, checkpoints: this.latestRecord.checkpoints } : record;
      this.context.written(segmentId, this.latestRecord);
      this.dispatch({ type: 'written', isShared });
      if (!this.ending.signal.aborted) void this.backlog.passEmptyEnd();
    } catch (error) {
      if (this.ending.signal.aborted) return;
      this.failed('write', error);
      this.dispatch({ type: 'writeFailed', reason: messageOf(error) });
    }
  }

  private async translate(version: string, bytes: Uint8Array): Promise<void> {
    const { schemas } = this.context;
    try {
      const translation = await schemas?.translate(bytes);
      if (translation !== undefined) this.dispatch({ type: 'translated', version, translation });
    } catch (error) {
      this.dispatch({ type: 'translated', version, translation: { type: 'unknown', reason: messageOf(error) } });
    }
  }
}
