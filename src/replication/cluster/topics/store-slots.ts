/**
 * Limits how many calls of the store run at a time. The other calls wait here, and not in the host's pool of connections, where they
 * would delay the producers and the receiver, and would seem to hang.
 */
import type { ClusterClock } from '../clock.js';

const MAX_CALLS = 32;
/** After this time, a call that seems to hang gives up its slot, so that such calls cannot hold up all others. */
const PATIENCE_MS = 500;
/** A transaction or a poll has several steps, so it may take so many times as long as another call. */
const MAX_STEPS = 8;
/** After so long without the end of any call, the time of the last call says nothing about the store. */
const SILENCE_MS = 3_000;

interface Call {
  readonly sinceMs: number;
}

type Work<Value> = () => Promise<Value> | Value;

export class StoreSlots {
  readonly #running = new Set<Call>();
  /** The function that starts each call, and since when the call waits. */
  readonly #waiting = new Map<() => void, number>();
  /** The longest of the calls that have just ended. Work that needs no store ends at once, and says nothing about its speed. */
  #lastEnd = { atMs: 0, elapsedMs: 0 };

  constructor(private readonly clock: ClusterClock) {}

  /** How long the first call in the line has waited. */
  get delayMs(): number {
    const [sinceMs = this.clock.nowMs] = this.#waiting.values();
    return this.clock.nowMs - sinceMs;
  }

  /** With a free slot, `work` starts at once. After the end of the replication, no call starts. */
  run<Value>(work: Work<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      this.#waiting.set(() => this.#occupy(work, resolve, reject), this.clock.nowMs);
      this.#startCalls();
    });
  }

  /** Resolves when the calls that wait now have started. */
  untilTurn(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.set(resolve, this.clock.nowMs);
      this.#startCalls();
    });
  }

  tick(): void {
    for (const call of this.#running) if (this.#seemsToHang(call)) this.#running.delete(call);
    this.#startCalls();
  }

  /** A store that keeps answering, and takes as long for other calls, is only slow, and more calls would make it slower. */
  #seemsToHang({ sinceMs }: Call): boolean {
    const { nowMs } = this.clock;
    const isStoreSilent = nowMs - this.#lastEnd.atMs >= SILENCE_MS;
    const usualMs = isStoreSilent ? 0 : MAX_STEPS * this.#lastEnd.elapsedMs;
    return nowMs - sinceMs >= Math.max(PATIENCE_MS, usualMs);
  }

  /** Each call of the store passes here, so it makes as few promises as it can. */
  #occupy<Value>(work: Work<Value>, resolve: (value: Value) => void, reject: (cause: unknown) => void): void {
    const call = { sinceMs: this.clock.nowMs };
    this.#running.add(call);
    attempt(work).then(
      (value) => {
        this.#free(call);
        resolve(value);
      },
      (cause: unknown) => {
        this.#free(call);
        reject(cause);
      },
    );
  }

  #free(call: Call): void {
    this.#running.delete(call);
    this.#takeEnd(call);
    this.#startCalls();
  }

  #takeEnd({ sinceMs }: Call): void {
    const { nowMs } = this.clock;
    const isOutdated = nowMs - this.#lastEnd.atMs >= PATIENCE_MS / 2;
    const elapsedMs = nowMs - sinceMs;
    if (isOutdated || elapsedMs >= this.#lastEnd.elapsedMs) this.#lastEnd = { atMs: nowMs, elapsedMs };
  }

  #startCalls(): void {
    for (const start of this.#waiting.keys()) {
      if (this.#running.size >= MAX_CALLS || this.clock.isOver) return;
      this.#waiting.delete(start);
      start();
    }
  }
}

/** A host that throws at once must not start the next call within this one. */
function attempt<Value>(work: Work<Value>): Promise<Value> {
  try {
    return Promise.resolve(work());
  } catch (cause) {
    return Promise.reject(cause);
  }
}
