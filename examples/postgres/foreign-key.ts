/** Stores orders whose customers come from another topic. The key of an order is its customer. */
import { binaryArray } from 'isthmus/adapters/postgres';
import type pg from 'pg';
import type { Message } from './message.js';
import { setAside } from './set-aside.js';

export const startsEmpty = ['orders'];

const INSERT = 'insert into orders select unnest($1::text[]), unnest($2::text[])::jsonb';

export async function write(client: pg.PoolClient, orders: readonly Message[]): Promise<void> {
  const customers = orders.map(({ key }) => key);
  const bodies = orders.map(({ value }) => value);
  await client.query(INSERT, [binaryArray('text', customers), binaryArray('text', bodies)]);
}

const FOREIGN_KEY_VIOLATION = '23503';
const MAX_WAIT_MS = 10 * 60_000;
/** For each partition, the order that waits for its customer. With several databases, keep one map for each. */
const waiting = new Map<number, { offset: bigint; sinceMs: number }>();

export async function onRejected(client: pg.PoolClient, order: Message, error: Error & { code: string }) {
  // An exception blocks the partition, and the order is retried.
  if (error.code === FOREIGN_KEY_VIOLATION && waitedMs(order) < MAX_WAIT_MS) throw error;
  await setAside(client, order, error);
}

/** Counts from the first attempt. The timestamp of the order would not do, because all orders of a backlog are old. */
function waitedMs({ partition, offset }: Message): number {
  const known = waiting.get(partition);
  if (known?.offset === offset) return Date.now() - known.sinceMs;
  waiting.set(partition, { offset, sinceMs: Date.now() });
  return 0;
}
