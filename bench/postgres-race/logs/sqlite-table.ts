/** An ordinary table of SQLite, with one row for each message. Each commit is flushed. */
import { DatabaseSync } from 'node:sqlite';
import { type Log, PAGE } from './log.js';

const SET_UP = `
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = FULL;
  CREATE TABLE messages (id INTEGER PRIMARY KEY, topic TEXT NOT NULL, written_at INTEGER NOT NULL, data BLOB NOT NULL);
  CREATE INDEX messages_of_topic ON messages (topic, id)`;

export function createSqliteTable(file: string): Log {
  const database = new DatabaseSync(file);
  database.exec(SET_UP);
  const insert = database.prepare('INSERT INTO messages (topic, written_at, data) VALUES (?, ?, ?)');
  const select = database.prepare(`SELECT id, data FROM messages WHERE topic = ? AND id > ? ORDER BY id LIMIT ${PAGE}`);
  const remove = database.prepare('DELETE FROM messages WHERE written_at <= ?');
  return {
    async append(topic, messages) {
      database.exec('BEGIN');
      for (const message of messages) insert.run(topic, Date.now(), message);
      database.exec('COMMIT');
    },
    async *read(topic) {
      let after: number | undefined = 0;
      while (after !== undefined) {
        const rows = select.all(topic, after) as { id: number; data: Uint8Array }[];
        yield rows.map(({ data }) => data);
        after = rows.at(-1)?.id;
      }
    },
    deleteOld: async () => Number(remove.run(Date.now()).changes),
    close: async () => database.close(),
  };
}
