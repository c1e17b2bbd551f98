/** Simulates the replication of one topic to one remote: the processes that do it, and their faults. */

import {
  comparePositions,
  formatSourcePosition,
  parseEntry,
  type SourcePosition,
} from '../../../../src/modules/entry/index.js';
import type { SegmentOptions, SegmentReport, StopReason } from '../../../../src/supervisor/core/replication/index.js';
import type {
  CursorRecord,
  RemoteSupport,
  Send,
  SendResult,
  StoredEntry,
} from '../../../../src/supervisor/ports/index.js';
import type { VirtualClock } from '../../../../src/testing/index.js';
import { Countdown } from '../../../../src/testing/simulator/countdown.js';
import type { Process } from '../../../../src/testing/simulator/process.js';
import { type Incidents, LinkChecks } from '../checks/link-checks.js';
import { LossChecks } from '../checks/loss-checks.js';
import type { Refusal, SourceEntry } from '../checks/truth.js';
import { hasLedgers } from '../cluster/ledgers.js';
import type { SegmentLog } from '../cluster/log.js';
import type { Topic } from '../cluster/topic.js';
import { Claims } from './claims.js';
import type { Connection } from './connection.js';
import type { Direction, OnceFault, ReplicatorProcess, World } from './direction.js';
import { Quota } from './quota.js';
import { Worker } from './worker.js';

/** Small limits and short intervals, so that even a short simulation has many reads, retries and cursor writes. */
const OPTIONS = {
  windowBytes: 16_384,
  maxReadEntries: 4,
  cursorEntries: 6,
  cursorDelayMs: 30,
  retryInitialMs: 8,
  retryMaxMs: 120,
  chunkExpiryMs: 1_500,
};

/** How long lanes stay open without entries. With undefined, the pin cannot be released, and lanes never close. */
const REST_MS = [undefined, 20, 150, 20, 1_000];

const REFUSAL = 'the remote refuses this entry';

/** After the other reasons for a stop, a replicator must continue by itself. */
const NEED_OPERATOR: ReadonlySet<StopReason> = new Set(['fenced', 'pinLost', 'sourceWentBackwards']);

export class SimulatedDirection implements Direction {
  /** The running replicator processes, newest first. */
  workers: Worker[] = [];
  /** Queue of errors to inject as the remote's results for the next sends. */
  readonly refusals: SendResult[] = [];
  readonly faults: OnceFault[] = [];
  /** Queue of one-shot callbacks. One runs each time the remote stores a part of a re-batched entry. */
  readonly onPart: (() => void)[] = [];
  /** Queue of one-shot callbacks. One runs each time a process sends an entry. */
  readonly onSend: ((connection: Connection) => void)[] = [];
  readonly death = new Countdown();
  isPaused = false;
  private latest: Worker | undefined;
  readonly incidents: Incidents = {
    isDisturbed: false,
    hasLostPin: false,
    hasLostCheckpoints: false,
    hasReset: false,
    hasOldWritten: false,
    hasLostClaim: false,
    clocks: [{ sinceMs: 0, aheadMs: 0 }],
  };
  readonly claims = new Claims();
  readonly quota: Quota = new Quota(this);
  readonly errors = new Countdown(() => this.count('replicatorPortThrew'));
  readonly checks: LinkChecks;
  readonly losses: LossChecks = new LossChecks(this, (process) =>
    this.isShared ? this.incidents.hasLostClaim : process !== this.present || this.incidents.hasOldWritten,
  );
  readonly supports: RemoteSupport;
  readonly options: SegmentOptions;

  constructor(
    readonly world: World,
    readonly source: Topic,
    readonly remote: Topic,
  ) {
    const { remotes, failStop, ttlMs, seed } = world.schedule;
    this.supports = { dedup: remotes, failStop };
    const restMs = remotes === 'readBack' ? REST_MS[Math.abs(seed) % REST_MS.length] : undefined;
    this.options = { ...OPTIONS, ttlMs, restMs, codecs: world.codecs, move: world.move?.options };
    if (restMs !== undefined) remote.released.add(source.cluster);
    this.checks = new LinkChecks(this, world.truth, this.incidents, (process) => process === this.present);
  }

  get name(): string {
    return `${this.source.cluster}>${this.remote.cluster}`;
  }

  get clock(): VirtualClock {
    return this.world.clock;
  }

  get isShared(): boolean {
    return this.world.schedule.processes > 1;
  }

  get present(): Worker | undefined {
    return this.latest?.isAlive ? this.latest : undefined;
  }

  /** Starts processes until the configured number runs. */
  begin(): void {
    if (this.present === undefined) this.startProcess();
    while (this.workers.length < this.world.schedule.processes) this.startProcess();
  }

  startProcess(): void {
    if (this.workers.length > 0 && !this.isShared) this.disturb('takeover');
    const worker = new Worker(this, this.world.nextProcessId());
    this.workers.unshift(worker);
    this.latest = worker;
    this.death.clear();
  }

  /** Moves the clock of the processes by `ms`, which may be negative. */
  jump(ms: number): void {
    if (ms === 0) return;
    this.incidents.clocks.push({ sinceMs: this.clock.nowMs, aheadMs: this.aheadMs + ms });
    this.count(ms < 0 ? 'clockSetBack' : 'clockSetForward');
  }

  /** Simulates a takeover: starts a second replicator process. Does nothing until the running process has written a cursor. */
  takeOver(): void {
    const { present } = this;
    if (present?.session === undefined) return;
    const { records } = this.source.toward(this.remote.cluster);
    for (const { session } of records.values()) if (session === present.session) return this.startProcess();
  }

  disturb(how: string): void {
    this.incidents.isDisturbed = true;
    this.count(how);
  }

  /** Stops the newest replicator process gracefully, then starts a replacement. */
  restart(): void {
    const { present } = this;
    if (present === undefined || present.isStopping) return;
    this.count('restart');
    present.isStopping = true;
    void present.replicator.stop().then(() => {
      if (!present.isAlive) return;
      if (!this.isSaved(present)) this.disturb('stoppedInBetween');
      this.end(present);
      this.begin();
    });
  }

  /** True if the stopped process has stored all its progress. Otherwise its successor sends entries again, as after a crash. */
  private isSaved({ replicator }: Worker): boolean {
    const { records } = this.source.toward(this.remote.cluster);
    return replicator.status().segments.every(({ segmentId, settled, spanEntries }) => {
      const stored = records.get(segmentId)?.settled;
      const isDurable = settled === undefined || (stored !== undefined && comparePositions(settled, stored) <= 0);
      return spanEntries === 0 && isDurable;
    });
  }

  /** Kills the newest replicator process, and starts a replacement after a delay. */
  crash(): void {
    const { present } = this;
    if (present === undefined) return;
    this.end(present);
    this.replaceLater();
  }

  private replaceLater(): void {
    this.disturb('crash');
    this.clock.schedule(5 + Math.floor(this.random() * 40), () => this.begin());
  }

  /** Marks the running processes as outdated, because the source or remote topic was deleted and created again. */
  outdate(): void {
    this.disturb('outdated');
    for (const worker of this.workers) worker.isOutdated = true;
  }

  /** Starts a replacement for a replicator process that has stopped because its topic was deleted and recreated. */
  stopped(process: Process): void {
    this.count('stoppedForNewTopic');
    this.end(process as Worker);
    this.begin();
  }

  /** Only a topic that was created again can look like one that has gone back: if it is classic, or if its clock is behind. */
  wentBack(process: ReplicatorProcess, side: string): void {
    // That report also stands for a subscription that was moved past stored entries, if the source names no limit as the cause.
    if (side === 'cursors' && this.losses.hasDiscarded && !hasLedgers(this.world.schedule)) return;
    if (this.source.incarnation + this.remote.incarnation === 0) {
      return this.broken(`reports: ${process.name} reports a step back of the ${side} that did not happen`);
    }
    this.checks.resetting(this.source.toward(this.remote.cluster).records);
    if (side === 'remote') this.losses.remoteWentBack();
  }

  /** Kills replaced processes that still run. */
  endOld(): void {
    if (this.isShared) return;
    for (const worker of this.workers.filter((one) => one !== this.latest)) {
      this.count('oldDied');
      this.end(worker);
    }
  }

  /** Kills all replicator processes of this direction, and starts replacements after a delay. */
  replaceAll(): void {
    for (const worker of [...this.workers]) this.end(worker);
    this.replaceLater();
  }

  /** Kills all processes and starts two at the same moment, so that both read the same cursors. */
  startTwo(): void {
    for (const worker of [...this.workers]) this.end(worker);
    this.disturb('startedTogether');
    this.startProcess();
    this.startProcess();
  }

  /** Ends a process's claim on a random segment: revokes it (`lost`), or asks the process to release it (`asked`). */
  endClaim(pick: number, how: 'lost' | 'asked'): void {
    const ids = [...this.source.layout.segments.keys()];
    if (!this.isShared || !this.claims.end(ids[pick % ids.length] ?? 0, how)) return;
    this.disturb(`claim ${how}`);
    this.incidents.hasLostClaim ||= how === 'lost';
  }

  private end(worker: Worker): void {
    this.trace(() => `${worker.name} ends`);
    worker.die();
    this.workers = this.workers.filter((other) => other !== worker);
  }

  /** Simulates an operator who skips all held entries. */
  skipHeld(): void {
    for (const worker of this.workers) {
      for (const { segmentId, held } of worker.replicator.status().segments) {
        if (held !== undefined) this.skip(worker, segmentId, held);
      }
    }
  }

  private skip(
    worker: Worker,
    segmentId: number,
    { position, reason, message }: NonNullable<SegmentReport['held']>,
  ): void {
    const entry = this.world.truth.at(this.source.cluster, position);
    if (entry === undefined) return;
    // A refusal that was lifted must not need an operator.
    const wasRefused = reason === 'rejected' || message.includes(REFUSAL);
    if (wasRefused && !entry.refusedBy.has(this.remote.cluster)) return this.count('refusalLifted');
    if (reason === 'encryptedBatch' && this.world.move?.isByNumber)
      return this.broken(`verbatim: ${worker.name} holds an encrypted batch, although the partition counts divide`);
    if (!entry.excused.has(this.remote.cluster)) this.count('skipped');
    entry.excused.set(this.remote.cluster, 'skipped');
    if (worker.replicator.skip(segmentId, position)) return;
    this.broken(`progress: ${worker.name} does not skip the entry that it holds`);
  }

  /** Simulates an operator who reads the status, and acts only on a block for which the manual prescribes a command. */
  operate(): void {
    this.skipHeld();
    for (const worker of [...this.workers]) {
      for (const { state, waitingFor, segmentId } of worker.replicator.status().segments) {
        if (state === 'stopped' && waitingFor.for === 'operator' && NEED_OPERATOR.has(waitingFor.reason)) {
          this.mend(worker, segmentId, waitingFor.reason);
          break;
        }
      }
    }
  }

  /** The manual says to stop a fenced process, to remove a checkpoint whose pin is lost, and to start again on a new topic. */
  private mend(worker: Worker, segmentId: number, reason: StopReason): void {
    if (reason === 'pinLost') {
      const { records } = this.source.toward(this.remote.cluster);
      const record = records.get(segmentId);
      if (record !== undefined) {
        const { readBack: _, ...rest } = record;
        records.set(segmentId, { ...rest, checkpoints: new Map() });
      }
      this.incidents.hasLostCheckpoints = true;
    }
    this.count(`mended ${reason}`);
    this.end(worker);
    this.replaceLater();
  }

  /** Turns a pending entry into a poison entry, which the remote refuses until the method `cure` is called. */
  poison(pick: number, refusal: Refusal): void {
    const { truth } = this.world;
    const lists = [...this.source.logs.keys()].map((id) => truth.inSegment(this.source.cluster, id));
    const entries = lists.flat().filter((entry) => this.isOwed(entry));
    const entry = entries[entries.length - 1 - (pick % 4)];
    if (entry === undefined) return;
    entry.refusedBy.set(this.remote.cluster, refusal);
    this.count(`poisoned ${refusal}`);
  }

  cure(): void {
    for (const id of this.source.logs.keys()) {
      for (const { refusedBy } of this.world.truth.inSegment(this.source.cluster, id)) refusedBy.clear();
    }
  }

  isOwed(entry: SourceEntry): boolean {
    return entry.messages.length > 0 && this.world.truth.owes(entry, this.remote.cluster) !== undefined;
  }

  setPaused(isPaused: boolean): void {
    if (this.isPaused === isPaused) return;
    this.isPaused = isPaused;
    this.count(isPaused ? 'paused' : 'resumed');
    for (const { replicator } of this.workers) {
      if (isPaused) replicator.pause();
      else replicator.resume();
    }
  }

  calm(): void {
    this.cure();
    this.refusals.length = 0;
    this.faults.length = 0;
    this.onSend.length = 0;
    this.onPart.length = 0;
    this.death.clear();
    this.jump(-this.aheadMs);
    this.errors.clear();
    this.setPaused(false);
    this.begin();
  }

  nowMs(): number {
    return this.world.clock.nowMs + this.aheadMs;
  }

  private get aheadMs(): number {
    return this.incidents.clocks.at(-1)?.aheadMs ?? 0;
  }

  random(): number {
    return this.world.random();
  }

  delayMs(): number {
    return this.world.delayMs();
  }

  count(what: string): void {
    this.world.count(what);
  }

  trace(line: () => string): void {
    this.world.trace(line);
  }

  broken(message: string): void {
    this.world.broken(message);
  }

  fails(fault: OnceFault): boolean {
    const at = this.faults.indexOf(fault);
    if (at < 0) return false;
    this.faults.splice(at, 1);
    this.count(fault);
    return true;
  }

  diesBefore(process: Process, call: string): boolean {
    if (process !== this.present || !this.death.isDue()) return false;
    this.count(`diedBefore ${call}`);
    this.workers = this.workers.filter((other) => other !== process);
    this.replaceLater();
    return true;
  }

  written(process: ReplicatorProcess, records: ReadonlyMap<number, CursorRecord | undefined>): void {
    if (process !== this.present && !this.isShared) this.incidents.hasOldWritten = true;
    for (const record of records.values()) if (record !== undefined) process.session = record.session;
  }

  sending(process: Process, connection: Connection, send: Send): void {
    this.checks.sending(process as Worker, connection, send);
    this.onSend.shift()?.(connection);
  }

  refuse(send: Send): SendResult | undefined {
    const { ledgerId, entryId } = send.position;
    const refused = this.world.truth.at(this.source.cluster, { ledgerId, entryId })?.refusedBy.get(this.remote.cluster);
    if (refused !== undefined) return { type: refused, reason: REFUSAL };
    return this.refusals.shift();
  }

  store(log: SegmentLog, bytes: Uint8Array): SourcePosition {
    const { remote, world } = this;
    const position = log.append(bytes, world.random() < 0.05);
    const entry: StoredEntry = { position, bytes };
    world.truth.copied(remote.cluster, log.segmentId, entry, world.clock.nowMs);
    world.trace(() => `${remote.cluster}/${log.segmentId} stores ${formatSourcePosition(position)}`);
    world.truth.stored(entry, {
      remote: remote.cluster,
      segmentId: log.segmentId,
      range: log.range,
      entryBucketSplits: remote.layout.segments.get(log.segmentId)?.entryBucketSplits ?? [],
      partitions: remote.partitions.has(log.segmentId) ? remote.partitions.size : undefined,
      isReadBack: this.supports.dedup === 'readBack',
    });
    if (this.onPart.length > 0 && parseEntry(bytes).metadata.sourcePosition?.split(':').length === 3) {
      this.clock.schedule(0, this.onPart.shift() as () => void);
    }
    return position;
  }
}
