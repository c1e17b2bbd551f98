import { withoutCheckpoints } from '../../core/replication/index.js';
import type { CursorRecord, CursorStore } from '../../ports/index.js';

/**
 * Call this after the remote has gone back in time. A segment that has lost no copy can still have a checkpoint in the part that
 * the remote has forgotten, and a search from there would miss the copies that it has sent since. `sessions` has the session
 * number of each abandoned segment.
 */
export async function dropCheckpoints(cursors: CursorStore, sessions: ReadonlyMap<number, number>): Promise<void> {
  const stored = await cursors.load();
  const changes = new Map<number, CursorRecord>();
  for (const [segmentId, session] of sessions) {
    const record = stored.get(segmentId);
    if (record === undefined || record.drained || record.checkpoints.size === 0) continue;
    // The higher session number fences the writes that are still on their way.
    changes.set(segmentId, { ...withoutCheckpoints(record), session: session + 1 });
  }
  if (changes.size > 0) await cursors.write(changes);
}
