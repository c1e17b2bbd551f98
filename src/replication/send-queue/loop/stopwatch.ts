/** Times calls more finely than the ticks of a loop do. Its short timers run only while a recent call is open. */
import type { LoopRun } from './loop-run.js';

const STEP_MS = 4;
/** No usual link takes longer. */
const LONGEST_TRIP_MS = 500;

export class Stopwatch {
  /** It stands still between the calls. */
  nowMs = 0;
  #openCalls = 0;
  #lastStartMs = 0;
  #isRunning = false;

  constructor(private readonly run: Pick<LoopRun, 'start' | 'pause'>) {}

  /** `onResponse` gets the time of a call that has succeeded, up to `LONGEST_TRIP_MS`. */
  async time<Response>(call: () => Promise<Response>, onResponse: (elapsedMs: number) => void): Promise<Response> {
    const startMs = this.nowMs;
    this.#lastStartMs = startMs;
    this.#openCalls++;
    if (!this.#isRunning) this.run.start(() => this.#count());
    try {
      const response = await call();
      onResponse(Math.min(LONGEST_TRIP_MS, this.nowMs - startMs));
      return response;
    } finally {
      this.#openCalls--;
    }
  }

  async #count(): Promise<void> {
    this.#isRunning = true;
    while (this.#openCalls > 0 && this.nowMs - this.#lastStartMs < LONGEST_TRIP_MS) {
      await this.run.pause(STEP_MS);
      this.nowMs += STEP_MS;
    }
    this.#isRunning = false;
  }
}
