/** How often a process compares the store with its memory, apart from the topics. */

export const SECOND_MS = 1_000;
/** The record of the cluster is read so often, to find a failover of the store, or a change by another process. */
export const REFRESH_MS = 5_000;
/** Work whose result rarely changes is repeated after this time, because a restore of the store can have undone it. */
export const RECHECK_MS = 10 * 60_000;
