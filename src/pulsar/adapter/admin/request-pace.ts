/** Spaces out the requests to a cluster that has answered with status 429. Applications and other tools share its limit. */
import { systemClock } from '../../../platform/index.js';

/** The pause between two requests, in milliseconds. Below `noneMs`, there is none. */
const PAUSE = { firstMs: 50, maxMs: 1_000, noneMs: 5 };
/** Each accepted request shortens the pause by this factor. */
const RECOVERY = 0.98;

export class RequestPace {
  private pauseMs = 0;
  private nextAtMs = 0;
  /** Counts the slow-downs. The requests that were under way at one do not cause another. */
  private generation = 0;

  get isSlowed(): boolean {
    return this.pauseMs > 0;
  }

  /** Resolves when a request may be sent. */
  async turn(signal: AbortSignal = new AbortController().signal): Promise<void> {
    const nowMs = systemClock.now();
    const atMs = Math.max(nowMs, this.nextAtMs);
    this.nextAtMs = atMs + this.pauseMs;
    await systemClock.sleep(Math.ceil(atMs - nowMs), signal);
  }

  /** Call this before `turn`, and the returned function with the outcome of the request. */
  begin(): (isTooMany: boolean) => void {
    const { generation } = this;
    return (isTooMany) => {
      if (generation !== this.generation) return;
      if (isTooMany) {
        this.generation++;
        this.pauseMs = Math.min(PAUSE.maxMs, Math.max(PAUSE.firstMs, 2 * this.pauseMs));
        this.nextAtMs = Math.max(this.nextAtMs, systemClock.now() + this.pauseMs);
      } else this.pauseMs = this.pauseMs < PAUSE.noneMs ? 0 : this.pauseMs * RECOVERY;
    };
  }
}
