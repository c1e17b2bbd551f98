/** The advice of docs/library/existing-tables.md that needs retries or the release of batches, and so minutes. */
import { randomUUID } from 'node:crypto';
import { openPostgresStore } from 'isthmus/replication/postgres';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { NEW_KEY, newStage, PROGRAM, TRIGGER } from '../existing-tables-stage.js';

it('both tables end with the same rows after each remedy for a refused row', async () => {
  const { east, west, start, untilCounts, untilReported, expectRows } = await newStage();
  const both = [east, west];

  // 1. Both clusters have used one key, and have later rows.
  const id = randomUUID();
  for (const cluster of both) {
    await cluster.sql(TRIGGER);
    await cluster.sql('INSERT INTO orders VALUES ($1, $2, 1)', [id, cluster.name]);
    await cluster.insert(10);
  }
  for (const cluster of both) start(cluster);
  for (const cluster of both) await untilReported(cluster, 'duplicate key');
  for (const { sql } of both) {
    for (const statement of NEW_KEY) await sql(statement, [id]);
  }
  await untilCounts(223);
  for (const { sql } of both) await sql('DELETE FROM orders WHERE id = $1', [id]);
  await expectRows(222);

  // 2. West has a stricter constraint.
  await west.sql('ALTER TABLE orders ADD CONSTRAINT is_positive CHECK (amount > 0)');
  await east.sql("INSERT INTO orders (customer, amount) VALUES ('anna', -1)");
  await untilReported(east, 'is_positive');
  await west.sql('ALTER TABLE orders DROP CONSTRAINT is_positive');
  await expectRows(223);

  // 3. West lacks a column.
  await east.sql(
    "ALTER TABLE orders ADD note text; INSERT INTO orders (customer, amount, note) VALUES ('ben', 1, 'gift')",
  );
  await untilReported(east, 'does not exist');
  await west.sql('ALTER TABLE orders ADD note text');
  await expectRows(224);
}, 600_000);

it('the program deletes the old batches of the log, and the tables keep their rows', async () => {
  const { east, west, start, expectRows } = await newStage(PROGRAM.replace('7 * 86_400_000', '0'));
  for (const { sql } of [east, west]) await sql(TRIGGER);
  for (const cluster of [east, west]) start(cluster);
  await expectRows(200);

  const pool = new pg.Pool({ connectionString: east.url });
  const store = await openPostgresStore(pool);
  onTestFinished(() => store.close().then(() => pool.end()));
  const countBatches = async () => (await store.read('orders')).batches.length;
  expect(await countBatches()).toBe(200);
  await expect.poll(countBatches, { timeout: 400_000, interval: 1_000 }).toBe(0);
  await expectRows(200);
}, 600_000);
