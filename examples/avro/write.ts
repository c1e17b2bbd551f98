/** Mirrors a topic of customers. The key of a record is text, and its value is Avro with the fields `name` and `points`. */
import type { KafkaRecord } from 'isthmus/adapters/kafka';
import { binaryArray } from 'isthmus/adapters/postgres';
import type pg from 'pg';
import { decoderOf } from './decode.js';
import type { Schemas } from './schemas.js';

const APPLY = `
  with changes as (select * from unnest($1::text[], $2::text[]) as given (id, body)),
    deleted as (delete from customers where id in (select id from changes where body is null))
  insert into customers
  select id, name, points from changes, jsonb_to_record(body::jsonb) as fields (name text, points bigint)
  where body is not null
  on conflict (id) do update set name = excluded.name, points = excluded.points`;

export async function setAside(client: pg.PoolClient, record: KafkaRecord, reason: string): Promise<void> {
  // A reason can quote the record, and PostgreSQL refuses a zero byte in a text.
  const row = [record.topicId, record.partition, record.offset, record.key, record.value, reason.replaceAll('\0', '')];
  await client.query('insert into rejected values ($1, $2, $3, $4, $5, $6)', row);
}

export async function write(client: pg.PoolClient, records: readonly KafkaRecord[], schemas: Schemas): Promise<void> {
  const decode = decoderOf(schemas);
  // Keep the last change of each key. Records without a key all stay, so that the table rejects each.
  const latest = new Map<string | KafkaRecord, { key: Buffer | null; body: string | null }>();

  for (const record of records) {
    // Do not catch this error. It rolls the transaction back, and the records are retried.
    const decoded = await decode(record);
    if (decoded.kind === 'undecodable') {
      await setAside(client, record, decoded.reason);
      continue;
    }
    const body = decoded.kind === 'tombstone' ? null : JSON.stringify(decoded.value);
    latest.set(record.key?.toString('hex') ?? record, { key: record.key, body });
  }

  const keys = Array.from(latest.values(), ({ key }) => key);
  const bodies = Array.from(latest.values(), ({ body }) => body);
  await client.query(APPLY, [binaryArray('text', keys), binaryArray('text', bodies)]);
}
