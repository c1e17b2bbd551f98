/** The link to one cluster, which all replicators of a supervisor share. It forwards each send when `LinkTurns` allows it. */

import { after } from '../../../platform/index.js';
import { LinkTurns, type LinkUser } from '../../core/replication/index.js';
import type { Clock, Send, SendResult } from '../../ports/index.js';

/** A busy producer asks this often whether its segment is up to date, in milliseconds. */
const RANK_MS = 1_000;

interface Sender {
  /** Must not throw. */
  forward(send: Send): void;
  isUpToDate(): boolean;
}

interface WaitingSend {
  readonly bytes: number;
  readonly send: Send;
  readonly producer: LinkProducer;
}

export class SharedLink {
  readonly turns = new LinkTurns<WaitingSend>();
  private isServing = false;
  private timer: { readonly atMs: number; readonly cancel: () => void } | undefined;

  constructor(readonly clock: Clock) {}

  get isFull(): boolean {
    return this.turns.dueAtMs !== undefined;
  }

  serve(nowMs: number): void {
    // A remote can answer at once, which leads here again.
    if (this.isServing) return;
    this.isServing = true;
    for (let next = this.turns.next(nowMs); next !== undefined; next = this.turns.next(nowMs))
      next.producer.sender.forward(next.send);
    this.isServing = false;
    this.wakeAt(this.turns.dueAtMs, nowMs);
  }

  /** An earlier timer stays, because each turn postpones the time. */
  private wakeAt(atMs: number | undefined, nowMs: number): void {
    if (atMs !== undefined && this.timer !== undefined && this.timer.atMs <= atMs) return;
    this.timer?.cancel();
    this.timer = undefined;
    if (atMs === undefined) return;
    const cancel = after(this.clock, Math.ceil(atMs - nowMs), () => {
      this.timer = undefined;
      this.serve(this.clock.now());
    });
    this.timer = { atMs, cancel };
  }
}

/** The sends of one producer on a link. They keep their order. */
export class LinkProducer {
  private readonly user: LinkUser<WaitingSend>;
  private rankedAtMs = Number.NEGATIVE_INFINITY;
  private isWithdrawn = false;
  private isClosed = false;

  constructor(
    private readonly link: SharedLink,
    readonly sender: Sender,
    connectionKey?: object,
  ) {
    this.user = link.turns.join(connectionKey);
  }

  get isWaiting(): boolean {
    return this.user.waiting.size > 0;
  }

  get isLimited(): boolean {
    return this.link.turns.isLimiting(this.user, this.link.clock.now());
  }

  /** True if sends were withdrawn, and all earlier ones have their results. */
  get hasEnded(): boolean {
    return this.isWithdrawn && this.user.flights.size === 0;
  }

  send(send: Send): void {
    if (this.isWithdrawn || this.isClosed) return;
    const { link } = this;
    const nowMs = link.clock.now();
    const bytes = send.buffers.head.length + send.buffers.payload.length;
    this.rank(nowMs);
    if (link.turns.offer(this.user, { bytes, send, producer: this }, nowMs)) this.sender.forward(send);
    else link.serve(nowMs);
  }

  /** Calls `report` before the next send, whose result could otherwise overtake this one. */
  answered({ type }: SendResult, report: () => void): void {
    const { link } = this;
    const nowMs = link.clock.now();
    this.rank(nowMs);
    link.turns.answered(this.user, type === 'stored' || type === 'duplicate', nowMs);
    report();
    link.serve(nowMs);
  }

  /** If sends wait, drops them and all later ones. */
  withdraw(): void {
    this.isWithdrawn ||= this.isWaiting;
    this.link.turns.withdraw(this.user);
  }

  close(): void {
    this.isClosed = true;
    this.link.turns.leave(this.user);
    this.link.serve(this.link.clock.now());
  }

  private rank(nowMs: number): void {
    if (!this.link.isFull || nowMs - this.rankedAtMs < RANK_MS) return;
    this.rankedAtMs = nowMs;
    this.user.isUpToDate = this.sender.isUpToDate();
  }
}
