/** Decides when a reader has waited too long for something that the broker has stored. */
import type { Clock } from '../../../supervisor/ports/index.js';

const FIRST_MS = 15_000;

export class Patience {
  private waitingSinceMs: number | undefined;

  constructor(
    private readonly clock: Clock,
    private limitMs = FIRST_MS,
  ) {}

  /** Call this regularly. After each true, the limit doubles, because a dispatch rate can be the cause of the wait too. */
  runsOut(isWaiting: boolean): boolean {
    const nowMs = this.clock.now();
    this.waitingSinceMs = isWaiting ? (this.waitingSinceMs ?? nowMs) : undefined;
    if (nowMs - (this.waitingSinceMs ?? nowMs) < this.limitMs) return false;
    this.waitingSinceMs = undefined;
    this.limitMs *= 2;
    return true;
  }

  /** Call this when an entry arrives. */
  reset(): void {
    this.waitingSinceMs = undefined;
  }
}
