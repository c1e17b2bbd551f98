/** Groups and open transactions, on a broker that refuses the adapter's usual session. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { end } from '../../../../scripts/kafka/cluster.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { EXACT } from '../../../../scripts/kafka/stage.js';
import { CopyStage, reportsOf, statusOf } from '../copy-stage.js';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers({}, { settings: ['group.min.session.timeout.ms=17000'] });
});
afterAll(() => servers?.stop());

it('two destinations in one group each get all records and a report, which a restore does not raise', async () => {
  const healthy = await CopyStage.open(servers, 'healthy', { partitions: 4 });
  const members = [healthy.copy({ group: 'shop' }), healthy.copy({ group: 'shop' })];
  await healthy.copies(2, ...members);
  const restore = await servers.postgres.backUp();
  await healthy.send(1_000);
  await healthy.until(
    'the commits',
    async () => (await healthy.call('committed', { group: 'shop.healthy' })) === '1000',
  );
  await restore();

  const production = await CopyStage.open(servers, 'production', { partitions: 4 });
  const staging = await CopyStage.open(servers, 'staging', production);
  const rivals = [production.copy({ group: 'shop' }), staging.copy({ group: 'shop' })];
  await production.copies(2, ...rivals);
  await production.send(1_000, { rate: 100 });
  staging.want(0, 1_000);
  expect([await production.verdict(), await staging.verdict()]).toEqual([EXACT, EXACT]);
  for (const rival of rivals)
    expect(reportsOf(rival)[0]).toMatch(/^sharedGroup: .*group shop.production advances partitions .*: \d/);

  expect(await healthy.verdict()).toEqual(EXACT);
  expect(members.flatMap(reportsOf).filter((line) => !/^(restored|callFailed)/.test(line))).toEqual([]);
  await healthy.copies(2, ...members);
});

it('an open transaction counts in the lag, delays a start within it, and draws no report in three minutes', async () => {
  const stage = await CopyStage.open(servers, 'hanging', { partitions: 2 });
  const copier = stage.copy();
  await stage.send(100, { partition: 0 });
  await stage.send(10, { partition: 0, transaction: 'open' });
  await stage.prints(copier, /0 copying at 100 lag 10,/);
  const time = new Date();
  await stage.send(500, { partition: 0 });
  const atOffset = await CopyStage.open(servers, 'at_offset', stage);
  const atTime = await CopyStage.open(servers, 'at_time', stage);
  const late = [atOffset.copy({ from: { 0: 105 } }), atTime.copy({ from: time })];

  // Partition 1 always has an open transaction, but never the same one for long.
  for (const endMs = Date.now() + 180_000; Date.now() < endMs;)
    await stage.send(10, { partition: 1, transaction: 'commit', producer: 'short', rate: 10 });
  expect(statusOf(copier)).toMatch(/0 copying at 100 lag 510,/);
  await stage.call('commit');
  atOffset.want(105, stage.wanted.size);
  atTime.want(110, stage.wanted.size);
  for (const one of [stage, atOffset, atTime]) expect(await one.verdict()).toEqual(EXACT);
  for (const one of [copier, ...late]) {
    await end(one.child);
    expect(reportsOf(one)).toEqual([]);
  }
});
