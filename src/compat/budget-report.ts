import type { RateLimitReport } from '../core/index.js';

/** @deprecated Use `RateLimitReport` of `isthmus/core`. @hidden */
export interface BudgetReport extends RateLimitReport {
  readonly bytesPerSecond: number;
  readonly slots: number;
  /** Is not reported any more. */
  readonly levelBytes?: number;
  /** How long entries have waited, under the single key `all segments`. A replicator counts its own waits in `throttledMs`. */
  readonly throttled: ReadonlyMap<string, { readonly totalMs: number; readonly sinceMs?: number }>;
}
