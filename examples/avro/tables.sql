create table customers (id text primary key, name text not null, points bigint);

-- Bytes, so that this table refuses no record.
create table rejected (
  topic_id text,
  kafka_partition int,
  kafka_offset bigint,
  key bytea,
  value bytea,
  reason text
);
