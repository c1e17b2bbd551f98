/** A copy that ends by itself, and the example with a health check, on a real broker and a real PostgreSQL. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../../scripts/free-ports.js';
import { installMonitoredExample } from '../../../../scripts/kafka/monitored.js';
import { poolOf, type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { EXACT } from '../../../../scripts/kafka/stage.js';
import { bundle, pathOf } from '../../../../scripts/kafka/tools.js';
import type { CopierOptions } from '../copier.js';
import { CopyStage, reportsOf } from '../copy-stage.js';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers({}, { settings: ['log.cleaner.backoff.ms=200'] });
});
afterAll(() => servers?.stop());

/** Runs a copy to its end, and returns its exit code and the number of rows at that moment. */
async function copyToEnd(stage: CopyStage, options: Partial<CopierOptions> = {}) {
  return [await stage.exitCodeOf(stage.copy({ ...options, untilEnd: true })), await stage.count()];
}

/** A stage with the tables of examples/forwarding/kafka. */
async function openShop(name: string, partitions: number) {
  const stage = await CopyStage.open(servers, name, { partitions });
  await stage.query(`drop table rejected; ${readFileSync(pathOf('examples/forwarding/kafka/tables.sql'), 'utf8')}`);
  const flags = ['--brokers', servers.kafka.address, '--topic', name, '--postgres', stage.url];
  return { stage, flags, countOrders: async () => (await stage.query('select from orders')).length };
}

describe('a copy with untilEnd', () => {
  it('ends for expired, empty and aborted partitions, and again when the table has everything', async () => {
    const stage = await CopyStage.open(servers, 'ends', { partitions: 4 });
    await stage.send(100, { partition: 0 });
    await stage.call('expire', { partition: 0, before: 100 });
    stage.forgo(0, 100);
    await stage.send(100, { partition: 1, transaction: 'abort' });
    await stage.send(20_000, { partition: 2, transaction: 'commit' });
    expect(await copyToEnd(stage)).toEqual([0, 20_000]);
    expect(await copyToEnd(stage)).toEqual([0, 20_000]);
    expect(await stage.verdict()).toEqual(EXACT);
  });

  it('ends for a from at the end, and rejects for a from beyond the end, or with a group', async () => {
    const stage = await CopyStage.open(servers, 'starts', { partitions: 1 });
    await stage.send(100);
    const [beyond, member] = [
      stage.copy({ untilEnd: true, from: { 0: 101 } }),
      stage.copy({ untilEnd: true, group: 'a' }),
    ];
    expect([await stage.exitCodeOf(beyond), await stage.exitCodeOf(member)]).toEqual([1, 1]);
    expect(beyond.lines.join()).toContain("code: 'ahead'");
    expect(member.lines.join()).toContain('must then have no group');
    expect(await copyToEnd(stage, { from: { 0: 100 } })).toEqual([0, 0]);
  });

  it('waits for a transaction that is open at its start, and fails if a signal comes first', async () => {
    const stage = await CopyStage.open(servers, 'open', { partitions: 1 });
    await stage.send(100, { transaction: 'open' });
    await stage.send(100);
    const [patient, aborted] = [stage.copy({ untilEnd: true }), stage.copy({ untilEnd: true })];
    for (const copier of [patient, aborted]) await stage.prints(copier, /0 copying at 0 lag 200/);
    aborted.child.kill('SIGTERM');
    expect([await stage.exitCodeOf(aborted), aborted.lines.join()]).toEqual([1, expect.stringContaining('AbortError')]);
    await stage.call('commit');
    expect([await stage.exitCodeOf(patient), await stage.count()]).toEqual([0, 200]);
  });

  it('ends while a producer keeps writing, and the next copy continues exactly', async () => {
    const stage = await CopyStage.open(servers, 'busy', { partitions: 3 });
    await stage.shard();
    await stage.send(10_000);
    const copier = stage.copy({ untilEnd: true, isSharded: true });
    for (let round = 0; round < 200 && copier.child.exitCode === null; round++) await stage.send(500, { rate: 2_000 });
    expect([copier.child.exitCode, reportsOf(copier)]).toEqual([0, []]);
    expect(await stage.count()).toBeGreaterThanOrEqual(10_000);
    expect(await copyToEnd(stage, { isSharded: true })).toEqual([0, stage.wanted.size]);
    expect(await stage.verdict()).toEqual(EXACT);
  });

  it('rejects if the topic is recreated', async () => {
    const stage = await CopyStage.open(servers, 'replaced', { partitions: 1 });
    await stage.send(100, { transaction: 'open' });
    const copier = stage.copy({ untilEnd: true });
    await stage.prints(copier, /0 copying at 0 lag 100/);
    await stage.call('delete');
    await stage.prints(copier, /^callFailed: .*does not exist/);
    await stage.call('create', { partitions: 1 });
    expect(await stage.exitCodeOf(copier)).toBe(1);
    expect(copier.lines.join()).toContain('cannot reach its end');
  });

  it('ends after an election, if compaction has removed the last offsets', async () => {
    const stage = await CopyStage.open(servers, 'compacted', { partitions: 1 });
    await stage.send(97);
    // One round of compaction removes records without a key. A tombstone would need a second round.
    await stage.send(4, { keys: 0 });
    // Kafka never compacts its newest segment. This empty segment is the state that a crash after a roll leaves.
    await servers.kafka.first.stop('SIGTERM');
    writeFileSync(join(servers.kafka.dataFolder, 'compacted-0', `${'101'.padStart(20, '0')}.log`), '');
    await servers.kafka.first.start();
    await stage.call('configure', {
      'cleanup.policy': 'compact',
      'min.cleanable.dirty.ratio': 0,
    });
    await stage.until('the compaction', async () => (await stage.consumed()).length === 97);
    expect(await copyToEnd(stage)).toEqual([0, 97]);
    expect(await stage.stored()).toEqual(await stage.consumed());
  });

  it('ends the example, with --until-end', async () => {
    const { stage, flags, countOrders } = await openShop('backfill', 3);
    await stage.send(5_000, { format: 'order' });
    const example = stage.start(process.execPath, [
      await bundle('examples/forwarding/kafka/main.ts'),
      ...flags,
      '--until-end',
    ]);
    expect([await stage.exitCodeOf(example), await countOrders()]).toEqual([0, 5_000]);
  });
});

/** Starts the monitored example on a topic with two partitions. */
async function startMonitored(name: string) {
  const folder = await installMonitoredExample();
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const outfile = join(folder, 'main.mjs');
  const external = ['pg', '@platformatic/kafka', '@prometheus-io/client'];
  const entryPoints = [pathOf('examples/forwarding/kafka/monitored/main.ts')];
  const tsconfig = pathOf('tsconfig.json');
  await build({ entryPoints, outfile, tsconfig, bundle: true, format: 'esm', platform: 'node', external });
  const { stage, flags, countOrders } = await openShop(name, 2);
  const { port } = await freePorts('port');
  const example = stage.start(process.execPath, [outfile, ...flags, `--port=${port}`, '--max-stalled-seconds=3']);
  await stage.prints(example, /^serving .* on 127\.0\.0\.1/);

  let last = '';
  async function awaitResponse(path: string, pattern: RegExp): Promise<void> {
    const matches = async (): Promise<boolean> => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`);
      last = `${response.status} ${await response.text()}`;
      return pattern.test(last);
    };
    await stage.until(`${pattern}`, matches).catch((cause) => Promise.reject(new Error(last, { cause })));
  }
  return { stage, example, countOrders, awaitResponse };
}

it('the monitored example shows orders that a migration sets aside, until they are brought back', async () => {
  const { stage, example, countOrders, awaitResponse } = await startMonitored('migrated');
  await stage.send(30, { format: 'order' });
  await stage.until('30 orders', async () => (await countOrders()) === 30);
  await awaitResponse('/metrics', /^kafka_copy_set_aside_records\{topic="migrated"\} 0$/m);

  await stage.query(
    "alter table orders add region text not null default ''; alter table orders alter region drop default",
  );
  await stage.send(300, { format: 'order' });
  await awaitResponse('/metrics', /^kafka_copy_set_aside_records\{topic="migrated"\} 300$/m);
  await awaitResponse('/health', /^503 the last 300 records were all set aside: .*"region"/m);
  const logged = example.lines.filter((line) => /^setAside: .*"region"/.test(line));
  expect(logged.length).toBeGreaterThan(0);
  expect(logged.length).toBeLessThan(10);

  await stage.query("alter table orders alter region set default ''");
  const program = stage.start(process.execPath, [
    await bundle('examples/forwarding/kafka/bring-back.ts'),
    'rejected',
    stage.url,
  ]);
  expect([await stage.exitCodeOf(program), await countOrders()]).toEqual([0, 330]);
  expect(await stage.query('select sum(cents) from totals')).toEqual(
    await stage.query('select sum(cents) from orders'),
  );
  await awaitResponse('/metrics', /^kafka_copy_set_aside_records\{topic="migrated"\} 0$/m);
  await awaitResponse('/health', /^200 ok$/);
});

it('the monitored example is unhealthy if a deferred constraint sets each order aside', async () => {
  const { stage, awaitResponse } = await startMonitored('deferred');
  await stage.query(`create table known (name text primary key);
    alter table orders add foreign key (customer) references known deferrable initially deferred`);
  await stage.send(30, { format: 'order' });
  await awaitResponse('/metrics', /^kafka_copy_set_aside_records\{topic="deferred"\} 30$/m);
  await awaitResponse('/health', /^503 the last 30 records were all set aside: .*foreign key/m);
});

it('the monitored example is unhealthy during a missing table, a blocked write and a hung broker, and only then', async () => {
  const { stage, example, countOrders, awaitResponse } = await startMonitored('monitored');
  const sendOrder = () => stage.send(1, { format: 'order', partition: 1 });
  await awaitResponse('/metrics', /^kafka_copy_lag_offsets\{topic="monitored",partition="1"\} 0$/m);
  await awaitResponse('/health', /^200 ok$/);

  await stage.query('alter table totals rename to former_totals');
  await sendOrder();
  await awaitResponse('/health', /^503 partition 1 has not moved for \d+ s: .*"totals" does not exist.*$/);
  await awaitResponse('/metrics', /^kafka_copy_stalled_seconds\{topic="monitored",partition="0"\} 0$/m);
  await stage.query('alter table former_totals rename to totals');
  await awaitResponse('/health', /^200 ok$/);

  const locker = poolOf(stage.url);
  onTestFinished(() => locker.end());
  await locker.query('begin; lock totals');
  await sendOrder();
  await awaitResponse('/health', /^503 partition 1 has not moved .*$/);
  await locker.query('commit');
  await awaitResponse('/health', /^200 ok$/);
  expect(await countOrders()).toBe(2);

  servers.kafka.first.signal('SIGSTOP');
  await awaitResponse('/health', /^503 partition 0 .*\npartition 1 .*$/).finally(() =>
    servers.kafka.first.signal('SIGCONT'),
  );
  await awaitResponse('/health', /^200 ok$/);
  example.child.kill('SIGTERM');
  expect(await stage.exitCodeOf(example)).toBe(0);
});
