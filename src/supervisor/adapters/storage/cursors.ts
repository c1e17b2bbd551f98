/**
 * Stores the cursors of one direction in two records. Each write replaces the first one, so pruning moves the cursors of deleted
 * segments to the second. If both have a cursor for a segment, the first record counts.
 *
 * An earlier release knows only the first record, so its reset or its deletion of the topic leaves the second one. For that reason,
 * one pruned cursor, the anchor, is in both. The second record counts only while the first one has that cursor too.
 */

import { detached } from '../../../platform/index.js';
import { formatCursor, hasOmissions, laterSession, parseCursor } from '../../core/replication/index.js';
import type { CursorRecord, CursorStore, CursorWrite } from '../../ports/index.js';
import type { StoredCursors, TopicKeys } from './format.js';
import type { RecordValues, Transaction } from './records.js';
import type { TopicState, TopicStore } from './topic-store.js';
import { updateIf } from './trim.js';

type Cursors = Map<number, CursorRecord>;
type Changes = Parameters<CursorStore['write']>[0];

export function cursorStore({ keys, records }: TopicStore, remote: string): CursorStore {
  const key = keys.cursors(remote);
  const prunedKey = keys.prunedCursors(remote);

  /** Returns undefined, and writes nothing, if a change may concern a pruned segment. */
  const writeCurrent = (transaction: Transaction, changes: Changes) => {
    const cursors = cursorsOf(transaction.get(key));
    if ([...changes].some(([id, record]) => record === undefined || cursors.get(id)?.drained !== false))
      return undefined;
    const result = apply(changes, cursors, new Map());
    if (result.type === 'written') transaction.put(key, formatted(cursors));
    return result;
  };

  const writeBoth = (transaction: Transaction, changes: Changes) => {
    const cursors = cursorsOf(transaction.get(key));
    const pruned = prunedOf(transaction.get(prunedKey), cursors);
    const result = apply(changes, cursors, pruned);
    if (result.type === 'written') putBoth(transaction, keys, remote, cursors, pruned);
    return result;
  };

  return {
    async load() {
      // In this order, a cursor that moves between the two reads is not missed.
      const cursors = cursorsOf(await records.get(key));
      const mayHaveAnchor = [...cursors.values()].some(({ drained }) => drained);
      const pruned = mayHaveAnchor ? prunedOf(await records.get(prunedKey), cursors) : [];
      return new Map([...pruned, ...cursors].sort(([a], [b]) => a - b));
    },
    async write(given) {
      const changes = detached(given);
      const result = await records.update([key], (transaction) => writeCurrent(transaction, changes));
      return result ?? records.update([key, prunedKey], (transaction) => writeBoth(transaction, changes));
    },
  };
}

/** Moves the cursors of deleted segments to the second record. Returns false if the topic has changed. */
export async function movePrunedCursors(
  { keys, records }: TopicStore,
  { remotes, layout, text }: TopicState,
  values: RecordValues,
): Promise<boolean> {
  const movable = (cursors: Cursors) =>
    [...cursors].filter(([id, record]) => id < layout.nextSegmentId && !layout.segments.has(id) && isPlain(record));
  for (const remote of remotes) {
    const key = keys.cursors(remote);
    if (movable(cursorsOf(values.get(key))).length <= 1) continue;
    const isDone = await updateIf(
      records,
      { key: keys.topic, text },
      [key, keys.prunedCursors(remote)],
      (transaction) => {
        const cursors = cursorsOf(transaction.get(key));
        const pruned = prunedOf(transaction.get(keys.prunedCursors(remote)), cursors);
        for (const [id, record] of movable(cursors)) {
          cursors.delete(id);
          pruned.set(id, record);
        }
        putBoth(transaction, keys, remote, cursors, pruned);
        return true;
      },
    );
    if (!isDone) return false;
  }
  return true;
}

export function cursorsOf(stored: StoredCursors = {}): Cursors {
  return new Map(Object.entries(stored).map(([segmentId, record]) => [Number(segmentId), parseCursor(record)]));
}

/** Earlier releases read only the first record. So it keeps each cursor that a report or a switch needs. */
function isPlain(record: CursorRecord): boolean {
  const { drained, losses, stepBack, earlierStepBacks } = record;
  return drained && !hasOmissions(record) && (losses ?? stepBack ?? earlierStepBacks) === undefined;
}

/** The anchor has the lowest id. That is segment 0 if it has moved, whose creation time a switch needs. */
function prunedOf(stored: StoredCursors | undefined, cursors: Cursors): Cursors {
  const pruned = cursorsOf(stored);
  const anchorId = Math.min(...pruned.keys());
  const anchor = cursors.get(anchorId);
  return anchor?.drained && anchor.createdAtMs === pruned.get(anchorId)?.createdAtMs ? pruned : new Map();
}

function putBoth(transaction: Transaction, keys: TopicKeys, remote: string, cursors: Cursors, pruned: Cursors): void {
  for (const [id, { drained }] of cursors) if (!drained) pruned.delete(id);
  const anchorId = Math.min(...pruned.keys());
  const anchor = cursors.get(anchorId) ?? pruned.get(anchorId);
  if (anchor !== undefined) for (const some of [cursors, pruned]) some.set(anchorId, anchor);
  transaction.put(keys.cursors(remote), formatted(cursors));
  transaction.put(keys.prunedCursors(remote), formatted(pruned));
}

function apply(changes: Changes, cursors: Cursors, pruned: Cursors): CursorWrite {
  const session = laterSession(new Map([...pruned, ...cursors]), changes);
  if (session !== undefined) return { type: 'fenced', session };
  for (const [segmentId, record] of changes) {
    if (record !== undefined) cursors.set(segmentId, record);
    else for (const some of [cursors, pruned]) some.delete(segmentId);
  }
  return { type: 'written' };
}

export const formatted = (cursors: ReadonlyMap<number, CursorRecord>): StoredCursors | undefined =>
  cursors.size === 0
    ? undefined
    : Object.fromEntries(Array.from(cursors, ([segmentId, record]) => [segmentId, formatCursor(record)]));
