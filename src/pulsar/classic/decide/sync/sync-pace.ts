/** How often the follower asks the brokers about a topic. A failover repeats what was acknowledged since the last round. */

export const ROUND_MS = 3_000;
/** A calm topic gets only one of this many rounds. With the time of that round, a failover then repeats at most 15 s. */
export const CALM_EVERY = 4;
/** More than 100 messages in 15 s are not thin. */
const THIN_PER_ROUND = 20;
/** A topic is calm when nothing but thin traffic has happened for this long. */
const CALM_AFTER_MS = 30_000;

export class SyncPace {
  constructor(private wokenAtMs: number) {}

  isCalm(nowMs: number): boolean {
    return nowMs - this.wokenAtMs >= CALM_AFTER_MS;
  }

  /** Call this for a failure, a change of a role, or consumers on a standby. */
  wake(nowMs: number): void {
    this.wokenAtMs = nowMs;
  }

  /** Notes the messages of one subscription in a round. */
  flow(messages: number, nowMs: number): void {
    if (messages > THIN_PER_ROUND * (this.isCalm(nowMs) ? CALM_EVERY : 1)) this.wake(nowMs);
  }
}
