/** The functions in the database that read many topics at once. The server keeps their plans, also behind a pooler. */
import { FEW_RECORDS, HEADER_BYTES, READ_BYTES } from '../ready-store/index.js';

/** Each plan uses the primary keys, however wrong the statistics of a table are. A sort would read a whole backlog for each page. */
export const BY_INDEX = `SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
  SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off SET plan_cache_mode = force_generic_plan`;

export function readFunctionsIn(schema: string): string {
  return `
  CREATE FUNCTION ${schema}.read_heads(queries jsonb) RETURNS json LANGUAGE plpgsql ${BY_INDEX} AS $$
  DECLARE
    present uuid := ${schema}.present_life();
  BEGIN
    RETURN (
      SELECT json_agg(json_build_array(coalesce(is_live, false), coalesce(generation, 0), layout, present,
        CASE WHEN "withRecords" THEN (
          SELECT CASE WHEN count(*) <= ${FEW_RECORDS} THEN coalesce(json_agg(json_build_array(key, value)), '[]') END
          FROM (SELECT key, value FROM ${schema}.topic_records WHERE topic = asked.topic LIMIT ${FEW_RECORDS + 1}) AS few
        ) END))
      FROM jsonb_to_recordset(queries) AS asked (topic text, "withRecords" boolean)
      LEFT JOIN ${schema}.topics ON name = asked.topic);
  END $$;

  CREATE FUNCTION ${schema}.read_records(keys jsonb) RETURNS json LANGUAGE plpgsql STABLE ${BY_INDEX} AS $$
  BEGIN
    RETURN (
      SELECT json_agg((
        SELECT stored.value FROM ${schema}.topic_records AS stored
        WHERE topic = asked.value ->> 'topic' AND key = asked.value ->> 'key'))
      FROM jsonb_array_elements(keys) AS asked);
  END $$;

  -- A row with the count 0 follows the runs of each query. It has deleted_up_to, and at the end of the log the topic and the present life.
  -- All statements of a stable function see one moment. If a restore has ended since, they see empty tables, so a missing topic proves nothing.
  CREATE FUNCTION ${schema}.read_runs(queries jsonb)
  RETURNS TABLE (run_last bigint, run_count int, run_origin text, run_life text, run_frames bytea)
  LANGUAGE plpgsql STABLE ${BY_INDEX} SET work_mem = '64MB' AS $$
  DECLARE
    present text := ${schema}.present_life();
    query record;
    batches bigint;
    bytes bigint;
    all_bytes bigint := 0;
    has_more boolean;
  BEGIN
    FOR query IN
      SELECT id, deleted_up_to, after, starts_after, "maxBatches", "maxBytes", "ignoresCopyData",
        CASE WHEN name IS NOT NULL THEN json_build_array(is_live, generation, layout)::text END AS head
      FROM jsonb_to_recordset(queries)
        AS asked (topic text, "segmentId" int, after bigint, "maxBatches" int, "maxBytes" int, "ignoresCopyData" boolean)
      LEFT JOIN ${schema}.logs ON logs.topic = asked.topic AND segment_id = "segmentId"
      LEFT JOIN ${schema}.topics ON name = asked.topic
    LOOP
      has_more := false;
      batches := 0;
      bytes := 0;
      -- The index keeps the entries of deleted runs until a vacuum, so the scan begins after them.
      FOR run_last, run_count, run_origin, run_life, run_frames IN
        SELECT last, count, origin, runs.life::text, CASE WHEN origin IS NULL OR NOT query."ignoresCopyData" THEN frames ELSE '' END
        FROM ${schema}.runs WHERE log_id = query.id AND last > greatest(query.after, query.starts_after) ORDER BY last
      LOOP
        has_more := batches >= query."maxBatches" OR (batches > 0 AND bytes >= query."maxBytes");
        EXIT WHEN has_more;
        RETURN NEXT;
        batches := batches + least(run_count, run_last - query.after);
        IF run_last - run_count >= query.after THEN
          bytes := bytes + greatest(0, octet_length(run_frames) - run_count * ${HEADER_BYTES});
        END IF;
      END LOOP;

      run_last := query.deleted_up_to;
      run_count := 0;
      run_origin := CASE WHEN NOT has_more THEN query.head END;
      run_life := present;
      run_frames := NULL;
      RETURN NEXT;
      all_bytes := all_bytes + bytes + batches * ${HEADER_BYTES};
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
          'first', json_build_object(
            'last', run.last, 'count', count, 'frames', CASE WHEN count > 1 THEN encode(frames, 'hex') ELSE '' END))
        FROM ${schema}.runs AS run
        WHERE log_id = log.id AND run.last > query.after AND origin IS NULL ORDER BY run.last LIMIT 1)))
      FROM jsonb_to_recordset(queries) AS query (topic text, "segmentId" int, after bigint)
      LEFT JOIN ${schema}.log_ends AS log ON log.topic = query.topic AND segment_id = query."segmentId");
  END $$;`;
}
