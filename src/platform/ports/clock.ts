/** The source of time and of delays. Tests replace it to control the time. */
export interface Clock {
  /**
   * The time for waits and deadlines, in milliseconds since the epoch. It must not jump when the system clock is corrected, so it
   * may differ from the time of day.
   */
  now(): number;
  /** The time of day in milliseconds since the epoch, for the ages of entries. It may jump. Default: `now`. */
  timeOfDay?(): number;
  /** Resolves after `ms` milliseconds. Rejects when the signal aborts. */
  sleep(ms: number, signal: AbortSignal): Promise<void>;
}
