/** The recipes that need no further package. `long/recipes.long.ts` runs all recipes as programs. */
import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { openPostgresDestination, type PostgresDestinationOptions } from 'isthmus/adapters/postgres';
import type pg from 'pg';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import * as foreignKey from '../../../examples/postgres/foreign-key.js';
import type { Message } from '../../../examples/postgres/message.js';
import * as mirror from '../../../examples/postgres/mirror.js';
import { setAside } from '../../../examples/postgres/set-aside.js';
import { type Options, offer, open, ordersOf, poolOf, Stage } from './destination-stage.js';

type Recipe = Pick<PostgresDestinationOptions<Message, pg.PoolClient>, 'write' | 'onRejected' | 'startsEmpty'>;
type Pairs = readonly (readonly [key: string | null, value: string | null])[];

const stage = new Stage();
const TABLES = readFileSync('examples/postgres/tables.sql', 'utf8');
beforeEach(async () => {
  await stage.sql(`drop schema if exists replication cascade; drop table orders, rejected; ${TABLES}`);
});

/** Returns a function that offers a topic from its beginning. */
async function openRecipe(name: string, recipe: Recipe): Promise<(pairs: Pairs) => Promise<unknown>> {
  const source = { positionOf: ({ offset }: Message) => offset };
  const tables = await openPostgresDestination(poolOf(stage.url), { name, source, onRejected: setAside, ...recipe });
  const bytes = (text: string | null): Buffer | null => (text === null ? null : Buffer.from(text));
  return (pairs) =>
    offer(
      tables,
      pairs.map(([key, value], id) => ({ id, partition: 0, offset: BigInt(id), key: bytes(key), value: bytes(value) })),
    );
}

it('the mirror has the last value of each key, after one write for any repeated keys and tombstones', async () => {
  const write = vi.fn(mirror.write);
  const store = await openRecipe('mirror', { ...mirror, write });
  const change = fc.tuple(fc.constantFrom(...'abc'), fc.option(fc.nat().map(String), { freq: 2 }));
  let topic: Pairs = [];
  for (const list of fc.sample(fc.array(change, { minLength: 1 }), 50)) {
    topic = [...topic, ...list];
    await store(topic);
    const expected = [...new Map(topic)].filter(([, value]) => value !== null).sort();
    expect(await stage.sql('select id, body::text from customers order by id')).toEqual(expected.flat());
  }
  expect(write).toHaveBeenCalledTimes(50);
});

it('the mirror keeps the last good value, and sets a broken value and a value without a key aside', async () => {
  const store = await openRecipe('mirror', mirror);
  await store([
    ['a', '1'],
    ['a', '{'],
    [null, '2'],
    [null, '3'],
  ]);
  expect(await stage.sql('table customers')).toEqual(['a', 1]);
  expect(await stage.sql("select encode(value, 'escape') from rejected")).toEqual(['{', '2', '3']);
});

it('an order waits for its customer from another topic, and an orphan is set aside after ten minutes', async () => {
  const storeCustomers = await openRecipe('customers', mirror);
  const storeOrders = await openRecipe('orders', foreignKey);
  const orders: Pairs = [
    ['anna', '{'],
    ['anna', '1'],
    ['unknown', '2'],
    ['anna', '3'],
  ];
  for (const _ of [1, 2]) await expect(storeOrders(orders)).rejects.toThrow(/position 1 .* foreign key/);
  await storeCustomers([['anna', '{}']]);
  await expect(storeOrders(orders)).rejects.toThrow(/position 2 .* foreign key/);
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 600_000);
  onTestFinished(() => clock.mockRestore());
  await storeOrders(orders);
  expect(await stage.sql('select body from orders')).toEqual([1, 3]);
  expect(await stage.sql("select encode(value, 'escape') from rejected")).toEqual(['{', '2']);
});

it('with the placeholder of the manual, a bad record takes no child along that comes before its parent', async () => {
  const page = readFileSync('docs/library/postgres-recipes.md', 'utf8');
  const [placeholder = ''] = /^insert into customers.*do nothing/m.exec(page) ?? [];
  const write: Options['write'] = async (client, records) => {
    for (const { id, body } of records) {
      const message = { partition: 0, offset: 0n, key: Buffer.from(`${id >> 1}`), value: Buffer.from(`${body}`) };
      const isChild = id % 2 === 0;
      if (isChild) await client.query(placeholder, [[`${message.key}`]]);
      await (isChild ? foreignKey : mirror).write(client, [message]);
    }
  };
  const onRejected = vi.fn();
  await offer(
    await open(stage.url, { write, onRejected }),
    ordersOf(21, (id) => (id === 20 ? '{' : '1')),
  );
  const pairs = "select count(*)::int from orders join customers on id = customer where customers.body = '1'";
  expect(await stage.sql(pairs)).toEqual([10]);
  expect(onRejected).toHaveBeenCalledOnce();
});
