/** Tells a destination that forgets its windows from one that fails over. Each healing would store the same messages there again. */
import { backoffMs } from '../../../modules/backoff.js';
import { includes, type Proof } from './evidence.js';

/** So many losses in a row are healed at once. */
const FREE_HEALS = 3;
const PAUSE = { initialMs: 60_000, maxMs: 3_600_000 };

/** The losses of one segment since the destination last showed the copies that were sent again. */
export interface RepeatedLosses {
  readonly count: number;
  readonly lost: readonly Proof[];
  /** The text of the report, once the count is too high. */
  readonly failure?: string | undefined;
}

export function withLoss(
  before: RepeatedLosses | undefined,
  lost: readonly Proof[],
  shown: readonly Proof[],
): RepeatedLosses {
  if (before === undefined || before.lost.every((proof) => includes(shown, proof))) return { count: 1, lost };
  return { ...before, count: before.count + 1, lost };
}

/** The time to wait before the next healing. Only a healing can show that the receiver has been fixed, so the time is finite. */
export function pauseBeforeHealing({ count }: RepeatedLosses): number {
  return count <= FREE_HEALS ? 0 : backoffMs(PAUSE, 2 * (count - FREE_HEALS - 1));
}
