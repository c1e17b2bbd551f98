import type pg from 'pg';
import type { Message } from './message.js';

/** Returns an `onRejected` for this table. It stores a message as bytes, which no table refuses. */
export function setAsideIn(table: string) {
  const insert = `insert into ${table} (key, value, reason, kafka_partition, kafka_offset) values ($1, $2, $3, $4, $5)`;
  return async (client: pg.PoolClient, message: Message, error: Error): Promise<void> => {
    await client.query(insert, [message.key, message.value, error.message, message.partition, message.offset]);
  };
}

export const setAside = setAsideIn('rejected');
