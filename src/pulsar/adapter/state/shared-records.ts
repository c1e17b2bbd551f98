/**
 * A shared record has updates for many cursors or notes, each under the key of its own record. An update counts until the next
 * record or update of that key, and only if the key has a record. Compaction keeps the order, so it does not change the result.
 */

interface Shared {
  /** The number of keys whose latest update is in this record. */
  current: number;
  readonly seenMs: number;
}

/** Knows which shared records are still needed. */
export class SharedRecords {
  private readonly records = new Map<string, Shared>();
  private readonly byUpdatedKey = new Map<string, Shared>();

  put(key: string, updatedKeys: Iterable<string>, nowMs: number): void {
    const shared = { current: 0, seenMs: nowMs };
    this.records.set(key, shared);
    for (const updated of updatedKeys) {
      this.replace(updated);
      this.byUpdatedKey.set(updated, shared);
      shared.current++;
    }
  }

  /** Call this for each record and each deletion in the state topic. */
  replace(key: string): void {
    const shared = this.byUpdatedKey.get(key);
    if (shared !== undefined) shared.current--;
    this.byUpdatedKey.delete(key);
    this.records.delete(key);
  }

  isUnneeded(key: string): boolean {
    return this.records.get(key)?.current === 0;
  }

  /** The keys of the unneeded records that were read before a time. */
  unneeded(beforeMs: number): readonly string[] {
    return [...this.records].flatMap(([key, { current, seenMs }]) => (current === 0 && seenMs < beforeMs ? key : []));
  }
}
