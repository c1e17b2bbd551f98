/**
 * Fencing: a process that was replaced can still be running, and must not add a copy that its successor does not know.
 *
 * 1. Each process that replicates a segment has a session number. It stores that number first, and then loads the cursor.
 * 2. The cursor store refuses a write with a lower number than the stored one. So a replaced process cannot move the cursor.
 * 3. The successor searches only remote segments with a checkpoint. A process stores a new checkpoint first, and then looks for a
 *    later session, which is the opposite order of 1. So either the successor loads the checkpoint, or the replaced process learns
 *    of it and never sends there. See `ConfirmedCursors`.
 * 4. The name of a producer is a lock, so the successor's search sees all that an earlier producer has stored. A replaced process
 *    that opens the producer again looks for a later session before it sends. See `readBackSegment`.
 * 5. Until the successor has written the cursor too, the replaced process may still move it, so the pin does not follow it.
 *    See `finalRecords`.
 */

import type { Segment } from '../../../modules/layout/index.js';
import { MAX_SESSION_STEP, recordOf, sessionRecord, TOPIC_ID } from '../../core/replication/index.js';
import type { CursorRecord, CursorStore, CursorWrite, Random } from '../../ports/index.js';

/**
 * Returns a session number that is higher than all stored ones by a random amount. So two processes that start together get
 * different numbers, and the store can tell them apart.
 */
export function nextSession(records: Iterable<CursorRecord>, random: Random): number {
  let latest = 0;
  for (const { session } of records) latest = Math.max(latest, session);
  return latest + 1 + Math.floor(random.next() * MAX_SESSION_STEP);
}

/**
 * Returns the key of an extra record in the cursor store, which holds the session number of the segment's latest owner. For such a
 * key, it returns the id of the segment.
 */
export function claimIdOf(segmentId: number): number {
  return TOPIC_ID - 1 - segmentId;
}

/** Rules 1 and 3 need only the records that were stored before the own write. That can save a round trip. */
export function loadAsWritten(store: CursorStore): ReturnType<CursorStore['load']> {
  return store.loadAsWritten?.() ?? store.load();
}

/** Returns the session of a process that has taken over a segment from the process with `session`; undefined if there is none. */
export async function laterSessionOf(
  store: CursorStore,
  segmentId: number,
  session: number,
  hasJustWritten = false,
): Promise<number | undefined> {
  const records = await (hasJustWritten ? loadAsWritten(store) : store.load());
  const latest = Math.max(records.get(segmentId)?.session ?? 0, claimedSessionOf(records, segmentId));
  return latest > session ? latest : undefined;
}

/** Returns the session of the latest claim of a segment, or of a later reset or takeover of the whole topic. */
export function claimedSessionOf(records: ReadonlyMap<number, CursorRecord>, segmentId: number): number {
  return Math.max(records.get(claimIdOf(segmentId))?.session ?? 0, records.get(TOPIC_ID)?.session ?? 0);
}

export interface ClaimedSession {
  readonly session: number;
  /** True if every earlier owner that can still write the cursor confirms its new checkpoints. Earlier releases do not. */
  readonly isTrusted: boolean;
}

/**
 * Chooses and stores the session number for a claimed segment. Call this before you read the segment's cursor. In the record of a
 * claim, `readBack` stands for `isTrusted`.
 */
export async function storeClaim(segment: Segment, cursors: CursorStore, random: Random): Promise<ClaimedSession> {
  const { segmentId } = segment;
  for (;;) {
    const records = await cursors.load();
    const session = nextSession(records.values(), random);
    const before = records.get(claimIdOf(segmentId));
    const cursor = records.get(segmentId);
    // An owner that has written the cursor has fenced all owners before it.
    const last = before !== undefined && cursor !== undefined && cursor.session >= before.session ? cursor : before;
    // The owner of a deleted segment with the same id sends no entry of this one.
    const wasDeleted = last === cursor && recordOf(segment, records) === undefined;
    const isTrusted = last === undefined || last.readBack !== undefined || wasDeleted;
    const record: CursorRecord = { ...sessionRecord(session), ...(isTrusted ? { readBack: 'checkpoints' } : {}) };
    const { type } = await cursors.write(new Map([[claimIdOf(segmentId), record]]));
    if (type === 'written') return { session, isTrusted };
  }
}

/** Writes the cursor of one segment, and makes sure that every later process loads its new checkpoints. */
export class ConfirmedCursors {
  /** The remote segments whose checkpoints every later process is known to load. */
  private readonly confirmed = new Set<number>();

  constructor(
    private readonly cursors: CursorStore,
    private readonly segmentId: number,
    private readonly laterSession: (session: number) => Promise<number | undefined>,
    /** True if lanes close while no entry needs them. They then rely on checkpoints before these are complete. */
    private readonly mayRest: boolean,
  ) {}

  /** Returns the session of a later process, if there is one. This process must then stop. */
  async write(record: CursorRecord, isShared = false): Promise<number | undefined> {
    const { readBack, checkpoints, session } = record;
    // A successor that loads such a record ignores its checkpoints, so the next ones are new to it.
    if (readBack === 'nothing') this.confirmed.clear();
    const shared = isShared ? this.cursors.shared : undefined;
    const result = await (shared?.write(this.segmentId, record) ??
      this.cursors.write(new Map([[this.segmentId, record]])));
    if (result.type === 'fenced') return result.session;
    const isReliedOn = readBack === undefined ? this.mayRest : readBack === 'checkpoints';
    if (!isReliedOn || [...checkpoints.keys()].every((id) => this.confirmed.has(id))) return undefined;
    const later = await this.laterSession(session);
    if (later === undefined) for (const id of checkpoints.keys()) this.confirmed.add(id);
    return later;
  }
}

/**
 * Returns the cursors that are safe to use for advancing the pin. After a takeover, a segment is omitted until its new owner has
 * written a cursor. The new owner may have loaded a stale cursor, so its first write can move the stored cursor backwards.
 */
export function finalRecords(records: ReadonlyMap<number, CursorRecord>): ReadonlyMap<number, CursorRecord> {
  return new Map([...records].filter(([id]) => !hasLaterClaim(records, id)));
}

/** True if a process has claimed a segment after the last write of its cursor. */
export function hasLaterClaim(records: ReadonlyMap<number, CursorRecord>, segmentId: number): boolean {
  return (records.get(claimIdOf(segmentId))?.session ?? 0) > (records.get(segmentId)?.session ?? 0);
}

/**
 * The cursor store of a process that replicates all segments of a topic. Once a newer process has taken the topic over, this
 * process is fenced: the store refuses its writes for every segment.
 */
export class OwnedCursors implements CursorStore {
  constructor(private readonly store: CursorStore) {}

  /** Takes the topic over from earlier processes. Returns the session number of this process. */
  async own(random: Random): Promise<number> {
    const session = nextSession((await this.store.load()).values(), random);
    // If a newer process has already taken over the topic, the cursor store rejects this and all later writes of this process.
    await this.store.write(new Map([[TOPIC_ID, sessionRecord(session)]]));
    return session;
  }

  async load(): Promise<ReadonlyMap<number, CursorRecord>> {
    const records = new Map(await this.store.load());
    records.delete(TOPIC_ID);
    return records;
  }

  write(changes: ReadonlyMap<number, CursorRecord | undefined>): Promise<CursorWrite> {
    const sessions = [...changes.values()].flatMap((record) => record?.session ?? []);
    if (sessions.length === 0) return this.store.write(changes);
    return this.store.write(new Map([...changes, [TOPIC_ID, sessionRecord(Math.max(...sessions))]]));
  }
}
