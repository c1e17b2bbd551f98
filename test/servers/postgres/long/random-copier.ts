/** Copies all orders and ends. It prints each fault that it has met. Its argument is a `Script` in JSON. */
import { setTimeout as wait } from 'node:timers/promises';
import { openPostgresDestination } from 'isthmus/adapters/postgres';
import { forwardTopic } from 'isthmus/forwarding';
import pg from 'pg';
import { startRelay } from '../../../../scripts/postgres/faults.js';
import { OPTIONS, ordersOf, shardsOf, staged } from '../orders.js';

export type Fault = 'exception' | 'slowStatement' | 'hang' | 'endOwn' | 'endOthers' | 'lostCommit';

export interface Script {
  readonly url: string;
  readonly count: number;
  readonly bad: readonly number[];
  readonly connections: number;
  /** Each fault follows the statements of the `write` or `onRejected` with that number. */
  readonly faults: readonly (readonly [number, Fault])[];
}

const script: Script = JSON.parse(process.argv[2] ?? '');
const relay = await startRelay(script.url);
const FAULTS: Record<Fault, (client: pg.PoolClient) => unknown> = {
  exception: () => Promise.reject(new Error('a passing exception')),
  slowStatement: (client) => client.query('select pg_sleep(60)'),
  hang: () => new Promise(() => undefined),
  endOwn: (client) => client.query('select pg_terminate_backend(pg_backend_pid())'),
  endOthers: (client) =>
    client.query(`select pg_terminate_backend(pid) from pg_stat_activity
      where application_name = 'writing' and pid <> pg_backend_pid()`),
  lostCommit: () => void relay.loseCommitResponse(),
};

const faults = new Map(script.faults);
let calls = 0;
async function disturb(client: pg.PoolClient): Promise<void> {
  // The other process must not end a connection during the opening, which is not retried.
  await client.query("set application_name = 'writing'");
  const fault = faults.get(calls++);
  if (fault === undefined) return;
  console.log(fault);
  await FAULTS[fault](client);
}

const write = staged('delete rows');
const destination = await openPostgresDestination(new pg.Pool({ connectionString: relay.url }), {
  ...OPTIONS,
  startsEmpty: ['orders', 'rejected'],
  connections: script.connections,
  timeoutMs: 2_000,
  write: (client, records) => write(client, records).then(() => disturb(client)),
  onRejected: (client, record, error) => OPTIONS.onRejected(client, record, error).then(() => disturb(client)),
});
const orders = ordersOf(script.count, (id) => (script.bad.includes(id) ? '\0' : '{}'));
const shards = shardsOf(orders, 400);
await forwardTopic(() => shards, destination, {
  wait,
  onError: () => undefined,
  onStatus(all) {
    const done = all.filter(({ confirmed = -1n }) => confirmed >= script.count - shards.length);
    if (done.length === shards.length) process.exit(0);
  },
});
