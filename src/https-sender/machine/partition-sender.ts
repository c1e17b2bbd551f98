/**
 * Sends one partition of the source topic to the target server. It reads a group of records, splits it into send queues by key,
 * and reads the next group after every queue has sent its records. It skips unsent records only if an operator asks for it or the
 * source topic's retention deleted them.
 */
import { act } from './actions.js';
import type { PartitionPlace } from './events.js';
import type { Hub } from './hub.js';
import { KeyQueue } from './key-queue.js';
import { LossCounter } from './lost-records.js';
import type { LinkSender, NodeLink } from './node-link.js';
import { PartitionLog } from './partition-log.js';
import type { PartitionReport } from './partition-report.js';
import type { Slab } from './ports.js';
import type { QueueOwner } from './queue-owner.js';
import { queueCount, queueOf, type SourceRecord } from './record.js';
import type { RefusalDecision, RefusedRecord } from './refused-record.js';
import { type Condition, type StalledState, worstOf } from './states.js';
import type { CheckAsker } from './target-check.js';

const RECORDS_PER_QUEUE = 500;
const BYTES_PER_QUEUE = 1_048_576;
const STALL_RETRY_MS = 30_000;
const SOURCE_RETRY_MS = 1_000;
/** The delay in milliseconds before rereading records that were dropped because the memory budget was full. */
const REREAD_MS = 250;

interface Stall extends Condition {
  dueMs: number;
  /** True once the stalled partition has begun to retry. Ensures that the target topic is rechecked only once per stall. */
  isRetried: boolean;
}

export class PartitionSender implements QueueOwner, LinkSender, CheckAsker {
  readonly hasRecords = false;
  queues: KeyQueue[] = [];
  readonly startedMs: number;
  lastSuccessMs: number | undefined;
  private phase: 'idle' | 'reading' | 'sending' | 'writing' | 'unwritten' | 'gone' = 'idle';
  /** The offset to persist once all records from the latest read of the source partition are delivered. */
  private nextOffset: number | undefined;
  /** The offsets of the records that the queues got from the latest read. */
  private loaded: readonly number[] = [];
  private readonly losses = new LossCounter();
  isEnding = false;
  private isDetached = false;
  /** True from a failed read of the source partition, or a failed write of the cursor, until such a call succeeds. */
  private hasSourceFailed = false;
  private stalled: Stall | undefined;
  private notBeforeMs = 0;
  readonly log: PartitionLog;

  constructor(
    readonly name: string,
    readonly link: NodeLink,
    readonly partition: number,
    public offset: number,
    /** The offsets from `offset` on whose records were sent or skipped before the latest read. */
    private readonly sentEarlier: Set<number>,
    readonly hub: Hub,
  ) {
    this.startedMs = hub.nowMs;
    this.log = new PartitionLog(hub, link, partition, this);
    link.senders.add(this);
  }

  run(): void {
    this.hub.touch(this);
    if (this.phase === 'idle') this.idle();
    else if (this.phase === 'reading') this.checkBeside();
    else if (this.phase === 'unwritten') this.write();
  }

  get isGone(): boolean {
    return this.phase === 'gone';
  }

  get sentAhead(): number {
    if (this.nextOffset === undefined) return this.sentEarlier.size;
    const unsent = this.queues.reduce((sum, queue) => sum + queue.unsent.length, 0);
    return this.sentEarlier.size + this.loaded.length - unsent;
  }

  get condition(): Condition {
    const { check, record, remote } = this.link;
    const { state } = remote.lookup;
    const worst = worstOf([
      state === 'ready' ? undefined : { state },
      this.stalled,
      this.hasSourceFailed && !record.paused ? { state: 'unavailable' } : undefined,
      check.stop && { state: check.stop.state },
      ...(record.paused ? [] : [remote.health.failure, check.failed]),
      ...this.queues.flatMap((queue) => [queue.condition, queue.refused]),
    ]);
    return worst.state === 'running' && record.paused ? { state: 'paused' } : worst;
  }

  /** The first record that blocks a send queue. */
  get refused(): RefusedRecord | undefined {
    return this.queues.flatMap((queue) => queue.refused ?? []).sort((a, b) => a.offset - b.offset)[0];
  }

  report(aheadMs: number): PartitionReport {
    const { name, link, partition, offset, sentAhead, startedMs, lastSuccessMs, queues } = this;
    const { verifiedMs } = link.check;
    const { state, status } = this.condition;
    const blocked = this.refused;
    const unsentMs = queues.flatMap(({ front }) => front?.record.storedAtMs ?? []);
    return {
      sender: name,
      child: link.record.child,
      partition,
      offset,
      sentAhead,
      state,
      status,
      startedMs: startedMs + aheadMs,
      lastSuccessMs: lastSuccessMs && lastSuccessMs + aheadMs,
      blockedAt: blocked && { offset: blocked.offset, state: blocked.state },
      oldestUnsentMs: unsentMs.length === 0 ? undefined : Math.min(...unsentMs),
      targetVerifiedMs: verifiedMs && verifiedMs + aheadMs,
    };
  }

  tell(): void {
    const provenMs = Math.max(this.lastSuccessMs ?? 0, this.link.check.verifiedMs ?? 0);
    if (this.phase !== 'gone') this.log.tell(this.condition, provenMs);
  }

  took(slab: Slab): void {
    if (this.phase !== 'reading') return;
    this.hub.agenda.delete(this);
    if (this.isDetached) return this.gone();
    this.hasSourceFailed = false;
    this.nextOffset = slab.nextOffset;
    if (slab.lost !== undefined) this.losses.missed(slab.lost);
    this.isEnding = false;
    this.distribute(slab.records);
    this.phase = 'sending';
    for (const queue of this.queues) this.hub.run(queue);
  }

  readFailed(): void {
    if (this.phase !== 'reading') return;
    this.hasSourceFailed = !this.isDetached;
    this.continue(this.hub.nowMs + SOURCE_RETRY_MS);
  }

  written(): void {
    if (this.phase !== 'writing' || this.nextOffset === undefined) return;
    this.hasSourceFailed = false;
    const lost = this.losses.take();
    if (lost !== undefined) {
      this.link.counters.fanoutChildDroppedMessages += lost.records;
      this.log.log({ type: 'lost', level: 'error', ...lost });
    }
    this.offset = this.nextOffset;
    for (const sent of this.sentEarlier) if (sent < this.offset) this.sentEarlier.delete(sent);
    this.nextOffset = undefined;
    this.log.advanced();
    this.continue();
  }

  writeFailed(): void {
    if (this.phase !== 'writing') return;
    if (this.isDetached) return this.gone();
    this.hasSourceFailed = true;
    this.phase = 'unwritten';
    this.hub.agenda.set(this, this.hub.nowMs + SOURCE_RETRY_MS);
  }

  detach(): void {
    this.isDetached = true;
    if (this.phase === 'idle') this.gone();
    else if (this.phase === 'sending') this.end();
  }

  changed(): void {
    const { nowMs } = this.hub;
    this.notBeforeMs = 0;
    if (this.stalled !== undefined) this.stalled.dueMs = nowMs;
    for (const queue of this.queues) {
      queue.retryNow(nowMs);
      if (this.phase === 'sending') this.hub.run(queue);
    }
    this.hub.run(this);
  }

  checked(): void {
    this.hub.run(this);
  }

  private idle(): void {
    const { link, hub } = this;
    const { check, remote } = link;
    if (link.record.paused || remote.lookup.state !== 'ready') return;
    if (hub.nowMs < this.notBeforeMs) return hub.agenda.set(this, this.notBeforeMs);
    this.checkBeside();
    if (check.stop !== undefined) {
      // A check of the target topic is overdue. Wait until the circuit breaker allows the request.
      if (hub.nowMs >= check.dueMs) remote.health.wait(this, 'idle');
      return;
    }
    if (remote.health.isGood || remote.health.isDue(hub.nowMs)) return this.read();
    remote.health.wait(this, 'idle');
  }

  /** Starts a background check of the target topic if one is due and the remote's circuit breaker allows a request. */
  private checkBeside(): void {
    const { link, hub } = this;
    const { check, remote } = link;
    if (link.record.paused || remote.lookup.state !== 'ready') return;
    const { dueMs } = check;
    if (hub.nowMs < dueMs) {
      if (Number.isFinite(dueMs)) hub.agenda.set(this, dueMs);
      return;
    }
    if (remote.health.ask(this, hub.nowMs) !== undefined && check.passes(this)) remote.health.handBack(this);
  }

  private read(): void {
    const queues = queueCount(this.link.record.queues);
    if (queues !== this.queues.length) this.queues = Array.from({ length: queues }, () => new KeyQueue(this, act));
    this.phase = 'reading';
    const limits = { maxRecords: queues * RECORDS_PER_QUEUE, maxBytes: queues * BYTES_PER_QUEUE };
    this.hub.emit({ type: 'read', ...this.place(this.offset), limits });
  }

  /** Reads the next records, at `atMs` at the earliest. */
  private continue(atMs = 0): void {
    if (this.isDetached) return this.gone();
    this.phase = 'idle';
    this.notBeforeMs = atMs;
    this.hub.run(this);
  }

  private distribute(records: readonly SourceRecord[]): void {
    const { queues } = this;
    const portions: SourceRecord[][] = queues.map(() => []);
    const unsent = records.filter(({ offset }) => !this.sentEarlier.has(offset));
    this.loaded = unsent.map(({ offset }) => offset);
    for (const record of unsent) portions[queueOf(record, queues.length)]?.push(record);
    for (const [index, queue] of queues.entries()) queue.load(portions[index] ?? []);
  }

  end(): void {
    this.isEnding = true;
    for (const queue of this.queues) this.hub.run(queue);
  }

  endUntil(atMs: number | undefined): void {
    if (this.isEnding) return;
    this.notBeforeMs = atMs ?? this.hub.nowMs + REREAD_MS;
    this.link.counters.fanoutRemoteRereadsTotal++;
    this.log.heldFull(this.queues.reduce((sum, queue) => sum + queue.unsent.length, 0));
    this.end();
  }

  rested(): void {
    if (this.phase !== 'sending' || !this.queues.every((queue) => queue.isAtRest)) return;
    if (this.queues.every((queue) => queue.isDone)) return this.finish();
    if (this.isEnding) this.breakOff();
  }

  private finish(): void {
    if (this.nextOffset !== this.offset) return this.write();
    this.nextOffset = undefined;
    this.continue();
  }

  private write(): void {
    this.phase = 'writing';
    if (this.nextOffset !== undefined) this.hub.emit({ type: 'write', ...this.place(this.nextOffset) });
  }

  private place(offset: number): PartitionPlace {
    return { sender: this.name, link: this.link.record, partition: this.partition, offset };
  }

  /** Drops the buffered records and rereads the partition from the stored offset. Delivered records are not sent again. */
  private breakOff(): void {
    const unsent = this.queues.flatMap((queue) => queue.unsent.map(({ record }) => record.offset));
    this.losses.gaveUp(unsent, this.nextOffset ?? this.offset);
    for (const offset of this.loaded) this.sentEarlier.add(offset);
    for (const offset of unsent) this.sentEarlier.delete(offset);
    for (const queue of this.queues) queue.unload();
    this.nextOffset = undefined;
    this.continue(this.notBeforeMs);
  }

  private gone(): void {
    this.phase = 'gone';
    const { health } = this.link.remote;
    health.leave(this);
    health.handBack(this);
    this.link.check.leave(this);
    this.hub.agenda.delete(this.log);
    this.link.senders.delete(this);
    this.hub.agenda.delete(this);
    this.hub.emit({ type: 'detached', sender: this.name, sentAhead: [...this.sentEarlier] });
  }

  holdsProbe(): boolean {
    return this.queues.some((queue) => this.link.remote.health.isProber(queue));
  }

  get stallUntilMs(): number {
    return this.stalled?.dueMs ?? 0;
  }

  retriesStall(): void {
    if (this.stalled === undefined || this.stalled.isRetried) return;
    this.stalled.isRetried = true;
    this.link.check.force();
  }

  accepted(): void {
    this.lastSuccessMs = this.hub.nowMs;
    this.link.lastSuccessMs = this.hub.nowMs;
    this.link.check.accepted();
    this.clearStall();
  }

  clearStall(): void {
    if (this.stalled === undefined) return;
    this.stalled = undefined;
    this.notBeforeMs = 0;
    for (const queue of this.queues) this.hub.run(queue);
  }

  stall(state: StalledState, status: number | undefined): void {
    this.stalled = { state, status, dueMs: this.hub.nowMs + STALL_RETRY_MS, isRetried: false };
  }

  askAbout(record: RefusedRecord): void {
    this.hub.emit({ type: 'refused', ...this.place(record.offset), record });
  }

  decided(offset: number, decision: RefusalDecision): void {
    const queue = this.queues.find((each) => each.decided(offset, decision));
    if (queue === undefined) return;
    // If the records were dropped from memory meanwhile, read them again now.
    if (decision === 'skip') this.notBeforeMs = 0;
    this.hub.run(queue);
    this.hub.run(this);
  }
}
