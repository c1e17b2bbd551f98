/** The writes of a store in a file. The caller holds the write lock. */
import {
  type Append,
  type AppendResult,
  isSameHead,
  type Part,
  PER_MS,
  type TopicChange,
  TRIM,
  type Trim,
  type Trimmed,
} from '../ready-store/index.js';
import type { FileConnection } from './connection.js';
import { headOf, LOGS, type Log, logOf, recordOf, topicOf } from './reads.js';

export function nowPosition(): number {
  return Date.now() * PER_MS;
}

export function writeChange(connection: FileConnection, change: TopicChange, life: string): boolean {
  const { topic, expectedHead, row, parts } = change;
  if (expectedHead !== null && !isSameHead(expectedHead, headOf(connection, topic, life))) return false;
  if (change.expectedRecords.some(([key, text]) => recordOf(connection, { topic, key }) !== text)) return false;

  if (change.clears) {
    connection.run('UPDATE logs SET topic = NULL WHERE topic = ?', topic);
    connection.run('DELETE FROM topic_records WHERE topic = ?', topic);
  }
  for (const segmentId of change.deletedSegments) {
    connection.run('UPDATE logs SET topic = NULL WHERE topic = ? AND segment_id = ?', topic, segmentId);
  }
  if (row !== null || parts.length > 0) markChanged(connection, topic);
  if (row !== null) {
    const text = 'UPDATE topics SET is_live = ?, generation = ?, layout = ?, sole_segment = ? WHERE name = ?';
    connection.run(text, Number(row.exists), row.generation, row.layout, row.soleSegment, topic);
  }
  for (const [key, text] of change.records) {
    if (text === null) connection.run('DELETE FROM topic_records WHERE topic = ? AND key = ?', topic, key);
    else connection.run('REPLACE INTO topic_records VALUES (?, ?, ?)', topic, key, text);
  }
  for (const part of parts) addPart(connection, topic, part.segmentId ?? 0, part, null);
  return true;
}

export function appendParts(connection: FileConnection, { topic, layout, parts }: Append, life: string): AppendResult {
  const stored = topicOf(connection, topic);
  const needed = stored.sole_segment === null ? stored.layout : null;
  if (layout !== needed) return { type: 'otherLayout', layout: needed };
  markChanged(connection, topic);
  if (stored.is_live === 0) connection.run('UPDATE topics SET is_live = 1 WHERE name = ?', topic);
  const ends = parts.map((part): [number, number] => {
    const segmentId = part.segmentId ?? stored.sole_segment ?? 0;
    return [segmentId, addPart(connection, topic, segmentId, part, life)];
  });
  return { type: 'stored', generation: stored.generation, life, ends };
}

function markChanged(connection: FileConnection, topic: string): void {
  const text = `INSERT INTO topics (name, changed) VALUES (?, (SELECT coalesce(max(changed), 0) + 1 FROM topics))
    ON CONFLICT DO UPDATE SET changed = excluded.changed`;
  connection.run(text, topic);
}

/** Returns the position of the last batch. */
function addPart(
  connection: FileConnection,
  topic: string,
  segmentId: number,
  part: Part,
  life: string | null,
): number {
  const log = logOf(connection, topic, segmentId) ?? createLog(connection, topic, segmentId);
  let last = Math.max(log.last, nowPosition() - 1);
  let { own_batches: ownBatches, own_bytes: ownBytes } = log;
  let offset = 0;
  for (const [count, frameBytes] of part.runs) {
    last += count;
    if (part.origin === null) {
      ownBatches += count;
      ownBytes += frameBytes;
    }
    const frames = part.frames.subarray(offset, offset + frameBytes);
    offset += frameBytes;
    const text = 'INSERT INTO runs VALUES (?, ?, ?, ?, ?, ?, ?, ?)';
    connection.run(text, log.id, last, count, ownBatches, ownBytes, part.origin, life, frames);
  }
  return last;
}

/** The positions of a segment come after those of its parents. */
function createLog(connection: FileConnection, topic: string, segmentId: number): Log {
  const text = `INSERT INTO logs (topic, segment_id, starts_after)
    SELECT ?1, ?2, coalesce(max(last), 0) FROM (${LOGS} WHERE topic = ?1)
    RETURNING id, deleted_up_to, starts_after AS last, 0 AS own_batches, 0 AS own_bytes`;
  return connection.get<Log>(text, topic, segmentId) as Log;
}

interface OldRun {
  readonly last: number;
  readonly count: number;
  readonly origin: string | null;
  readonly bytes: number;
}

export function trimLogs(connection: FileConnection, trims: readonly Trim[]): Trimmed {
  const oldRuns = `SELECT last, count, origin, length(frames) AS bytes FROM runs
    WHERE log_id = ? AND last <= ? ORDER BY last`;
  let room: number = TRIM.bytes;
  let batches = 0;
  for (const [finished, { logId, upTo }] of trims.entries()) {
    let last: number | null = null;
    let lastOwn: number | null = null;
    for (const run of connection.iterate<OldRun>(oldRuns, logId, upTo)) {
      last = run.last;
      if (run.origin === null) lastOwn = run.last;
      batches += run.count;
      room -= run.bytes + TRIM.rowBytes;
      if (room <= 0) break;
    }
    if (last !== null) {
      connection.run('DELETE FROM runs WHERE log_id = ? AND last <= ?', logId, last);
      const text = 'UPDATE logs SET starts_after = ?, deleted_up_to = coalesce(?, deleted_up_to) WHERE id = ?';
      connection.run(text, last, lastOwn, logId);
    }
    if (room <= 0) return { batches, finished };
    const text =
      'DELETE FROM logs WHERE id = ? AND topic IS NULL AND NOT EXISTS (SELECT 1 FROM runs WHERE log_id = id)';
    connection.run(text, logId);
  }
  return { batches, finished: trims.length };
}
