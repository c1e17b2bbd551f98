/** The functions in the database that read many topics at once. The server keeps their plans, also behind a pooler. */
import { HEADER_BYTES, READ_BYTES } from '../ready-store/index.js';

/** Each plan uses the primary keys, however wrong the statistics of a table are. A sort would read a whole backlog for each page. */
export const BY_INDEX = `SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
  SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off SET plan_cache_mode = force_generic_plan`;

export function readFunctionsIn(schema: string): string {
  return `
  -- A copy or a restore has another start of the server, another database, or another file for its tables.
  CREATE FUNCTION ${schema}.present_life() RETURNS uuid LANGUAGE plpgsql AS $$
  DECLARE
    here text := extract(epoch FROM pg_postmaster_start_time()) || ' ' || pg_relation_filepath('${schema}.topics');
    present uuid;
  BEGIN
    LOOP
      SELECT life INTO present FROM ${schema}.lives WHERE place = here;
      IF FOUND THEN RETURN present; END IF;
      -- If several processes come at once, the first one wins, and the others wait for its commit.
      INSERT INTO ${schema}.lives VALUES (here) ON CONFLICT DO NOTHING;
    END LOOP;
  END $$;

  CREATE FUNCTION ${schema}.read_heads(names jsonb) RETURNS json LANGUAGE plpgsql ${BY_INDEX} AS $$
  DECLARE
    present uuid := ${schema}.present_life();
  BEGIN
    RETURN (
      SELECT json_agg(json_build_array(coalesce(is_live, false), coalesce(generation, 0), layout, present))
      FROM jsonb_array_elements_text(names) AS asked LEFT JOIN ${schema}.topics ON name = asked.value);
  END $$;

  CREATE FUNCTION ${schema}.read_records(keys jsonb) RETURNS json LANGUAGE plpgsql STABLE ${BY_INDEX} AS $$
  BEGIN
    RETURN (
      SELECT json_agg((
        SELECT stored.value FROM ${schema}.topic_records AS stored
        WHERE topic = asked.value ->> 'topic' AND key = asked.value ->> 'key'))
      FROM jsonb_array_elements(keys) AS asked);
  END $$;

  -- All statements of a stable function see one moment, so deleted_up_to fits the runs.
  CREATE FUNCTION ${schema}.read_runs(queries jsonb)
  RETURNS TABLE (deleted bigint, headers json, data text) LANGUAGE plpgsql STABLE ${BY_INDEX} AS $$
  DECLARE
    query record;
    run record;
    found_log bigint;
    page_start bigint;
    page_end bigint;
    batches bigint;
    bytes bigint;
    all_bytes bigint := 0;
  BEGIN
    FOR query IN
      SELECT * FROM jsonb_to_recordset(queries)
        AS (topic text, "segmentId" int, after bigint, "maxBatches" int, "maxBytes" int, "ignoresCopyData" boolean)
    LOOP
      -- The index keeps the entries of deleted runs until a vacuum, so the scan begins after them.
      SELECT id, deleted_up_to, greatest(starts_after, query.after) INTO found_log, deleted, page_start FROM ${schema}.logs
        WHERE topic = query.topic AND segment_id = query."segmentId";
      page_end := NULL;
      batches := 0;
      bytes := 0;
      FOR run IN
        SELECT last, count, CASE WHEN origin IS NULL OR NOT query."ignoresCopyData"
          THEN octet_length(frames) - count * ${HEADER_BYTES} ELSE 0 END AS size
        FROM ${schema}.runs WHERE log_id = found_log AND last > page_start ORDER BY last
      LOOP
        page_end := run.last;
        batches := batches + least(run.count, run.last - query.after);
        IF run.last - run.count >= query.after THEN bytes := bytes + run.size; END IF;
        EXIT WHEN batches >= query."maxBatches" OR bytes >= query."maxBytes";
      END LOOP;

      headers := NULL;
      data := NULL;
      IF page_end IS NOT NULL THEN
        SELECT json_build_array(array_agg(last), array_agg(count), array_agg(origin), array_agg(life)),
          encode(string_agg(frames, '') FILTER (WHERE origin IS NULL OR NOT query."ignoresCopyData"), 'hex')
        INTO headers, data
        FROM (
          SELECT * FROM ${schema}.runs WHERE log_id = found_log AND last > page_start AND last <= page_end ORDER BY last
        ) AS page;
      END IF;
      RETURN NEXT;
      all_bytes := all_bytes + bytes;
      EXIT WHEN all_bytes >= ${READ_BYTES};
    END LOOP;
  END $$;

  CREATE FUNCTION ${schema}.read_ends(queries jsonb) RETURNS json LANGUAGE plpgsql STABLE ${BY_INDEX} AS $$
  BEGIN
    RETURN (
      SELECT json_agg(json_build_object('last', log.last, 'backlog', (
        SELECT json_build_object(
          'batches', log.own_batches - (run.own_batches - count),
          'frameBytes', log.own_bytes - (run.own_bytes - octet_length(frames)),
          'first', json_build_object('last', run.last, 'count', count),
          'firstFrames', CASE WHEN count > 1 THEN encode(frames, 'hex') ELSE '' END)
        FROM ${schema}.runs AS run
        WHERE log_id = log.id AND run.last > query.after AND origin IS NULL ORDER BY run.last LIMIT 1)))
      FROM jsonb_to_recordset(queries) AS query (topic text, "segmentId" int, after bigint)
      LEFT JOIN ${schema}.log_ends AS log ON log.topic = query.topic AND segment_id = query."segmentId");
  END $$;`;
}
