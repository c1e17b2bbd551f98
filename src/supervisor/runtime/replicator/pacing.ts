/** Slows down the polling of a replicator while its topic is idle. */
import { Notifier, orUndefined, withSignals } from '../../../platform/index.js';
import type { Clock, EntrySource } from '../../ports/index.js';

/** An idle topic is polled up to this many times less often. */
const IDLE_FACTOR = 60;
const TICK_MS = 1_000;

export class Pacing {
  private readonly activity = new Notifier();
  /** The start of the first wait after the last activity. */
  private quietSinceMs: number | undefined;

  constructor(
    private readonly clock: Clock,
    /** Returns true if all entries are replicated, and no segment waits for another process. */
    readonly isIdle: () => boolean,
    /** Returns true while many topics have thin traffic. They then poll at the same moments, and so share requests. */
    private readonly isTogether = () => false,
  ) {}

  /** Call this on traffic or a new layout. It ends the longer waits. */
  wake(): void {
    this.quietSinceMs = undefined;
    this.activity.wake();
  }

  /** Waits for one polling interval. An idle topic waits longer, and then for as long as the port says that it is idle. */
  async interval(
    ms: number,
    signal: AbortSignal,
    port?: Pick<EntrySource, 'whileIdle'>,
    idleFactor = IDLE_FACTOR,
  ): Promise<void> {
    const nowMs = this.clock.now();
    this.quietSinceMs ??= nowMs;
    // The waits grow with the idle time. Only a poll finds markers, and the opposite direction writes one soon after a restart.
    const intervals = Math.min(idleFactor - 1, Math.floor((nowMs - this.quietSinceMs) / Math.max(1, ms)));
    // Round the time to a multiple of the interval, so that many idle topics wake together and can share one request.
    const idleMs = intervals * ms - (nowMs % Math.max(1, ms));
    if (idleMs > 0 && this.isIdle()) await this.activity.changedWithin(this.clock, idleMs, signal);
    if (port?.whileIdle !== undefined && this.isIdle()) {
      const wait = (idle: AbortSignal) =>
        Promise.race([this.activity.changed(idle), orUndefined(async () => port.whileIdle?.(idle))]);
      await withSignals([signal], wait);
    }
    const endMs = this.clock.now() + ms;
    const shiftMs = ms >= TICK_MS && this.isTogether() ? Math.round(endMs / TICK_MS) * TICK_MS - endMs : 0;
    await this.clock.sleep(ms + shiftMs, signal);
  }
}
