/** The PostgreSQL destination under the published suite. It has fixed partitions, so the hooks for splits and merges do not apply. */
import { openPostgresDestination } from 'isthmus/adapters/postgres';
import { type TopicStoreSetup, testSpanStore } from 'isthmus/testing';
import pg from 'pg';
import { beforeAll, describe, it } from 'vitest';
import { changed, OPTIONS, type Order, Stage } from '../destination-stage.js';

const stage = new Stage();

describe.each(['directly', 'through PgBouncer'])('the destination on three databases, %s', (route) => {
  let port: string;
  beforeAll(async () => {
    port = new URL(route === 'directly' ? stage.url : (await stage.server.startPooler()).url).port;
  });

  testSpanStore(async (): Promise<TopicStoreSetup<Order>> => {
    await stage.reset();
    // The key would hide a duplicate from the suite.
    await stage.inAll('alter table orders drop constraint orders_pkey');
    let step = (): Promise<void> | undefined => undefined;
    let committed = (): void => undefined;
    const intercept = (client: pg.PoolClient): void => {
      const send = client.query.bind(client);
      const query = async (text: string, values?: unknown[]): Promise<unknown> => {
        await step();
        const result = await send(text, values);
        if ([result].flat().at(-1)?.command === 'COMMIT') committed();
        return result;
      };
      Object.assign(client, { query });
    };
    const newPools = (): pg.Pool[] =>
      stage.urls.map((url) => new pg.Pool({ connectionString: changed(url, { port }) }));
    const intercepted = newPools().map((pool) => pool.on('connect', intercept));
    const plain = newPools();
    return {
      destination: await openPostgresDestination(intercepted, OPTIONS),
      reopen: () => openPostgresDestination(plain, { ...OPTIONS, connections: 3 }),
      intercept: (given) => {
        step = given;
      },
      interceptCommit: (given) => {
        committed = given;
      },
      maxRecords: Number.POSITIVE_INFINITY,
      recordOf: (key, id) => ({ key, id }),
      idsIn: (database) => stage.sql<number>('select id::float8 from orders order by n', database),
      forget: (source) => stage.inAll(`delete from isthmus_windows where source = ${pg.escapeLiteral(source)}`),
      forgetBefore: (timeMs) => stage.inAll(`delete from isthmus_windows where seen_at_ms < ${timeMs}`),
      async backUp() {
        await stage.inAll('create table old_orders as table orders; create table old_windows as table isthmus_windows');
        return () =>
          stage.inAll(`truncate isthmus_windows, orders;
            insert into orders table old_orders; insert into isthmus_windows table old_windows`);
      },
      teardown: async () => void (await Promise.all([...intercepted, ...plain].map((pool) => pool.end()))),
    };
  }, it);
});
