/** examples/kafka on a real broker and a real PostgreSQL. */
import { once } from 'node:events';
import { testSourceLog } from 'isthmus/testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { offsetOf, openTopic } from '../../../../examples/kafka/reader.js';
import { end } from '../../../../scripts/kafka/cluster.js';
import { EXACT, type Servers, Stage, startServers } from '../../../../scripts/kafka/stage.js';
import { tellStory } from '../../../../scripts/kafka/story.js';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers();
});
afterAll(() => servers?.stop());

async function stageOf(name: string, partitions?: number) {
  const stage = await Stage.open(servers, name);
  onTestFinished(() => stage.close());
  if (partitions !== undefined) await stage.call('create', { partitions });
  return stage;
}

describe('the Kafka example', () => {
  it('stores each record once and in order through kills, splits, a merge, a rebalance and a restore', async () => {
    const counts: number[] = [];
    await tellStory(servers, (_, records) => counts.push(records));
    expect(counts).toEqual([2_000, 18_000, 20_000, 22_000, 22_000]);
  });

  it('holds up only the partition of a poison record, shows its lag, and sets the record aside if asked', async () => {
    const stage = await stageOf('poison', 2);
    await stage.send(1, { poison: true });
    await stage.send(1_000);
    const plain = stage.start();
    await stage.prints(plain, /^callFailed: .*invalid byte sequence/);
    await stage.until('the lag of one partition', async () => {
      const stored = await stage.count();
      return stored > 0 && plain.lines.some((line) => Number(/0 stopped, lag (\d+)/.exec(line)?.[1]) > 400);
    });
    expect(await stage.count()).toBeLessThan(1_000);
    await end(plain.child);

    await stage.prints(stage.start('--set-aside'), /0 starting, 0 stopped, lag 0$/);
    expect(await stage.verdict()).toEqual(EXACT);
    expect(await stage.query('select kafka_offset::int, key, reason from set_aside')).toEqual([
      { kafka_offset: 0, key: Buffer.from('key-0'), reason: expect.stringContaining('invalid byte sequence') },
    ]);
  });

  it('begins at the earliest record, passes an expired marker, and stops at records that expired unread', async () => {
    const stage = await stageOf('expiry', 1);
    const expire = async (before: number, fromId: number, toId: number) => {
      await stage.call('expire', { before });
      for (let id = fromId; id < toId; id++) stage.wanted.delete(id);
    };
    await stage.send(100);
    await expire(40, 0, 40);
    await stage.send(100, { transaction: 'commit' });
    await stage.send(100, { transaction: 'abort' });
    const first = stage.start();
    await stage.prints(first, /0 starting, 0 stopped, lag 0$/);
    await stage.until(
      'the last marker',
      async () => (await stage.query("select from windows where floors ~ '\\m301\\M'")).length === 4,
    );
    await end(first.child);

    await stage.send(100, { keys: 0 });
    await expire(302, 0, 0);
    const second = stage.start();
    expect(await stage.verdict()).toEqual(EXACT);
    await stage.until(
      'the last record',
      async () => (await stage.query("select from windows where floors ~ '\\m401\\M'")).length === 4,
    );
    await end(second.child);

    await stage.send(100);
    await expire(452, 400, 450);
    const third = stage.start();
    await stage.prints(third, /^trimmed: /);
    await stage.prints(third, /1 stopped/);
    expect(await stage.count()).toBe(260);
    await stage.prints(stage.start('--accept-loss'), /partition 0 skips the expired offsets 402 to 451/);
    expect(await stage.verdict()).toEqual(EXACT);
  });

  it('waits for a missing topic, follows a recreated one, and exits with 0 on SIGTERM', async () => {
    const stage = await stageOf('late');
    const replicator = stage.start('--group', 'late');
    await stage.prints(replicator, /Unknown topic late/);
    await stage.call('create', { partitions: 2 });
    await stage.send(500);
    expect(await stage.verdict()).toEqual(EXACT);

    await stage.call('delete');
    await stage.call('create', { partitions: 3 });
    await stage.send(300);
    expect(await stage.verdict()).toEqual(EXACT);
    replicator.child.kill('SIGTERM');
    expect(await once(replicator.child, 'exit')).toEqual([0, null]);
  });
});

describe('the reader of the Kafka example', () => {
  // The suite runs in this process. On Node 20, the Kafka client lacks only this function for that.
  beforeAll(() => {
    if ('withResolvers' in Promise) return;
    const withResolvers = () => {
      let settlers = {};
      const promise = new Promise((resolve, reject) => {
        settlers = { resolve, reject };
      });
      return { promise, ...settlers };
    };
    Object.assign(Promise, { withResolvers });
  });

  let topics = 0;
  testSourceLog(async () => {
    const { call, address } = servers.kafka;
    const topic = `reader-${topics++}`;
    await call('create', topic, { partitions: 2 });
    const opened: ReturnType<typeof openTopic>[] = [];
    const open = async () => {
      const reader = openTopic([address], topic);
      opened.push(reader);
      const [log, sibling] = await reader.shards();
      if (log === undefined || sibling === undefined) throw new Error('a partition is not listed');
      return { log, sibling };
    };
    const send = (partition: number, first: number, count: number, how = {}) =>
      call('send', topic, { partition, first, count, keys: 7, bytes: 100, ...how });
    const appendTo = (partition: number) => (ids: readonly number[]) => send(partition, ids[0] ?? 0, ids.length);
    const { log, sibling } = await open();
    return {
      log,
      positionOf: ({ position }) => position,
      idOf: ({ value }) => Number.parseInt(`${value}`, 10),
      append: appendTo(0),
      appendSkipped: (count) => send(0, 5_000, count, { transaction: 'abort' }),
      trim: (upTo) => call('expire', topic, { before: Number(offsetOf(upTo)) + 1 }),
      reopen: async () => (await open()).log,
      sibling: { log: sibling, append: appendTo(1) },
      patienceMs: 10_000,
      teardown: async () => void (await Promise.all(opened.map((reader) => reader.close()))),
    };
  }, it);
});
