/**
 * Decides whether the size of a part may be guessed. A store with a limit refuses each write that was guessed too
 * small, and its error does not say why. So the guessing pauses while joined writes keep failing.
 */

import type { UnknownSize } from './part-sizes.js';

/** So many failures begin a pause. Those that come close together have one cause, and count once. */
const FAILURES = { count: 3, apartMs: 1_000, withinMs: 30_000 };
/** A pause grows if the failures return soon after the last one. */
const PAUSE = { initialMs: 60_000, growth: 4, maxMs: 3_600_000 };

export class SizeGuess {
  #failuresAtMs: readonly number[] = [];
  #pause = { untilMs: Number.NEGATIVE_INFINITY, lengthMs: 0 };

  constructor(
    private readonly clock: { readonly nowMs: number },
    readonly isLimitNamed: boolean,
  ) {}

  get isPaused(): boolean {
    return this.clock.nowMs < this.#pause.untilMs;
  }

  get unknownSize(): UnknownSize {
    return this.isLimitNamed || this.isPaused ? 'wholeRead' : 'byCount';
  }

  /** Takes the failure of a write that may have had parts of several reads. */
  takeFailure(): void {
    const { nowMs } = this.clock;
    if (this.unknownSize === 'wholeRead') return;
    if (this.#failuresAtMs.some((atMs) => nowMs - atMs < FAILURES.apartMs)) return;
    this.#failuresAtMs = [...this.#failuresAtMs.filter((atMs) => nowMs - atMs < FAILURES.withinMs), nowMs];
    if (this.#failuresAtMs.length < FAILURES.count) return;
    const recurs = nowMs - this.#pause.untilMs < PAUSE.initialMs;
    const lengthMs = recurs ? Math.min(PAUSE.growth * this.#pause.lengthMs, PAUSE.maxMs) : PAUSE.initialMs;
    this.#pause = { untilMs: nowMs + lengthMs, lengthMs };
  }
}
