/**
 * A reset removes all cursors of a direction. It leaves a mark with a higher session number than theirs, because a process that
 * cannot be halted would otherwise keep the highest number, and fence the processes that start after the reset.
 */
import type { CursorRecord } from './cursor-record.js';

/** A reserved segment id. Its record has the session number of the latest reset, or of the process that owns the whole topic. */
export const TOPIC_ID = Number.MAX_SAFE_INTEGER;

/** A reserved segment id. Its record says which reported losses an operator has accepted, and has those of the whole direction. */
export const ACCEPTED_ID = TOPIC_ID - 2 ** 40;

/** A new session number exceeds the highest stored one by at most this amount. */
export const MAX_SESSION_STEP = 2 ** 20;

/** A record that has only a session number. */
export function sessionRecord(session: number): CursorRecord {
  return { session, drained: false, skipped: [], checkpoints: new Map() };
}

/**
 * Returns the one write that resets a direction. Its mark also outranks a claim that is stored at the same time. A reset that
 * `skipsEntries` needs the mark even without cursors, because the moved subscription would otherwise look like lost cursors.
 */
export function resetChanges(
  records: ReadonlyMap<number, CursorRecord>,
  skipsEntries = false,
): ReadonlyMap<number, CursorRecord | undefined> {
  const changes = new Map<number, CursorRecord | undefined>();
  let latest = 0;
  for (const [id, { session }] of records) {
    changes.set(id, undefined);
    latest = Math.max(latest, session);
  }
  return changes.size === 0 && !skipsEntries
    ? changes
    : changes.set(TOPIC_ID, sessionRecord(latest + MAX_SESSION_STEP + 1));
}

/** Records and processes with a lower session number than this one are from before the latest reset. 0 if there was none. */
export function resetSessionOf(records: ReadonlyMap<number, CursorRecord>): number {
  return records.get(TOPIC_ID)?.session ?? 0;
}
