/** The functions in the database that write. Each call is one round trip, and holds its locks only until its commit. */
import { MAX_BATCH_BYTES, MAX_NAME_BYTES, TRIM } from '../ready-store/index.js';
import { BY_INDEX } from './read-functions.js';

/** While `onCopies` runs, this setting has the name of its topic. */
export const COPYING = 'isthmus.copying';

export const NOW = '(extract(epoch FROM clock_timestamp()) * 1000000)::bigint';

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
    INSERT INTO ${schema}.topics (name) VALUES (topic_name) ON CONFLICT DO NOTHING RETURNING * INTO head;
    IF FOUND THEN RETURN head; END IF;
    RETURN ${schema}.lock_topic(topic_name, waits);
  END $$;

  -- Returns false after lock_timeout. An error would fill the log of the server during a long transaction of the application.
  CREATE FUNCTION ${schema}.await_topic(topic_name text) RETURNS boolean LANGUAGE plpgsql ${BY_INDEX} AS $$
  BEGIN
    PERFORM ${schema}.lock_topic(topic_name, true);
    RETURN true;
  EXCEPTION WHEN lock_not_available THEN
    RETURN false;
  END $$;

  -- Returns the position of the last batch. An append changes no row, because many appends in one transaction would pile up its versions.
  CREATE FUNCTION ${schema}.add_part(topic_name text, segment int, part jsonb, own_life uuid, data bytea)
  RETURNS bigint LANGUAGE plpgsql AS $$
  DECLARE
    log record;
    runs jsonb := part -> 'runs';
    copied_from text := part ->> 'origin';
    start int := (part -> 'start')::int;
    batches int;
    bytes int;
  BEGIN
    SELECT id, last, own_batches, own_bytes INTO log FROM ${schema}.log_ends WHERE topic = topic_name AND segment_id = segment;
    IF NOT FOUND THEN
      -- The positions of a segment come after those of its parents.
      INSERT INTO ${schema}.logs (topic, segment_id, starts_after)
        SELECT topic_name, segment, coalesce(max(last), 0) FROM ${schema}.log_ends WHERE topic = topic_name
        RETURNING id, starts_after AS last, 0::bigint AS own_batches, 0::bigint AS own_bytes INTO log;
    END IF;
    log.last := greatest(log.last, ${NOW} - 1);
    FOR i IN 0 .. jsonb_array_length(runs) - 1 LOOP
      batches := (runs -> i -> 0)::int;
      bytes := (runs -> i -> 1)::int;
      log.last := log.last + batches;
      IF copied_from IS NULL THEN
        log.own_batches := log.own_batches + batches;
        log.own_bytes := log.own_bytes + bytes;
      END IF;
      INSERT INTO ${schema}.runs VALUES (
        log.id, log.last, log.own_batches, log.own_bytes, batches, own_life, copied_from, substring(data FROM start + 1 FOR bytes));
      start := start + bytes;
    END LOOP;
    RETURN log.last;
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
      PERFORM ${schema}.add_part(topic_name, (list -> i -> 'segmentId')::int, list -> i, NULL, data);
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
  CREATE FUNCTION ${schema}.append_one(append jsonb, present uuid, data bytea, waits boolean, sender text)
  RETURNS jsonb LANGUAGE plpgsql AS $$
  DECLARE
    topic_name text := append ->> 'topic';
    head ${schema}.topics;
    needed text;
    parts jsonb := append -> 'parts';
    segment int;
    ends jsonb := '[]';
  BEGIN
    IF current_setting('${COPYING}', true) = topic_name THEN
      RAISE 'onCopies has appended to the topic %, whose copies it stores: they would go back and forth for ever. '
        'Give the trigger the condition WHEN (NOT ${schema}.is_copy())', to_json(topic_name);
    END IF;
    head := ${schema}.lock_topic(topic_name, waits);
    IF head.name IS NULL THEN RETURN '{"type": "needsLock"}'; END IF;
    needed := CASE WHEN head.sole_segment IS NULL THEN head.layout END;
    IF needed IS DISTINCT FROM append ->> 'layout' THEN RETURN jsonb_build_object('type', 'otherLayout', 'layout', needed); END IF;

    -- At REPEATABLE READ, this update also fails each transaction whose snapshot lacks this append.
    IF head.changed IS DISTINCT FROM pg_current_xact_id() OR NOT head.is_live THEN
      UPDATE ${schema}.topics SET is_live = true, changed = pg_current_xact_id() WHERE name = topic_name;
      -- PostgreSQL commits all transactions with a notification in turn. So only one at a time has any, and the others are found by polls.
      IF pg_try_advisory_xact_lock(hashtextextended('${channel}', 0)) THEN
        PERFORM pg_notify('${channel}', sender || ' ' || topic_name);
      END IF;
    END IF;
    FOR i IN 0 .. jsonb_array_length(parts) - 1 LOOP
      segment := coalesce((parts -> i ->> 'segmentId')::int, head.sole_segment);
      ends := ends || jsonb_build_array(jsonb_build_array(segment, ${schema}.add_part(topic_name, segment, parts -> i, present, data)));
    END LOOP;
    RETURN jsonb_build_object('type', 'stored', 'generation', head.generation, 'life', present, 'ends', ends);
  END $$;

  CREATE FUNCTION ${schema}.append_all(appends jsonb, data bytea, waits boolean, sender text)
  RETURNS json LANGUAGE plpgsql ${BY_INDEX} AS $$
  DECLARE
    present uuid := ${schema}.present_life();
    results jsonb[] := '{}';
  BEGIN
    FOR i IN 0 .. jsonb_array_length(appends) - 1 LOOP
      results := array_append(results, ${schema}.append_one(appends -> i, present, data, waits, sender));
    END LOOP;
    RETURN to_json(results);
  END $$;

  -- For triggers, and for producers in other languages.
  CREATE FUNCTION ${schema}.append(topic text, batch bytea) RETURNS void LANGUAGE plpgsql ${BY_INDEX} AS $$
  DECLARE
    frame bytea;
    part jsonb;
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
    part := jsonb_build_object('start', 0, 'runs', jsonb_build_array(jsonb_build_array(1, octet_length(frame))));
    IF ${schema}.append_one(
      jsonb_build_object('topic', topic, 'parts', jsonb_build_array(part)), ${schema}.present_life(), frame, true, ''
    ) ->> 'type' <> 'stored' THEN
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
