/** The recipes that need no further package, and the refill. `long/recipes.long.ts` runs all recipes as programs. */
import fc from 'fast-check';
import { openPostgresDestination, type PostgresDestinationOptions } from 'isthmus/adapters/postgres';
import type pg from 'pg';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import * as foreignKey from '../../../examples/postgres/foreign-key.js';
import type { Message } from '../../../examples/postgres/message.js';
import * as mirror from '../../../examples/postgres/mirror.js';
import { offer, poolOf, Stage } from './destination-stage.js';
import {
  FORGET_PARTITIONS,
  MISSING_CUSTOMERS,
  NEXT_OFFSETS,
  RECIPE_TABLES,
  REFILL_MIRROR,
  REFILL_ORDERS,
} from './manual-sql.js';

type Recipe = Pick<PostgresDestinationOptions<Message, pg.PoolClient>, 'write' | 'onRejected' | 'startsEmpty'>;
type Sent = readonly [key: string | null, value: string | null, timestampMs?: number];

const stage = new Stage();
beforeEach(() =>
  stage.inAll(`drop schema if exists replication cascade; drop table orders, rejected; ${RECIPE_TABLES}`),
);

const source = { positionOf: ({ offset }: Message) => offset, hashOf: () => 0 };
const bytesOf = (text: string | null): Buffer | null => (text === null ? null : Buffer.from(text));

function messagesOf(sent: readonly Sent[], partition = 0): (Message & { id: number })[] {
  return sent.map(([key, value, timestampMs = 0], id) => ({
    id,
    partition,
    offset: BigInt(id),
    timestampMs,
    key: bytesOf(key),
    value: bytesOf(value),
  }));
}

/** Returns a function that offers a partition from its beginning. */
async function openRecipe(name: string, recipe: Recipe, urls = [stage.url]) {
  const pools = urls.map((url) => poolOf(url));
  const tables = await openPostgresDestination(pools, { ...recipe, name, source });
  return (sent: readonly Sent[], partition = 0) => offer(tables, messagesOf(sent, partition), `partition-${partition}`);
}

const liveCustomers = () => stage.sql('select id, body::text from live_customers order by id');
const orderBodies = () => stage.sql('select body from orders order by body');
const rejectedIn = (table: string) => stage.sql(`select encode(value, 'escape') from ${table}`);

describe('the mirror', () => {
  it('has the last value of each key, after one write for any repeated keys, tombstones and timestamps', async () => {
    const write = vi.fn(mirror.write);
    const store = await openRecipe('customers', { ...mirror, write });
    const change = fc.tuple(fc.constantFrom(...'abc'), fc.option(fc.nat().map(String), { freq: 2 }), fc.nat(3));
    let topic: Sent[] = [];
    for (const list of fc.sample(fc.array(change, { minLength: 1 }), 50)) {
      topic = [...topic, ...list];
      await store(topic);
      const latest = new Map(topic.map(([key, value]) => [key, value]));
      expect(await liveCustomers()).toEqual(
        [...latest]
          .filter(([, value]) => value !== null)
          .sort()
          .flat(),
      );
    }
    expect(write).toHaveBeenCalledTimes(50);
  });

  it('takes the last record of the partition with the newest timestamp, in any order of arrival and any lists', async () => {
    const arrival = fc.record({
      key: fc.constantFrom(...'ab'),
      partition: fc.nat(2),
      timestampMs: fc.integer({ min: -1, max: 5 }),
      isTombstone: fc.boolean(),
    });
    const client = await poolOf(stage.url).connect();
    const check = fc.asyncProperty(fc.array(fc.array(arrival, { minLength: 1 }), { maxLength: 4 }), async (drawn) => {
      let offset = 0n;
      const lists = drawn.map((list) =>
        list.map(({ key, isTombstone, ...place }): Message => {
          offset++;
          return { ...place, offset, key: bytesOf(key), value: bytesOf(isTombstone ? null : `${offset}`) };
        }),
      );
      await client.query('delete from customers');
      for (const list of lists) await mirror.write(client, list);

      const expected = [...'ab'].flatMap((key) => {
        const ofKey = lists.flat().filter((message) => `${message.key}` === key);
        const newest = ofKey.toSorted((a, b) => a.timestampMs - b.timestampMs || a.partition - b.partition).at(-1);
        const value = ofKey.findLast(({ partition }) => partition === newest?.partition)?.value;
        return value ? [key, `${value}`] : [];
      });
      expect(await liveCustomers()).toEqual(expected);
    });
    await fc.assert(check, { numRuns: 300 }).finally(() => client.release());
  });

  it('keeps the last good value, and sets a broken value and a value without a key aside', async () => {
    const store = await openRecipe('customers', mirror);
    await store([
      ['a', '1'],
      ['a', '{'],
      [null, '2'],
      [null, '3'],
    ]);
    expect(await liveCustomers()).toEqual(['a', '1']);
    expect(await rejectedIn('rejected_customers')).toEqual(['{', '2', '3']);
  });

  it('is refilled beside its orders, and deleted customers stay deleted although Kafka has forgotten their tombstones', async () => {
    const kept: Sent[] = [
      ['anna', '1', 10],
      ['moved', '2', 10],
      ['broken', '{', 10],
    ];
    const store = await openRecipe('customers', mirror);
    await store([...kept, ['stale', '3', 10]]);
    await store([['moved', null, 20]], 1);
    const storeOrders = await openRecipe('orders', foreignKey);
    await storeOrders([['moved', '7']]);

    await stage.sql(REFILL_MIRROR);
    await (await openRecipe('customers', mirror))(kept);
    await storeOrders([['moved', '7']]);
    expect(await liveCustomers()).toEqual(['anna', '1']);
    expect(await rejectedIn('rejected_customers')).toEqual(['{']);
    expect(await orderBodies()).toEqual([7]);
  });

  it('is refilled from another topic that has the same timestamps in other partitions', async () => {
    const anna: Sent = ['anna', '1', 10];
    await (await openRecipe('customers', mirror))([anna, ['deleted', null, 10]], 5);
    await (await openRecipe('orders', foreignKey))([['unknown', '7']]);

    await stage.sql(REFILL_MIRROR.replace('COMMIT;', `${FORGET_PARTITIONS}\nCOMMIT;`));
    await (await openRecipe('customers', mirror))([anna], 1);
    expect(await liveCustomers()).toEqual(['anna', '1']);
    expect(await stage.sql(MISSING_CUSTOMERS)).toEqual(['unknown']);
  });

  it('is refused if its progress is lost', async () => {
    await (await openRecipe('customers', mirror))([['anna', '1']]);
    await stage.sql('drop table isthmus_windows');
    await expect(openRecipe('customers', mirror)).rejects.toThrow('has no progress');
  });
});

describe('orders that refer to the mirror', () => {
  const CUSTOMERS: Sent[] = [
    ['anna', '1'],
    ['deleted', '2'],
    ['deleted', null],
  ];
  const ORDERS: Sent[] = [
    ['anna', '1'],
    ['broken', '{'],
    ['deleted', '2'],
    ['unknown', '3'],
    [null, '4'],
  ];

  it.each(['before', 'after'])('are stored at the first attempt if they come %s their customers', async (when) => {
    const steps = [
      async () => (await openRecipe('orders', foreignKey))(ORDERS),
      async () => (await openRecipe('customers', mirror))(CUSTOMERS),
    ];
    for (const step of when === 'before' ? steps : steps.toReversed()) await step();
    expect(await liveCustomers()).toEqual(['anna', '1']);
    expect(await orderBodies()).toEqual([1, 2, 3]);
    expect(await rejectedIn('rejected_orders')).toEqual(['{', '4']);
    expect(await stage.sql(MISSING_CUSTOMERS)).toEqual(['unknown']);
    expect(await stage.sql(NEXT_OFFSETS)).toEqual([0, '5']);
  });

  it('never deadlock with the mirror, although their lists have the same new keys in opposite orders', async () => {
    const recipes = [mirror, mirror, foreignKey, foreignKey];
    const stores = await Promise.all(recipes.map((recipe, index) => openRecipe(`copy-${index}`, recipe)));
    for (let round = 0; round < 5; round++) {
      const sent = Array.from({ length: 3_000 }, (_, id): Sent => [`${round}-${id}`, '1']);
      await Promise.all(stores.map((store, index) => store(index % 2 === 0 ? sent : sent.toReversed(), round)));
    }
    expect(await stage.sql('select count(*)::int from orders join live_customers on id = customer')).toEqual([30_000]);
  });
});

describe('the refill of the manual', () => {
  const ORDERS: Sent[] = [
    ['anna', '1'],
    ['anna', '{'],
    ['anna', '2'],
  ];

  it('waits for a write that is under way, and removes its rows too', async () => {
    let finish = (): void => undefined;
    const mayFinish = new Promise<void>((resolve) => {
      finish = resolve;
    });
    const write = vi.fn<Recipe['write']>((client, orders) => mayFinish.then(() => foreignKey.write(client, orders)));
    const writing = (await openRecipe('orders', { ...foreignKey, write }))([['anna', '1']]);
    await expect.poll(() => write.mock.calls.length).toBe(1);
    const refill = poolOf(stage.url).query(REFILL_ORDERS);
    await expect.poll(() => stage.sql('select count(*)::int from pg_locks where not granted')).toEqual([1]);
    finish();
    await Promise.all([writing, refill]);
    expect(await orderBodies()).toEqual([]);

    await (await openRecipe('orders', foreignKey))(ORDERS);
    expect(await orderBodies()).toEqual([1, 2]);
  });

  it('allows another number of databases, and stores a rejected record once', async () => {
    await (await openRecipe('orders', foreignKey))(ORDERS);
    await expect(openRecipe('orders', foreignKey, stage.urls)).rejects.toThrow('was first used as');
    await stage.sql(REFILL_ORDERS);
    await (await openRecipe('orders', foreignKey, stage.urls))(ORDERS);
    expect(await orderBodies()).toEqual([1, 2]);
    expect(await rejectedIn('rejected_orders')).toEqual(['{']);
  });
});
