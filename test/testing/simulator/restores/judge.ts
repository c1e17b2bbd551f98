/** Judges a world with restores by what the two topics hold at its end, and by what the replicator has reported. */

import { hasReached, parseEntry } from '../../../../src/modules/entry/index.js';
import { messageOf } from '../../../../src/modules/errors.js';
import type { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import { UNCHECKED_PRUNING } from '../../../../src/supervisor/core/replication/index.js';
import type { CursorRecord, CursorStore, RemoteSupport, StoredEntry } from '../../../../src/supervisor/ports/index.js';
import type { ReplicatorEvent } from '../../../../src/supervisor/runtime/index.js';
import { ChunkedMessages } from './chunks.js';
import { FaultFacts } from './fault-facts.js';
import { faultOfDuplicate, faultOfFalseRestore, faultOfUnchecked, type KnownFault } from './known-faults.js';
import { entriesOn, numbersIn, numbersOn } from './messages.js';
import {
  atReusedPositions,
  type GivenUp,
  prunedWithinGivenUp,
  type RemovedCopy,
  type SourceRestore,
  underDroppedName,
} from './named-losses.js';

interface JudgedWorld {
  readonly topics: readonly [source: MemoryTopic, remote: MemoryTopic];
  readonly cursors: CursorStore;
  nowMs(): number;
  count(what: string): void;
  broken(message: string): void;
  met(fault: KnownFault): void;
}

/** A message that the source has, and whose copy a restore has removed. */
export interface OwedCopy {
  readonly number: number;
  readonly segmentId: number;
  readonly writtenMs: number;
}

/** Two restores are at least this far apart, in milliseconds, so that the first one is noticed before the second. */
export const APART_MS = 75_000;

export class RestoreJudge {
  readonly chunked = new ChunkedMessages();
  readonly facts: FaultFacts;
  /** The key of each message, by its number. */
  private readonly keys: string[] = [];
  /** The entries that the source has deleted after they were acknowledged. */
  private deleted: readonly (StoredEntry & { readonly segmentId: number })[] = [];
  /** The messages that a remote with dedup windows may store twice, because a backup had them as not replicated. */
  private readonly repeatable = new Set<number>();
  /** The messages that the source had deleted when a loss was reported. */
  private readonly lostOnce = new Set<number>();
  /** Those of them that neither cluster had when the source was restored, and that the remote has not got since. */
  private readonly staysLost = new Set<number>();
  /** The messages that were lost with a pruned segment, before a restore of the source. That restore can bring the segment back. */
  private readonly lostWithSegment = new Set<number>();
  /** The messages whose loss was reported before the cursors went back with the source. */
  private readonly forgottenReports = new Set<number>();
  /** The messages that neither cluster had when the source was restored. If its backup has them, they can only arrive late. */
  private readonly returned = new Set<number>();
  /** By segment: the messages below this number were written before a restore that looks like the segment's first start. */
  private readonly beforeFirstStart = new Map<number, number>();
  /** The messages that followed a restore of the source, if the cursors went back to before it. A step back is their only report. */
  private readonly unknownToCursors = new Set<number>();
  /** The messages that may be lost without a report: in any case, once deleted, or as hidden copies. */
  private readonly namedLosses = {
    always: new Set<number>(),
    deleted: new Set<number>(),
    hidden: new Set<number>(),
  };
  private readonly givenUp: GivenUp[] = [];
  /** The copies that the latest restore of the remote has removed. */
  private removed: readonly RemovedCopy[] = [];
  /** Those of them that a pruning right after that restore may lose. */
  private hiddenInPruned: readonly RemovedCopy[] = [];
  private readonly sourceRestores: SourceRestore[] = [];
  /** The entries of the segments that the remote has pruned, by segment. Its consumers have got them. */
  private consumed: ReadonlyMap<number, readonly StoredEntry[]> = new Map();
  /** The messages whose copies a restore of the remote has removed. */
  private readonly takenBack = new Set<number>();
  /** By session number: the name of the process that was the first to write it. */
  private readonly sessions = new Map<number, string>();
  private hasPruned = false;
  private restoredAtMs: number | undefined;
  private remoteBackupMs = 0;
  private isRemoteRestored = false;

  constructor(
    private readonly world: JudgedWorld,
    private readonly dedup: RemoteSupport['dedup'],
  ) {
    const { chunked, givenUp, sourceRestores } = this;
    this.facts = new FaultFacts({
      dedup,
      chunked,
      givenUp,
      sourceRestores,
      areCursorsOnRemote: () => world.cursors.isOnRemote === true,
      nowMs: () => world.nowMs(),
      written: () => this.written(),
    });
  }

  /** Counts a known fault. Without one, the run fails with the message. */
  private knownOrBroken(fault: KnownFault | undefined, message: string): void {
    if (fault === undefined) this.world.broken(message);
    else this.world.met(fault);
  }

  /** Returns the number of a new message. */
  newMessage(key: string): number {
    return this.keys.push(key) - 1;
  }

  /** A segment that is older than the cursors and has none starts as if for the first time. Its deleted entries need no report. */
  cursorsRestored(records: ReadonlyMap<number, CursorRecord>): void {
    const first = this.sourceRestores.find(({ atMs }) => atMs >= this.remoteBackupMs)?.next ?? this.keys.length;
    for (let number = first; number < this.keys.length; number++) this.unknownToCursors.add(number);
    const firstNew = Math.min(...[...records.values()].flatMap(({ firstNewSegmentId }) => firstNewSegmentId ?? []));
    for (const id of this.world.topics[0].layout.segments.keys()) {
      if (id < firstNew && !records.has(id)) this.beforeFirstStart.set(id, this.keys.length);
    }
    for (const { number } of atReusedPositions(this.removed, records, this.sourceRestores))
      this.namedLosses.deleted.add(number);
  }

  trimmed(segmentId: number, entries: readonly StoredEntry[]): void {
    this.deleted = [...this.deleted, ...entries.map((entry) => ({ ...entry, segmentId }))];
  }

  /** Call this before the remote prunes a segment. */
  prunedOnRemote(segmentId: number): void {
    this.hasPruned = true;
    this.facts.remotePruned();
    if (this.dedup === 'window' && this.facts.isPruningForbidden)
      for (const { number } of this.hiddenInPruned) this.namedLosses.hidden.add(number);
    this.consumed = new Map([...this.consumed, [segmentId, this.world.topics[1].entries(segmentId)]]);
  }

  private copies(): number[] {
    return numbersOn(this.world.topics[1], this.consumed);
  }

  isSeparate(): boolean {
    return this.world.nowMs() - (this.restoredAtMs ?? Number.NEGATIVE_INFINITY) >= APART_MS;
  }

  /**
   * `saved` has the cursors that the backup contains. Returns the function to call just before this backup is restored, with the
   * cursors of that moment.
   */
  backedUp(
    topic: MemoryTopic,
    saved: ReadonlyMap<number, CursorRecord> | undefined,
  ): (records: ReadonlyMap<number, CursorRecord>) => void {
    const [source] = this.world.topics;
    const { deleted, consumed, sourceRestores } = this;
    const backupMs = this.world.nowMs();
    const unacknowledged = unacknowledgedOn(source);
    const noteRestore = topic === source ? undefined : this.facts.remoteBackedUp();
    const resent = [...source.layout.segments.keys()].flatMap((id) =>
      source.entries(id).filter(({ position }) => saved?.has(id) && !hasReached(saved.get(id)?.settled, position)),
    );
    // After a restore of the remote, these are due to be sent again, even if no process has noticed that yet.
    const copied = new Set(this.copies());
    const lacking = numbersOn(source).filter((number) => !copied.has(number));
    return (records) => {
      this.restoredAtMs = this.world.nowMs();
      if (topic !== source) {
        noteRestore?.();
        this.takeBack(new Set(this.copies().filter((number) => !copied.has(number))));
        if (saved === undefined) this.cursorsOutlastRestore(records);
        return this.remoteRestored(backupMs, consumed);
      }
      if (saved === undefined) this.facts.sourceRestored(records);
      sourceRestores.push({ atMs: this.restoredAtMs, next: this.keys.length });
      const pruned = this.deleted.filter(({ segmentId }) => !source.layout.segments.has(segmentId));
      if (hasLostSegment(records)) for (const number of pruned.flatMap(numbersIn)) this.lostOnce.add(number);
      const copies = new Set(this.copies());
      for (const number of this.deleted.flatMap(numbersIn).filter((one) => !copies.has(one))) {
        this.returned.add(number);
        if (this.lostOnce.has(number)) this.staysLost.add(number);
      }
      for (const number of pruned.flatMap(numbersIn).filter((one) => !copies.has(one))) {
        this.lostWithSegment.add(number);
      }
      this.deleted = deleted;
      for (const number of [...unacknowledged, ...resent].flatMap(numbersIn).concat(lacking))
        this.repeatable.add(number);
      if (saved !== undefined) for (const number of this.lostOnce) this.forgottenReports.add(number);
    };
  }

  private takeBack(numbers: ReadonlySet<number>): void {
    for (const number of numbers) this.takenBack.add(number);
    // These messages have arrived after all, so the excuse of an earlier restore no longer applies.
    for (const excused of Object.values(this.namedLosses)) for (const number of numbers) excused.delete(number);
    this.removed = this.written().filter(({ number }) => numbers.has(number));
    const pruned = new Set([...this.consumed.values()].flat().flatMap(numbersIn));
    this.hiddenInPruned = prunedWithinGivenUp(this.removed, this.givenUp, pruned);
  }

  /** All messages of the source, also the deleted ones. */
  private written(): readonly RemovedCopy[] {
    const [source] = this.world.topics;
    const kept = [...source.layout.segments.keys()].flatMap((segmentId) =>
      source.entries(segmentId).map((entry) => ({ ...entry, segmentId })),
    );
    return [...this.deleted, ...kept].flatMap(({ segmentId, position, bytes }) =>
      numbersIn({ position, bytes }).map((number) => ({ number, key: this.keys[number], segmentId, position })),
    );
  }

  private cursorsOutlastRestore(records: ReadonlyMap<number, CursorRecord>): void {
    const { removed, namedLosses } = this;
    for (const { number } of underDroppedName(removed, records, this.sourceRestores)) namedLosses.always.add(number);
  }

  private remoteRestored(backupMs: number, consumed: RestoreJudge['consumed']): void {
    this.isRemoteRestored = true;
    this.remoteBackupMs = backupMs;
    for (const number of this.copies()) this.staysLost.delete(number);
    this.consumed = consumed;
    // A cursor keeps only the first and the last producer name, so it cannot ask a dedup window about the names in between.
    const [first, ...later] = this.sourceRestores;
    for (let number = first?.next ?? 0; number < (later.at(-1)?.next ?? 0); number++) this.repeatable.add(number);
  }

  /** Returns the cursor store for a process, and notes the sessions that the process writes there. */
  cursorsOf(process: string): CursorStore {
    const { cursors } = this.world;
    return {
      ...cursors,
      write: (changes) => {
        for (const record of changes.values())
          if (record !== undefined && !this.sessions.has(record.session)) this.sessions.set(record.session, process);
        return cursors.write(changes);
      },
    };
  }

  /** True if the message of a stop names a session of another process. */
  private namesOther(process: string, message: string): boolean {
    const writer = this.sessions.get(Number(/^session (\d+) /.exec(message)?.[1]));
    return writer !== undefined && writer !== process;
  }

  heard(process: string, event: ReplicatorEvent): void {
    const { world } = this;
    if (event.type === 'failed' && !event.willRetry) world.broken(`error: ${messageOf(event.error)}`);
    if (event.type === 'stoppedBy' && event.reason !== 'fenced') world.broken(`progress: ${event.message}`);
    if (event.type === 'stoppedBy' && event.reason === 'fenced' && !this.namesOther(process, event.message))
      world.broken(`reports: a fence that no other process has set: ${event.message}`);
    if (event.type === 'lostAtSource' && !this.isRemoteRestored) world.broken('reports: a loss that did not happen');
    if (event.type === 'lostAtSource') {
      const isMeant = ({ segmentId, position }: (typeof this.deleted)[number]) =>
        segmentId === event.segmentId && !hasReached(event.from, position) && hasReached(event.to, position);
      for (const number of this.deleted.filter(isMeant).flatMap(numbersIn)) this.lostOnce.add(number);
    }
    if (event.type === 'chunksGivenUp') {
      world.count('gave up chunks');
      this.givenUp.push({ segmentId: event.segmentId, position: event.position, next: this.keys.length });
    }
    if (event.type !== 'wentBack') return;
    world.count(`noticed ${event.side}`);
    if (this.restoredAtMs !== undefined) return;
    const fault = event.side === 'remote' ? faultOfFalseRestore(this.facts.ofWorld) : undefined;
    this.knownOrBroken(fault, `reports: a step back of the ${event.side} that did not happen`);
  }

  /** The copies of the latest restore of the remote that are still missing, and that no excuse can cover. */
  owed(): OwedCopy[] {
    const [source] = this.world.topics;
    const copies = new Set(this.copies());
    const excuses = [copies, this.staysLost, this.namedLosses.always, this.namedLosses.hidden];
    const isOwed = (number: number) => this.takenBack.has(number) && !excuses.some((some) => some.has(number));
    return [...source.layout.segments.keys()].flatMap((segmentId) =>
      source.entries(segmentId).flatMap((entry) => {
        const writtenMs = parseEntry(entry.bytes).metadata.publishTimeMs;
        return numbersIn(entry).flatMap((number) => (isOwed(number) ? { number, segmentId, writtenMs } : []));
      }),
    );
  }

  /** Returns the first message of the source that the remote lacks, and that no reported loss covers. */
  missing(records: ReadonlyMap<number, CursorRecord>): string | undefined {
    const [source] = this.world.topics;
    const copies = new Set(this.copies());
    const isUnchecked = [...records.values()].some(({ losses }) =>
      losses?.some(({ cause }) => cause === UNCHECKED_PRUNING),
    );
    const cannotTell = this.dedup === 'readBack' && !this.world.cursors.isOnRemote && this.hasPruned;
    if (isUnchecked && !cannotTell)
      this.knownOrBroken(
        faultOfUnchecked(this.facts.ofWorld),
        'reports: a pruned segment whose copies could be checked',
      );
    if (isUnchecked) this.world.count('reported unchecked');
    const isExcused = (number: number) =>
      (isUnchecked && this.takenBack.has(number)) ||
      this.namedLosses.always.has(number) ||
      this.namedLosses.hidden.has(number);
    const kept = numbersOn(source).find(
      (number) => !copies.has(number) && !this.staysLost.has(number) && !isExcused(number),
    );
    if (kept !== undefined) return `loss: the remote lacks message ${kept}, which the source has`;
    const whole = this.chunked.wholeIn(entriesOn(this.world.topics[1], this.consumed));
    const isCut = (chunks: readonly number[]) =>
      !chunks.some((number) => whole.includes(number) || this.staysLost.has(number) || isExcused(number));
    const cut = this.chunked.owedBy(entriesOn(source)).find(isCut);
    if (cut !== undefined) return `loss: no remote segment has all the chunks ${cut.join(', ')}`;
    const hasStepBack = [...records.values()].some(({ stepBack }) => stepBack !== undefined);
    const lost = this.deleted.find(({ segmentId, position, bytes }) => {
      const { losses = [] } = records.get(segmentId) ?? {};
      const isInRange = losses.some(({ from, to }) => !hasReached(from, position) && hasReached(to, position));
      const isPruned = (number: number) => !source.layout.segments.has(segmentId) || this.lostWithSegment.has(number);
      const isReported = (number: number) =>
        isInRange ||
        isExcused(number) ||
        this.forgottenReports.has(number) ||
        this.namedLosses.deleted.has(number) ||
        (isPruned(number) && (hasLostSegment(records) || (hasStepBack && this.unknownToCursors.has(number))));
      const isOwed = (number: number) => number >= (this.beforeFirstStart.get(segmentId) ?? 0) && !copies.has(number);
      return numbersIn({ position, bytes }).some((number) => isOwed(number) && !isReported(number));
    });
    return lost && `reports: message ${numbersIn(lost)[0]} is lost without a report`;
  }

  /** The known faults whose conditions cover a message that is missing, and that no report names. */
  silentLosses(records: ReadonlyMap<number, CursorRecord>): KnownFault[] {
    const [source] = this.world.topics;
    const copies = new Set(this.copies());
    const isReported = ({ segmentId, position }: RemovedCopy) => {
      const { losses = [] } = records.get(segmentId) ?? {};
      const isInRange = losses.some(({ from, to }) => !hasReached(from, position) && hasReached(to, position));
      return isInRange || (!source.layout.segments.has(segmentId) && hasLostSegment(records));
    };
    const lost = this.written().filter((message) => !copies.has(message.number) && !isReported(message));
    const faults = ['hidden', 'always', 'deleted'] as const;
    return faults.filter((fault) => lost.some(({ number }) => this.namedLosses[fault].has(number)));
  }

  /** True if a known fault explains the second copy of a message. That fault is then counted. */
  private meetsKnownDuplicate(number: number): boolean {
    const wasPruned = [...this.consumed.values()].flat().flatMap(numbersIn).includes(number);
    const fault = faultOfDuplicate(this.facts.ofWorld, this.facts.ofDuplicate(number, wasPruned));
    if (fault !== undefined) this.world.met(fault);
    return fault !== undefined;
  }

  /** Returns the first copy that is out of order, or is stored twice without a known cause. */
  misplaced(): string | undefined {
    const seen = new Set<number>();
    const last = new Map<string | undefined, number>();
    // A search cannot find the copies of a pruned segment. A remote that is restored with the cursors needs no such search.
    const isSearched = this.sourceRestores.length > 0 || (this.isRemoteRestored && !this.world.cursors.isOnRemote);
    const unfindable = new Set(isSearched ? [...this.consumed.values()].flat().flatMap(numbersIn) : []);
    const repeatable = this.dedup === 'window' ? this.repeatable : unfindable;
    const segments = entriesOn(this.world.topics[1], this.consumed);
    const whole = this.chunked.wholeIn(segments);
    const mayRepeat = (number: number) => repeatable.has(number) || this.meetsKnownDuplicate(number);
    const twice = whole.find((first, i) => whole.indexOf(first) < i && !mayRepeat(first));
    if (twice !== undefined) return `duplicates: the remote has all chunks of message ${twice} twice`;
    for (const number of this.chunked.withoutResent(segments)) {
      if (seen.has(number)) {
        if (!mayRepeat(number)) return `duplicates: the remote has message ${number} twice`;
        this.world.count('storedTwice');
        continue;
      }
      seen.add(number);
      const key = this.keys[number];
      const isLate = number < (last.get(key) ?? -1);
      if (isLate && !this.returned.has(number)) return `order: message ${number} arrives after a later one of ${key}`;
      if (!isLate) last.set(key, number);
    }
    return undefined;
  }
}

function unacknowledgedOn(source: MemoryTopic): StoredEntry[] {
  return [...source.layout.segments.keys()].flatMap((id) =>
    source.entries(id).slice(source.entries(id).length - source.backlog(id, 'b')),
  );
}

/** Nothing shows which copies of a pruned segment a backup has, so the report of their loss has no end. */
function hasLostSegment(records: ReadonlyMap<number, CursorRecord>): boolean {
  return [...records.values()].some(({ losses = [] }) => losses.some(({ to }) => to === undefined));
}
