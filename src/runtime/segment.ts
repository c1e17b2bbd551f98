/**
 * Replicates one source segment. The state machine `SegmentReplicator` makes all decisions. This code makes the calls to the
 * clusters and to the cursor store, and gives their results back as events.
 */

import { comparePositions, type SegmentIdentity } from '../core/dedup/index.js';
import { countMessages, parseEntry, type SourcePosition } from '../core/entry/index.js';
import { messageOf } from '../core/errors.js';
import {
  type Amount,
  type Recovery,
  type ReplicatorCounters,
  type SegmentEffect,
  type SegmentEvent,
  type SegmentNotice,
  type SegmentOptions,
  SegmentReplicator,
  type SegmentReplicatorStart,
  type SegmentReport,
  SegmentTrace,
} from '../core/replication/index.js';
import type { SourceSegment } from '../core/routing/index.js';
import { after, callHost, deferred, orUndefined, Timer } from '../platform/index.js';
import type {
  Clock,
  CursorRecord,
  CursorStore,
  EntrySource,
  RemotePin,
  RemoteProducer,
  RemoteTopic,
  RemoteTopicLayout,
  SchemaTranslator,
  SendResult,
  StoredEntry,
} from '../ports/index.js';
import { readBackSegment } from './read-back.js';
import { isRebuilt } from './rebuilt-source.js';
import type { SharedLimit } from './shared-limit.js';

export interface SegmentContext {
  readonly source: EntrySource;
  readonly remote: RemoteTopic;
  readonly cursors: CursorStore;
  readonly schemas: SchemaTranslator | undefined;
  readonly slowPath: SharedLimit | undefined;
  readonly rate: SharedLimit | undefined;
  readonly clock: Clock;
  readonly options: SegmentOptions;
  readonly counters: ReplicatorCounters;
  /** Receives a text trace of each segment's state machine, line by line. Tests can replay the trace. */
  readonly trace: ((segmentId: number, line: string) => void) | undefined;
  happened(): void;
  /** The last known layout of the remote. */
  remoteLayout(): RemoteTopicLayout | undefined;
  notice(segmentId: number, notice: SegmentNotice): void;
  /** Is called when a call to an adapter has failed and will be repeated. */
  failed(segmentId: number | undefined, error: unknown): void;
  /** Is called after a cursor was stored. */
  written(segmentId: number, record: CursorRecord): void;
}

export interface SegmentStatus extends Omit<SegmentReport, 'unsettledSinceMs'> {
  /**
   * Age of the oldest entry that is not on the remote, in milliseconds; 0 if all entries are. Absent if unknown. If the source
   * does not deliver that entry, this is the time since the entry appeared in the backlog.
   */
  readonly lagMs?: number;
  /** Read-back progress: the remote segment being scanned for existing copies, and the number of entries scanned so far. */
  readonly readingBack?: { readonly segmentId: number; readonly entries: number };
  /** The backlog of the replicator's subscription on this source segment, in entries. Absent if unknown. */
  readonly backlog?: number;
  /** The error that has ended replication of the segment. It is a defect of an adapter or of isthmus. */
  readonly error?: unknown;
}

const CLOSE_ATTEMPTS = 5;
const CLOSE_RETRY_MS = 200;

interface OpenProducer {
  readonly producer: RemoteProducer;
  /** The number of sends that have no result yet. */
  unanswered: number;
  /** An error that the producer has thrown. After that, the producer is not used any more. */
  error?: string;
}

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
  private readonly producers = new Map<number, OpenProducer | undefined>();
  private readonly closing = new Set<Promise<void>>();
  private readonly ending = new AbortController();
  private readAbort: AbortController | undefined;
  private cancelGrant = () => {};
  /** The oldest source entry that is being delayed by the send rate limit. */
  private rateLimited: StoredEntry | undefined;
  private readingBack: SegmentStatus['readingBack'];
  private error: unknown;
  /** Names of the calls to the source, the remote or the cursor store that are being retried. */
  private readonly failing = new Set<string>();
  private backlog: number | undefined;
  /** The sequence number of the latest backlog query, used to discard stale answers. */
  private backlogQuestion = 0;
  /** True if the segment is fully replicated, and the source does not keep any of its entries for this replicator. */
  isAcknowledged = false;
  private unacknowledged: SourcePosition | undefined;
  /** The settled position at the previous backlog poll, used to detect whether replication makes progress. */
  private settledBefore: SourcePosition | undefined;
  /** Since when the source has reported a backlog without delivering any of it. */
  private undeliveredSinceMs: number | undefined;
  private readonly end = deferred<SegmentEnd>();
  /** Resolves when replication of the segment has ended and all its producers are closed. */
  readonly ended = this.end.promise;

  constructor(
    private readonly segment: SourceSegment,
    private readonly record: CursorRecord,
    private readonly context: SegmentContext,
  ) {
    const { source, remote, options, counters, clock, schemas } = context;
    this.timer = new Timer(clock, () => this.dispatch({ type: 'wake' }));
    const start: SegmentReplicatorStart = {
      source: segment,
      sourceCluster: source.cluster,
      remoteCluster: remote.cluster,
      maxEntryBytes: remote.maxEntryBytes,
      supports: remote.supports,
      options: { ...options, translateSchemas: schemas !== undefined },
      record,
      counters,
    };
    this.machine = new SegmentReplicator(start);
    const { trace } = context;
    if (trace !== undefined) {
      this.trace = new SegmentTrace(start, (line) => callHost('trace', () => trace(segment.segmentId, line)));
    }
    if (!this.machine.isDrained) return;
    // Resend the drained segment's final acknowledgement, in case the source never received it.
    if (record.settled !== undefined) void this.acknowledge(record.settled);
    this.finish('drained');
  }

  get isDrained(): boolean {
    return this.machine.isDrained;
  }

  /** True if all entries are settled and acknowledged, and none was settled since the previous backlog poll. */
  get isAtRest(): boolean {
    if (this.machine.isDrained) return this.isAcknowledged;
    const isStill = this.machine.report().settled === this.settledBefore;
    return this.isIdle && this.backlog === 0 && this.unacknowledged === undefined && isStill;
  }

  private get isIdle(): boolean {
    const { waitingFor, unsettledEntries } = this.machine.report();
    return waitingFor.for === 'entries' && unsettledEntries === 0 && this.rateLimited === undefined;
  }

  status(): SegmentStatus {
    const { unsettledSinceMs, ...report } = this.machine.report();
    const { clock } = this.context;
    const limited = report.waitingFor.for === 'entries' ? this.rateLimited : undefined;
    const isAtEnd = limited === undefined && report.unsettledEntries === 0 && report.waitingFor.for === 'entries';
    const nowMs = clock.timeOfDay?.() ?? clock.now();
    const undeliveredMs = this.undeliveredSinceMs === undefined ? 0 : clock.now() - this.undeliveredSinceMs;
    const sinceMs = unsettledSinceMs ?? (isAtEnd ? nowMs - undeliveredMs : limited && publishedAtMs(limited));
    const lagMs = sinceMs === undefined ? undefined : Math.max(0, nowMs - sinceMs);
    return {
      ...report,
      ...(limited === undefined ? {} : { waitingFor: { for: 'rateLimit' } }),
      ...(this.backlog === undefined ? {} : { backlog: this.backlog }),
      ...(lagMs === undefined ? {} : { lagMs }),
      ...(this.readingBack === undefined ? {} : { readingBack: this.readingBack }),
      ...(this.error === undefined ? {} : { state: 'stopped', error: this.error }),
    };
  }

  /**
   * Stops replicating the segment if a process with a higher session number has claimed it. This applies even if that process has
   * since lost its claim, because it can still write the cursor.
   */
  claimedBy(session: number): void {
    if (session > this.record.session) this.dispatch({ type: 'writeFenced', session });
  }

  /** Ends immediately, without waiting for the results of sends and without storing the cursor. */
  abandon(): void {
    this.finish('stopped');
  }

  /** Starts reading. Call this once all parent segments are drained. Rejects if the source is unreadable, and may be retried. */
  async start(): Promise<void> {
    const { source } = this.context;
    const { segmentId, legacy } = this.segment;
    const { signal } = this.ending;
    try {
      const acknowledged = await source.acknowledged(segmentId);
      const isNew = legacy && (await isRebuilt(source, segmentId, this.record, acknowledged, signal));
      this.dispatch({ type: 'start', acknowledged, isRebuilt: isNew });
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Reports the first failure of an adapter call. Failed retries are not reported. */
  private failed(call: string, error: unknown): void {
    if (!this.failing.has(call)) this.context.failed(this.segment.segmentId, error);
    this.failing.add(call);
  }

  private async acknowledge(position: SourcePosition): Promise<void> {
    this.unacknowledged = position;
    try {
      await this.context.source.acknowledge(this.segment.segmentId, position);
      this.failing.delete('acknowledge');
      if (this.unacknowledged === position) this.unacknowledged = undefined;
    } catch (error) {
      return this.failed('acknowledge', error);
    }
    const isCaughtUp = this.unacknowledged === undefined && this.machine.report().unsettledEntries === 0;
    if (isCaughtUp && this.backlog !== undefined && this.backlog > 0) await this.countBacklog();
  }

  /**
   * Advances this source segment's checkpoints past entries that other producers wrote to the remote. Otherwise an idle source
   * segment would hold back the pin, and the remote could not delete those entries.
   */
  async followEnds(record: CursorRecord | undefined, endOf: RemotePin['end']): Promise<void> {
    const { source } = this.context;
    for (const { segmentId, state } of this.machine.report().lanes) {
      const at = state === 'open' && !this.ending.signal.aborted ? await endOf(segmentId) : undefined;
      const checkpoint = record?.checkpoints.get(segmentId);
      if (at === undefined || (checkpoint !== undefined && comparePositions(at, checkpoint) <= 0)) continue;
      this.dispatch({ type: 'end', segmentId, at, until: await source.lastPosition(this.segment.segmentId) });
    }
  }

  private async countBacklog(): Promise<void> {
    const question = ++this.backlogQuestion;
    const backlog = await orUndefined(() => this.context.source.backlog(this.segment.segmentId));
    if (question === this.backlogQuestion) this.backlog = backlog;
    if (this.backlog === 0) this.undeliveredSinceMs = undefined;
  }

  /** Asks the source for the backlog. If that fails, the backlog is unknown. */
  async refreshBacklog(): Promise<void> {
    // Skip the backlog query if replication of the segment has stopped. The query can make the source acknowledge markers beyond
    // the stored cursor, and the next replicator process would report that gap as lost entries.
    if (this.isAcknowledged || (this.ending.signal.aborted && !this.machine.isDrained)) return;
    // Read `isDrained` before querying the backlog: a backlog of 0 can grow again unless the segment was already drained.
    const isFinal = this.machine.isDrained;
    if (this.unacknowledged !== undefined) await this.acknowledge(this.unacknowledged);
    await this.countBacklog();
    this.isAcknowledged = isFinal && this.backlog === 0;
    await this.followSubscription();
  }

  /**
   * Detects when something other than the replicator has advanced the source subscription. An operator or a TTL may have skipped
   * an entry that blocks replication. On an idle segment, the broker may have acknowledged markers itself.
   */
  private async followSubscription(): Promise<void> {
    const { settled, unsettledEntries } = this.machine.report();
    const isUnmoved = settled === this.settledBefore;
    const isBlocked = unsettledEntries > 0 && isUnmoved;
    this.settledBefore = settled;
    if (!(isBlocked || this.isIdle) || this.ending.signal.aborted) return;
    const position = await orUndefined(() => this.context.source.acknowledged(this.segment.segmentId));
    const isNew = position !== undefined && (settled === undefined || comparePositions(position, settled) > 0);
    const isStill = isBlocked ? this.machine.report().unsettledEntries > 0 : this.isIdle;
    if (isNew && isStill) this.dispatch({ type: 'acknowledged', position });
    // If all entries that were read are acknowledged, a backlog consists of entries that the source has not delivered.
    const isAcknowledged =
      settled === undefined || (position !== undefined && comparePositions(position, settled) === 0);
    if (isUnmoved && isAcknowledged && this.isIdle && this.backlog)
      this.undeliveredSinceMs ??= this.context.clock.now();
  }

  dispatch(event: SegmentEvent): void {
    if (this.ending.signal.aborted) return;
    this.events.push(event);
    this.context.happened();
    if (!this.isStepping) this.step();
  }

  /** Handles all waiting events. Lets other tasks of the process run in between, because some events take long. */
  private step(): void {
    this.isStepping = true;
    const { trace } = this;
    const { clock } = this.context;
    const untilMs = clock.now() + TURN_MS;
    try {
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
        return this.send(effect);
      case 'read':
        void this.read(effect);
        return;
      case 'open':
        this.producers.set(effect.laneId, undefined);
        void this.open(effect);
        return;
      case 'close':
        return this.close(effect.laneId);
      case 'recover':
        void this.recover(effect).then((recovery) =>
          this.dispatch({ type: 'recovered', segmentId: effect.segmentId, recovery }),
        );
        return;
      case 'acquire': {
        const { slowPath, clock } = context;
        if (slowPath === undefined) return this.dispatch({ type: 'granted' });
        return slowPath.acquire(this, { bytes: effect.bytes, messages: 0 }, () => {
          // Yield to the event loop before re-batching, so that hundreds of re-batching segments cannot starve other replication.
          // If the previous batch was slow to process, also wait a millisecond.
          this.cancelGrant = after(clock, Math.min(1, slowPath.lastMs), () => {
            const begunMs = clock.now();
            this.dispatch({ type: 'granted' });
            slowPath.lastMs = clock.now() - begunMs;
          });
        });
      }
      case 'release':
        this.cancelGrant();
        return context.slowPath?.release(this);
      case 'write':
        void this.write(effect.record);
        return;
      case 'acknowledge':
        void this.acknowledge(effect.position);
        return;
      case 'translate':
        void this.translate(effect.version, effect.bytes);
        return;
      case 'wake':
        return this.timer.set(Math.min(effect.atMs, this.context.clock.now() + MAX_WAIT_MS));
      case 'notice':
        return context.notice(segment.segmentId, effect.notice);
      case 'drained':
      case 'stopped':
        return;
    }
  }

  /** Sends an entry. If the producer throws an error, it is unknown whether the remote has stored the unanswered entries. */
  private send({ laneId, send }: Extract<SegmentEffect, { type: 'send' }>): void {
    const open = this.producers.get(laneId);
    if (open === undefined) return;
    open.unanswered++;
    try {
      if (open.error === undefined) open.producer.send(send);
    } catch (error) {
      open.error = messageOf(error);
    }
    if (open.error === undefined) return;
    const result: SendResult = { type: 'ambiguous', reason: `the producer threw an error: ${open.error}` };
    for (; open.unanswered > 0; open.unanswered--) this.dispatch({ type: 'result', laneId, result });
  }

  private get identity(): SegmentIdentity {
    return { segmentId: this.segment.segmentId, createdAtMs: this.record.createdAtMs ?? 0 };
  }

  private finish(end: SegmentEnd): void {
    if (this.ending.signal.aborted) return;
    this.ending.abort();
    this.backlogQuestion++;
    this.backlog = undefined;
    this.timer.clear();
    this.readAbort?.abort();
    const { slowPath, rate } = this.context;
    slowPath?.release(this);
    rate?.release(this);
    for (const laneId of [...this.producers.keys()]) this.close(laneId);
    void Promise.all(this.closing).then(() => this.end.resolve(end));
  }

  private async read({ readId, after, maxEntries, maxBytes }: Extract<SegmentEffect, { type: 'read' }>): Promise<void> {
    const { source, rate } = this.context;
    this.readAbort?.abort();
    rate?.release(this);
    this.rateLimited = undefined;
    const reading = new AbortController();
    this.readAbort = reading;
    const { signal } = reading;
    const share = rate?.share ?? { bytes: maxBytes, messages: maxEntries };
    const limits = {
      maxEntries: Math.min(maxEntries, share.messages),
      maxBytes: Math.min(maxBytes, share.bytes),
      signal,
    };
    try {
      const { entries, ended } = await source.read(this.segment.segmentId, after, limits);
      if (signal.aborted) return;
      this.failing.delete('read');
      if (entries.length > 0) this.undeliveredSinceMs = undefined;
      const arrived = () => {
        this.rateLimited = undefined;
        this.readAbort = undefined;
        rate?.release(this);
        this.dispatch({ type: 'read', readId, entries, ended });
      };
      [this.rateLimited] = entries;
      if (rate === undefined || this.rateLimited === undefined) return arrived();
      rate.acquire(this, sizeOf(entries), arrived);
    } catch (error) {
      if (signal.aborted) return;
      this.readAbort = undefined;
      this.failed('read', error);
      this.dispatch({ type: 'readFailed', readId, reason: messageOf(error) });
    }
  }

  private async open({ laneId, segmentId, checkpoint }: Extract<SegmentEffect, { type: 'open' }>): Promise<void> {
    const { source, remote } = this.context;
    const onResult = (result: SendResult) => {
      const open = this.producers.get(laneId);
      if (open === undefined || open.error !== undefined) return;
      open.unanswered--;
      this.dispatch({ type: 'result', laneId, result });
    };
    try {
      const result = await remote.open(this.identity, segmentId, onResult);
      if (result.type !== 'opened') {
        this.producers.delete(laneId);
        return this.dispatch({ type: 'openFailed', laneId, failure: result });
      }
      if (!this.producers.has(laneId)) return this.closeProducer(result.producer);
      this.producers.set(laneId, { producer: result.producer, unanswered: 0 });
      if (remote.supports.dedup === 'window') {
        const lastPosition = await source.lastPosition(this.segment.segmentId);
        this.failing.delete('open');
        return this.dispatch({ type: 'opened', laneId, watermark: result.watermark, lastPosition });
      }
      const found = await this.readBack(segmentId, checkpoint, result.producer);
      const lastPosition = await source.lastPosition(this.segment.segmentId);
      if ('failure' in found) {
        this.close(laneId);
        return this.dispatch({ type: 'openFailed', laneId, failure: found.failure });
      }
      this.failing.delete('open');
      this.dispatch({ type: 'opened', laneId, lastPosition, ...found });
    } catch (error) {
      this.close(laneId);
      this.failed('open', error);
      this.dispatch({ type: 'openFailed', laneId, failure: { type: 'unavailable', reason: messageOf(error) } });
    }
  }

  private readBack(segmentId: number, checkpoint: SourcePosition | undefined, producer: RemoteProducer | undefined) {
    const { remote, cursors, source } = this.context;
    const { session } = this.record;
    const ports = { remote, cursors, sourceCluster: source.cluster, sourceSegmentId: this.segment.segmentId, session };
    const range = { segmentId, checkpoint, producer, layout: this.context.remoteLayout() };
    const onProgress = (entries: number) => {
      this.readingBack = { segmentId, entries };
    };
    return readBackSegment(ports, range, this.ending.signal, onProgress).finally(() => {
      this.readingBack = undefined;
    });
  }

  private async recover({ segmentId, checkpoint }: Extract<SegmentEffect, { type: 'recover' }>): Promise<Recovery> {
    const { remote, source } = this.context;
    try {
      if (remote.supports.dedup === 'window') {
        const known = await remote.watermark(this.identity, segmentId);
        if (known.type === 'known') return { type: 'watermark', watermark: known.watermark };
        return known.type === 'pruned' ? known : { type: 'failed', reason: `${known.type}: ${known.reason}` };
      }
      const found = await this.readBack(segmentId, checkpoint, undefined);
      if ('failure' in found) return found.failure;
      if (found.copies === undefined) return { type: 'pruned' };
      const lastPosition = await source.lastPosition(this.segment.segmentId);
      return { type: 'copies', copies: found.copies, end: found.end, lastPosition };
    } catch (error) {
      return { type: 'failed', reason: messageOf(error) };
    }
  }

  private close(laneId: number): void {
    const open = this.producers.get(laneId);
    this.producers.delete(laneId);
    if (open !== undefined) this.closeProducer(open.producer);
  }

  private closeProducer(producer: RemoteProducer): void {
    const closed = this.tryToClose(producer).then(() => {
      this.closing.delete(closed);
    });
    this.closing.add(closed);
  }

  /** Closes a producer, with retries, because a producer that stays open blocks its name for successors. */
  private async tryToClose(producer: RemoteProducer): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await producer.close();
      } catch {
        if (attempt === CLOSE_ATTEMPTS) return;
      }
      await this.context.clock.sleep(CLOSE_RETRY_MS, new AbortController().signal);
    }
  }

  private async write(record: CursorRecord): Promise<void> {
    const { segmentId } = this.segment;
    try {
      const result = await this.context.cursors.write(new Map([[segmentId, record]]));
      if (result.type === 'fenced') return this.dispatch({ type: 'writeFenced', session: result.session });
      this.failing.delete('write');
      this.context.written(segmentId, record);
      this.dispatch({ type: 'written' });
    } catch (error) {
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

/** An entry's publish time in milliseconds since the epoch; undefined if the entry is corrupt. */
function publishedAtMs({ bytes }: StoredEntry): number | undefined {
  try {
    return parseEntry(bytes).publishedAtMs;
  } catch {
    return undefined;
  }
}

function sizeOf(entries: readonly StoredEntry[]): Amount {
  let bytes = 0;
  let messages = 0;
  for (const entry of entries) {
    bytes += entry.bytes.length;
    messages += countMessages(entry.bytes);
  }
  return { bytes, messages };
}
