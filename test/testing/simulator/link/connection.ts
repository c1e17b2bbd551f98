/**
 * The connection of a producer to one remote segment. Sends and results arrive in order, each after a delay. When a connection
 * breaks, the sender gets the result `ambiguous` for every unanswered send. The server notices the break later: until then it
 * stores sends that still arrive, and keeps the producer's name in use.
 */
import { comparePositions, joinBuffers, type SourcePosition } from '../../../../src/modules/entry/index.js';
import type { RemoteProducer, RemoteSupport, Send, SendResult } from '../../../../src/supervisor/ports/index.js';
import type { VirtualClock } from '../../../../src/testing/index.js';
import { Outage, type Process } from '../../../../src/testing/simulator/process.js';
import type { NameHolder, SegmentLog } from '../cluster/log.js';

export interface ConnectionHost {
  readonly clock: VirtualClock;
  readonly supports: RemoteSupport;
  delayMs(): number;
  /** The error result with which the server refuses a send; undefined if it accepts the send. */
  refuse(send: Send): SendResult | undefined;
  store(log: SegmentLog, bytes: Uint8Array): SourcePosition;
  sending(process: Process, connection: Connection, send: Send): void;
  count(what: string): void;
}

/** The callbacks of the process that has opened a producer. */
export interface Sender {
  onResult(result: SendResult): void;
  onClose(): void;
}

const CUT: SendResult = { type: 'ambiguous', reason: 'the connection is cut' };

export class Connection implements NameHolder, RemoteProducer {
  /** The state of the connection as the sender sees it. The server may notice a broken connection later. */
  private state: 'open' | 'cut' | 'closed' = 'open';
  private isServerOpen = true;
  /** Arrival times of the latest send and the latest result, used to keep the messages of this connection in order. */
  private lastArrivalMs = 0;
  private lastResultMs = 0;
  private unanswered = 0;
  private onCut: () => void = () => undefined;
  /** The source position of the last entry stored through this connection. Only for remotes without deduplication. */
  private lastStored: SourcePosition | undefined;
  private hasFailed = false;

  constructor(
    readonly host: ConnectionHost,
    private readonly process: Process,
    readonly log: SegmentLog,
    readonly sourceSegmentId: number,
    private readonly name: string,
    private readonly barrierBytes: Uint8Array,
    private readonly sender: Sender,
  ) {
    log.names.set(name, this);
    process.onDeath.push(() => this.abandon());
  }

  get isOpen(): boolean {
    return this.state === 'open';
  }

  /** Number of sends without a result. */
  get inFlight(): number {
    return this.unanswered;
  }

  send(send: Send): void {
    if (!this.process.begins('send')) return;
    this.host.sending(this.process, this, send);
    this.unanswered++;
    if (this.state === 'open') this.toServer(() => this.answer(this.judge(send)));
    else this.tellCut();
  }

  barrier(): Promise<SourcePosition> {
    return new Promise((resolve, reject) => {
      if (!this.process.begins('barrier')) return;
      const fail = () => this.fromServer(() => reject(new Outage('the barrier was not answered')));
      this.onCut = fail;
      if (this.state !== 'open') return fail();
      this.toServer(() => {
        if (this.log.sealed) return fail();
        const at = this.host.store(this.log, this.barrierBytes);
        this.fromServer(() => {
          if (this.state === 'open') resolve(at);
        });
      });
    });
  }

  /** Closes the producer and releases its name, after all its sends have arrived. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      if (!this.process.begins('close')) return;
      if (this.state !== 'closed') this.sender.onClose();
      this.state = 'closed';
      this.toServer(() => this.end());
      this.fromServer(resolve);
    });
  }

  /** Breaks the connection. The server notices it after `noticedInMs`. */
  cut(noticedInMs: number): void {
    if (this.state !== 'open') return;
    this.state = 'cut';
    this.host.count('cut');
    const { unanswered } = this;
    for (let i = 0; i < unanswered; i++) this.tellCut();
    this.onCut();
    this.host.clock.schedule(noticedInMs, () => this.end());
  }

  /** Delays one direction of this connection by `ms`: `'there'` delays the sends, `'back'` delays their results. */
  stall(direction: 'there' | 'back', ms: number): void {
    const { nowMs } = this.host.clock;
    if (direction === 'there') this.lastArrivalMs = Math.max(this.lastArrivalMs, nowMs) + ms;
    else this.lastResultMs = Math.max(this.lastResultMs, nowMs) + ms;
  }

  end(): void {
    this.isServerOpen = false;
    if (this.log.names.get(this.name) === this) this.log.names.delete(this.name);
  }

  /** Call this when the sending process has died. The server notices the end of the connection later. */
  abandon(): void {
    if (this.state === 'closed') return;
    this.state = 'closed';
    this.host.clock.schedule(this.process.noticedInMs(), () => this.end());
  }

  private judge(send: Send): SendResult {
    const { log, host } = this;
    if (log.sealed) return { type: 'sealed', reason: 'the segment takes no more writes' };
    const refusal = host.refuse(send);
    if (refusal !== undefined) {
      this.hasFailed = true;
      return refusal;
    }
    if (host.supports.dedup === 'readBack') {
      if (this.hasFailed && host.supports.failStop && this.isMissing(send.previous)) return { type: 'gap' };
      this.hasFailed = false;
      this.lastStored = send.position;
      return { type: 'stored', at: host.store(log, joinBuffers(send.buffers)) };
    }
    const answer = log.window.offer(this.name, send);
    if (answer.type !== 'accept') return answer;
    const at = host.store(log, joinBuffers(send.buffers));
    answer.commit();
    return { type: 'stored', at };
  }

  private isMissing(previous: SourcePosition | undefined): boolean {
    if (previous === undefined) return false;
    return this.lastStored === undefined || comparePositions(this.lastStored, previous) < 0;
  }

  private answer(result: SendResult): void {
    this.host.count(`answered ${result.type}`);
    this.fromServer(() => {
      if (this.state === 'open') this.tell(result);
    });
  }

  private tellCut(): void {
    this.fromServer(() => {
      if (this.state === 'cut') this.tell(CUT);
    });
  }

  private tell(result: SendResult): void {
    this.unanswered--;
    if (this.process.isAlive) this.sender.onResult(result);
  }

  private toServer(arrive: () => void): void {
    const { clock } = this.host;
    this.lastArrivalMs = Math.max(this.lastArrivalMs, clock.nowMs + this.host.delayMs());
    clock.schedule(this.lastArrivalMs - clock.nowMs, () => {
      if (this.isServerOpen) arrive();
    });
  }

  private fromServer(arrive: () => void): void {
    const { clock } = this.host;
    this.lastResultMs = Math.max(this.lastResultMs, clock.nowMs + this.host.delayMs());
    clock.schedule(this.lastResultMs - clock.nowMs, arrive);
  }
}
