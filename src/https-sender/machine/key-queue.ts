/**
 * One of the send queues of a partition. All records of a key are in the same queue, which sends them in order, one request at a
 * time. `run` checks every condition for the next request; if one is not met, the queue runs again later. Before a long wait, the
 * queue copies its records, so that the source topic can free its memory.
 */
import { backoffMs } from '../../modules/backoff.js';
import { produceRequest } from './answers.js';
import type { Capabilities } from './capabilities.js';
import { ByteCap, compressIfWorthwhile, cutChunk } from './chunk.js';
import { type SendItem, sendItem } from './encode.js';
import { type Plan, without } from './plan.js';
import type { HttpOutcome } from './ports.js';
import type { QueueOwner } from './queue-owner.js';
import { recordBytes, type SourceRecord } from './record.js';
import type { RefusalDecision, RefusedRecord } from './refused-record.js';
import type { SendPass } from './remote-health.js';
import type { Condition, StalledState } from './states.js';
import { type CheckAsker, STOP_RETRY_MS } from './target-check.js';
import type { ChunkOutcome } from './verdict.js';

const BACKOFF = { initialMs: 250, maxMs: 2_000 };
/** After a skipped record, a request may be this many times as long as the latest runs of accepted records. */
const REGROWTH = 4;

interface Blocked extends Condition {
  readonly offset: number;
  readonly state: StalledState;
  readonly reason: string | undefined;
  retryAtMs: number;
  /** `asked` until the application answers. Undefined if it was not asked, or answered `wait`. */
  decision: 'asked' | 'skip' | undefined;
  /** False while the application decides for the first time. A record that it skips at once is not reported as a stall. */
  isShown: boolean;
}

export class KeyQueue implements CheckAsker {
  readonly hasRecords = true;
  readonly cap = new ByteCap();
  /** The error that stalls this send queue. A refused record is tracked separately, in the field `blocked`. */
  condition: Condition | undefined;
  blocked: Blocked | undefined;
  plan: Plan = [];
  /** Counts consecutive error responses, to detect a poison record. Reset on success, unless a failed batch is being bisected. */
  suspicions = 0;
  /** The timestamp at which a suspected poison record first failed in a request of its own. */
  suspectedMs: number | undefined;
  isBusy = false;
  isAtRest = true;
  private items: SendItem[] = [];
  private head = 0;
  private notBeforeMs = 0;
  private retries = 0;
  /**
   * The records accepted since the application last skipped one, and between its last two skips. While skips are frequent, requests
   * stay small. Otherwise all remaining records would be uploaded once for each refused one.
   */
  private acceptedSinceSkip = 0;
  private acceptedBeforeSkip = Number.POSITIVE_INFINITY;
  private pass: SendPass | undefined;
  private isChecked = false;
  private heldBytes: number | undefined;
  private waitsForSlotSinceMs: number | undefined;

  constructor(
    readonly sender: QueueOwner,
    private readonly act: (queue: KeyQueue, chunk: ChunkOutcome, isCurrent: boolean) => void,
  ) {}

  /** Replaces the send queue's records. Its retry state is kept if the record at the head of the queue stays the same. */
  load(records: readonly SourceRecord[]): void {
    const front = this.items[this.head];
    this.items = records.map(sendItem);
    this.head = 0;
    this.isAtRest = false;
    const [first] = this.items;
    if (first !== undefined && first.record.offset === front?.record.offset) first.asBase64 = front.asBase64;
    else {
      this.plan = [];
      this.blocked = this.suspectedMs = undefined;
    }
  }

  get isDone(): boolean {
    return this.head >= this.items.length;
  }

  get unsent(): readonly SendItem[] {
    return this.items.slice(this.head);
  }

  get front(): SendItem | undefined {
    return this.items[this.head];
  }

  /** The record that blocks this queue, as the status shows it. */
  get refused(): RefusedRecord | undefined {
    const { blocked, front } = this;
    if (blocked?.isShown !== true || front === undefined) return undefined;
    const { offset, state, status, reason } = blocked;
    return { offset, key: front.record.key, payload: front.record.payload, state, status, reason };
  }

  /** Applies the application's answer about a refused record. Returns false if this queue does not wait for that answer. */
  decided(offset: number, decision: RefusalDecision): boolean {
    const { blocked } = this;
    if (blocked?.offset !== offset || blocked.decision !== 'asked') return false;
    blocked.decision = decision === 'skip' ? 'skip' : undefined;
    if (decision === 'wait') {
      blocked.isShown = true;
      this.sender.log.blocked(offset, blocked.state, blocked.status);
    }
    return true;
  }

  /** Retries a blocked record now, because an operator may have fixed the cause. */
  retryNow(nowMs: number): void {
    if (this.blocked !== undefined) this.blocked.retryAtMs = nowMs;
  }

  run(): void {
    if (this.isBusy || this.isAtRest) return;
    this.sender.hub.touch(this.sender);
    if (this.isDone || this.sender.isEnding) return this.rest();
    const mayGo = this.mayTry() && this.mayUseRemote() && this.passesCheck() && this.takesSlot();
    if (mayGo) this.sendWithin();
  }

  checked(): void {
    this.isBusy = false;
    this.isChecked = true;
    this.sender.hub.run(this);
  }

  private advance(count: number): void {
    this.head += count;
    this.plan = without(this.plan, count);
    if (this.plan.length === 0) this.suspicions = 0;
    this.blocked = this.suspectedMs = undefined;
    this.condition = undefined;
  }

  isolateFront(): void {
    this.plan = [1, ...without(this.plan, 1)];
  }

  /** Delays the next request, with exponential backoff and full jitter. */
  backOff(): void {
    const { hub } = this.sender;
    this.notBeforeMs = hub.nowMs + backoffMs(BACKOFF, this.retries++) * (1 - hub.random.next());
  }

  accepted(count: number): void {
    this.cap.accepted();
    this.acceptedSinceSkip += count;
    this.retries = 0;
    this.notBeforeMs = 0;
    this.advance(count);
    this.sender.accepted();
  }

  get remote() {
    return this.sender.link.remote;
  }

  private mayTry(): boolean {
    const { sender, remote } = this;
    const { nowMs } = sender.hub;
    if (sender.link.record.paused) {
      sender.end();
      return false;
    }
    this.skipIfRequested();
    if (this.isDone) {
      this.rest();
      return false;
    }
    if (remote.lookup.state !== 'ready') return this.waitUntil(nowMs + STOP_RETRY_MS);
    const untilMs = Math.max(
      this.notBeforeMs,
      this.blocked?.retryAtMs ?? 0,
      sender.stallUntilMs,
      sender.link.check.stop?.dueMs ?? 0,
    );
    return untilMs <= nowMs || this.waitUntil(untilMs);
  }

  private skipIfRequested(): void {
    if (this.blocked === undefined) return;
    const { offset, decision } = this.blocked;
    if (decision === 'skip') {
      this.acceptedBeforeSkip = this.acceptedSinceSkip;
      this.acceptedSinceSkip = 0;
    } else if (!this.sender.link.isSkipped(this.sender.partition, offset)) return;
    this.advance(1);
    this.sender.link.counters.fanoutRemoteSkippedRecordsTotal++;
    this.sender.log.log({ type: 'skipped', level: 'warn', offset });
  }

  private mayUseRemote(): boolean {
    const { health } = this.remote;
    if (health.isValid(this.pass, this)) return true;
    // The queue needs a new permit from the circuit breaker. Recheck the target topic too: it may change during an outage.
    this.isChecked = false;
    this.pass = health.ask(this, this.sender.hub.nowMs);
    if (this.pass !== undefined) return true;
    this.remote.slots.leave(this);
    // Before a long wait for the circuit breaker, copy the unsent records so that the source topic can free its buffers.
    if (health.isGood || this.sender.holdsProbe() || this.hold(undefined)) health.wait(this, 'withRecords');
    return false;
  }

  private passesCheck(): boolean {
    const { check } = this.sender.link;
    this.sender.retriesStall();
    if (this.isChecked || check.passes(this)) return true;
    this.remote.slots.leave(this);
    this.isBusy = this.pass?.isProbe === true;
    return false;
  }

  private takesSlot(): boolean {
    const { nowMs } = this.sender.hub;
    this.waitsForSlotSinceMs ??= nowMs;
    return this.remote.slots.take(this);
  }

  /** Sends the next batch. Queries the target server's capabilities first, unless they are cached. */
  private sendWithin(): void {
    const { sender, remote } = this;
    // An open circuit breaker allows only one request. Use it for the records, not for querying the server's capabilities.
    if (!remote.health.isGood) return this.send(remote.capabilities);
    this.isBusy = true;
    const capabilities = remote.takes(sender.link.record.topic, () => {
      this.isBusy = false;
      sender.hub.run(this);
    });
    if (capabilities !== undefined) this.send(capabilities);
  }

  private send({ maxMessages, zstd }: Capabilities): void {
    const { sender, remote } = this;
    this.isBusy = true;
    const acceptedRun = Math.max(this.acceptedSinceSkip, this.acceptedBeforeSkip);
    const most = Math.min(maxMessages, this.plan[0] ?? maxMessages, 1 + REGROWTH * acceptedRun);
    const candidates = this.items.slice(this.head, this.head + most);
    const chunk = cutChunk(candidates, { maxMessages: most, maxBytes: this.cap.bytes }, sender.hub.buffers);
    const isZstd = zstd && remote.limits.compression === 'zstd';
    const compressed = isZstd ? compressIfWorthwhile(chunk.body, sender.hub.compress) : undefined;
    const body = compressed ?? chunk.body;
    remote.counters.remoteWireBytesTotal += body.length;
    remote.counters.remoteBodyBytesTotal += chunk.body.length;
    const encoding = compressed === undefined ? undefined : 'zstd';
    const request = produceRequest(sender.link.record.topic, body, 'chunk', encoding);
    const { nowMs } = sender.hub;
    const waitedMs = nowMs - (this.waitsForSlotSinceMs ?? nowMs);
    this.waitsForSlotSinceMs = undefined;
    const answered = (outcome: HttpOutcome, isCurrent: boolean) => {
      this.isBusy = false;
      this.isChecked = false;
      remote.slots.leave(this);
      // By the time of a response, the transport has written the whole body, or has closed the connection.
      if (outcome.type === 'answer') sender.hub.buffers.giveBack(chunk.body);
      this.act(this, { outcome, count: chunk.count, compressed: compressed !== undefined }, isCurrent);
      sender.hub.run(this);
    };
    remote.request(request, answered, waitedMs);
  }

  /** Suspends this send queue until `atMs`, buffering its unsent records and freeing its request slot. Always returns false. */
  private waitUntil(atMs: number): boolean {
    this.leaveRemote();
    if (this.hold(atMs)) this.sender.hub.agenda.set(this, atMs);
    return false;
  }

  /**
   * Copies the unsent records once, so that the source topic can free its buffers while this queue waits. If the copies would
   * exceed the memory budget, the partition drops its unsent records from memory and rereads them later.
   */
  private hold(untilMs: number | undefined): boolean {
    if (this.heldBytes !== undefined) return true;
    const { sender, unsent } = this;
    const bytes = unsent.reduce((sum, { record }) => sum + recordBytes(record), 0);
    if (!sender.hub.hold(bytes)) {
      sender.endUntil(untilMs);
      return false;
    }
    this.heldBytes = bytes;
    this.items = unsent.map((item) => ({ ...item, record: copied(item.record) }));
    this.head = 0;
    return true;
  }

  private leaveRemote(): void {
    const { remote } = this;
    remote.health.handBack(this);
    this.pass = undefined;
    this.isChecked = false;
    remote.health.leave(this);
    remote.slots.leave(this);
    this.sender.link.check.leave(this);
    this.waitsForSlotSinceMs = undefined;
  }

  private rest(): void {
    const { hub } = this.sender;
    this.leaveRemote();
    hub.agenda.delete(this);
    this.isAtRest = true;
    if (this.heldBytes !== undefined) hub.heldBytes -= this.heldBytes;
    this.heldBytes = undefined;
    this.sender.rested();
  }

  unload(): void {
    this.items = this.items.slice(this.head, this.head + 1);
    this.head = 0;
  }
}

function copied(record: SourceRecord): SourceRecord {
  return { ...record, key: new Uint8Array(record.key), payload: new Uint8Array(record.payload) };
}
