/** Exponential backoff. */

export interface BackoffLimits {
  /** The first delay, in milliseconds. */
  readonly initialMs: number;
  /** The longest delay, in milliseconds. */
  readonly maxMs: number;
}

/** The delay after `retries` earlier retries: `initialMs` at first, then twice as long each time, up to `maxMs`. */
export function backoffMs({ initialMs, maxMs }: BackoffLimits, retries: number): number {
  // Limit the exponent, because a first delay of 0 times an infinite factor is not a number.
  return Math.min(maxMs, initialMs * 2 ** Math.min(retries, 64));
}

/**
 * Shortens a delay by up to a half, so that tasks that failed together do not retry together. `random` is at least 0 and less
 * than 1.
 */
export function withJitter(delayMs: number, random: number): number {
  return Math.ceil(delayMs * (1 - random / 2));
}
