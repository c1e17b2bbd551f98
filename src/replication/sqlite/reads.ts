/** The reads of a store in a file. The caller has begun a transaction. */
import type { StoreChanges } from '../index.js';
import {
  type EndQuery,
  HEADER_BYTES,
  type LogEnd,
  type OldLog,
  READ_BYTES,
  type RecordKey,
  type Run,
  type RunsPage,
  type RunsQuery,
  type TopicHead,
} from '../ready-store/index.js';
import type { FileConnection } from './connection.js';

export interface TopicColumns {
  readonly is_live: number;
  readonly generation: number;
  readonly layout: string | null;
  readonly sole_segment: number | null;
}

/** A log with the position and the totals of its last run. */
export interface Log {
  readonly id: number;
  readonly deleted_up_to: number | null;
  readonly last: number;
  readonly own_batches: number;
  readonly own_bytes: number;
}

const NEVER_CREATED: TopicColumns = { is_live: 0, generation: 0, layout: null, sole_segment: 0 };

export const LOGS = `SELECT id, topic, segment_id, deleted_up_to, coalesce(last, starts_after) AS last,
    coalesce(own_batches, 0) AS own_batches, coalesce(own_bytes, 0) AS own_bytes
  FROM logs LEFT JOIN runs ON log_id = id AND last = (SELECT max(last) FROM runs WHERE log_id = id)`;

export function topicOf(connection: FileConnection, topic: string): TopicColumns {
  const text = 'SELECT is_live, generation, layout, sole_segment FROM topics WHERE name = ?';
  return connection.get<TopicColumns>(text, topic) ?? NEVER_CREATED;
}

export function headOf(connection: FileConnection, topic: string, life: string): TopicHead {
  const { is_live, generation, layout } = topicOf(connection, topic);
  return { exists: is_live === 1, generation, layout, life };
}

export function recordOf(connection: FileConnection, { topic, key }: RecordKey): string | null {
  const text = 'SELECT value FROM topic_records WHERE topic = ? AND key = ?';
  return connection.get<{ value: string }>(text, topic, key)?.value ?? null;
}

export function keysOf(connection: FileConnection, topic: string, prefix: string): string[] {
  const text = 'SELECT key FROM topic_records WHERE topic = ? AND key >= ? ORDER BY key';
  const keys: string[] = [];
  for (const { key } of connection.iterate<{ key: string }>(text, topic, prefix)) {
    if (!key.startsWith(prefix)) break;
    keys.push(key);
  }
  return keys;
}

export function logOf(connection: FileConnection, topic: string, segmentId: number): Log | undefined {
  return connection.get<Log>(`${LOGS} WHERE topic = ? AND segment_id = ?`, topic, segmentId);
}

export function pagesOf(connection: FileConnection, queries: readonly RunsQuery[], life: string): RunsPage[] {
  const pages: RunsPage[] = [];
  let bytes = 0;
  for (const query of queries) {
    const page = pageOf(connection, query, life);
    pages.push(page);
    for (const { frames } of page.runs) bytes += frames.length;
    if (bytes >= READ_BYTES) break;
  }
  return pages;
}

function pageOf(connection: FileConnection, query: RunsQuery, life: string): RunsPage {
  const { topic, segmentId, after, maxBatches, maxBytes, ignoresCopyData } = query;
  const log = logOf(connection, topic, segmentId);
  const text = `SELECT last, count, origin, life, iif(origin IS NULL OR NOT ?, frames, x'') AS frames
    FROM runs WHERE log_id = ? AND last > ? ORDER BY last`;
  const deletedUpTo = log?.deleted_up_to ?? null;
  const runs: Run[] = [];
  let batches = 0;
  let bytes = 0;
  for (const run of connection.iterate<Run>(text, Number(ignoresCopyData), log?.id ?? null, after)) {
    runs.push(run);
    batches += Math.min(run.count, run.last - after);
    if (run.last - run.count >= after) bytes += Math.max(0, run.frames.length - run.count * HEADER_BYTES);
    const isFull = batches >= maxBatches || bytes >= maxBytes;
    if (isFull && run.last !== log?.last) return { runs, deletedUpTo, headAtEnd: null };
  }
  return { runs, deletedUpTo, headAtEnd: headOf(connection, topic, life) };
}

interface FirstOwnRun {
  readonly last: number;
  readonly count: number;
  readonly batches_before: number;
  readonly bytes_before: number;
  readonly frames: Uint8Array;
}

export function endOf(connection: FileConnection, { topic, segmentId, after }: EndQuery): LogEnd {
  const log = logOf(connection, topic, segmentId);
  if (log === undefined || after === null) return { last: log?.last ?? null, backlog: null };
  const text = `SELECT last, count, own_batches - count AS batches_before, own_bytes - length(frames) AS bytes_before,
      iif(count > 1, frames, x'') AS frames
    FROM runs WHERE log_id = ? AND last > ? AND origin IS NULL ORDER BY last LIMIT 1`;
  const first = connection.get<FirstOwnRun>(text, log.id, after);
  if (first === undefined) return { last: log.last, backlog: null };
  const batches = log.own_batches - first.batches_before;
  const frameBytes = log.own_bytes - first.bytes_before;
  return { last: log.last, backlog: { batches, frameBytes, first } };
}

export function namesOf(connection: FileConnection, condition: string, ...values: number[]): string[] {
  const rows = connection.all<{ name: string }>(`SELECT name FROM topics WHERE ${condition}`, ...values);
  return rows.map(({ name }) => name);
}

/** One writer at a time takes the next number, so the numbers are in the order of the commits. */
export function changesOf(connection: FileConnection, since: string | undefined, life: string): StoreChanges {
  const prefix = `${life}/`;
  const newest = connection.get<{ newest: number | null }>('SELECT max(changed) AS newest FROM topics')?.newest;
  const topics = since?.startsWith(prefix)
    ? namesOf(connection, 'changed > ?', Number(since.slice(prefix.length)))
    : undefined;
  return { token: `${prefix}${newest ?? 0}`, topics };
}

interface OldLogColumns {
  readonly id: number;
  readonly topic: string | null;
  readonly generation: number;
  readonly segment_id: number;
}

export function oldLogsOf(connection: FileConnection, upTo: number): OldLog[] {
  const text = `SELECT id, topic, generation, segment_id FROM logs LEFT JOIN topics ON name = topic
    WHERE topic IS NULL OR (?1 >= 0 AND EXISTS (SELECT 1 FROM runs WHERE log_id = id AND last <= ?1)) ORDER BY id`;
  return connection.all<OldLogColumns>(text, upTo).map(({ id, topic, generation, segment_id }) => ({
    logId: id,
    topic: topic === null ? null : { name: topic, generation },
    segmentId: segment_id,
  }));
}
