/**
 * Replicates one topic to one remote cluster. A segment that has replaced others, after a split or a merge, starts only when
 * those are fully replicated. This keeps the messages of each key in order.
 */

import type { SourcePosition } from '../../../modules/entry/index.js';
import { isSameEntry } from '../../../modules/entry/index.js';
import { IsthmusError, messageOf, show } from '../../../modules/errors.js';
import { isLegacy, type Layout, type Segment } from '../../../modules/layout/index.js';
import {
  BackgroundTasks,
  orUndefined,
  RETRY,
  retry,
  systemClock,
  systemRandom,
  within,
  withSignals,
} from '../../../platform/index.js';
import {
  ACCEPTED_ID,
  afterRemoteDeletion,
  areParentsDrained,
  copyOfCounters,
  countLoss,
  cursorsIntoDeleted,
  FirstNewSegment,
  layoutVerdict,
  mayBeRestored,
  REPLICA_LAG_MS,
  type Rewinds,
  recordOf,
  replacedRemoteReport,
  resumedRecord,
  type Takeover,
  takeoverOf,
  withoutEndedReport,
} from '../../core/replication/index.js';
import type { Clock, CursorRecord, RemoteTopicLayout, SchemaTranslator } from '../../ports/index.js';
import { CopyFreeParts } from '../recovery/copy-free-parts.js';
import { keepPin } from '../recovery/pins.js';
import { laterSessionOf } from '../recovery/sessions.js';
import { POLL_MS } from '../restores/checker.js';
import { dropCheckpoints } from '../restores/stale-checkpoints.js';
import { WatchedCursors } from '../restores/watched-cursors.js';
import { type SegmentContext, SegmentDriver } from '../segment/driver.js';
import type { Source } from '../source.js';
import { BacklogPolls } from './backlog-polls.js';
import { DeletedSegments } from './deleted-segments.js';
import { MoveRouting } from './move-routing.js';
import { refuseOpenLosses } from './open-losses.js';
import type { Ownership, OwnershipHost } from './ownership.js';
import { Pacing } from './pacing.js';
import { hasOpenReports } from './reports.js';
import { activityOf, proveRest } from './rest.js';
import type { Run, RunHost } from './restarts.js';
import { SharedOwnership } from './shared-ownership.js';
import { SoleOwnership } from './sole-ownership.js';
import { segmentsStatus } from './status.js';
import { type ProgressPorts, StoredProgress } from './stored-progress.js';
import type { Activity, ReplicatorOptions, ReplicatorPorts, ReplicatorStatus } from './types.js';
import { untilReplicated } from './until-replicated.js';

const IDLE_POLL_FACTOR = 6;
const ACCEPTANCE_POLL_MS = 10_000;
/** The other segments get this time to finish their checks, so that one new run heals them all. In milliseconds. */
const OTHER_CHECKS_MS = 500;
/** Holds each entry that has a schema version, because that version would name another schema on the remote, or none. */
const MISSING_TRANSLATOR: SchemaTranslator = {
  translate: async () => ({
    type: 'incompatible',
    reason:
      'the entry has a schema version, and the destination numbers its schemas itself. Give the replicator the port `schemas`, or the option `translateSchemas: false` if both clusters have the same versions',
  }),
};

interface FirstLayouts {
  source?: Layout;
  remote?: RemoteTopicLayout;
}

export class TopicReplicator implements Run {
  /** The segments that this process replicates. None of them is among the unclaimed ones of `ownership`. */
  private readonly segments = new Map<number, SegmentDriver>();
  /** Segments that have a driver, which cannot start until their parent segments are drained. */
  private readonly waiting = new Map<number, Segment>();
  /** The latest known cursors, by source segment. */
  private readonly records = new Map<number, CursorRecord>();
  /** See `SegmentContext.ownFences`. */
  private readonly ownFences = new Set<number>();
  /** See `SegmentContext.withoutCursor`. */
  private readonly withoutCursor = new Map<number, Takeover>();
  private sourceLayout: Layout | undefined;
  private firstSourceEpoch: number | undefined;
  private remoteLayout: RemoteTopicLayout | undefined;
  /** Undefined once they are compared with the cursors. */
  private firstLayouts: FirstLayouts | undefined = {};
  private readonly tasks: BackgroundTasks;
  private readonly clock: Clock;
  private readonly context: SegmentContext;
  private readonly pacing: Pacing;
  private readonly host: OwnershipHost;
  private readonly ownership: Ownership;
  private readonly backlogs: BacklogPolls;
  private readonly deleted: DeletedSegments;
  private readonly progressPorts: ProgressPorts;
  private readonly storedProgress: StoredProgress;
  private readonly firstNew = new FirstNewSegment();
  private readonly routing: MoveRouting | undefined;
  private isStarted = false;
  private hasFoundRestore = false;
  private pinFailure: string | undefined;
  private awaitsAcceptance = false;
  /** The latest error message of each call that is being retried. */
  private readonly failures = new Map<string, string>();
  private refusal: string | undefined;
  private recreatedOn: string | undefined;

  constructor(
    private readonly source: Source,
    private readonly ports: Omit<ReplicatorPorts, 'source'>,
    private readonly options: ReplicatorOptions,
    private readonly shared: RunHost,
  ) {
    const { remote, slowPath, rate, clock = systemClock } = ports;
    this.clock = clock;
    this.routing = options.move && new MoveRouting(options.move);
    this.tasks = new BackgroundTasks();
    this.pacing = new Pacing(clock, () => this.isIdle, ports.cursors.shared?.isActive);
    this.host = {
      source,
      clock,
      random: ports.random ?? systemRandom,
      records: this.records,
      drivers: this.segments,
      pacing: this.pacing,
      signal: this.tasks.signal,
      stopping: shared.stopping,
      sourceLayout: () => this.sourceLayout,
      isPaused: (segmentId) => this.isPaused(segmentId),
      resume: (...args) => this.resumed(...args),
      begin: (segment, record) => this.begin(segment, record),
      end: (segmentId) => {
        this.segments.delete(segmentId);
        this.waiting.delete(segmentId);
      },
      startReady: () => this.startReady(),
      retry: (what, signal, work) => this.retry(what, signal, work),
      run: (segmentId, task) => this.run(segmentId, task),
    };
    const exists = (id: number) => this.sourceLayout?.segments.has(id) === true;
    const cursors = new WatchedCursors(ports.cursors, exists, () => this.restart());
    this.ownership =
      source.claims === undefined
        ? new SoleOwnership(this.host, cursors)
        : new SharedOwnership(this.host, cursors, options.drainDelayMs ?? 1_000);
    const unclaimed = () => [...this.ownership.unclaimed].filter((id) => !this.hasDrained(id));
    this.backlogs = new BacklogPolls(this.host, unclaimed, ports.laggingPolls);
    this.deleted = new DeletedSegments(this.host, this.ownership, ports.cursors, {
      dontStart: (segmentId) => this.waiting.delete(segmentId),
      written: (segmentId, record) => this.context.written(segmentId, record),
      deleted: (segmentId, loss) =>
        this.context.notice(segmentId, loss === 'passed' ? { type: 'gapPassed' } : countLoss(shared.counters, loss)),
    });
    this.progressPorts = { source, remote, cursors: ports.cursors, clock, remoteLayout: () => this.remoteLayout };
    this.storedProgress = new StoredProgress(this.progressPorts);
    this.context = {
      source,
      remote,
      cursors: this.ownership.cursors,
      loadUnwatched: () => ports.cursors.load(),
      areCursorsOnRemote: ports.cursors.isOnRemote === true,
      schemas: ports.schemas ?? (remote.numbersSchemas ? MISSING_TRANSLATOR : undefined),
      slowPath,
      threads: ports.threads,
      rate,
      memory: ports.memory,
      link: ports.link,
      clock,
      random: this.host.random,
      options,
      // If a restore of the remote takes the cursors back, only a subscription that has kept up with them shows that.
      maxReplicaLagMs: ports.cursors.isOnRemote ? 0 : (options.maxReplicaLagMs ?? REPLICA_LAG_MS),
      counters: this.shared.counters,
      chunkTurns: new Map(),
      trace: options.trace,
      ownFences: this.ownFences,
      undoneSegments: this.shared.undoneSegments,
      copyFree: new CopyFreeParts(remote, source.cluster),
      withoutCursor: this.withoutCursor,
      happened: () => this.pacing.wake(),
      laterSession: (...question) => laterSessionOf(cursors, ...question),
      remoteLayout: () => this.remoteLayout,
      sourceLayout: () => this.sourceLayout,
      records: this.records,
      restart: () => this.restart(),
      wentBack: (segmentId, rewinds) => this.run(segmentId, this.rewind(segmentId, rewinds)),
      notice: (segmentId, notice) => this.shared.emit({ segmentId, ...notice }),
      failed: (segmentId, error) => this.shared.emit({ type: 'failed', segmentId, error, willRetry: true }),
      checked: (covered, beganAtMs) => {
        if (this.hasFoundRestore) return;
        for (const [segmentId, record] of covered) this.segments.get(segmentId)?.backlog.checked(record, beganAtMs);
      },
      written: (segmentId, record) => {
        this.records.set(segmentId, record);
        if ((record.losses ?? record.stepBack) !== undefined) this.run(undefined, this.awaitAcceptance());
        // The children need not wait until the producers of their parent are closed.
        if (record.drained) this.startReady();
      },
    };
  }

  start(): void {
    if (this.isStarted) return;
    this.isStarted = true;
    const { signal } = this.tasks;
    this.run(undefined, this.followRemote(signal));
    this.run(undefined, this.followSource(signal));
    this.run(undefined, this.backlogs.run(this.options.backlogDelayMs ?? 5_000, signal));
    if (this.ports.remote.supports.dedup === 'window') this.run(undefined, this.pollWindows(signal));
    if (this.ownership.followOthers) this.run(undefined, this.ownership.followOthers(signal));
    const { pin } = this.ports.remote;
    const { cursors, remote, remoteLayout } = this.context;
    const isMove = this.routing !== undefined;
    const onUpdate = (failure: string | undefined) => {
      this.pinFailure = failure;
    };
    const pinHost = { ...this.host, cursors, remote, remoteLayout, isMove, onUpdate };
    if (pin) this.run(undefined, keepPin(pin, this.options.pinDelayMs ?? 5_000, pinHost));
  }

  async stop(): Promise<void> {
    const leavesEntries = this.ports.processStopping?.aborted === true && this.options.move === undefined;
    for (const driver of this.segments.values()) driver.stop(leavesEntries);
    const ended = this.tasks.stop();
    if ((await within(this.clock, this.options.stopTimeoutMs ?? 30_000, () => ended)) === 'late') this.abandon();
  }

  private abandon(): void {
    for (const driver of this.segments.values()) driver.abandon();
  }

  /** Ends this run at once, because its positions and layouts may be from before a step back in time. */
  private restart(): void {
    this.abandon();
    if (!this.tasks.signal.aborted) this.shared.restart();
  }

  private async rewind(finderId: number, rewinds: Rewinds): Promise<void> {
    const { signal } = this.tasks;
    const sessions = new Map(Array.from(this.segments, ([id, driver]) => [id, driver.latestRecord.session]));
    const least = sessions.get(finderId) ?? 0;
    const records = new Map<number, CursorRecord>();
    this.hasFoundRestore = true;
    this.segments.get(finderId)?.abandon();
    const isNew = (segmentId: number, { stepBack }: CursorRecord) =>
      stepBack !== undefined && stepBack.atMs !== this.records.get(segmentId)?.stepBack?.atMs;
    if (![...rewinds].some(([id, record]) => isNew(id, record) && record.stepBack?.side !== 'remote')) {
      // The store may have gone back with the remote, and its cursors then say exactly what the remote has. The load notices that,
      // and ends this run. Only a step back of the source must be stored first, because those cursors may not show it.
      await this.retry('the cursors', signal, () => this.ownership.cursors.load());
      if (signal.aborted) return;
    }
    for (const [segmentId, record] of rewinds) {
      // The higher session number fences the writes of the abandoned segment that are still on their way.
      const next = { ...record, session: Math.max(least, record.session) + 1 };
      const { stepBack } = record;
      if (stepBack && isNew(segmentId, record)) this.shared.emit({ type: 'wentBack', segmentId, ...stepBack });
      records.set(segmentId, next);
      this.records.set(segmentId, next);
      this.ownFences.add(next.session);
    }
    const isStale =
      this.ports.remote.supports.dedup === 'readBack' && rewinds.get(finderId)?.stepBack?.side === 'remote';
    if (isStale) for (const session of sessions.values()) this.ownFences.add(session + 1);
    const dropStale = () => this.retry('the cursors', signal, () => dropCheckpoints(this.ownership.cursors, sessions));
    // The new records remove the evidence of the step back, so no stale checkpoint may outlast them in a crash.
    if (isStale) await dropStale();
    const result = await this.retry('the cursors', signal, () => this.ownership.cursors.write(records));
    // Without claims, a restart would take the topic back from the successor, and fence that one's own step back.
    if (result.type === 'fenced' && this.source.claims === undefined && this.isForeign(result.session)) {
      for (const driver of this.segments.values()) driver.leaveTo(result.session);
      const message = `session ${result.session} has written the cursor`;
      return this.context.notice(finderId, { type: 'stoppedBy', reason: 'fenced', message });
    }
    await this.clock.sleep(OTHER_CHECKS_MS, signal);
    if (isStale) {
      this.abandon();
      await dropStale();
    }
    this.restart();
  }

  private isForeign(session: number): boolean {
    return !this.ownFences.has(session) && [...this.records.values()].every((record) => record.session < session);
  }

  pause(segmentId?: number): void {
    this.shared.paused.add(segmentId);
    for (const [id, driver] of this.segments) if (this.isPaused(id)) driver.dispatch({ type: 'pause' });
  }

  resume(segmentId?: number): void {
    this.shared.paused.delete(segmentId);
    for (const [id, driver] of this.segments) if (!this.isPaused(id)) driver.dispatch({ type: 'resume' });
  }

  private isPaused(segmentId?: number): boolean {
    return this.shared.paused.has(undefined) || this.shared.paused.has(segmentId);
  }

  async leave(): Promise<void> {
    const { source } = this;
    const { remote } = this.ports;
    const all = [() => source.release(), () => remote.pin?.remove(), () => this.removeCursors()];
    const removals = await Promise.allSettled(all.map(async (remove) => remove()));
    for (const removal of removals) if (removal.status === 'rejected') throw removal.reason;
  }

  private async removeCursors(): Promise<void> {
    const { cursors } = this.ports;
    const stored = await cursors.load();
    await cursors.write(new Map([...stored.keys()].map((segmentId) => [segmentId, undefined])));
  }

  async untilReplicated(signal?: AbortSignal): Promise<void> {
    const stopping = this.tasks.signal;
    const { source } = this;
    // A source accepts positions of the topic whose layout it has yielded last, so a new topic must stop the replicator here too.
    const segments = (layout: Layout) =>
      this.continues(source.cluster, this.sourceLayout, layout) ? this.status().segments : [];
    const wait = async (signal: AbortSignal) => {
      const confirmed = (segments: readonly Segment[], layout: Layout) => this.confirmed(segments, layout, signal);
      await untilReplicated(source, segments, { clock: this.clock, signal }, confirmed, () =>
        this.storedProgress.cursorsAhead(),
      );
      const foundAtMs = () => this.status().losses?.at(-1)?.atMs;
      const knowsAllLosses = this.isStarted && source.claims === undefined;
      if (!knowsAllLosses || foundAtMs() !== undefined) await refuseOpenLosses(this.progressPorts, signal, foundAtMs);
    };
    await withSignals(signal === undefined ? [stopping] : [stopping, signal], wait).catch((error: unknown) => {
      if (!stopping.aborted) throw error;
      throw new IsthmusError('invalidState', this.refusal ?? 'the replicator has stopped before all was replicated');
    });
  }

  /** Checks now that no restore has removed copies of these segments, and returns those that have passed. */
  private async confirmed(segments: readonly Segment[], layout: Layout, signal: AbortSignal): Promise<Segment[]> {
    if (this.isStarted && this.remoteLayout === undefined) return [];
    const own = segments.filter(({ segmentId }) => !this.isLeftToOthers(segmentId));
    const others = segments.filter(({ segmentId }) => this.isLeftToOthers(segmentId));
    const [results, stored] = await Promise.all([
      Promise.all(own.map(({ segmentId }) => this.segments.get(segmentId)?.proveCopies())),
      this.storedProgress.confirmed(others, layout, signal),
    ]);
    return this.hasFoundRestore ? [] : [...own.filter((_, i) => results[i]), ...stored];
  }

  /** True if no driver of this run can check a segment now, or is about to. A segment that has stopped may have a successor. */
  private isLeftToOthers(segmentId: number): boolean {
    const driver = this.segments.get(segmentId);
    if (driver !== undefined) return driver.status().state === 'stopped';
    return !this.isStarted || this.ownership.unclaimed.has(segmentId);
  }

  status(): ReplicatorStatus {
    const [firstFailure] = this.failures.values();
    const failure = this.refusal ?? firstFailure;
    const checkFailure = [...this.segments.values()].find(({ checker }) => checker.failure)?.checker.failure;
    const hasDrained = (segmentId: number) => this.hasDrained(segmentId);
    const facts = { firstEpoch: this.firstSourceEpoch ?? 0, hasFoundRestore: this.hasFoundRestore };
    return {
      remote: this.ports.remote.cluster,
      state: this.tasks.signal.aborted ? 'stopped' : !this.isStarted ? 'idle' : this.isPaused() ? 'paused' : 'running',
      ...(failure === undefined ? {} : { failure }),
      ...(this.pinFailure === undefined ? {} : { pinFailure: this.pinFailure }),
      ...(checkFailure === undefined ? {} : { checkFailure }),
      ...(this.recreatedOn === undefined ? {} : { recreatedOn: this.recreatedOn }),
      counters: copyOfCounters(this.shared.counters),
      ...segmentsStatus(this.host, this.ownership.unclaimed, this.backlogs, hasDrained, facts),
    };
  }

  activity(): Activity | undefined {
    return activityOf(this.host, this.remoteLayout, this.status());
  }

  async proveRest(): Promise<boolean> {
    return (await proveRest(this.host, this.ownership.unclaimed)) && !this.tasks.signal.aborted;
  }

  skip(segmentId: number, position: SourcePosition): boolean {
    const driver = this.segments.get(segmentId);
    const held = driver?.status().held;
    if (driver === undefined || held === undefined) return false;
    if (!isSameEntry(held.position, position)) return false;
    driver.dispatch({ type: 'skip', position });
    return true;
  }

  /** Only the checks of its descendants release a drained segment, so it must not lose them first. */
  hasReleased(segmentId: number): boolean | undefined {
    const isDrained = this.hasDrained(segmentId);
    if (isDrained !== true || !this.source.needsLateAcknowledgements) return isDrained;
    const lineage = new Set([segmentId]);
    // The loop also visits the ancestors that it adds.
    for (const id of lineage) {
      const segment = this.sourceLayout?.segments.get(id);
      if (segment === undefined) continue;
      if (this.segments.get(id)?.backlog.keepsEntries ?? true) return false;
      for (const parentId of segment.parentIds) lineage.add(parentId);
    }
    return true;
  }

  hasDrained(segmentId: number): boolean | undefined {
    if (this.sourceLayout === undefined) return undefined;
    const segment = this.sourceLayout.segments.get(segmentId);
    if (this.segments.get(segmentId)?.isUnchecked || this.ownership.isDoubted?.(segmentId)) return false;
    const record = segment === undefined ? this.records.get(segmentId) : recordOf(segment, this.records);
    // Trust a stored cursor marked as drained, even if this process failed on the segment: another process may have finished it.
    return record?.drained || (this.segments.get(segmentId)?.isDrained ?? record?.drained);
  }

  /** A source that knows itself to be idle suspends the polls of the backlog, but the remote can go back in time meanwhile. */
  private async pollWindows(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.pacing.interval(POLL_MS.window, signal, undefined, IDLE_POLL_FACTOR);
      // While entries are kept, these polls keep their pace, and would take each turn from those that also ask the source.
      for (const driver of this.segments.values()) driver.checker.poll(driver.backlog.keepsEntries);
    }
  }

  /** Loads the cursors regularly while a report is open. Processes that share the segments load them anyway. */
  private async awaitAcceptance(): Promise<void> {
    if (this.awaitsAcceptance || this.ownership.followOthers !== undefined) return;
    this.awaitsAcceptance = true;
    while (hasOpenReports(this.records)) {
      await this.clock.sleep(ACCEPTANCE_POLL_MS, this.tasks.signal);
      const accepted = (await orUndefined(() => this.ports.cursors.load()))?.get(ACCEPTED_ID);
      if (accepted !== undefined) this.records.set(ACCEPTED_ID, accepted);
    }
    this.awaitsAcceptance = false;
  }

  private async followRemote(signal: AbortSignal): Promise<void> {
    let isSame = false;
    await this.retry('the identity of the topics', signal, async () => {
      isSame = await this.isSameTopic();
    });
    if (isSame) {
      const { source } = this;
      const { remote } = this.ports;
      const from = show(source.cluster);
      const to = show(remote.cluster);
      return this.refuse(`clusters ${from} and ${to} have the same topic: they are one cluster`);
    }
    await this.retry('the remote layout', signal, async (recovered) => {
      for await (const layout of this.ports.remote.layouts(signal)) {
        const { cluster, supports } = this.ports.remote;
        if (!this.continues(cluster, this.remoteLayout, layout, mayBeRestored(layout, supports))) return;
        recovered();
        await this.compareTopics({ remote: layout });
        if (this.routing === undefined) this.useRemote(layout);
        else if (!this.route(this.routing.see({ remote: layout }))) return;
      }
    });
  }

  /** Call this with each layout before the segments get it, because their next cursors no longer name a deleted remote topic. */
  private async compareTopics(seen: FirstLayouts): Promise<void> {
    if (this.firstLayouts === undefined) return;
    const { source, remote } = Object.assign(this.firstLayouts, seen);
    if (source === undefined || remote === undefined) return;
    const { cursors } = this.ownership;
    const hasWindows = this.ports.remote.supports.dedup === 'window';
    if (hasWindows && cursorsIntoDeleted(source, remote, this.records).length > 0)
      return this.leaveDeleted(source, remote);
    const report = hasWindows ? withoutEndedReport : replacedRemoteReport;
    const isSuspected = report(source, remote, this.records) !== undefined;
    const stored = isSuspected ? await cursors.load() : undefined;
    const changed = stored && report(source, remote, stored);
    if (changed !== undefined) await cursors.write(new Map([[ACCEPTED_ID, changed]]));
    const record = changed ?? stored?.get(ACCEPTED_ID);
    if (record !== undefined) this.context.written(ACCEPTED_ID, record);
    this.firstLayouts = undefined;
  }

  /** Ends the run, because the segments have the old cursors, with which they would refill the remote. */
  private async leaveDeleted(source: Layout, remote: RemoteTopicLayout): Promise<void> {
    const { cursors } = this.ports;
    this.abandon();
    // The records keep their sessions. If the write is fenced or overtaken, the next run repeats it.
    const changes = afterRemoteDeletion(source, remote, await cursors.load());
    if (changes.size > 0) await cursors.write(changes);
    this.restart();
  }

  private useRemote(layout: RemoteTopicLayout): void {
    const isChanged = this.remoteLayout !== undefined && this.remoteLayout.epoch !== layout.epoch;
    this.remoteLayout = layout;
    this.pacing.wake();
    for (const driver of this.segments.values()) {
      driver.dispatch({ type: 'layout', layout });
      if (isChanged) driver.checker.layoutChanged();
    }
  }

  /** Returns false if the move cannot go on. The replicator has stopped then. */
  private route({ layout, refusal }: ReturnType<MoveRouting['see']>): boolean {
    if (refusal !== undefined) this.refuse(refusal);
    else if (layout !== undefined) this.useRemote(layout);
    return refusal === undefined;
  }

  /** Stops the replicator for good, and shows the reason in the status. */
  private refuse(reason: string): void {
    this.refusal = reason;
    this.shared.stop();
  }

  /**
   * False if the known positions do not apply to a layout. Then the run starts again after a step back, and the replicator stops
   * if the topic was deleted and created again.
   */
  private continues(
    cluster: string,
    before: Pick<Layout, 'segments'> | undefined,
    layout: Pick<Layout, 'segments'>,
    isNeverNew = false,
  ): boolean {
    const verdict = layoutVerdict(layout, before);
    const answer = isNeverNew && verdict.answer === 'new' ? 'wentBack' : verdict.answer;
    if (answer === 'wentBack') this.restart();
    if (answer !== 'new') return answer === 'continues';
    // Abandon the sends in flight and stop at once, so that nothing from the deleted topic reaches the recreated one.
    this.abandon();
    this.recreatedOn ??= cluster;
    this.refuse(`the topic was deleted and created again on cluster ${show(cluster)}: call createReplicator again`);
    return false;
  }

  private async isSameTopic(): Promise<boolean> {
    const { source } = this;
    const { remote } = this.ports;
    const [from, to] = await Promise.all([source.identity(), remote.identity?.()]);
    return from !== undefined && from === to;
  }

  private async followSource(signal: AbortSignal): Promise<void> {
    const { source } = this;
    const startsAtEnd = this.options.startAt === 'latest';
    // Only a start at the end depends on the cursors. `layouts` repeats this after a failure, and reports it.
    if (!startsAtEnd)
      this.run(
        undefined,
        orUndefined(async () => source.prepare()),
      );
    await this.ownership.load(startsAtEnd, signal);
    await this.retry('the source layout', signal, async (recovered) => {
      for await (const layout of source.layouts(signal)) {
        if (!this.continues(source.cluster, this.sourceLayout, layout)) return;
        recovered();
        await this.compareTopics({ source: layout });
        if (this.routing !== undefined && !this.route(this.routing.see({ source: layout }))) return;
        this.sourceLayout = layout;
        this.firstSourceEpoch ??= layout.epoch;
        this.firstNew.of(this.records, layout);
        this.pacing.wake();
        await this.deleted.keepSigns(layout);
        if (signal.aborted) return;
        for (const segment of layout.segments.values()) {
          if (!this.segments.has(segment.segmentId)) this.ownership.takeUp(segment);
        }
        await this.deleted.close(layout);
        this.startReady();
        this.run(undefined, this.awaitAcceptance());
        await this.deleted.forget(layout);
      }
    });
  }

  private resumed(
    segment: Segment,
    record: CursorRecord,
    records: ReadonlyMap<number, CursorRecord>,
    isTrusted: boolean,
  ): CursorRecord {
    if (this.sourceLayout === undefined) return record;
    const { remote } = this.ports;
    const firstNew = this.firstNew.of(records, this.sourceLayout);
    if (remote.supports.dedup !== 'readBack') return { ...record, firstNewSegmentId: firstNew };
    const isStored = recordOf(segment, records) !== undefined;
    if (isStored || segment.segmentId >= firstNew) this.withoutCursor.delete(segment.segmentId);
    else this.withoutCursor.set(segment.segmentId, takeoverOf(segment, this.sourceLayout, records, isTrusted));
    return resumedRecord(segment, record, { isStored, isTrusted, firstNewSegmentId: firstNew });
  }

  private begin(segment: Segment, record: CursorRecord): SegmentDriver {
    const { segmentId, range } = segment;
    if (this.segments.has(segmentId)) throw new Error(`segment ${segmentId} would be replicated twice in this process`);
    const driver = new SegmentDriver({ segmentId, range, legacy: isLegacy(segment) }, record, this.context);
    this.segments.set(segmentId, driver);
    this.waiting.set(segmentId, segment);
    const layout = this.remoteLayout;
    if (layout !== undefined) driver.dispatch({ type: 'layout', layout });
    if (this.isPaused(segmentId)) driver.dispatch({ type: 'pause' });
    if (this.tasks.signal.aborted) driver.dispatch({ type: 'stop' });
    this.run(segmentId, this.reportEnd(segmentId, driver));
    return driver;
  }

  private async reportEnd(segmentId: number, driver: SegmentDriver): Promise<void> {
    const end = await driver.ended;
    if (end === 'failed')
      this.shared.emit({ type: 'failed', segmentId, error: driver.status().error, willRetry: false });
    if (end !== 'drained') return;
    this.waiting.delete(segmentId);
    this.shared.emit({ type: 'drained', segmentId });
    this.startReady();
  }

  /** Starts each waiting segment whose parent segments are all drained. */
  private startReady(): void {
    const layout = this.sourceLayout;
    if (layout === undefined || this.tasks.signal.aborted) return;
    const hasDrained = (segmentId: number) => this.hasDrained(segmentId);
    for (const [segmentId, segment] of this.waiting) {
      const driver = this.segments.get(segmentId);
      if (!driver?.isDrained && !areParentsDrained(segment, layout, hasDrained)) continue;
      this.waiting.delete(segmentId);
      if (driver === undefined) continue;
      this.run(
        segmentId,
        this.retry('the source', this.tasks.signal, () => driver.start()),
      );
    }
  }

  /** True if all entries are replicated, and no segment waits for another process or for its first check. */
  private get isIdle(): boolean {
    const isOpen = (id: number) => this.sourceLayout?.segments.get(id)?.state === 'sealed' && !this.hasDrained(id);
    return (
      this.waiting.size === 0 &&
      ![...this.ownership.unclaimed].some(isOpen) &&
      this.backlogs.areOthersQuiet &&
      [...this.segments.values()].every((one) => one.backlog.isQuiet && (one.isDrained || one.isBacklogProven))
    );
  }

  /** Repeats a task until it succeeds or the signal aborts, and reports why it fails. */
  private async retry<T>(what: string, signal: AbortSignal, work: (recovered: () => void) => Promise<T>): Promise<T> {
    const failed = (error: unknown) => {
      if (!this.failures.has(what)) this.context.failed(undefined, error);
      for (const driver of this.segments.values()) driver.checker.doubt();
      this.failures.set(what, `${what}: ${messageOf(error)}`);
    };
    const recovered = () => void this.failures.delete(what);
    const options = { clock: this.clock, random: this.host.random, signal, failed };
    try {
      const result = await retry(() => work(recovered), RETRY.call, options);
      recovered();
      return result;
    } catch (error) {
      // A task that is no longer needed blocks nothing. A replicator that has stopped keeps its last failure.
      if (!this.tasks.signal.aborted) recovered();
      throw error;
    }
  }

  private run(segmentId: number | undefined, task: Promise<void>): void {
    this.tasks.run(task, (error) => this.shared.emit({ type: 'failed', segmentId, error, willRetry: false }));
  }
}
