/**
 * Replicates one topic to one remote cluster. A segment that has replaced others, after a split or a merge, starts only when
 * those are fully replicated. This keeps the messages of each key in order.
 */
import { isSameEntry } from '../core/dedup/index.js';
import type { SourcePosition } from '../core/entry/index.js';
import { IsthmusError, messageOf, show } from '../core/errors.js';
import { isLegacy, type Layout, type Segment } from '../core/layout/index.js';
import {
  isReplaced,
  newCounters,
  newRecord,
  type ReplicatorCounters,
  recordOf,
  type SegmentNotice,
  type SegmentOptions,
} from '../core/replication/index.js';
import { EventStream, getOrCreate, Notifier, orUndefined, systemClock, Tasks, withSignals } from '../platform/index.js';
import type {
  Clock,
  CursorRecord,
  CursorStore,
  EntrySource,
  Random,
  RemoteTopic,
  RemoteTopicLayout,
  SchemaTranslator,
} from '../ports/index.js';
import { type ClaimHost, shareSegment } from './claims.js';
import { PinKeeper } from './pin-keeper.js';
import { type SegmentContext, SegmentDriver, type SegmentStatus } from './segment.js';
import { claimIdOf, OwnedCursors } from './session.js';
import type { SharedLimit } from './shared-limit.js';

export interface ReplicatorPorts {
  readonly source: EntrySource;
  readonly remote: RemoteTopic;
  readonly cursors: CursorStore;
  /** Without a translator, schema versions are copied unchanged. */
  readonly schemas?: SchemaTranslator;
  /** Limits re-batching. All replicators of the process can share one limit. Default: no limit. */
  readonly slowPath?: SharedLimit;
  /** Limits the send rate to the remote cluster. All replicators to that cluster can share one limit. Default: no limit. */
  readonly rate?: SharedLimit;
  /** The clock for timers and timestamps; default: the system clock. */
  readonly clock?: Clock;
  /** The source of random numbers; default: `Math.random`. */
  readonly random?: Random;
}

/** Replicator options. The polling intervals `pinDelayMs`, `drainDelayMs` and `backlogDelayMs` grow up to 60-fold when idle. */
export interface ReplicatorOptions extends SegmentOptions {
  /**
   * Where the first replication to this remote begins: at the oldest entry (default), or with new entries only. If several
   * processes share the segments, `latest` means the end of the topic once the cursors are loaded, not when `start` is called.
   */
  readonly startAt?: 'earliest' | 'latest';
  /** How often the replicator advances the pin, so that the remote can delete old entries, in milliseconds; default 5,000. */
  readonly pinDelayMs?: number;
  /**
   * If several processes share the segments: how often this process checks which segments the other processes have fully
   * replicated, in milliseconds; default 1,000.
   */
  readonly drainDelayMs?: number;
  /** How often the backlog in the status is updated, in milliseconds; default 5,000. */
  readonly backlogDelayMs?: number;
  /**
   * Receives everything that happens in each segment as text, which the tests of isthmus can replay. The text has no payloads,
   * and hashes instead of keys. Tracing makes replication slower, so use it only to find a defect.
   */
  readonly trace?: (segmentId: number, line: string) => void;
  /** How long `stop` waits for the remote and for the cursor store, in milliseconds; default 30,000. */
  readonly stopTimeoutMs?: number;
}

export interface ReplicatorStatus {
  readonly remote: string;
  readonly state: 'idle' | 'running' | 'paused' | 'stopped';
  /** Why the whole replicator is blocked, or why it has stopped by itself. */
  readonly failure?: string;
  /** The segments in ascending order of their ids. */
  readonly segments: readonly SegmentStatus[];
  readonly counters: Readonly<ReplicatorCounters>;
  /** The sealed segments that this process has not fully replicated yet. The source must not delete them. */
  readonly pinnedSegments: readonly number[];
}

export type ReplicatorEvent =
  | { readonly type: 'drained'; readonly segmentId: number }
  | ({ readonly segmentId: number } & SegmentNotice)
  /**
   * A call to an adapter has failed. If `willRetry` is true, the call is repeated until it succeeds, and its next failures are
   * not reported. Otherwise the segment has stopped, because of a defect of isthmus or of the adapter.
   */
  | {
      readonly type: 'failed';
      readonly segmentId: number | undefined;
      readonly error: unknown;
      readonly willRetry: boolean;
    };

/** Replicates one topic to one remote. Iterating over it yields the events that occur from then on. */
export interface Replicator extends AsyncIterable<ReplicatorEvent> {
  start(): void;
  /**
   * Stops sending, waits for sends in flight, and stores the cursors. Returns after `stopTimeoutMs` at the latest. Entries
   * without a result are sent again after the next start.
   */
  stop(): Promise<void>;
  /** Stops reading and sending until `resume` is called, for one segment or, without an id, for all. */
  pause(segmentId?: number): void;
  /**
   * Resumes one segment or, without an id, the topic. The two kinds of pause are independent: `resume(id)` undoes only
   * `pause(id)`, and `resume()` undoes only `pause()`.
   */
  resume(segmentId?: number): void;
  /**
   * Ends replication to this remote for good: stops, and removes the subscriptions on both clusters and the stored progress.
   * Rejects if something could not be removed; then call this again. If replication is enabled again later, it starts as for a
   * new remote.
   */
  leave(): Promise<void>;
  status(): ReplicatorStatus;
  /** Skips the held entry at `position`. Returns false, and changes nothing, if no entry is held at that position. */
  skip(segmentId: number, position: SourcePosition): boolean;
  /** True if this remote does not need a sealed segment any more, because it is fully replicated. Undefined if unknown. */
  hasDrained(segmentId: number): boolean | undefined;
}

/** Creates a replicator, which can be started once. Throws `invalidArgument` if source and remote are one cluster. */
export function createReplicator(ports: ReplicatorPorts, options: ReplicatorOptions): Replicator {
  const { cluster } = ports.source;
  const { startAt = 'earliest' } = options;
  if (startAt !== 'earliest' && startAt !== 'latest') {
    throw new IsthmusError('invalidArgument', `startAt is ${show(startAt)}: earliest or latest`);
  }
  if (startAt === 'latest' && ports.source.claim !== undefined && ports.source.startAtEnd === undefined) {
    throw new IsthmusError('invalidArgument', 'startAt is "latest", and the source has `claim` without `startAtEnd`');
  }
  if (cluster === ports.remote.cluster) {
    throw new IsthmusError(
      'invalidArgument',
      `source and remote are both cluster ${show(cluster)}: they must be two clusters`,
    );
  }
  return new TopicReplicator(ports, options);
}

const RETRY_MS = 1_000;
/** Multipliers for the intervals of source polling and of pin updates, applied while the source topic is idle. */
const REST_INTERVALS = { source: 60, pin: 12 };
/** Asking the remote where its segments end is expensive, so only every sixth update of the pin does it. */
const END_INTERVALS = 6;

class TopicReplicator implements Replicator {
  private readonly segments = new Map<number, SegmentDriver>();
  /** Segments that this process does not replicate, because it has not claimed them. */
  private readonly unclaimed = new Set<number>();
  /** By segment id: cancels this process's attempts to claim the segment. */
  private readonly sharing = new Map<number, AbortController>();
  /** Segments that cannot start until their parent segments are drained. */
  private readonly waiting = new Map<number, Segment>();
  private sourceLayout: Layout | undefined;
  private remoteLayout: RemoteTopicLayout | undefined;
  private readonly events = new EventStream<ReplicatorEvent>();
  private readonly tasks: Tasks;
  private readonly counters = newCounters();
  private readonly clock: Clock;
  private readonly random: Random;
  private readonly context: SegmentContext;
  /** Wakes the tasks that wait for traffic or for a new layout. */
  private readonly happened = new Notifier();
  private readonly pins: PinKeeper | undefined;
  private readonly cursors: CursorStore;
  private records = new Map<number, CursorRecord>();
  /** The session number of this process, if it replicates all segments of the topic, see `CursorRecord.session`. */
  private session = 1;
  /** With `startAt: 'latest'`: the source layout when replication first began. Segments created later are replicated in full. */
  private startLayout: Layout | undefined;
  private isLoaded = false;
  private isStarted = false;
  /** The ids of the paused segments. Contains undefined while the whole topic is paused. */
  private readonly paused = new Set<number | undefined>();
  /** The latest error message of each call that is being retried. */
  private readonly failures = new Map<string, string>();
  private refusal: string | undefined;

  constructor(
    private readonly ports: ReplicatorPorts,
    private readonly options: ReplicatorOptions,
  ) {
    const { source, remote, schemas, slowPath, rate, clock = systemClock } = ports;
    const cursors = source.claim === undefined ? new OwnedCursors(ports.cursors) : ports.cursors;
    this.cursors = cursors;
    this.clock = clock;
    this.tasks = new Tasks(clock);
    this.random = ports.random ?? { next: Math.random };
    this.pins = remote.pin === undefined ? undefined : new PinKeeper(remote.pin, cursors);
    this.context = {
      source,
      remote,
      cursors,
      schemas,
      slowPath,
      rate,
      clock,
      options,
      counters: this.counters,
      trace: options.trace,
      happened: () => this.happened.wake(),
      remoteLayout: () => this.remoteLayout,
      notice: (segmentId, notice) => this.events.emit({ segmentId, ...notice }),
      failed: (segmentId, error) => this.events.emit({ type: 'failed', segmentId, error, willRetry: true }),
      written: (segmentId, record) => this.records.set(segmentId, record),
    };
  }

  start(): void {
    if (this.isStarted) return;
    this.isStarted = true;
    const { signal } = this.tasks;
    this.run(undefined, this.followRemote(signal));
    this.run(undefined, this.followSource(signal));
    this.run(undefined, this.askBacklogs(signal));
    if (this.isShared) this.run(undefined, this.followOthers(signal));
    if (this.pins !== undefined) this.run(undefined, this.keepPins(this.pins, signal));
  }

  async stop(): Promise<void> {
    for (const driver of this.segments.values()) driver.dispatch({ type: 'stop' });
    const ended = this.tasks.stop();
    for (const sharing of this.sharing.values()) sharing.abort();
    const rested = new AbortController();
    const limit = this.clock.sleep(this.options.stopTimeoutMs ?? 30_000, rested.signal).then(
      () => {
        for (const driver of this.segments.values()) driver.abandon();
      },
      () => undefined,
    );
    await Promise.race([ended, limit]);
    rested.abort();
    this.events.close();
  }

  pause(segmentId?: number): void {
    this.paused.add(segmentId);
    for (const [id, driver] of this.segments) if (this.isPaused(id)) driver.dispatch({ type: 'pause' });
  }

  resume(segmentId?: number): void {
    this.paused.delete(segmentId);
    for (const [id, driver] of this.segments) if (!this.isPaused(id)) driver.dispatch({ type: 'resume' });
  }

  private isPaused(segmentId?: number): boolean {
    return this.paused.has(undefined) || this.paused.has(segmentId);
  }

  async leave(): Promise<void> {
    await this.stop();
    const { source, remote } = this.ports;
    const all = [() => source.release(), () => remote.pin?.remove(), () => this.removeCursors()];
    const removals = await Promise.allSettled(all.map(async (remove) => remove()));
    for (const removal of removals) if (removal.status === 'rejected') throw removal.reason;
  }

  private async removeCursors(): Promise<void> {
    const { cursors } = this.ports;
    const stored = await cursors.load();
    await cursors.write(new Map([...stored.keys()].map((segmentId) => [segmentId, undefined])));
  }

  status(): ReplicatorStatus {
    const layout = this.sourceLayout;
    const [firstFailure] = this.failures.values();
    const failure = this.refusal ?? firstFailure;
    const own = Array.from(this.segments.values(), (driver) => driver.status());
    const segments = [...own, ...Array.from(this.unclaimed, (id) => unclaimedStatus(id, this.hasDrained(id)))].sort(
      (a, b) => a.segmentId - b.segmentId,
    );
    return {
      remote: this.ports.remote.cluster,
      state: this.tasks.signal.aborted ? 'stopped' : !this.isStarted ? 'idle' : this.isPaused() ? 'paused' : 'running',
      ...(failure === undefined ? {} : { failure }),
      segments,
      counters: structuredClone(this.counters),
      pinnedSegments: own
        .filter(
          ({ segmentId }) => this.hasDrained(segmentId) !== true && layout?.segments.get(segmentId)?.state === 'sealed',
        )
        .map(({ segmentId }) => segmentId),
    };
  }

  skip(segmentId: number, position: SourcePosition): boolean {
    const driver = this.segments.get(segmentId);
    const held = driver?.status().held;
    if (driver === undefined || held === undefined) return false;
    if (!isSameEntry(held.position, position)) return false;
    driver.dispatch({ type: 'skip', position });
    return true;
  }

  hasDrained(segmentId: number): boolean | undefined {
    if (!this.isLoaded) return undefined;
    const segment = this.sourceLayout?.segments.get(segmentId);
    const record = segment === undefined ? this.records.get(segmentId) : recordOf(segment, this.records);
    // Trust a stored cursor marked as drained, even if this process failed on the segment: another process may have finished it.
    return record?.drained || (this.segments.get(segmentId)?.isDrained ?? record?.drained);
  }

  [Symbol.asyncIterator](): AsyncIterator<ReplicatorEvent> {
    return this.events.read();
  }

  private async followRemote(signal: AbortSignal): Promise<void> {
    let isSame = false;
    await this.again('the identity of the topics', signal, async () => {
      isSame = await this.isSameTopic();
    });
    if (isSame) {
      const { source, remote } = this.ports;
      const [from, to] = [show(source.cluster), show(remote.cluster)];
      return this.refuse(`clusters ${from} and ${to} have the same topic: they are one cluster`);
    }
    await this.again('the remote layout', signal, async () => {
      for await (const layout of this.ports.remote.layouts(signal)) {
        if (this.stopsFor(this.ports.remote.cluster, this.remoteLayout, layout)) return;
        this.failures.delete('the remote layout');
        this.remoteLayout = layout;
        this.happened.wake();
        for (const driver of this.segments.values()) driver.dispatch({ type: 'layout', layout });
      }
    });
  }

  /** Stops the replicator for good, and shows the reason in the status. */
  private refuse(reason: string): void {
    this.refusal = reason;
    void this.stop();
  }

  /**
   * Stops the replicator if the topic was deleted and created again on a cluster, because all known positions belong to the
   * deleted topic. Returns true if it has stopped the replicator.
   */
  private stopsFor(
    cluster: string,
    before: Pick<Layout, 'segments'> | undefined,
    layout: Pick<Layout, 'segments'>,
  ): boolean {
    if (before === undefined || !isReplaced(before, layout)) return false;
    // Abandon the sends in flight and stop at once, so that nothing from the deleted topic reaches the recreated one.
    for (const driver of this.segments.values()) driver.abandon();
    this.refuse(`the topic was deleted and created again on cluster ${show(cluster)}: call createReplicator again`);
    return true;
  }

  private async isSameTopic(): Promise<boolean> {
    const { source, remote } = this.ports;
    const [from, to] = await Promise.all([source.identity?.(), remote.identity?.()]);
    return from !== undefined && from === to;
  }

  private async followSource(signal: AbortSignal): Promise<void> {
    const { source } = this.ports;
    const startsAtEnd = this.options.startAt === 'latest';
    const end = new Map<number, CursorRecord>();
    // With `startAt: 'latest'`, record the end of each segment before loading the cursors. Loading can be slow, and entries
    // published meanwhile must not be skipped.
    if (startsAtEnd && !this.isShared) await this.again('the source', signal, () => this.readEnd(end, signal));
    await this.again('the cursors', signal, () => this.loadCursors());
    if (startsAtEnd && this.records.size === 0) {
      await this.again('the start position', signal, () => this.startAt(end));
    }
    await this.again('the source layout', signal, async () => {
      for await (const layout of source.layouts(signal)) {
        if (this.stopsFor(source.cluster, this.sourceLayout, layout)) return;
        this.isLoaded = true;
        this.failures.delete('the source layout');
        this.sourceLayout = layout;
        this.happened.wake();
        for (const segment of layout.segments.values()) this.takeUp(segment);
        this.openGates();
        await this.forgetPruned(layout);
      }
    });
  }

  private async loadCursors(): Promise<void> {
    if (this.cursors instanceof OwnedCursors) this.session = await this.cursors.own(this.random);
    this.records = new Map(await this.cursors.load());
  }

  /** Records the last position of each source segment in the given map. A retry keeps the positions already recorded. */
  private async readEnd(end: Map<number, CursorRecord>, signal: AbortSignal): Promise<void> {
    const { source } = this.ports;
    for await (const layout of source.layouts(signal)) {
      this.startLayout ??= layout;
      break;
    }
    for (const segment of this.startLayout?.segments.values() ?? []) {
      const { segmentId, state } = segment;
      if (end.has(segmentId)) continue;
      const settled = await source.lastPosition(segmentId);
      end.set(segmentId, {
        ...newRecord(segment, 0),
        ...(settled === undefined ? {} : { settled }),
        drained: state === 'sealed',
      });
    }
  }

  private async startAt(end: Map<number, CursorRecord>): Promise<void> {
    if (this.isShared) return this.ports.source.startAtEnd?.();
    this.records = new Map(Array.from(end, ([id, record]) => [id, { ...record, session: this.session }]));
    await this.cursors.write(this.records);
  }

  private takeUp(segment: Segment): void {
    const { segmentId } = segment;
    if (this.segments.has(segmentId) || this.unclaimed.has(segmentId)) return;
    if (!this.isShared) {
      const { session } = this;
      const driver = this.begin(segment, {
        ...newRecord(segment, session),
        ...recordOf(segment, this.records),
        session,
      });
      return this.run(segmentId, this.attend(segmentId, driver));
    }
    this.unclaimed.add(segmentId);
    const { signal } = this.share(segmentId);
    const shared = shareSegment(segment, this.claims, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    this.run(segmentId, shared);
  }

  private share(segmentId: number): AbortController {
    const sharing = new AbortController();
    if (this.tasks.signal.aborted) sharing.abort();
    this.sharing.set(segmentId, sharing);
    return sharing;
  }

  private get isShared(): boolean {
    return this.ports.source.claim !== undefined;
  }

  private get claims(): ClaimHost {
    const { source, cursors } = this.ports;
    return {
      source,
      cursors,
      clock: this.clock,
      random: this.random,
      latest: (segment) => this.sourceLayout?.segments.get(segment.segmentId) ?? { ...segment, state: 'sealed' },
      begin: (segment, record) => {
        const { segmentId } = segment;
        this.unclaimed.delete(segmentId);
        const driver = this.begin(segment, record);
        this.run(segmentId, this.attend(segmentId, driver));
        this.openGates();
        return driver;
      },
      end: ({ segmentId }) => {
        this.segments.delete(segmentId);
        this.waiting.delete(segmentId);
        this.unclaimed.add(segmentId);
      },
      again: (what, signal, work) => this.again(what, signal, work),
    };
  }

  private begin(segment: Segment, record: CursorRecord): SegmentDriver {
    const { segmentId, range } = segment;
    const driver = new SegmentDriver({ segmentId, range, legacy: isLegacy(segment) }, record, this.context);
    this.segments.set(segmentId, driver);
    this.waiting.set(segmentId, segment);
    const layout = this.remoteLayout;
    if (layout !== undefined) driver.dispatch({ type: 'layout', layout });
    if (this.isPaused(segmentId)) driver.dispatch({ type: 'pause' });
    if (this.tasks.signal.aborted) driver.dispatch({ type: 'stop' });
    return driver;
  }

  private async attend(segmentId: number, driver: SegmentDriver): Promise<void> {
    const end = await driver.ended;
    if (end === 'failed')
      this.events.emit({ type: 'failed', segmentId, error: driver.status().error, willRetry: false });
    if (end !== 'drained') return;
    this.waiting.delete(segmentId);
    this.events.emit({ type: 'drained', segmentId });
    this.openGates();
  }

  /** Starts each waiting segment whose parent segments are all drained. */
  private openGates(): void {
    const layout = this.sourceLayout;
    if (layout === undefined || this.tasks.signal.aborted) return;
    // A parent segment that is missing from the layout is drained, because the source prunes only drained segments.
    const isDrained = (parent: number) => this.hasDrained(parent) === true || !layout.segments.has(parent);
    for (const [segmentId, { parentIds }] of this.waiting) {
      if (!parentIds.every(isDrained)) continue;
      this.waiting.delete(segmentId);
      const driver = this.segments.get(segmentId);
      if (driver === undefined) continue;
      this.run(
        segmentId,
        this.again('the source', this.tasks.signal, () => driver.start()),
      );
    }
  }

  /** Polls the cursors for segments that other processes have drained, so that this process can start their child segments. */
  private async followOthers(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.interval(this.options.drainDelayMs ?? 1_000, signal);
      // Report a failure to load the cursors in the status, because it keeps waiting segments from starting.
      const records = await this.again('the cursors', signal, () => this.cursors.load());
      for (const [id, record] of records) this.records.set(id, record);
      for (const [id, driver] of this.segments) driver.claimedBy(this.records.get(claimIdOf(id))?.session ?? 0);
      this.openGates();
    }
  }

  /** Removes the stored cursors of segments that the source has deleted. */
  private async forgetPruned(layout: Layout): Promise<void> {
    for (const id of this.unclaimed) {
      if (layout.segments.has(id)) continue;
      this.unclaimed.delete(id);
      this.endSharing(id);
    }
    const gone = [...this.records.keys()].filter(
      (id) => !layout.segments.has(id) && this.records.get(id)?.drained === true,
    );
    if (gone.length === 0) return;
    const claims = gone.map(claimIdOf).filter((id) => this.records.delete(id));
    await this.cursors.write(new Map([...gone, ...claims].map((id) => [id, undefined])));
    for (const id of gone) {
      this.records.delete(id);
      this.segments.delete(id);
      this.endSharing(id);
    }
  }

  private endSharing(segmentId: number): void {
    this.sharing.get(segmentId)?.abort();
    this.sharing.delete(segmentId);
  }

  private async askBacklogs(signal: AbortSignal): Promise<void> {
    for (;;) {
      await Promise.all(Array.from(this.segments.values(), (driver) => driver.refreshBacklog()));
      await this.interval(this.options.backlogDelayMs ?? 5_000, signal, this.ports.source);
    }
  }

  /** Moves the pin regularly. Ignores failures: until the next attempt, the remote only keeps more entries than necessary. */
  private async keepPins(pins: PinKeeper, signal: AbortSignal): Promise<void> {
    const { pinDelayMs = 5_000 } = this.options;
    for (let endsAtMs = 0; ; ) {
      await this.interval(pinDelayMs, signal, this.ports.remote.pin, REST_INTERVALS.pin);
      if (this.clock.now() >= endsAtMs) {
        const ends = new Map<number, Promise<SourcePosition | undefined>>();
        const endOf = (id: number) => getOrCreate(ends, id, async () => this.ports.remote.pin?.end(id));
        await Promise.allSettled(Array.from(this.segments, ([id, one]) => one.followEnds(this.records.get(id), endOf)));
        endsAtMs = this.clock.now() + END_INTERVALS * pinDelayMs;
      }
      const [source, remote] = [this.sourceLayout, this.remoteLayout];
      if (source !== undefined && remote !== undefined) await orUndefined(() => pins.move(source, remote, signal));
    }
  }

  /** Waits for one polling interval. An idle topic waits longer, and then for as long as the port says that it is idle. */
  private async interval(
    ms: number,
    signal: AbortSignal,
    port?: Pick<EntrySource, 'whileIdle'>,
    factor = REST_INTERVALS.source,
  ): Promise<void> {
    // Round the time to a multiple of the interval, so that many idle topics wake together and can share one request.
    const restMs = (factor - 1) * ms - (this.clock.now() % Math.max(1, ms));
    if (this.isAtRest) await this.happened.changedWithin(this.clock, restMs, signal);
    if (port?.whileIdle !== undefined && this.isAtRest) {
      const wait = (idle: AbortSignal) =>
        Promise.race([this.happened.changed(idle), orUndefined(async () => port.whileIdle?.(idle))]);
      await withSignals([signal], wait);
    }
    await this.clock.sleep(ms, signal);
  }

  /** True if all entries are replicated, and no segment waits for another process. */
  private get isAtRest(): boolean {
    const isOpen = (id: number) => this.sourceLayout?.segments.get(id)?.state === 'sealed' && !this.hasDrained(id);
    return (
      this.waiting.size === 0 &&
      ![...this.unclaimed].some(isOpen) &&
      [...this.segments.values()].every(({ isAtRest }) => isAtRest)
    );
  }

  /** Repeats a task until it succeeds or the signal aborts, and reports why it fails. */
  private async again<T>(what: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const failed = (error: unknown) => {
      if (!this.failures.has(what)) this.context.failed(undefined, error);
      this.failures.set(what, `${what}: ${messageOf(error)}`);
    };
    const result = await this.tasks.retry(work, RETRY_MS, failed, signal);
    this.failures.delete(what);
    return result;
  }

  private run(segmentId: number | undefined, task: Promise<void>): void {
    this.tasks.run(task, (error) => this.events.emit({ type: 'failed', segmentId, error, willRetry: false }));
  }
}

/** The status of a segment that this process does not replicate. */
function unclaimedStatus(segmentId: number, hasDrained: boolean | undefined): SegmentStatus {
  const nothing = { unsettledEntries: 0, unsettledBytes: 0, spanEntries: 0, lanes: [] };
  if (hasDrained === true) return { segmentId, state: 'drained', waitingFor: { for: 'nothing' }, ...nothing };
  return { segmentId, state: 'waiting', waitingFor: { for: 'claim' }, ...nothing };
}
