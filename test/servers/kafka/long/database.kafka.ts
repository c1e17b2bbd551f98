/** Both adapters with their default timeouts, while PostgreSQL or the way to it fails. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { end } from '../../../../scripts/kafka/cluster.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { EXACT } from '../../../../scripts/kafka/stage.js';
import { countBackends, holdLock, startRelay } from '../../../../scripts/postgres/faults.js';
import { CopyStage, reportsOf } from '../copy-stage.js';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers();
});
afterAll(() => servers?.stop());

const PRIMARY_KEY = 'alter table records add primary key (topic_id, kafka_partition, kafka_offset)';

it('three processes keep one connection each while the table is locked for longer than their timeouts', async () => {
  const stage = await CopyStage.open(servers, 'locked', { partitions: 6 });
  const copiers = [1, 2, 3].map(() => stage.copy({ group: 'shop', setsAside: true }));
  await stage.copies(2, ...copiers);
  const release = await holdLock(stage.url, 'records');
  await stage.send(3_000);
  const counts = [];
  for (let second = 0; second < 70; second++) counts.push(await sleep(1_000).then(() => countBackends(stage.url)));
  await release();

  expect(Math.max(...counts.map(({ waiting }) => waiting))).toBe(3);
  // The lock and the stage have a connection too.
  expect(Math.max(...counts.map(({ all }) => all))).toBeLessThanOrEqual(3 + 2);
  for (const copier of copiers) expect(reportsOf(copier)).toContainEqual(expect.stringMatching(/^callFailed: .*lock/));
  expect(await stage.verdict()).toEqual(EXACT);
});

it.each(['plain', 'keyed'])(
  'a successor takes over from a host that vanishes within an insert into a %s table',
  async (kind) => {
    const stage = await CopyStage.open(servers, `vanished_${kind}`, { partitions: 4 });
    if (kind === 'keyed') await stage.query(PRIMARY_KEY);
    const relay = await startRelay(stage.url);
    onTestFinished(() => relay.close());
    await stage.send(20_000);
    const lost = stage.copy({ url: relay.url, setsAside: true });
    await relay.vanishAfter(1_500_000);
    await end(lost.child);
    const open =
      'select from pg_stat_activity where datname = current_database() and xact_start is not null and pid <> pg_backend_pid()';
    expect(await stage.query(open)).toHaveLength(1);

    stage.copy({ setsAside: true });
    expect(await stage.verdict()).toEqual(EXACT);
    expect(await stage.query('table rejected')).toEqual([]);
  },
);

it('two processes that copy the same partitions to a table with a primary key set no record aside', async () => {
  const stage = await CopyStage.open(servers, 'overlapping', { partitions: 6 });
  await stage.query(PRIMARY_KEY);
  const copiers = [stage.copy({ setsAside: true }), stage.copy({ setsAside: true })];
  await stage.copies(6, ...copiers);
  await stage.send(10_000, { rate: 2_000 });
  await stage.send(50_000);
  expect(await stage.verdict()).toEqual(EXACT);
  expect(await stage.query('table rejected')).toEqual([]);
  expect(copiers.flatMap(reportsOf)).toEqual([]);
});

it('a record that is too large for an index blocks only its partition, is reported by its offset, and can be set aside', async () => {
  const stage = await CopyStage.open(servers, 'oversized', { partitions: 2 });
  await stage.query('create index on records (value)');
  await stage.send(77, { partition: 0 });
  await stage.send(1, { partition: 0, format: 'incompressible', bytes: 5_000 });
  stage.forgo(77, 78);
  for (const partition of [0, 1]) await stage.send(500, { partition });
  const blocked = stage.copy();
  await stage.prints(blocked, /^callFailed: .*partition 0, offset 77\b.*index row size/);
  await stage.prints(blocked, /0 \w+ at \d+ lag 5\d\d, 1 copying at 500 lag 0/);
  await end(blocked.child);

  stage.copy({ setsAside: true });
  expect(await stage.verdict()).toEqual(EXACT);
  expect(await stage.query('table rejected')).toEqual([
    { kafka_partition: 0, kafka_offset: '77', reason: expect.stringContaining('index row size') },
  ]);
});
