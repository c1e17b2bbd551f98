/** Skips the entries that have reached the time to live before they were sent. */
import type { Lanes } from '../lanes/lanes.js';
import type { EntryPlanner } from '../planning/entry-planner.js';
import type { EntryRecord } from './entry-record.js';
import { earlier, type SegmentState } from './segment-state.js';

export class Expiry {
  constructor(
    private readonly state: SegmentState,
    private readonly lanes: Lanes,
    private readonly planner: EntryPlanner,
  ) {}

  /** Skips queued entries whose TTL has expired. In-flight sends are not affected. */
  expire(): void {
    const records = new Set<EntryRecord>();
    for (const send of this.lanes.takeQueued((record) => this.untilExpiry(record) <= 0)) {
      this.state.forgetSend(send);
      records.add(send.record);
    }
    for (const record of records) {
      if (record.held !== undefined) this.state.release(record);
      this.planner.pass(record, 'expired');
    }
  }

  /** The time until an entry reaches the TTL, in milliseconds. Infinite without a TTL or a known age. */
  private untilExpiry(record: EntryRecord): number {
    const { ttlMs = 0 } = this.state.options;
    const atMs = ttlMs === 0 ? undefined : record.entry?.publishedAtMs;
    return atMs === undefined ? Number.POSITIVE_INFINITY : atMs + ttlMs + 1 - this.state.timeOfDayMs;
  }

  /** Lets the replicator skip held entries whose TTL has expired. Returns the time at which the next held entry expires. */
  heldUntil(): number | undefined {
    let next: number | undefined;
    for (const record of this.state.held) {
      const waitMs = this.untilExpiry(record);
      if (waitMs <= 0) this.state.release(record);
      else if (waitMs < Number.POSITIVE_INFINITY) next = earlier(next, this.state.nowMs + waitMs);
    }
    return next;
  }

  /** When the TTL of the oldest unsettled entry expires. Undefined if it has already expired or never will. */
  nextExpiryMs(): number | undefined {
    if (this.state.window.size === 0 || this.state.phase !== 'running' || this.state.isPaused) return undefined;
    const waitMs = this.untilExpiry(this.state.window.at(this.state.window.start));
    return waitMs > 0 && waitMs < Number.POSITIVE_INFINITY ? this.state.nowMs + waitMs : undefined;
  }
}
