/**
 * How far the transactions of one segment may overlap. One at a time leaves a long link idle for most of each round trip. But a transaction
 * that overtakes another finds a gap, and is sent again with all that have followed it.
 */
import type { Wait } from '../../../modules/tasks/index.js';

/** The number of transactions under way. It falls to 1 at a gap or a failure, and rises with each success. */
const DEPTH = { most: 8, growth: 1 / 8 };
/**
 * At first and after each gap, transactions start at least this time apart, which is more than the jitter of most links. The spacing ends
 * when it has so often delayed a transaction for which the link had room.
 */
const SPACING = { ms: 50, delays: 64 };

export class Overlap {
  #depth = DEPTH.most;
  #delaysLeft = SPACING.delays;
  /** The number of transactions that have started less than the spacing ago. */
  #recentStarts = 0;

  get isSpacing(): boolean {
    return this.#delaysLeft > 0;
  }

  allowsAnother(inFlight: number): boolean {
    return this.#recentStarts === 0 && inFlight + 1 <= this.#depth;
  }

  /** Allows no further transaction until it resolves. */
  async keepSpacing(wait: Wait): Promise<void> {
    this.#recentStarts++;
    await wait(SPACING.ms);
    this.#recentStarts--;
  }

  /** Takes the news that a full transaction has waited for the spacing. A saturated link has used most of the depth by then. */
  takeDelay(inFlight: number): void {
    if (inFlight <= this.#depth / 2) this.#delaysLeft--;
  }

  takeSuccess(): void {
    this.#depth = Math.min(DEPTH.most, this.#depth + DEPTH.growth);
  }

  takeFailure(): void {
    this.#depth = 1;
  }

  takeGap(): void {
    this.#depth = 1;
    this.#delaysLeft = SPACING.delays;
  }
}
