/** The function in the database that returns the present life. Each write begins with it. It reads no table, so each snapshot sees the same life. */
import { KEYS, RESTORING } from './tables.js';
import { NOW } from './write-functions.js';

/** `channel` names the lock. */
export function lifeFunctionIn(schema: string, channel: string): string {
  const readStart = `pg_sequence_last_value('${schema}.life')`;
  const keys = KEYS.map((key) => `to_regclass('${schema}.${key}')`).join(', ');
  // A copy or a restore has another start of the server, another database, or another file for its tables.
  const place = `extract(epoch FROM pg_postmaster_start_time()), pg_relation_filepath('${schema}.topics')`;
  return `
  CREATE FUNCTION ${schema}.present_life() RETURNS uuid LANGUAGE plpgsql AS $$
  DECLARE
    start bigint;
  BEGIN
    -- A restore in one transaction must end first, or the caller would write to the restored tables in the old life.
    LOCK TABLE ${schema}.topics IN ACCESS SHARE MODE;
    -- Any other restore creates the functions first. Their rows would then collide with the restored rows.
    IF num_nulls(${keys}) > 0 THEN
      RAISE 'the store in the schema ${schema} lacks a key: ${RESTORING}';
    END IF;
    start := ${readStart};
    IF start IS NULL THEN
      -- Of several processes, the first one sets the value. The error releases the lock at once, and leaves the value.
      BEGIN
        PERFORM pg_advisory_xact_lock(hashtextextended('${channel}', 2));
        start := coalesce(${readStart}, setval('${schema}.life', ${NOW}));
        RAISE no_data_found;
      EXCEPTION WHEN no_data_found THEN
      END;
    END IF;
    RETURN left(encode(sha256(concat_ws(' ', start, ${place})::bytea), 'hex'), 32);
  END $$;`;
}
