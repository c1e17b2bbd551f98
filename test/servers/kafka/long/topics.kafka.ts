/** The Kafka adapter on one broker: the forms of records, groups, stops, and logs that lose their end. */
import { cpSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { testSourceLog } from 'isthmus/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { end } from '../../../../scripts/kafka/cluster.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { EXACT } from '../../../../scripts/kafka/stage.js';
import { LAST_RELEASE } from '../../../../scripts/releases.js';
import { CopyStage, copierOf, releasedExample, reportsOf } from '../copy-stage.js';
import { logSetup } from '../log-setup.js';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers({}, { settings: ['log.cleaner.backoff.ms=500'] });
});
afterAll(() => servers?.stop());

async function compareWithJava(stage: CopyStage): Promise<number> {
  const consumed = await stage.consumed();
  await stage.prints(stage.copy(), /copying at \d+ lag 0/);
  expect(await stage.stored()).toEqual(consumed);
  return consumed.length;
}

describe('records', () => {
  it.each(['CreateTime', 'LogAppendTime'])(
    "equal those of Kafka's consumer, in each codec and with %s",
    async (type) => {
      const settings = { 'message.timestamp.type': type, 'max.message.bytes': 16_000_000, 'retention.ms': -1 };
      const stage = await CopyStage.open(servers, type.toLowerCase(), { partitions: 1, ...settings });
      for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
        await stage.send(500, { format: 'varied', codec });
        await stage.send(1, { codec, keys: 0, bytes: codec === 'none' ? 9_000_000 : 2_000_000 });
        for (const transaction of ['abort', 'commit'] as const) await stage.send(100, { codec, transaction });
      }
      expect(await compareWithJava(stage)).toBe(3_005);
    },
  );

  it("equal those of Kafka's consumer after compaction", async () => {
    const settings = { 'cleanup.policy': 'compact', 'segment.ms': 1, 'min.cleanable.dirty.ratio': 0 };
    const stage = await CopyStage.open(servers, 'compacted', { partitions: 1, ...settings });
    for (const transaction of ['commit', 'abort', 'commit'] as const)
      await stage.send(300, { transaction, codec: 'lz4' });
    await stage.send(500, { keys: 40 });
    await stage.call('consume');
    await stage.send(1);
    await stage.until('the compaction', async () => (await stage.call('consume')).split(' ').length === 98);
    expect(await compareWithJava(stage)).toBe(98);
  });
});

it('a group divides the partitions, then added ones, and takes over those of a hung and of a killed member', async () => {
  const stage = await CopyStage.open(servers, 'members', { partitions: 6 });
  const [first, second] = [stage.copy({ group: 'shop' }), stage.copy({ group: 'shop' })];
  await stage.copies(3, first, second);
  await stage.call('grow', { partitions: 8 });
  await stage.send(2_000);
  await stage.copies(4, first, second);
  expect(await stage.call('members', { group: 'shop.members' })).toBe('[4, 4]');

  first.child.kill('SIGSTOP');
  await stage.send(2_000);
  await stage.copies(8, second);
  first.child.kill('SIGCONT');
  await stage.copies(4, first, second);
  await Promise.all([stage.send(2_000, { rate: 1_000 }), end(second.child)]);
  expect(await stage.verdict()).toEqual(EXACT);
  await stage.until('the commits', async () => (await stage.call('committed', { group: 'shop.members' })) === '6000');
});

it('a recreated topic is reported once and copied whole, under a running process and during an outage', async () => {
  const stage = await CopyStage.open(servers, 'recreated', { partitions: 2 });
  const recreate = async (partitions: number) => {
    await stage.call('delete');
    await stage.call('create', { partitions });
    await stage.send(300);
  };
  await stage.send(500, { partition: 0 });
  const running = stage.copy({ group: 'shop' });
  expect(await stage.verdict()).toEqual(EXACT);
  await recreate(1);
  expect(await stage.verdict()).toEqual(EXACT);
  await end(running.child);
  expect(reportsOf(running).filter((line) => !line.startsWith('callFailed'))).toEqual([
    expect.stringMatching(/^recreated: /),
  ]);

  await stage.send(500);
  stage.forgo(800, 1_300);
  await recreate(3);
  await stage.prints(stage.copy(), /^recreated: .* are lost, from offset 300 of partition 0$/);
  expect(await stage.verdict()).toEqual(EXACT);
  await stage.query('create unique index on records (topic_id, kafka_partition, kafka_offset)');

  // A later start reports nothing. Another topic with this destination does not take the present topic for deleted.
  await servers.kafka.call('create', 'neighbour', { partitions: 3 });
  const later = stage.copy();
  const neighbour = stage.copy({ topic: 'neighbour' });
  await stage.copies(3, later, neighbour);
  expect(reportsOf(later)).toEqual([]);
  const [present] = await stage.query('select topic_id from records order by id desc limit 1');
  expect(reportsOf(neighbour).filter((line) => line.includes(present?.topic_id))).toEqual([]);
});

it('the lag of a partition that has stopped as trimmed keeps growing', async () => {
  const stage = await CopyStage.open(servers, 'trimmed', { partitions: 1 });
  await stage.send(1_000);
  stage.copy();
  expect(await stage.verdict()).toEqual(EXACT);
  await stage.kill();
  await stage.send(2_000);
  await stage.call('expire', { before: 1_500 });
  const copier = stage.copy();
  await stage.prints(copier, /0 stopped at 1000 lag 2000/);
  await stage.send(1_000);
  await stage.prints(copier, /0 stopped at 1000 lag 3000/);
  expect(await stage.count()).toBe(1_000);
});

it('a start outside the log stores nothing, and can be corrected', async () => {
  const stage = await CopyStage.open(servers, 'outside', { partitions: 1 });
  await stage.send(100);
  await stage.call('expire', { before: 40 });
  await stage.prints(stage.copy({ from: { 0: 39 } }), /^trimmed: .*needs offset 39,/);
  await stage.prints(stage.copy({ from: { 0: 101 } }), /^ahead: .*after offset 100,/);
  await stage.prints(stage.copy({ from: { 1: 0 } }), /a key of from is 1: topic outside has the partitions 0 to 0/);
  expect(await stage.count()).toBe(0);
  await stage.prints(stage.copy(), /^skipped: .*offsets 0 to 39 are skipped/);
  stage.forgo(0, 40);
  expect(await stage.verdict()).toEqual(EXACT);
});

it('the adapter continues from the windows of the example of 0.8.0', async () => {
  const example = await releasedExample();
  const stage = await CopyStage.open(servers, 'released', { partitions: 3 });
  await stage.shard();
  const { address } = servers.kafka;
  const old = stage.start(process.execPath, [
    example,
    '--postgres',
    stage.url,
    '--brokers',
    address,
    '--topic',
    stage.topic,
  ]);
  await stage.send(1_000, { transaction: 'commit' });
  expect(await stage.verdict()).toEqual(EXACT);
  await end(old.child);

  const copier = stage.copy({ isSharded: true });
  await stage.copies(3, copier);
  await stage.send(1_000);
  expect(await stage.verdict()).toEqual(EXACT);
  expect(reportsOf(copier)).toEqual([]);
});

it('processes of the last release share their windows and their group with new ones, also after a rollback', async () => {
  const released = await copierOf(LAST_RELEASE);
  const stage = await CopyStage.open(servers, 'upgraded', { partitions: 4 });
  const marks = () =>
    stage.query("select from isthmus_windows where source like 'kafka:%' and source not like 'kafka:/last/%'");
  let leader = stage.copy({ group: 'shop' }, released);
  await stage.send(1_000, { transaction: 'commit' });
  expect(await stage.verdict()).toEqual(EXACT);
  expect(await marks()).toHaveLength(4);

  // Each release leads the group once, for longer than a member needs to suspect another destination.
  for (const program of [undefined, released]) {
    const next = stage.copy({ group: 'shop' }, program);
    await stage.copies(2, leader, next);
    await stage.send(1_500, { rate: 50 });
    expect(await stage.verdict()).toEqual(EXACT);
    await stage.copies(2, leader, next);
    expect([leader, next].flatMap(reportsOf)).toEqual([]);
    await end(leader.child, 'SIGTERM');
    await stage.copies(4, next);
    leader = next;
  }
  expect(await marks()).toHaveLength(4);
});

async function whileStopped(work: () => void): Promise<void> {
  await servers.kafka.first.stop('SIGTERM');
  work();
  await servers.kafka.first.start();
}

function replace(folder: string, backup: string): void {
  rmSync(folder, { recursive: true });
  cpSync(backup, folder, { recursive: true });
}

describe('with a partition whose disk is restored', () => {
  testSourceLog(async () => {
    const setup = await logSetup(servers.kafka);
    const folder = join(servers.kafka.dataFolder, `${setup.topic}-0`);
    const backUp = () => {
      const backup = `${servers.kafka.dataFolder}-${setup.topic}`;
      mkdirSync(backup);
      // The broker rebuilds the indexes.
      for (const name of readdirSync(folder))
        if (!name.endsWith('index')) cpSync(join(folder, name), join(backup, name));
      return () => whileStopped(() => replace(folder, backup));
    };
    return { ...setup, backUp };
  }, it);
});

it('a restore of the whole cluster stops a partition as ahead, and the option in its report copies the new records once', async () => {
  const { dataFolder } = servers.kafka;
  const stage = await CopyStage.open(servers, 'ahead', { partitions: 1 });
  await stage.send(300);
  await whileStopped(() => cpSync(dataFolder, `${dataFolder}-backup`, { recursive: true }));
  await stage.send(700);
  stage.copy();
  expect(await stage.verdict()).toEqual(EXACT);
  await stage.kill();
  await whileStopped(() => replace(dataFolder, `${dataFolder}-backup`));
  // With another codec, the Java client takes a new producer, which remembers no lost record.
  await stage.send(100, { codec: 'gzip' });

  const stopped = stage.copy();
  await stage.prints(stopped, /^ahead: topic ahead, partition 0: .*after offset 999,/);
  await stage.prints(stopped, /0 stopped at \w+ lag undefined/);
  const advice = /restartAt: (.*)/.exec(reportsOf(stopped).join('\n'))?.[1] ?? '';
  const restartAt = JSON.parse(advice.replace('FIRST_NEW_OFFSET', '300'));
  for (const _ of [1, 2]) await stage.prints(stage.copy({ restartAt }), /0 copying at 400 lag 0/);
  expect(await stage.verdict()).toEqual(EXACT);
});

it('a running copy goes on after a restore that has lost no record, but has lowered the epoch', async () => {
  const { dataFolder } = servers.kafka;
  const stage = await CopyStage.open(servers, 'lowered', { partitions: 1 });
  await stage.send(100);
  await whileStopped(() => cpSync(dataFolder, `${dataFolder}-early`, { recursive: true }));
  await whileStopped(() => undefined);
  const copier = stage.copy();
  expect(await stage.verdict()).toEqual(EXACT);
  await whileStopped(() => replace(dataFolder, `${dataFolder}-early`));
  await stage.send(100, { codec: 'gzip' });
  expect(await stage.verdict()).toEqual(EXACT);
  expect(reportsOf(copier).filter((line) => line.startsWith('ahead'))).toEqual([]);
});

it('a new process stops as ahead if a restored cluster has grown past its old end under the same epoch', async () => {
  const { dataFolder } = servers.kafka;
  const stage = await CopyStage.open(servers, 'restarted', { partitions: 1 });
  await stage.send(300);
  await whileStopped(() => cpSync(dataFolder, `${dataFolder}-restarted`, { recursive: true }));
  await stage.send(200);
  const copier = stage.copy();
  expect(await stage.verdict()).toEqual(EXACT);
  // The mark of the last record follows the record within a second. Its offset comes before the 54 bits of its time.
  const hasMark = `select from isthmus_windows where source like 'kafka:/last/%'
    and div(substring(state from '\\d{19,}')::numeric, 2::numeric ^ 54) % (2::numeric ^ 64) = 499`;
  await expect.poll(() => stage.query(hasMark)).toHaveLength(1);
  await end(copier.child);
  await whileStopped(() => replace(dataFolder, `${dataFolder}-restarted`));
  await stage.send(400, { codec: 'gzip' });

  const stopped = stage.copy();
  await stage.prints(stopped, /^ahead: topic restarted, partition 0: .*after offset 499,/);
  expect(await stage.count()).toBe(500);
  const advice = /restartAt: (.*)/.exec(reportsOf(stopped).join('\n'))?.[1] ?? '';
  await end(stopped.child);
  const restarted = stage.copy({ restartAt: JSON.parse(advice.replace('FIRST_NEW_OFFSET', '300')) });
  await stage.prints(restarted, /0 copying at 700 lag 0/);
  expect(await stage.verdict()).toEqual(EXACT);
});

it('a running copy stops as ahead if a restored cluster has grown past its old end under the same epoch', async () => {
  const { dataFolder, first } = servers.kafka;
  const stage = await CopyStage.open(servers, 'regrown', { partitions: 1 });
  await stage.send(300);
  await whileStopped(() => cpSync(dataFolder, `${dataFolder}-cold`, { recursive: true }));
  await stage.send(200);
  const copier = stage.copy();
  expect(await stage.verdict()).toEqual(EXACT);

  await first.stop('SIGTERM');
  await stage.prints(copier, /0 copying at 500 lag undefined/);
  // The pause lets the producer reach the restored broker before the copy does.
  copier.child.kill('SIGSTOP');
  replace(dataFolder, `${dataFolder}-cold`);
  await first.start();
  await stage.send(400, { codec: 'gzip' });
  copier.child.kill('SIGCONT');
  await stage.prints(copier, /^ahead: topic regrown, partition 0: .*after offset 499,/);
  expect(await stage.count()).toBe(500);

  const advice = /restartAt: (.*)/.exec(reportsOf(copier).join('\n'))?.[1] ?? '';
  await end(copier.child);
  const restarted = stage.copy({ restartAt: JSON.parse(advice.replace('FIRST_NEW_OFFSET', '300')) });
  await stage.prints(restarted, /0 copying at 700 lag 0/);
  expect(await stage.verdict()).toEqual(EXACT);
});
