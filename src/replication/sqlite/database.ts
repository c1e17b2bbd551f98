/** A file as the database of a ready store. One connection reads what is committed, and one writes. */
import type { DatabaseSync } from 'node:sqlite';
import { setTimeout as sleep } from 'node:timers/promises';
import { Sequence, systemClock, withTimeLimit } from '../../platform/index.js';
import type { TopicId } from '../index.js';
import { type Database, type Locked, PER_MS, type Statements } from '../ready-store/index.js';
import { whenFree } from './busy.js';
import type { FileConnection } from './connection.js';
import { presentLife, takeNewLife } from './life.js';
import { changesOf, endOf, headOf, keysOf, namesOf, oldLogsOf, pagesOf, recordOf } from './reads.js';
import { appendParts, nowPosition, trimLogs, writeChange } from './writes.js';

/** Longer than the pause between two tries of another process for the write lock. */
const PAUSE_BEFORE_TRIM_MS = 3;

export interface OpenFile {
  readonly reader: FileConnection;
  readonly writer: FileConnection;
  /** See `joinUsers`. */
  readonly users: DatabaseSync;
}

type InTransaction = <Result>(work: (connection: FileConnection, life: string) => Result) => Promise<Result>;

interface WriteLock extends Pick<Locked, 'commit' | 'release'> {
  readonly run: InTransaction;
}

export function databaseOf({ reader, writer, users }: OpenFile, timeoutMs: number): Database {
  const writers = new Sequence();

  async function lockFile(): Promise<WriteLock> {
    const endTurn = await withTimeLimit(systemClock, timeoutMs, (signal) => writers.acquire(signal));
    let isReleased = false;
    const release = (): void => {
      if (!isReleased) writer.rollBack();
      isReleased = true;
      endTurn();
    };
    try {
      await whenFree(timeoutMs, () => writer.run('BEGIN IMMEDIATE'));
      const life = presentLife(writer) ?? takeNewLife(writer);
      const run: InTransaction = async (work) => {
        // A full disk ends the transaction, and a later statement would commit by itself.
        if (isReleased || !writer.database.isTransaction) throw new Error('the transaction has ended');
        return work(writer, life);
      };
      return { run, commit: () => run(() => void writer.run('COMMIT')), release };
    } catch (error) {
      release();
      throw error;
    }
  }

  const write: InTransaction = async (work) => {
    const lock = await lockFile();
    try {
      const result = await lock.run(work);
      await lock.commit();
      return result;
    } finally {
      lock.release();
    }
  };

  const read: InTransaction = async (work) => {
    const outcome = await whenFree(timeoutMs, () =>
      reader.inSnapshot(() => {
        const life = presentLife(reader);
        return life === undefined ? undefined : { result: work(reader, life) };
      }),
    );
    return outcome === undefined ? write(work) : outcome.result;
  };

  return {
    ...statementsIn(read, write),
    async lock() {
      const { run, commit, release } = await lockFile();
      const keys: Locked['keys'] = (topic, prefix) => run((connection) => keysOf(connection, topic, prefix));
      return { ...statementsIn(run, run), keys, commit, release };
    },
    listTopics: () => read((connection) => namesOf(connection, 'is_live')),
    listLaidOut: () => read((connection) => namesOf(connection, 'layout IS NOT NULL')),
    listGenerations: () =>
      read((connection) => connection.all<TopicId>('SELECT name, generation FROM topics WHERE generation > 0')).then(
        (rows) => rows.map(({ name, generation }) => ({ name, generation })),
      ),
    changes: (since) => read((connection, life) => changesOf(connection, since, life)),
    loadState: () =>
      read((connection) => connection.get<{ state: string | null }>('SELECT state FROM ready_store')?.state ?? null),
    saveState: (text) => write((connection) => connection.run('UPDATE ready_store SET state = ?', text)),
    replaceState: (previous, text) =>
      write((connection) => connection.run('UPDATE ready_store SET state = ? WHERE state IS ?', text, previous) === 1),
    now: async () => nowPosition() + PER_MS - 1,
    oldLogs: (upTo) => read((connection) => oldLogsOf(connection, upTo)),
    async trim(trims) {
      // Otherwise a long retention would keep the event loop, and the write lock, from all other work.
      await sleep(PAUSE_BEFORE_TRIM_MS);
      return write((connection) => trimLogs(connection, trims));
    },
    async close() {
      await writers.settled();
      reader.database.close();
      writer.database.close();
      users.close();
    },
  };
}

function statementsIn(read: InTransaction, write: InTransaction): Statements {
  return {
    heads: (queries) =>
      read((connection, life) =>
        queries.map(({ topic }) => ({ head: headOf(connection, topic, life), records: null })),
      ),
    records: (keys) => read((connection) => keys.map((key) => recordOf(connection, key))),
    runs: (queries) => read((connection, life) => pagesOf(connection, queries, life)),
    ends: (queries) => read((connection) => queries.map((query) => endOf(connection, query))),
    write: (changes) => write((connection, life) => changes.map((change) => writeChange(connection, change, life))),
    append: (appends) => write((connection, life) => appends.map((append) => appendParts(connection, append, life))),
  };
}
