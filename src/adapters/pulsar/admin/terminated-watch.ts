/**
 * Finds active segments that accept no messages. If a broker of 5.0.1 refuses a merge because one of the two segments has just been
 * sealed, it has already terminated the other one, and leaves it in the layout. No notification reports that.
 */
import { getOrCreate, systemClock } from '../../../platform/index.js';
import type { Clock } from '../../../ports/index.js';
import type { PulsarAdmin } from './admin.js';

/** The shortest interval, in milliseconds. A layout change in progress terminates segments too, but for less than this time. */
const INTERVAL_MS = 15_000;
/** With many topics, the interval is this time for each, so that a cluster gets at most one request a second. */
const MS_PER_TOPIC = 1_000;

/** One watch serves all topics of a cluster. */
export class TerminatedWatch {
  private topics = 0;

  constructor(
    private readonly admin: Pick<PulsarAdmin, 'terminatedSegments'>,
    private readonly clock: Clock = systemClock,
  ) {}

  /** Resolves when two answers in a row have shown the same active segment as terminated. Rejects when the signal aborts. */
  async untilTerminated(topic: string, signal: AbortSignal): Promise<void> {
    this.topics++;
    try {
      for (let suspects: readonly number[] = []; ; ) {
        const usualMs = Math.max(INTERVAL_MS, this.topics * MS_PER_TOPIC);
        await this.clock.sleep(suspects.length > 0 ? INTERVAL_MS : usualMs, signal);
        const answer = await this.admin.terminatedSegments(topic);
        const found = answer.type === 'ok' ? answer.value : [];
        if (found.some((segmentId) => suspects.includes(segmentId))) return;
        suspects = found;
      }
    } finally {
      this.topics--;
    }
  }
}

const WATCHES = new WeakMap<PulsarAdmin, TerminatedWatch>();

export function terminatedWatchOf(admin: PulsarAdmin): TerminatedWatch {
  return getOrCreate(WATCHES, admin, () => new TerminatedWatch(admin));
}
