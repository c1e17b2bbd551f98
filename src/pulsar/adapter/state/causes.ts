/**
 * The causes of losses that the brokers of a source may no longer show when a gap is found. They belong to a direction or to a
 * namespace. They are stored as the notes of a store of their own.
 */
import { integer, optional, record, text, type Versioned, versioned } from '../../../supervisor/core/forms/index.js';
import { type DeletingLimit, type PastLimits, withLimits } from '../../../supervisor/core/replication/index.js';
import type { CursorWrite } from '../../../supervisor/ports/index.js';
import type { StateFold } from './fold.js';
import type { StateLog } from './log.js';

const WHAT = 'a cause of losses in the state topic';
const LIMITS = versioned(
  WHAT,
  1,
  record<PastLimits>({
    last: optional(record({ cause: text, afterMs: integer })),
    ended: optional(record({ cause: text, beforeMs: integer })),
  }),
);
const TIME = versioned(WHAT, 1, record({ atMs: integer }));

/** The state of the segment that has lacked the subscription. */
type SegmentState = 'active' | 'sealed';

export class StateCauses {
  private readonly store: string;

  constructor(
    owner: string,
    private readonly log: StateLog<CursorWrite>,
    private readonly fold: StateFold,
  ) {
    // No name of a direction has this ending, because a percent sign in a name is quoted.
    this.store = `${owner}%causes`;
  }

  async limits(): Promise<PastLimits> {
    await this.log.sync();
    return this.known('limits', LIMITS) ?? {};
  }

  /** Call this after each reading of the limits. It writes only after a change, and never connects for a source without limits. */
  async noteLimits(present: readonly DeletingLimit[], nowMs: number): Promise<void> {
    if (!this.log.isFollowing && present.length === 0) return;
    if (!this.log.isFollowing) await this.log.sync();
    const before = this.known('limits', LIMITS) ?? {};
    const now = withLimits(before, present, nowMs);
    if (now !== before) await this.append('limits', LIMITS.format(now));
  }

  /** When such a segment was last found without the subscription, in milliseconds since the epoch. */
  async expiredAtMs(state: SegmentState): Promise<number | undefined> {
    await this.log.sync();
    return this.known(`expired.${state}`, TIME)?.atMs;
  }

  async noteExpired(state: SegmentState, atMs: number): Promise<void> {
    await this.append(`expired.${state}`, TIME.format({ atMs: Math.floor(atMs) }));
  }

  /** Deletes the records that this process has read. */
  async remove(): Promise<void> {
    const names = [...(this.fold.store(this.store).notes?.keys() ?? [])];
    await Promise.all(names.map((name) => this.append(name, undefined)));
  }

  private known<T>(name: string, form: Versioned<T>): T | undefined {
    const stored = this.fold.store(this.store).notes?.get(name);
    return stored === undefined ? undefined : form.parse(stored);
  }

  private append(name: string, value: object | undefined): Promise<unknown> {
    return this.log.append(`note|${this.store}|${name}`, value);
  }
}
