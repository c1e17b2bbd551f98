/** Measures a request with two clocks. The ticks are coarse, and the fine clock can jump or stand still. */
import { TICK_MS } from '../../../modules/tasks/index.js';

export interface Moment {
  readonly tickMs: number;
  readonly fineMs: number;
}

export function msBetween(start: Moment, end: Moment): number {
  return Math.max(0, end.fineMs - start.fineMs, end.tickMs - start.tickMs - TICK_MS);
}
