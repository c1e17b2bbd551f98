/**
 * The one rule for a request that fails again and again. First its consumer or producer is replaced, and then its connection. If
 * the request still fails, the fault is in the topic on the broker, and the topic is reported as stuck.
 *
 * A refusal to open a consumer or producer is an answer, and does not count: its caller reports the broker's own reason.
 */
import type { Clock } from '../../../supervisor/ports/index.js';
import type { StuckTopic } from './types.js';

/** The numbers of failures in a row after which the consumer or producer is replaced, and after which its connection is. */
const ENDPOINT_FAILURES = 2;
const CONNECTION_FAILURES = 3;
/** Quick refusals during one unload must not replace a connection. So the failures must also last for this many timeouts. */
const CONNECTION_TIMEOUTS = 2;
/** Failures are forgotten after this many timeouts without a new one, because the request is then no longer needed. */
const FORGOTTEN_TIMEOUTS = 10;

/** A request that is repeated, also by a later consumer or producer of the same name. */
export interface Repeatable {
  /** The name of the topic on the broker. */
  readonly topic: string;
  /** Describes the request for operators, such as `an acknowledgement of subscription billing`. */
  readonly what: string;
}

interface Connection {
  isRetired: boolean;
}

interface Streak {
  readonly request: Repeatable;
  readonly firstAtMs: number;
  readonly firstConnection: Connection;
  count: number;
  lastAtMs: number;
  hasNewConnection: boolean;
  stuckReason?: string;
}

export class RepeatedFailures {
  private readonly streaks = new Map<string, Streak>();

  constructor(
    private readonly clock: Clock,
    private readonly requestTimeoutMs: number,
  ) {}

  succeeded(request: Repeatable): void {
    if (this.streaks.size > 0) this.streaks.delete(keyOf(request));
  }

  /**
   * Counts a failure, and retires the connection if that is due. Returns the reason for the caller, and whether the consumer or
   * producer must be replaced.
   */
  failed(
    request: Repeatable,
    connection: Connection,
    { reason, sentAtMs }: { readonly reason: string; readonly sentAtMs: number },
  ): { readonly reason: string; readonly replacesEndpoint: boolean } {
    const nowMs = this.clock.now();
    this.forgetOld(nowMs);
    const key = keyOf(request);
    const first = { request, firstAtMs: nowMs, firstConnection: connection, hasNewConnection: false };
    const streak: Streak = this.streaks.get(key) ?? { ...first, count: 0, lastAtMs: sentAtMs };
    // Requests that were in flight together fail together, and count once.
    if (sentAtMs < streak.lastAtMs) return { reason: streak.stuckReason ?? reason, replacesEndpoint: false };
    // The map stays sorted by the time of the last failure.
    this.streaks.delete(key);
    this.streaks.set(key, streak);
    streak.count++;
    streak.lastAtMs = nowMs;
    const hasLasted = nowMs - streak.firstAtMs >= CONNECTION_TIMEOUTS * this.requestTimeoutMs;
    if (streak.hasNewConnection) streak.stuckReason = stuckReason(request, reason);
    else if (streak.count >= CONNECTION_FAILURES && hasLasted) {
      streak.hasNewConnection = true;
      if (connection === streak.firstConnection) connection.isRetired = true;
    }
    return { reason: streak.stuckReason ?? reason, replacesEndpoint: streak.count >= ENDPOINT_FAILURES };
  }

  stuckTopics(): readonly StuckTopic[] {
    this.forgetOld(this.clock.now());
    return [...this.streaks.values()].flatMap(({ request: { topic }, stuckReason: reason }) =>
      reason === undefined ? [] : { topic, reason },
    );
  }

  private forgetOld(nowMs: number): void {
    for (const [key, { lastAtMs }] of this.streaks) {
      if (nowMs - lastAtMs < FORGOTTEN_TIMEOUTS * this.requestTimeoutMs) return;
      this.streaks.delete(key);
    }
  }
}

function keyOf({ topic, what }: Repeatable): string {
  return `${topic} ${what}`;
}

function stuckReason({ topic, what }: Repeatable, reason: string): string {
  return `${what} on ${topic} keeps failing, also on a new connection: ${reason}. An unload of that topic may help`;
}
