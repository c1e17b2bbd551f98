/** Keeps one row for each key, with its latest value. A tombstone deletes the row. */
import { binaryArray } from 'isthmus/adapters/postgres';
import type pg from 'pg';
import type { Message } from './message.js';

export const startsEmpty = ['customers'];

const APPLY = `
  with changes as (select * from unnest($1::text[], $2::text[]) as given (id, body)),
    deleted as (delete from customers where id in (select id from changes where body is null))
  insert into customers select id, body::jsonb from changes where body is not null
  on conflict (id) do update set body = excluded.body`;

export async function write(client: pg.PoolClient, messages: readonly Message[]): Promise<void> {
  // Keep the last message of each key. Messages without a key all stay, so that the table rejects each.
  const latest = new Map<string | Message, Message>();
  for (const message of messages) latest.set(message.key?.toString('hex') ?? message, message);

  const keys = Array.from(latest.values(), ({ key }) => key);
  const values = Array.from(latest.values(), ({ value }) => value);
  await client.query(APPLY, [binaryArray('text', keys), binaryArray('text', values)]);
}
