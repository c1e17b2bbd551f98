/** The steps of docs/library/existing-tables.md. `long/existing-tables.long.ts` has the refused rows and the retention. */
import { expect, it } from 'vitest';
import { newStage, TRIGGER } from './existing-tables-stage.js';

it('both tables end with the same rows, through old rows, a forgotten WHEN, a rollback and a kill', async () => {
  const { east, west, start, untilReported, expectRows } = await newStage();

  // 1. The trigger of west lacks its WHEN at first.
  await east.sql(TRIGGER);
  await west.sql(TRIGGER.replace('WHEN (NOT isthmus.is_copy())', ''));
  start(east);
  const killWest = start(west);
  await untilReported(east, 'back and forth');
  expect(await west.sql('SELECT count(*)::int FROM orders')).toEqual([{ count: 100 }]);
  await west.sql(/CREATE TRIGGER [^;]+/.exec(TRIGGER)?.[0].replace('CREATE', 'CREATE OR REPLACE') ?? '');
  await expectRows(200);

  // 2. The application of east has a role without rights on the store.
  await east.sql('CREATE ROLE shop; GRANT INSERT ON orders TO shop');
  await east.sql("SET ROLE shop; INSERT INTO orders (customer, amount) VALUES ('shop', 1)");

  // 3. New rows travel in both directions, also across a kill. A rolled back row does not travel.
  await east.sql("BEGIN; INSERT INTO orders (customer, amount) VALUES ('rolled back', 0); ROLLBACK");
  await Promise.all([east.insert(300), west.insert(300)]);
  await killWest();
  await Promise.all([east.insert(10), west.insert(10)]);
  start(west);
  await expectRows(821);
}, 300_000);
