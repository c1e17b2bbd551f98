/** The functions in the database that write. Each call is one round trip, and holds its locks only until its commit. */
import { MAX_BATCH_BYTES, MAX_NAME_BYTES, TRIM } from '../ready-store/index.js';
import { BY_INDEX } from './read-functions.js';
import { RESTORING, VERSION } from './tables.js';

/** While `onCopies` runs, this setting has the name of its topic. */
export const COPYING = 'isthmus.copying';

export const NOW = "(date_part('epoch', clock_timestamp()) * 1000000)::bigint";

/** `channel` consists of letters, digits and underscores. */
export function writeFunctionsIn(schema: string, channel: string): string {
  return `${lockingIn(schema)}${changingIn(schema)}${appendingIn(schema, channel)}${trimmingIn(schema)}`;
}

function lockingIn(schema: string): string {
  return `
  -- Returns a row of nulls if another transaction has the lock, and this one does not wait.
  CREATE FUNCTION ${schema}.lock_topic(topic_name text, waits boolean) RETURNS ${schema}.topics LANGUAGE plpgsql AS $$
  DECLARE
    head ${schema}.topics;
  BEGIN
    IF waits THEN
      SELECT * INTO head FROM ${schema}.topics WHERE name = topic_name FOR NO KEY UPDATE;
    ELSE
      SELECT * INTO head FROM ${schema}.topics WHERE name = topic_name FOR NO KEY UPDATE SKIP LOCKED;
    END IF;
    IF FOUND OR (NOT waits AND EXISTS (SELECT FROM ${schema}.topics WHERE name = topic_name)) THEN RETURN head; END IF;
    -- Nothing deletes the row of a name. A restore into emptied tables brings it after these rows, and would collide with a new one.
    IF NOT EXISTS (SELECT FROM ${schema}.ready_store WHERE version = ${VERSION}) OR EXISTS (
      SELECT FROM ${schema}.logs WHERE topic = topic_name AND NOT EXISTS (SELECT FROM ${schema}.topics WHERE name = topic_name))
    THEN
      RAISE 'the store in the schema ${schema} lacks rows: ${RESTORING}';
    END IF;
    INSERT INTO ${schema}.topics (name) VALUES (topic_name) ON CONFLICT DO NOTHING RETURNING * INTO head;
    IF FOUND THEN RETURN head; END IF;
    RETURN ${schema}.lock_topic(topic_name, waits);
  END $$;

  -- Returns false after lock_timeout. An error would fill the log of the server during a long transaction of the application.
  CREATE FUNCTION ${schema}.await_topic(topic_name text) RETURNS boolean LANGUAGE plpgsql ${BY_INDEX} AS $$
  BEGIN
    PERFORM ${schema}.present_life();
    PERFORM ${schema}.lock_topic(topic_name, true);
    RETURN true;
  EXCEPTION WHEN lock_not_available THEN
    RETURN false;
  END $$;

  -- Returns the position of the last batch. It changes no row, because many appends in one transaction would pile up its versions.
  CREATE FUNCTION ${schema}.add_runs(
    topic_name text, segment int, copied_from text, own_life uuid, counts int[], sizes int[], data bytea, start int
  ) RETURNS bigint LANGUAGE plpgsql AS $$
  DECLARE
    log bigint;
    run_last bigint;
    batches bigint;
    bytes bigint;
  BEGIN
    SELECT id, greatest(last, ${NOW} - 1), own_batches, own_bytes INTO log, run_last, batches, bytes
      FROM ${schema}.log_ends WHERE topic = topic_name AND segment_id = segment;
    IF NOT FOUND THEN
      -- The positions of a segment come after those of its parents.
      INSERT INTO ${schema}.logs (topic, segment_id, starts_after)
        SELECT topic_name, segment, coalesce(max(last), 0) FROM ${schema}.log_ends WHERE topic = topic_name
        RETURNING id, greatest(starts_after, ${NOW} - 1), 0, 0 INTO log, run_last, batches, bytes;
    END IF;
    FOR i IN 1 .. cardinality(counts) LOOP
      INSERT INTO ${schema}.runs VALUES (
        log,
        run_last + counts[i],
        batches + CASE WHEN copied_from IS NULL THEN counts[i] ELSE 0 END,
        bytes + CASE WHEN copied_from IS NULL THEN sizes[i] ELSE 0 END,
        counts[i], own_life, copied_from, substring(data FROM start + 1 FOR sizes[i]))
      RETURNING last, own_batches, own_bytes, start + sizes[i] INTO run_last, batches, bytes, start;
    END LOOP;
    RETURN run_last;
  END $$;`;
}

function changingIn(schema: string): string {
  return `
  CREATE FUNCTION ${schema}.write_change(change jsonb, present uuid, data bytea) RETURNS boolean LANGUAGE plpgsql AS $$
  DECLARE
    topic_name text := change ->> 'topic';
    head ${schema}.topics := ${schema}.lock_topic(topic_name, false);
    expected jsonb := change -> 'expectedHead';
    list jsonb;
    item jsonb;
    stored text;
    run_last bigint;
  BEGIN
    IF head.name IS NULL THEN RETURN false; END IF;
    IF expected <> 'null' AND expected <> jsonb_build_object(
      'exists', head.is_live, 'generation', head.generation, 'layout', head.layout, 'life', present)
    THEN RETURN false; END IF;
    list := change -> 'expectedRecords';
    FOR i IN 0 .. jsonb_array_length(list) - 1 LOOP
      item := list -> i;
      SELECT value INTO stored FROM ${schema}.topic_records WHERE topic = topic_name AND key = item ->> 0;
      IF stored IS DISTINCT FROM item ->> 1 THEN RETURN false; END IF;
    END LOOP;

    IF (change -> 'clears')::boolean THEN
      UPDATE ${schema}.logs SET topic = NULL WHERE topic = topic_name;
      DELETE FROM ${schema}.topic_records WHERE topic = topic_name;
    END IF;
    list := change -> 'deletedSegments';
    FOR i IN 0 .. jsonb_array_length(list) - 1 LOOP
      UPDATE ${schema}.logs SET topic = NULL WHERE topic = topic_name AND segment_id = (list -> i)::int;
    END LOOP;

    item := change -> 'row';
    IF item <> 'null' THEN
      UPDATE ${schema}.topics SET is_live = (item -> 'exists')::boolean, generation = (item -> 'generation')::int,
        layout = item ->> 'layout', sole_segment = (item ->> 'soleSegment')::int, changed = pg_current_xact_id()
      WHERE name = topic_name;
    ELSIF change -> 'parts' <> '[]' THEN
      UPDATE ${schema}.topics SET changed = pg_current_xact_id() WHERE name = topic_name;
    END IF;

    list := change -> 'records';
    FOR i IN 0 .. jsonb_array_length(list) - 1 LOOP
      item := list -> i;
      IF item -> 1 = 'null' THEN
        DELETE FROM ${schema}.topic_records WHERE topic = topic_name AND key = item ->> 0;
      ELSE
        INSERT INTO ${schema}.topic_records VALUES (topic_name, item ->> 0, item ->> 1)
          ON CONFLICT (topic, key) DO UPDATE SET value = excluded.value;
      END IF;
    END LOOP;

    list := change -> 'parts';
    FOR i IN 0 .. jsonb_array_length(list) - 1 LOOP
      item := list -> i;
      run_last := ${schema}.add_runs(topic_name, (item -> 'segmentId')::int, item ->> 'origin', NULL,
        (item ->> 'counts')::int[], (item ->> 'sizes')::int[], data, (item -> 'start')::int);
    END LOOP;
    RETURN true;
  END $$;

  CREATE FUNCTION ${schema}.write_changes(changes jsonb, data bytea, has_on_copies boolean)
  RETURNS json LANGUAGE plpgsql ${BY_INDEX} AS $$
  DECLARE
    present uuid := ${schema}.present_life();
    results boolean[] := '{}';
  BEGIN
    -- The peer would count these copies as stored, although the tables of the application lack them.
    IF NOT has_on_copies AND data <> '' AND EXISTS (SELECT FROM ${schema}.ready_store WHERE needs_on_copies) THEN
      RAISE 'this store has been opened with onCopies, and this process has none: give onCopies to each process that receives. '
        'If no process needs it any more, run UPDATE ${schema}.ready_store SET needs_on_copies = false';
    END IF;
    FOR i IN 0 .. jsonb_array_length(changes) - 1 LOOP
      results := array_append(results, ${schema}.write_change(changes -> i, present, data));
    END LOOP;
    RETURN to_json(results);
  END $$;`;
}

function appendingIn(schema: string, channel: string): string {
  return `
  -- Waits for the lock. Each expression costs a producer some microseconds, so it has few.
  CREATE FUNCTION ${schema}.append_part(
    topic_name text, divided_by text, segment int, counts int[], sizes int[], data bytea, start int, sender text
  ) RETURNS json LANGUAGE plpgsql ${BY_INDEX} AS $$
  DECLARE
    present uuid := ${schema}.present_life();
    head record;
  BEGIN
    -- At REPEATABLE READ, this update also fails each transaction whose snapshot lacks this append. PostgreSQL commits all transactions
    -- with a notification in turn. So only one at a time has any, and the polls find the others.
    UPDATE ${schema}.topics SET is_live = true, changed = pg_current_xact_id()
      WHERE name = topic_name AND (changed IS DISTINCT FROM pg_current_xact_id() OR NOT is_live)
      RETURNING generation, sole_segment, CASE WHEN sole_segment IS NULL THEN layout END AS needed,
        CASE WHEN pg_try_advisory_xact_lock(hashtextextended('${channel}', 0))
          THEN pg_notify('${channel}', sender || ' ' || topic_name)::text END AS notified
      INTO head;
    IF NOT FOUND THEN
      -- This transaction has written to the topic before, or the topic is new.
      SELECT generation, sole_segment, CASE WHEN sole_segment IS NULL THEN layout END AS needed, NULL::text AS notified INTO head
        FROM ${schema}.topics WHERE name = topic_name AND changed = pg_current_xact_id();
      IF NOT FOUND THEN
        PERFORM ${schema}.lock_topic(topic_name, true);
        RETURN ${schema}.append_part(topic_name, divided_by, segment, counts, sizes, data, start, sender);
      END IF;
      IF current_setting('${COPYING}', true) = topic_name THEN
        RAISE 'onCopies has appended to the topic %, whose copies it stores: they would go back and forth for ever. '
          'Give the trigger the condition WHEN (NOT ${schema}.is_copy())', to_json(topic_name);
      END IF;
    END IF;
    RETURN CASE WHEN head.needed IS DISTINCT FROM divided_by THEN json_build_object('type', 'otherLayout', 'layout', head.needed)
      ELSE json_build_object('type', 'stored', 'generation', head.generation, 'life', present,
        'segmentId', coalesce(segment, head.sole_segment),
        'last', ${schema}.add_runs(topic_name, coalesce(segment, head.sole_segment), NULL, present, counts, sizes, data, start))
    END;
  END $$;

  -- Returns a result for each part. The parts of one append have the same kind of result, because the first takes the lock.
  CREATE FUNCTION ${schema}.append_all(appends jsonb, data bytea, waits boolean, sender text)
  RETURNS json LANGUAGE plpgsql ${BY_INDEX} AS $$
  DECLARE
    append jsonb;
    part jsonb;
    has_lock boolean;
    results json[] := '{}';
  BEGIN
    FOR i IN 0 .. jsonb_array_length(appends) - 1 LOOP
      append := appends -> i;
      has_lock := (${schema}.lock_topic(append ->> 'topic', waits)).name IS NOT NULL;
      FOR j IN 0 .. jsonb_array_length(append -> 'parts') - 1 LOOP
        part := append -> 'parts' -> j;
        results := array_append(results, CASE WHEN has_lock THEN ${schema}.append_part(
          append ->> 'topic', append ->> 'layout', (part ->> 'segmentId')::int, (part ->> 'counts')::int[], (part ->> 'sizes')::int[],
          data, (part -> 'start')::int, sender) ELSE '{"type": "needsLock"}' END);
      END LOOP;
    END LOOP;
    RETURN to_json(results);
  END $$;

  -- For triggers, and for producers in other languages.
  CREATE FUNCTION ${schema}.append(topic text, batch bytea) RETURNS void LANGUAGE plpgsql AS $$
  DECLARE
    frame bytea;
  BEGIN
    IF coalesce(octet_length(topic), 0) NOT BETWEEN 1 AND ${MAX_NAME_BYTES} THEN
      RAISE invalid_parameter_value USING MESSAGE = format('the topic is %L: must be a name of 1..${MAX_NAME_BYTES} bytes', left(topic, 100));
    END IF;
    IF batch IS NULL OR octet_length(batch) > ${MAX_BATCH_BYTES} THEN
      RAISE invalid_parameter_value USING MESSAGE = format(
        'the batch %s: must have 0..${MAX_BATCH_BYTES} bytes', coalesce('has ' || octet_length(batch) || ' bytes', 'is null'));
    END IF;
    -- The header has the stamp for any bucket, and no text.
    frame := int4send(octet_length(batch)) || decode('0000ffff0000', 'hex') || batch;
    IF ${schema}.append_part(topic, NULL, NULL, '{1}', ARRAY[octet_length(frame)], frame, 0, '') ->> 'type' <> 'stored' THEN
      RAISE 'the topic % has several segments or buckets: append to it with a store that has a codec', to_json(topic);
    END IF;
  END $$;

  CREATE FUNCTION ${schema}.is_copy() RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT coalesce(current_setting('${COPYING}', true), '') <> ''
  $$;`;
}

function trimmingIn(schema: string): string {
  return `
  CREATE FUNCTION ${schema}.trim_logs(trims jsonb) RETURNS json LANGUAGE plpgsql ${BY_INDEX} AS $$
  DECLARE
    asked record;
    run record;
    room bigint := ${TRIM.bytes};
    batches bigint := 0;
    finished int := 0;
    last_any bigint;
    last_own bigint;
  BEGIN
    FOR asked IN SELECT * FROM jsonb_to_recordset(trims) AS ("logId" bigint, "upTo" bigint) LOOP
      -- Another process can trim the same log.
      PERFORM FROM ${schema}.logs WHERE id = asked."logId" FOR NO KEY UPDATE;
      last_any := NULL;
      last_own := NULL;
      FOR run IN
        SELECT last, count, origin, octet_length(frames) AS bytes FROM ${schema}.runs
        WHERE log_id = asked."logId" AND last <= asked."upTo"
          AND last > (SELECT starts_after FROM ${schema}.logs WHERE id = asked."logId")
        ORDER BY last
      LOOP
        last_any := run.last;
        IF run.origin IS NULL THEN last_own := run.last; END IF;
        batches := batches + run.count;
        room := room - run.bytes - ${TRIM.rowBytes};
        EXIT WHEN room <= 0;
      END LOOP;
      IF last_any IS NOT NULL THEN
        DELETE FROM ${schema}.runs WHERE log_id = asked."logId" AND last <= last_any
          AND last > (SELECT starts_after FROM ${schema}.logs WHERE id = asked."logId");
        UPDATE ${schema}.logs SET starts_after = last_any, deleted_up_to = coalesce(last_own, deleted_up_to) WHERE id = asked."logId";
      END IF;
      EXIT WHEN room <= 0;
      DELETE FROM ${schema}.logs WHERE id = asked."logId" AND topic IS NULL
        AND NOT EXISTS (SELECT FROM ${schema}.runs WHERE log_id = id AND last > starts_after);
      finished := finished + 1;
    END LOOP;
    RETURN json_build_object('batches', batches, 'finished', finished);
  END $$;`;
}
