import type pg from 'pg';
import type { Message } from './message.js';

/** Stores a rejected message as bytes, which no table refuses. */
export async function setAside(client: pg.PoolClient, message: Message, error: Error): Promise<void> {
  await client.query('insert into rejected values ($1, $2, $3)', [message.key, message.value, error.message]);
}
