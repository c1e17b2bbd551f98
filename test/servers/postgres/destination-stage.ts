/** Three databases, each with a table that has a primary key, a running total, and a table of rejected records. */
import { setTimeout as wait } from 'node:timers/promises';
import { openPostgresDestination } from 'isthmus/adapters/postgres';
import { type ForwardingReport, forwardTopic, type TopicDestination } from 'isthmus/forwarding';
import pg from 'pg';
import { afterAll, beforeAll, beforeEach, onTestFinished } from 'vitest';
import { type Relay, startRelay } from '../../../scripts/postgres/faults.js';
import { type PostgresServer, startPostgres } from '../../../scripts/postgres/server.js';
import { OPTIONS, type Options, type Order, ordersOf, shardsOf } from './orders.js';

export { OPTIONS, type Options, type Order, ordersOf, staged } from './orders.js';

const TABLES = `drop schema public cascade; create schema public; grant usage on schema public to public;
  create table orders (n bigserial, id int8 primary key, key text, body text);
  create table totals as select 0 as total;
  create table rejected (id int, code text)`;
const FIGURES = `select count(*)::int, (table totals), (count(*) filter (where is_late))::int, (select count(*)::int from rejected)
  from (select id < lag(id) over (partition by key order by n) as is_late from orders) as compared`;

export class Stage {
  declare server: PostgresServer;
  declare urls: [string, string, string];
  #judges: pg.Pool[] = [];

  /** Starts a server for the test file, and empties its databases before each test. */
  constructor() {
    beforeAll(async () => {
      this.server = await startPostgres({ fsync: 'off', synchronous_commit: 'off' });
      const { createDatabase } = this.server;
      this.urls = [await createDatabase('a'), await createDatabase('b'), await createDatabase('c')];
      this.#judges = this.urls.map((url) =>
        new pg.Pool({ connectionString: url, application_name: 'judge', max: 1 }).on('error', () => undefined),
      );
    });
    beforeEach(() => this.reset());
    afterAll(async () => {
      await Promise.all(this.#judges.map((judge) => judge.end()));
      await this.server?.stop();
    });
  }

  get url(): string {
    return this.urls[0];
  }

  reset(): Promise<void> {
    return this.inAll(TABLES);
  }

  async inAll(text: string): Promise<void> {
    await Promise.all(this.#judges.map((judge) => judge.query(text)));
  }

  /** Returns all values of all rows. */
  async sql<Value = unknown>(text: string, database = 0): Promise<Value[]> {
    return (await this.#judges[database]?.query({ text, rowMode: 'array' }))?.rows?.flat() ?? [];
  }

  /** The sums over all databases. Compare them with `exactly`. */
  readonly figures = async (): Promise<Record<string, number>> => {
    const all = await Promise.all(this.urls.map((_, index) => this.sql<number>(FIGURES, index)));
    const sum = (column: number): number => all.reduce((total, one) => total + Number(one[column]), 0);
    return { rows: sum(0), total: sum(1), outOfOrder: sum(2), rejected: sum(3) };
  };
}

export const exactly = (rows: number, rejected = 0): Record<string, number> => ({
  rows,
  total: rows,
  outOfOrder: 0,
  rejected,
});

export function poolOf(url: string, config: pg.PoolConfig = {}): pg.Pool {
  const pool = new pg.Pool({ connectionString: url, application_name: 'copier', ...config });
  onTestFinished(() => pool.end());
  return pool;
}

export function open(urls: string | string[], options: Partial<Options> = {}): Promise<TopicDestination<Order>> {
  const pools = [urls].flat().map((url) => poolOf(url));
  return openPostgresDestination(pools, { ...OPTIONS, ...options });
}

export const changed = (url: string, parts: Partial<URL>): string => Object.assign(new URL(url), parts).href;

/** Offers the beginning of a shard to the first database. */
export async function offer<Item>(
  to: TopicDestination<Item>,
  records: readonly (NoInfer<Item> & Pick<Order, 'id'>)[],
  source = 'shard',
): Promise<unknown> {
  const target = { segmentId: 0, range: { start: 0, end: 0 }, ...(await to.layout()) };
  const span = { source, after: '-1', upTo: `${records.at(-1)?.id ?? -1}`, isFirst: true, records };
  return to.storeSpans(0, [{ ...target, ...span }], [source]);
}

/** Copies a list that may grow, as eight shards, until the test ends. Returns the reports. */
export function copy(orders: readonly Order[], to: TopicDestination<Order>): ForwardingReport[] {
  const shards = shardsOf(orders);
  const reports: ForwardingReport[] = [];
  const stop = new AbortController();
  const onError = (report: ForwardingReport): number => reports.push(report);
  const copying = forwardTopic(() => shards, to, { wait, onError, signal: stop.signal, checkEveryMs: 1_000 });
  onTestFinished(() => {
    stop.abort();
    return copying;
  });
  return reports;
}

export async function openThroughRelay(
  url: string,
  options: Partial<Options> = {},
): Promise<{ relay: Relay; destination: TopicDestination<Order> }> {
  const relay = await startRelay(url);
  const destination = await open(relay.url, options);
  onTestFinished(relay.close);
  return { relay, destination };
}

/** Lets a host vanish within its second insert. Its backend then has locks on a window, on primary keys and on the total. */
export async function vanish(url: string, options: Partial<Options> = {}): Promise<void> {
  const { relay, destination } = await openThroughRelay(url, {
    ...options,
    write: async (client, records) => {
      await OPTIONS.write(client, records.slice(0, 10));
      await OPTIONS.write(client, records.slice(10));
    },
  });
  const vanished = relay.vanishAfter(100_000);
  offer(destination, ordersOf(20_000), 'shard-0').catch(() => undefined);
  await vanished;
}
