/**
 * The remote can fail over to a replica that lacks its newest copies. So a source keeps an entry until its copy has lasted: the
 * remote has had the copy for `maxReplicaLagMs`, and a check has then found it. A mark says since when the remote has some copies.
 */

/** The default of `maxReplicaLagMs`. */
export const REPLICA_LAG_MS = 60_000;

interface Mark {
  /** In milliseconds since the epoch. */
  readonly sinceMs: number;
}

/** True if the copies of a mark have lasted, provided that the check which began at this time has found them. */
export function hasLasted({ sinceMs }: Mark, checkBeganAtMs: number, lagMs: number): boolean {
  return sinceMs + lagMs <= checkBeganAtMs;
}

/** A mark from a clock that was far ahead would never last, so its wait begins again. */
export function withPossibleTime<One extends Mark>(mark: One, nowMs: number, lagMs: number): One {
  return mark.sinceMs > nowMs + lagMs ? { ...mark, sinceMs: nowMs } : mark;
}
