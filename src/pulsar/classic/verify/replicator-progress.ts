/** Measures how long the replicator has stood still, by the cursors that a comparison reads while it waits. */
import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import type { Replication } from '../ports/index.js';

export class ReplicatorProgress {
  /** The longest time for which the cursor of a partition with a backlog has not moved, at the last reading. */
  stillMs = 0;
  private waiting = new Map<number, { readonly cursor: SourcePosition | undefined; readonly sinceMs: number }>();

  constructor(private readonly to: string) {}

  add(facts: Replication | undefined, nowMs: number): void {
    const before = this.waiting;
    this.waiting = new Map();
    this.stillMs = 0;
    for (const [partition, cursor] of facts?.cursors.get(this.to) ?? []) {
      if (hasReached(cursor, facts?.ends.get(partition))) continue;
      const known = before.get(partition);
      const sinceMs = known !== undefined && hasReached(known.cursor, cursor) ? known.sinceMs : nowMs;
      this.waiting.set(partition, { cursor, sinceMs });
      this.stillMs = Math.max(this.stillMs, nowMs - sinceMs);
    }
  }
}
