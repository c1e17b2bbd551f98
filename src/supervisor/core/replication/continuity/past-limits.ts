/** Remembers a limit of a source after an operator has raised or removed it, because it can have deleted entries until then. */
import type { DiscardRule } from '../cursor/losses.js';

/** A policy with which a source deletes entries that the replicator has not read. */
export interface DeletingLimit {
  /** For example "the namespace has a time to live of 60 s". */
  readonly cause: string;
  /** The policy affects no entry that is younger. */
  readonly afterMs: number;
}

export interface PastLimits {
  /** The strictest limit at the last reading. */
  readonly last?: DeletingLimit | undefined;
  /** Of the limits that have ended, the one that can have deleted the newest entries. */
  readonly ended?: DiscardRule | undefined;
}

/** Adds a reading of the limits. A limit counts until the first reading without it. Returns `past` itself if nothing has changed. */
export function withLimits(past: PastLimits, present: readonly DeletingLimit[], nowMs: number): PastLimits {
  const { last, ended } = past;
  const [strictest] = [...present].sort((a, b) => a.afterMs - b.afterMs);
  if (strictest?.afterMs === last?.afterMs) return past;
  if (last === undefined || (strictest !== undefined && strictest.afterMs < last.afterMs))
    return { last: strictest, ended };
  const beforeMs = Math.max(0, Math.floor(nowMs - last.afterMs));
  const cause = `a limit that has been raised or removed since (${last.cause})`;
  return { last: strictest, ended: ended !== undefined && ended.beforeMs > beforeMs ? ended : { cause, beforeMs } };
}
