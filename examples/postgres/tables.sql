-- The progress gets a schema of its own, which tools for migrations leave alone.
create schema replication;
create table rejected (key bytea, value bytea, reason text);

-- mirror.ts and foreign-key.ts
create table customers (id text primary key, body jsonb not null);
create table orders (customer text not null references customers, body jsonb not null);

-- copy.ts
create table records (kafka_partition int, kafka_offset int8, key bytea, value bytea not null);

-- The query builders
create table events (id serial primary key, key text, body text, constraint events_key_unique unique (key));
