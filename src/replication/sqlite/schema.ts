/** The tables of a store in a file. */
import type { DatabaseSync } from 'node:sqlite';
import { checkVersion, IsthmusError, show } from '../../modules/errors.js';

const VERSION = 1;
/** The letters "Isth". */
const APPLICATION_ID = 0x49_73_74_68;

const CREATE = `
  PRAGMA application_id = ${APPLICATION_ID};
  PRAGMA user_version = ${VERSION};
  CREATE TABLE ready_store (state TEXT, life TEXT NOT NULL, life_schema_version INTEGER NOT NULL) STRICT;
  INSERT INTO ready_store VALUES (NULL, '', -1);
  CREATE TABLE topics (
    name TEXT PRIMARY KEY,
    is_live INTEGER NOT NULL DEFAULT 0,
    generation INTEGER NOT NULL DEFAULT 0,
    layout TEXT,
    sole_segment INTEGER DEFAULT 0,
    changed INTEGER NOT NULL
  ) STRICT;
  CREATE INDEX topics_by_change ON topics (changed);
  CREATE TABLE topic_records (
    topic TEXT NOT NULL, key TEXT NOT NULL, value TEXT NOT NULL, PRIMARY KEY (topic, key)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE logs (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    topic TEXT,
    segment_id INTEGER NOT NULL,
    starts_after INTEGER NOT NULL,
    deleted_up_to INTEGER,
    UNIQUE (topic, segment_id)
  ) STRICT;
  CREATE TABLE runs (
    log_id INTEGER NOT NULL,
    last INTEGER NOT NULL,
    count INTEGER NOT NULL,
    own_batches INTEGER NOT NULL,
    own_bytes INTEGER NOT NULL,
    origin TEXT,
    life TEXT,
    frames BLOB NOT NULL,
    PRIMARY KEY (log_id, last)
  ) STRICT`;

const IDENTIFY = `SELECT application_id, user_version, (SELECT count(*) FROM sqlite_schema) AS objects
  FROM pragma_application_id, pragma_user_version`;

/** Returns false for an empty database. Throws for the database of another program, and for a later version. */
export function hasSchema(connection: DatabaseSync, file: string): boolean {
  const found = connection.prepare(IDENTIFY).get();
  if (found?.application_id === 0 && found.objects === 0) return false;
  if (found?.application_id !== APPLICATION_ID) {
    const rule = 'must be a store of isthmus, or must not exist yet';
    throw new IsthmusError('invalidState', `the file ${show(file)} is the database of another program: ${rule}`);
  }
  checkVersion(`the store in the file ${show(file)}`, found.user_version, VERSION);
  return true;
}

/** The caller holds the write lock. */
export function createSchema(connection: DatabaseSync, file: string): void {
  if (!hasSchema(connection, file)) connection.exec(CREATE);
}
