/** Follows the messages and the steps of the manual, with the SQL of its pages, and counts the rows. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { end, type Kafka, startKafka } from '../../../../scripts/kafka/cluster.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { NEXT_OFFSETS, REFILL_ORDERS } from '../../postgres/manual-sql.js';
import { reportsOf } from '../copy-stage.js';
import type { Copy } from '../shop.js';
import { exactly, ordersOf, ShopStage } from '../shop-stage.js';

let servers: Servers;
let west: Kafka;
beforeAll(async () => {
  [servers, west] = await Promise.all([startServers(), startKafka()]);
});
afterAll(() => Promise.all([servers?.stop(), west?.stop()]));

const BROKEN = ['c0', '{'] as const;
const NO_PROGRESS = [expect.stringMatching(/^refused: .* has no progress for the name/)];

async function nextOffsets(stage: ShopStage): Promise<Record<number, number>> {
  const rows = await stage.query<{ kafka_partition: number; next_offset: string }>(NEXT_OFFSETS);
  return Object.fromEntries(rows.map((row) => [row.kafka_partition, Number(row.next_offset)]));
}

/** The entries that the stop asks for, with these offsets in the order of the partitions. */
function restartAtOf([stop = '']: readonly string[], offsets: readonly number[]): Record<string, number> {
  const keys = Array.from(stop.matchAll(/"([^"]+)": FIRST_NEW_OFFSET/g), ([, key]) => key);
  expect(keys).toHaveLength(offsets.length);
  return Object.fromEntries(keys.map((key, partition) => [key, offsets[partition]]));
}

/** Copies 1,000 orders, moves to their mirror, and copies 200 more. Returns the options after the move. */
async function moveToMirror(stage: ShopStage): Promise<Copy> {
  const original = await stage.create('orders', 2);
  const mirror = await stage.create('orders', 2, 'orders', west);
  for (const topic of [original, mirror]) await stage.produce(topic, ordersOf(0, 1_000));
  await stage.pass(original);
  const moved = { ...mirror, restartAt: restartAtOf(await stage.pass(mirror), await stage.ends(mirror, 2, west)) };
  await stage.produce(mirror, ordersOf(1_000, 1_200));
  expect(await stage.pass(moved)).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(1_200));
  return moved;
}

it('a second topic with its own name is refused, fills the table under the name of the first, and is refilled with it', async () => {
  const stage = await ShopStage.open(servers, 'second_topic');
  const europe = { ...(await stage.create('orders', 2, 'europe')), group: 'shop' };
  const america = { ...(await stage.create('orders', 2, 'america')), group: 'shop' };
  await stage.produce(europe, [...ordersOf(0, 1_000), BROKEN]);
  await stage.produce(america, ordersOf(1_000, 1_500));
  await stage.pass(europe);
  expect(await stage.pass({ ...america, name: 'america' })).toEqual([
    expect.stringContaining('use the name of the copy that fills it'),
  ]);
  expect(await stage.pass(america)).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(1_500, 1));

  await stage.query(REFILL_ORDERS);
  expect(await stage.orders()).toEqual(exactly(0));
  expect(await stage.pass(europe, america)).toEqual([expect.stringMatching(/^setAside: .* rejected_orders: /)]);
  expect(await stage.orders()).toEqual(exactly(1_500, 1));
});

it('after lost progress, known offsets keep the rows whose records have expired', async () => {
  const stage = await ShopStage.open(servers, 'expired');
  const orders = await stage.create('orders', 1);
  await stage.produce(orders, [...ordersOf(0, 1_000), BROKEN]);
  await stage.pass(orders);
  await servers.kafka.call('expire', orders.topic, { before: 800 });
  await stage.query('drop table isthmus_windows');
  await stage.produce(orders, ordersOf(1_000, 1_100));
  expect(await stage.pass(orders)).toEqual([expect.stringContaining('keep the rows and continue from known offsets')]);

  const continued = { ...orders, from: await nextOffsets(stage) };
  expect(await stage.pass({ ...continued, startsEmpty: [] })).toEqual([]);
  await stage.produce(orders, ordersOf(1_100, 1_200));
  expect(await stage.pass(continued)).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(1_200, 1));
});

it('a refill that disregards the retention reports the expired offsets', async () => {
  const stage = await ShopStage.open(servers, 'too_late');
  const orders = await stage.create('orders', 1);
  await stage.produce(orders, ordersOf(0, 1_000));
  await stage.pass(orders);
  await servers.kafka.call('expire', orders.topic, { before: 800 });
  await stage.query(REFILL_ORDERS);
  expect(await stage.pass(orders)).toEqual([expect.stringMatching(/^skipped: .*offsets 0 to 799 are skipped/)]);
  expect(await stage.orders()).toEqual(exactly(200));
});

it('a refill after a takeover copies the records before the offsets of from too', async () => {
  const stage = await ShopStage.open(servers, 'taken_over');
  const orders = { ...(await stage.create('orders', 2)), group: 'shop' };
  await stage.produce(orders, ordersOf(0, 1_000));
  await stage.pass({ ...orders, name: 'another consumer' });
  await stage.produce(orders, ordersOf(1_000, 1_200));
  const takenOver = { ...orders, from: await nextOffsets(stage) };
  await stage.pass({ ...takenOver, startsEmpty: [] });
  expect(await stage.pass(orders)).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(1_200));

  await stage.query(REFILL_ORDERS);
  expect(await stage.pass(orders)).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(1_200));

  // Once each partition has progress, even the version with the offsets continues from that progress.
  await stage.produce(orders, ordersOf(1_200, 1_300));
  expect(await stage.pass(takenOver)).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(1_300));
});

it('emptied tables stay empty until the refill, after which a rolled-back deploy stores no record twice', async () => {
  const stage = await ShopStage.open(servers, 'rolled_back');
  const former = { ...(await stage.create('orders', 2)), group: 'shop' };
  const next = { ...former, newIdIsNewTopic: true };
  await stage.produce(former, ordersOf(0, 1_000));
  await stage.pass(former);
  await stage.query('truncate orders');
  await stage.pass(former);
  expect(await stage.orders()).toEqual(exactly(0));

  await stage.query(REFILL_ORDERS);
  for (const [index, version] of [next, former, next].entries()) {
    await stage.produce(former, ordersOf(1_000 + 500 * index, 1_500 + 500 * index));
    expect(await stage.pass(version)).toEqual([]);
    expect(await stage.orders()).toEqual(exactly(1_500 + 500 * index));
  }
});

it('refills under load are exact, although two processes were not stopped', async () => {
  const stage = await ShopStage.open(servers, 'not_stopped');
  const orders = { ...(await stage.create('orders', 4)), group: 'shop' };
  const members = [stage.run(orders), stage.run(orders)];
  for (const member of members) await stage.hasStarted(member);
  for (const sent of [2_000, 4_000, 6_000]) {
    await stage.produce(orders, ordersOf(sent - 2_000, sent - 1_000));
    await Promise.all([stage.query(REFILL_ORDERS), stage.produce(orders, ordersOf(sent - 1_000, sent))]);
    await stage.until(`${sent} orders`, async () => (await stage.number('select count(*) from orders')) >= sent);
  }
  for (const { child } of members) await end(child, 'SIGTERM');
  expect(members.flatMap(reportsOf).filter((report) => !report.startsWith('restored: '))).toEqual([]);
  expect(await stage.pass(orders)).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(6_000));
});

it('a refill after a move copies the whole mirror, and refuses a rolled-back version with restartAt', async () => {
  const stage = await ShopStage.open(servers, 'moved');
  const moved = await moveToMirror(stage);
  const refilled = { ...moved, restartAt: {}, name: 'orders_2' };
  await stage.query(REFILL_ORDERS);
  expect(await stage.pass(refilled)).toEqual([]);
  expect(await stage.pass(moved)).toEqual(NO_PROGRESS);
  expect(await stage.orders()).toEqual(exactly(1_200));
});

it('known offsets replace restartAt after a move, and a rolled-back version with restartAt is refused', async () => {
  const stage = await ShopStage.open(servers, 'moved_and_lost');
  const moved = await moveToMirror(stage);
  await stage.query('drop table isthmus_windows');
  await stage.produce(moved, ordersOf(1_200, 1_300));
  const continued = { ...moved, restartAt: {}, name: 'orders_2', from: await nextOffsets(stage) };
  expect(await stage.pass({ ...continued, startsEmpty: [] })).toEqual([]);
  expect(await stage.pass(moved)).toEqual(NO_PROGRESS);
  expect(await stage.orders()).toEqual(exactly(1_300));
});

it('two regions with newIdIsNewTopic are refilled without a change of their options', async () => {
  const stage = await ShopStage.open(servers, 'regions');
  const europe = { ...(await stage.create('orders', 2)), newIdIsNewTopic: true };
  const america = { ...(await stage.create('orders', 2, 'orders', west)), newIdIsNewTopic: true };
  await stage.produce(europe, ordersOf(0, 1_000));
  await stage.produce(america, ordersOf(1_000, 1_500));
  await stage.pass(europe, america);
  await stage.query(REFILL_ORDERS);
  const reports = await stage.pass(europe, america);
  expect(reports.filter((report) => !report.startsWith('recreated: '))).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(1_500));
});

it('a second region that takes over with from continues at the same offsets in restartAt, as its stop advises', async () => {
  const stage = await ShopStage.open(servers, 'region_taken_over');
  const europe = await stage.create('orders', 1);
  const america = await stage.create('orders', 1, 'orders', west);
  await stage.produce(europe, ordersOf(0, 1_000));
  await stage.produce(america, ordersOf(1_000, 1_500));
  await stage.pass(europe);
  await stage.pass({ ...america, name: 'another consumer', startsEmpty: [] });
  await stage.produce(america, ordersOf(1_500, 1_600));

  const takenOver = { ...america, from: { 0: 500 } };
  const reports = await stage.pass(takenOver);
  expect(reports).toEqual([expect.stringContaining('If they belong to this topic, give them in the entries below')]);
  expect(await stage.pass({ ...takenOver, restartAt: restartAtOf(reports, [500]) })).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(1_600));
});
