/** The invariants of the replication to one remote: they check what processes send, store, acknowledge and report. */
import {
  comparePositions,
  formatSourcePosition,
  hasReached,
  isSameEntry,
  type SourcePosition,
} from '../../../../src/modules/entry/index.js';
import type { CursorRecord, Send } from '../../../../src/supervisor/ports/index.js';
import type { SegmentLog } from '../cluster/log.js';
import { isRecordOf } from '../cluster/topic.js';
import { Connection } from '../link/connection.js';
import type { Direction, DirectionChecks, ReplicatorProcess } from '../link/direction.js';
import { enterSession, Naming } from './naming.js';
import { ReadBackChecks } from './read-back-checks.js';
import type { Repeat, SourceEntry, Truth } from './truth.js';

/** The faults so far that can justify duplicates on the remote, or a stopped replicator. */
export interface Incidents {
  /** True after a crash, a takeover, or a send with an unknown outcome. Messages may then be stored twice. */
  isDisturbed: boolean;
  /** True if something other than the replicator has moved a pin. */
  hasLostPin: boolean;
  /** True if an operator has removed stored checkpoints, which can cause duplicates on the remote. */
  hasLostCheckpoints: boolean;
  /** True if an operator has removed all cursors while processes were running. */
  hasReset: boolean;
  /** True if an older process has written a cursor after a newer one had started. */
  hasOldWritten: boolean;
  /** True if a process's claim on a segment was revoked. That process may keep replicating the segment until it notices. */
  hasLostClaim: boolean;
  /**
   * History of the jumps of the processes' clock, oldest first: the time of each jump, and the resulting offset from virtual
   * time, in milliseconds.
   */
  readonly clocks: { readonly sinceMs: number; readonly aheadMs: number }[];
}

export class LinkChecks implements DirectionChecks {
  private readonly naming: Naming;
  private readonly readBacks: ReadBackChecks;
  private checkedTo = new Map<number, number>();
  /** By source segment: the highest position of the cursors that resets have removed. */
  private readonly resetAt = new Map<number, SourcePosition>();
  /** True once a cursor has let the pin pass copies that only the memory of its process knows. */
  private hasGivenWay = false;
  private neededSinceMs: number | undefined;

  constructor(
    private readonly link: Direction,
    private readonly truth: Truth,
    private readonly incidents: Incidents,
    private readonly isPresent: (process: ReplicatorProcess) => boolean,
  ) {
    this.naming = new Naming(truth, link.source, (entry) => this.mayBePassed(entry));
    this.readBacks = new ReadBackChecks(link);
  }

  /** Called when the source or remote topic was deleted and created again. */
  recreated(): void {
    this.checkedTo = new Map();
    this.resetAt.clear();
    this.readBacks.recreated();
  }

  /** Called before an operator removes all cursors. */
  resetting(records: ReadonlyMap<number, CursorRecord>): void {
    for (const [segmentId, { settled }] of records) {
      if (settled !== undefined && !hasReached(this.resetAt.get(segmentId), settled))
        this.resetAt.set(segmentId, settled);
    }
    this.incidents.hasLostCheckpoints = true;
    this.incidents.hasReset = true;
  }

  opened(log: SegmentLog, sourceSegmentId: number): void {
    this.readBacks.opened(log, sourceSegmentId);
  }

  written(): void {
    this.readBacks.written();
    const { records } = this.link.source.toward(this.link.remote.cluster);
    this.hasGivenWay ||= [...records.values()].some(({ searchedTo }) => searchedTo !== undefined);
    if (this.isPinNeeded) this.neededSinceMs ??= this.link.clock.nowMs;
    else this.neededSinceMs = undefined;
  }

  /** True if a stored cursor lets its segment send, or lets a successor search for copies. */
  private get isPinNeeded(): boolean {
    const { source, remote } = this.link;
    const { records } = source.toward(remote.cluster);
    return [...source.layout.segments.values()].some((segment) => {
      const record = records.get(segment.segmentId);
      return record?.readBack === 'checkpoints' && !record.drained && isRecordOf(segment, record);
    });
  }

  releasing(process: ReplicatorProcess, sinceMs: number): void {
    const { link, incidents, neededSinceMs } = this;
    link.count('pinReleased');
    if (neededSinceMs !== undefined && neededSinceMs < sinceMs && this.isPinNeeded && !process.isOutdated) {
      link.broken(`checkpoint: ${process.name} releases the pin, although a cursor needs it`);
    }
    // Another process may begin to send in the same moment. It has no pin until its next move.
    const hasProducer = [...link.remote.logs.values()].some(({ names }) =>
      [...names.values()].some((one) => one instanceof Connection && one.host === link && one.isOpen),
    );
    incidents.hasLostPin ||= hasProducer || this.isPinNeeded;
  }

  readingBack(process: ReplicatorProcess, log: SegmentLog, after: SourcePosition | undefined): void {
    const { link, incidents } = this;
    // A process that was replaced has old checkpoints, and an operator's reset removes them.
    const mayBeReplaced = link.isShared ? incidents.hasLostClaim : !this.isPresent(process) || incidents.hasOldWritten;
    if (mayBeReplaced || process.isOutdated || incidents.hasLostCheckpoints) return;
    link.count('readBackChecked');
    const complaint = this.readBacks.forbids(process, log, after);
    if (complaint !== undefined) link.broken(`reading: ${process.name} reads back ${complaint}`);
  }

  sending(process: ReplicatorProcess, connection: Connection, send: Send): void {
    const { link } = this;
    if (link.supports.dedup !== 'window' || process.isOutdated) return;
    const complaint = this.naming.sent(process.sentOf(connection.sourceSegmentId), connection.log, send);
    if (complaint !== undefined) link.broken(`duplicates: ${process.name} sends ${complaint}`);
  }

  acknowledging(segmentId: number, position: SourcePosition): void {
    const { link } = this;
    // Skip pruned segments, because their cursors were deleted.
    const log = link.source.logs.get(segmentId);
    if (log === undefined) return;
    const stored = link.source.toward(link.remote.cluster).records.get(segmentId);
    if (hasReached(stored?.settled, position) || hasReached(this.resetAt.get(segmentId), position)) return;
    // A replicator may acknowledge an entry beyond its stored cursor only if the source has already evicted that entry.
    const entry = this.truth
      .inSegment(link.source.cluster, segmentId)
      .find((one) => isSameEntry(one.position, position));
    if (entry?.excused.get(link.remote.cluster) === 'evicted') return;
    // Only an entry that the remote is owed has that mark. Any other one must be deleted, and within a gap that the cursor stores.
    if (log.indexAfter(position) <= log.trimmed && hasReached(stored?.emptyUpTo, position)) return;
    const settled = stored?.settled === undefined ? 'nothing' : formatSourcePosition(stored.settled);
    const what = `${formatSourcePosition(position)} in segment ${segmentId}`;
    link.broken(`cursor: ${link.name} acknowledges ${what}, but only ${settled} is durably settled`);
  }

  stopped(process: ReplicatorProcess, notice: { readonly reason: string; readonly message: string }): void {
    const { link, incidents } = this;
    link.count(`stopped ${notice.reason}`);
    // Fencing the newest replicator process is a bug, unless an older process wrote a cursor late or a claim was revoked.
    const isAllowed =
      !this.isPresent(process) || incidents.hasOldWritten || incidents.hasLostClaim || incidents.hasReset;
    const isTakenOver = notice.reason === 'fenced' && !isAllowed;
    // Stopping with `pinLost` is legitimate only if a fault or a quota moved the pin, or if the process still replicates a deleted topic.
    const isPinKept = notice.reason === 'pinLost' && !incidents.hasLostPin && !this.hasGivenWay && !process.isOutdated;
    // Stopping with `sourceWentBackwards` is legitimate only if a topic was recreated while the replicator process was running.
    const isRebuilt = notice.reason === 'sourceWentBackwards' && !process.isOutdated;
    if (!isTakenOver && !isPinKept && !isRebuilt) return;
    link.broken(`progress: ${process.name} stops: ${notice.message}`);
  }

  givenUp(process: ReplicatorProcess, notice: { readonly segmentId: number; readonly position: SourcePosition }): void {
    process.sentOf(notice.segmentId).messages.set(formatSourcePosition(notice.position), 'givenUp');
  }

  /** Checks a cursor write: all entries up to the cursor must be settled, or the whole segment if it is marked as drained. */
  writing(process: ReplicatorProcess, segmentId: number, record: CursorRecord): void {
    const { link } = this;
    const { settled, drained } = record;
    enterSession(process.sentOf(segmentId), record.session);
    const log = link.source.logs.get(segmentId);
    const segment = link.source.layout.segments.get(segmentId);
    if (log === undefined || segment === undefined || !isRecordOf(segment, record)) return;
    const entries = this.truth.inSegment(link.source.cluster, segmentId);
    const from = this.checkedTo.get(segmentId) ?? 0;
    const to = drained ? entries.length : log.indexAfter(settled);
    for (let i = from; i < to; i++) {
      const entry = entries[i] as SourceEntry;
      const owed = this.owes(entry);
      if (owed === undefined) continue;
      return link.broken(`cursor: ${process.name} passes ${formatSourcePosition(entry.position)}, and ${owed}`);
    }
    if (to > from) this.checkedTo.set(segmentId, to);
    if (drained && !log.sealed) link.broken(`drained: segment ${segmentId} of ${process.name} is not sealed`);
    // The store refuses the write of a process that was replaced. Its checkpoints may be after the copies of its successor.
    const isRefused = (link.source.toward(link.remote.cluster).records.get(segmentId)?.session ?? 0) > record.session;
    if (link.supports.dedup === 'readBack' && !isRefused) this.checkCheckpoints(process, segmentId, record);
  }

  removing(process: ReplicatorProcess, segmentId: number): void {
    const { link } = this;
    const segment = link.source.layout.segments.get(segmentId);
    const record = link.source.toward(link.remote.cluster).records.get(segmentId);
    if (process.isOutdated || segment === undefined || record === undefined || !isRecordOf(segment, record)) return;
    link.broken(`cursor: ${process.name} removes the cursor of segment ${segmentId}, which the source still has`);
  }

  /** Checks that a checkpoint is before all copies that may have to be read back. */
  private checkCheckpoints(
    process: ReplicatorProcess,
    sourceSegmentId: number,
    { settled, emptyUpTo, checkpoints }: CursorRecord,
  ): void {
    const { source, remote } = this.link;
    const checked = process.checkedCheckpoints.get(sourceSegmentId);
    for (const [segmentId, at] of checkpoints) {
      const log = remote.logs.get(segmentId);
      if (log === undefined) continue;
      const end = log.indexAfter(at);
      for (let i = Math.max(log.trimmed, log.indexAfter(checked?.get(segmentId))); i < end; i++) {
        const copied = this.truth.copyAt(remote.cluster, log.entries[i]?.position as SourcePosition);
        if (copied === undefined || copied.cluster !== source.cluster || copied.segmentId !== sourceSegmentId) continue;
        if (copied.isDeleted || (settled !== undefined && comparePositions(copied.position, settled) <= 0)) continue;
        // No successor reads an entry that the cursor has passed as lost.
        if (hasReached(emptyUpTo, copied.position)) continue;
        const where = formatSourcePosition(copied.position);
        return this.link.broken(
          `checkpoint: ${process.name} would not find its copy of ${where} in segment ${segmentId}`,
        );
      }
    }
    process.checkedCheckpoints.set(sourceSegmentId, checkpoints);
  }

  /** Returns why the remote still needs an entry; undefined if the entry has arrived or may be dropped, e.g. after its TTL. */
  owes(entry: SourceEntry): string | undefined {
    const { link, truth, incidents } = this;
    const remote = link.remote.cluster;
    const owed = truth.owes(entry, remote);
    if (owed === undefined) return undefined;
    const { chunkExpiryMs = 0 } = link.options;
    if (this.mayBeExpired(entry)) {
      entry.excused.set(remote, 'expired');
      link.count('excused expired');
      return undefined;
    }
    const [message] = entry.messages;
    if (entry.chunk === undefined || message === undefined) return owed;
    const isCut = message.place < 0 && link.source.logs.get(entry.segmentId)?.sealed === true;
    // Only a producer that is slow or dead is a reason to give a message up.
    const endMs = message.place < 0 ? link.clock.nowMs : (message.entries.at(-1) as SourceEntry).publishedAtMs;
    const ageMs = endMs - (message.entries[0] as SourceEntry).publishedAtMs;
    const aheadMs = incidents.clocks.map((clock) => clock.aheadMs);
    const setForwardMs = Math.max(...aheadMs) - Math.min(...aheadMs);
    const isOld = ageMs + setForwardMs >= chunkExpiryMs;
    if (!isCut && !isOld && !message.entries.some(({ excused }) => excused.has(remote))) return owed;
    for (const chunk of message.entries) chunk.excused.set(remote, 'givenUp');
    link.count('excused givenUp');
    return undefined;
  }

  /** True if the remote lacks a message of an entry for no other reason than that the source has discarded it. */
  lacks(entry: SourceEntry): boolean {
    const remote = this.link.remote.cluster;
    const isForRemote = entry.remotes?.includes(remote) ?? true;
    // The chunks of a message are given up together, and the replicator reports that in another way.
    if (!isForRemote || entry.chunk !== undefined || entry.excused.get(remote) !== 'evicted') return false;
    return !this.mayBeExpired(entry) && entry.messages.some(({ stored }) => !stored.has(remote));
  }

  /** Returns why a duplicate on the remote breaks an invariant; undefined if the duplicate is allowed. */
  forbidsRepeat(repeat: Repeat): string | undefined {
    const { incidents, link } = this;
    const { before, segmentId } = repeat;
    if (!incidents.isDisturbed) return 'no process has crashed, and every answer came';
    const isReadBack = link.supports.dedup === 'readBack';
    // Duplicates are allowed if checkpoints or the pin were lost, because read-back can then miss existing copies.
    if (isReadBack && (incidents.hasLostCheckpoints || incidents.hasLostPin)) return undefined;
    if (before.includes(segmentId)) return 'it is in this segment already';
    if (isReadBack) return 'it could have been read back';
    // The partitions of a classic topic hand on no floors, because their ranges do not say which keys they have.
    const { partitions } = link.remote;
    const isMigrated = partitions.size > 1 && !partitions.has(segmentId) && before.every((id) => partitions.has(id));
    return isMigrated ? undefined : 'the dedup window or its floors should have shown it';
  }

  private mayBePassed(entry: SourceEntry): boolean {
    return this.mayBeExpired(entry) || entry.excused.has(this.link.remote.cluster);
  }

  /** True if the entry's age ever exceeded the TTL on the replicators' simulated clock, which can jump. */
  private mayBeExpired({ publishedAtMs }: SourceEntry): boolean {
    const { link, incidents } = this;
    const { ttlMs = 0 } = link.options;
    if (ttlMs === 0) return false;
    return incidents.clocks.some(({ aheadMs }, i) => {
      const untilMs = incidents.clocks[i + 1]?.sinceMs ?? link.clock.nowMs;
      return untilMs >= publishedAtMs && untilMs + aheadMs - publishedAtMs > ttlMs;
    });
  }
}
