/** The adapter against Kafka's Java consumer, on the oldest and the newest release. Broker 1 never fails. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Broker } from '../../../../scripts/kafka/cluster.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { KAFKA_RELEASES, librdkafka, pathOf } from '../../../../scripts/kafka/tools.js';
import { CopyStage, reportsOf } from '../copy-stage.js';

const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const;
const PARTITIONS = [0, 1];
const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': 1, 'min.cleanable.dirty.ratio': 0 };

/** Each codec has a producer of its own, so up to five transactions overlap. */
const STEP = fc.record({
  codec: fc.constantFrom(...CODECS),
  kind: fc.constantFrom('plain', 'open', 'open', 'commit', 'abort'),
  count: fc.integer({ min: 1, max: 30 }),
  keys: fc.integer({ min: 1, max: 1_000 }),
});

/** Sends at least 60 random steps, and more for as long as the work lasts. Then it ends all transactions. */
async function interleave(stage: CopyStage, work: Promise<unknown> = Promise.resolve()): Promise<void> {
  let isWorking = true;
  async function sendAll(): Promise<void> {
    for (const [index, { kind, count, ...how }] of (await fc.sample(fc.noBias(STEP), { numRuns: 2_000 })).entries()) {
      if (index >= 60 && !isWorking) break;
      const transaction = kind === 'plain' ? {} : { transaction: kind };
      await stage.send(count, { ...how, ...transaction, producer: how.codec, format: 'varied', rate: 100 });
    }
    for (const codec of CODECS) await stage.call(codec === 'lz4' ? 'abort' : 'commit', { codec, producer: codec });
  }
  await Promise.all([
    sendAll(),
    work.finally(() => {
      isWorking = false;
    }),
  ]);
}

const offsetOf = (line = '-1'): number => Number.parseInt(line, 10);

/** Markers are written after a transaction ends. This waits until the consumer can read a record after them all. */
async function settle(stage: CopyStage): Promise<void> {
  const value = 'x'.repeat(500);
  for (const partition of PARTITIONS) {
    await stage.send(1, { partition, bytes: 2 * value.length });
    await stage.until('the last marker', async () =>
      `${(await stage.consumed(partition)).at(-1)}`.endsWith(Buffer.from(value).toString('hex')),
    );
  }
}

/** Returns the number of records that both have from this offset on. */
async function compare(stage: CopyStage, firstOffset = 0, partitions = PARTITIONS): Promise<number> {
  let count = 0;
  for (const partition of partitions) {
    const consumed = (await stage.consumed(partition)).filter((line) => offsetOf(line) >= firstOffset);
    const last = offsetOf(consumed.at(-1));
    await stage.until(`offset ${last}`, async () => offsetOf((await stage.stored(partition)).at(-1)) >= last);
    expect(await stage.stored(partition)).toEqual(consumed);
    count += consumed.length;
  }
  return count;
}

/** The cleaner has finished when no key comes twice before the last record, which is in the active segment. */
function compaction(stage: CopyStage, partition: number): Promise<void> {
  return stage.until('the compaction', async () => {
    const keys = (await stage.consumed(partition)).slice(0, -1).map((line) => line.split(',')[2]);
    return new Set(keys).size === keys.length;
  });
}

describe.each([KAFKA_RELEASES.oldest, KAFKA_RELEASES.newest])(
  'on Kafka %s, the copy equals what Java reads',
  (release) => {
    let servers: Servers;
    let others: Broker[];
    beforeAll(async () => {
      servers = await startServers({}, { release, settings: ['log.cleaner.backoff.ms=500', 'log.retention.ms=-1'] });
      const { call, addBroker } = servers.kafka;
      // These create the topics of the groups and of the transactions, on broker 1.
      await call('committed', 'none', { group: 'none' });
      await call('commit', 'none');
      others = await Promise.all([addBroker(2), addBroker(3)]);
    }, 600_000);
    afterAll(() => servers?.stop());

    it("from librdkafka's producer, with each codec", async () => {
      const stage = await CopyStage.open(servers, 'librdkafka', { partitions: 2 });
      const copier = stage.copy();
      const args = [pathOf('scripts/kafka/librdkafka.py'), servers.kafka.address, stage.topic];
      await promisify(execFile)('python3', args, { env: { ...process.env, PYTHONPATH: librdkafka() } });
      await settle(stage);
      expect(await compare(stage)).toBe(502);
      expect(reportsOf(copier)).toEqual([]);
    });

    it('from interleaved transactions: live, from an offset among them, and after compaction', async () => {
      const live = await CopyStage.open(servers, 'interleaved', { partitions: 2 });
      const copier = live.copy();
      await interleave(live);
      await settle(live);
      const count = await compare(live);
      expect(count).toBeGreaterThan(100);
      expect(count).toBeLessThan(live.wanted.size);
      expect(reportsOf(copier)).toEqual([]);

      const late = await CopyStage.open(servers, 'late', live);
      late.copy({ from: [123, 123] });
      await compare(late, 123);

      await live.call('configure', COMPACTED);
      await live.consumed();
      await settle(live);
      for (const partition of PARTITIONS) await compaction(live, partition);
      const compacted = await CopyStage.open(servers, 'compacted', live);
      compacted.copy();
      expect(await compare(compacted)).toBeLessThan(count);
    });

    it('after compaction has removed the epoch of its window, and the partition has moved', async () => {
      const stage = await CopyStage.open(servers, 'moved', { replicas: '1', ...COMPACTED });
      const moveTo = async (to: number) => {
        await stage.call('move', { to });
        await stage.until('the move', async () => (await stage.call('leader')) === `${to} 1`);
      };
      await stage.send(50, { keys: 50 });
      await moveTo(2);
      await stage.send(5, { keys: 5 });
      await stage.prints(stage.copy(), /copying at 55 lag 0/);
      await stage.kill();
      await stage.query('truncate records');
      await stage.send(5, { keys: 5 });
      await moveTo(3);
      await stage.send(5, { keys: 5 });
      await stage.consumed();
      await stage.send(1, { keys: 1_000 });
      await compaction(stage, 0);
      await moveTo(1);
      const copier = stage.copy();
      expect(await compare(stage, 55, [0])).toBe(6);
      expect(reportsOf(copier)).toEqual([]);
    });

    it('in a group, through a rolling restart and a reassignment under transactions', async () => {
      const stage = await CopyStage.open(servers, 'rolling', { replicas: '2,3/3,2' });
      const members = [stage.copy({ group: 'shop' }), stage.copy({ group: 'shop' })];
      await stage.copies(1, ...members);
      async function maintain(): Promise<void> {
        await stage.until('the first records', async () => (await stage.count()) > 0);
        for (const broker of others) {
          await broker.stop('SIGTERM');
          await broker.start();
          for (const partition of PARTITIONS)
            await stage.until('both replicas', async () => (await stage.call('leader', { partition })).endsWith(' 2'));
        }
        for (const partition of PARTITIONS) await stage.call('move', { partition, to: 1 });
      }
      await interleave(stage, maintain());
      await settle(stage);
      expect(await compare(stage)).toBeGreaterThan(100);
      expect(members.flatMap(reportsOf).filter((line) => !line.startsWith('callFailed'))).toEqual([]);
    });
  },
);
