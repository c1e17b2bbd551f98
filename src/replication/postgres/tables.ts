/** The tables of a store. `schema` is a quoted name. */

export const VERSION = 1;

/** With the view and the sequence. */
export const TABLES = ['ready_store', 'topics', 'topic_records', 'logs', 'runs', 'log_ends', 'life', 'nodes'] as const;

/** PostgreSQL gives the indexes these names. A restore builds each of them after the rows of its table. */
export const KEYS = [
  'ready_store_pkey',
  'topics_pkey',
  'topic_records_pkey',
  'logs_pkey',
  'logs_topic_segment_id_key',
  'runs_pkey',
] as const;

/** The cause of a missing key or row. */
export const RESTORING = 'a restore is under way, or has failed and must be repeated';

export function tablesIn(schema: string): string {
  return `
  CREATE TABLE ${schema}.ready_store (
    version int PRIMARY KEY,
    -- The functions have this name of the schema in their bodies.
    schema_name text NOT NULL,
    state text,
    needs_on_copies boolean NOT NULL DEFAULT false
  );
  INSERT INTO ${schema}.ready_store VALUES (${VERSION}, '${schema}');

  -- The row of a name is also its lock. No index has "changed", so an update stays within its page.
  CREATE TABLE ${schema}.topics (
    name text COLLATE "C" PRIMARY KEY,
    is_live boolean NOT NULL DEFAULT false,
    generation int NOT NULL DEFAULT 0,
    layout text,
    sole_segment int DEFAULT 0,
    changed xid8
  ) WITH (fillfactor = 50);

  CREATE TABLE ${schema}.topic_records (
    topic text COLLATE "C",
    key text COLLATE "C",
    value text NOT NULL,
    PRIMARY KEY (topic, key)
  ) WITH (fillfactor = 50);

  -- Only deletions change a log, so an append never waits for the retention. The log of a deleted segment has no topic.
  CREATE TABLE ${schema}.logs (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    topic text COLLATE "C",
    segment_id int NOT NULL,
    starts_after bigint NOT NULL,
    deleted_up_to bigint,
    UNIQUE (topic, segment_id)
  );

  -- own_batches and own_bytes are totals of the log up to this run, so that a backlog is the difference of two rows.
  CREATE TABLE ${schema}.runs (
    log_id bigint,
    last bigint,
    own_batches bigint NOT NULL,
    own_bytes bigint NOT NULL,
    count int NOT NULL,
    life uuid,
    origin text,
    frames bytea NOT NULL,
    PRIMARY KEY (log_id, last)
  ) WITH (toast_tuple_target = 8160);
  ALTER TABLE ${schema}.runs ALTER frames SET STORAGE EXTERNAL;

  CREATE VIEW ${schema}.log_ends AS
    SELECT id, topic, segment_id, coalesce(last, starts_after) AS last,
      coalesce(own_batches, 0) AS own_batches, coalesce(own_bytes, 0) AS own_bytes
    FROM ${schema}.logs LEFT JOIN LATERAL (
      SELECT last, own_batches, own_bytes FROM ${schema}.runs WHERE log_id = id AND last > starts_after ORDER BY last DESC LIMIT 1
    ) AS last_run ON true;

  -- A crash and a promotion reset an unlogged sequence. Unlike a row, its value needs no commit, so no transaction waits for another.
  CREATE UNLOGGED SEQUENCE ${schema}.life;
  CREATE UNLOGGED TABLE ${schema}.nodes (id text PRIMARY KEY, name text NOT NULL, expires_at timestamptz NOT NULL);`;
}
