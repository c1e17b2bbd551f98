/** Logs the stalls of one partition. A stall that needs an operator is logged once; others at most once a minute. */
import type { PartitionLogEntry } from './events.js';
import type { Hub, Observed } from './hub.js';
import type { NodeLink } from './node-link.js';
import type { Runnable } from './remote-health.js';
import { type Condition, isStalled, needsFix, type StalledState } from './states.js';

const REPEAT_MS = 60_000;

export class PartitionLog implements Runnable {
  /** The last logged reason why the partition is stalled; undefined after the partition recovers. */
  private loggedState: StalledState | undefined;
  private loggedMs = 0;
  private warnedMs = Number.NEGATIVE_INFINITY;
  private fullMs = Number.NEGATIVE_INFINITY;
  /** The offsets of records already logged as blocked, to suppress repeated log lines. */
  private readonly blockedOffsets = new Set<number>();

  constructor(
    private readonly hub: Hub,
    private readonly link: NodeLink,
    private readonly partition: number,
    private readonly sender: Observed,
  ) {}

  /** Logs a change of the partition's state. `provenMs` is when the target server last accepted records or passed a check. */
  tell(condition: Condition, provenMs: number): void {
    if (isStalled(condition.state)) return this.stalled(condition.state, condition.status);
    if (condition.state !== 'running' || this.loggedState === undefined || provenMs < this.loggedMs) return;
    this.log({ type: 'runningAgain', level: 'info', after: this.loggedState });
    this.loggedState = undefined;
  }

  /** Logs a stall warning that was deferred by the rate limit of one warning per minute. */
  run(): void {
    this.hub.touch(this.sender);
  }

  blocked(offset: number, state: StalledState, status: number | undefined): void {
    if (this.blockedOffsets.has(offset)) return;
    this.blockedOffsets.add(offset);
    this.log({ type: 'blocked', level: 'warn', offset, state, ...(status !== undefined && { status }) });
  }

  advanced(): void {
    this.blockedOffsets.clear();
  }

  heldFull(unsentRecords: number): void {
    if (this.hub.nowMs - this.fullMs < REPEAT_MS) return;
    this.fullMs = this.hub.nowMs;
    this.log({ type: 'heldFull', level: 'error', remote: this.link.remote.name, unsentRecords });
  }

  private stalled(state: StalledState, status: number | undefined): void {
    if (state === this.loggedState) return;
    const { nowMs, agenda } = this.hub;
    const level = needsFix(state) ? 'error' : 'warn';
    if (level === 'warn') {
      const dueMs = this.warnedMs + REPEAT_MS;
      if (nowMs < dueMs) return agenda.set(this, dueMs);
      this.warnedMs = nowMs;
    }
    this.loggedState = state;
    this.loggedMs = nowMs;
    this.log({ type: 'stalled', level, remote: this.link.remote.name, state, ...(status !== undefined && { status }) });
  }

  log(entry: PartitionLogEntry): void {
    const { parent, child } = this.link.record;
    this.hub.log({ parent, partition: this.partition, child, ...entry });
  }
}
