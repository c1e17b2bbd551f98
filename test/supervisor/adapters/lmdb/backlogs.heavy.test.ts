/** The data file reuses the room of a pruned backlog, although its free pages are scattered. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { expect, it, onTestFinished } from 'vitest';
import { storeFolder } from '../../../support/lmdb.js';
import { brokerOn, upTo } from '../../../support/storage.js';

const BACKLOG_BYTES = 200 * 1024 * 1024;
const PAYLOAD = new Uint8Array(30_000);

/** Most payloads fit one page, and some need eight. */
function payloadOf(serial: number): Uint8Array {
  return PAYLOAD.subarray(0, 200 + Math.floor((((serial * 7_919) % 1_000) / 1_000) ** 4 * 29_000));
}

it.each([
  [1, 16],
  [16, 1],
])(
  'five backlogs in %i topics of %i segments grow the file by at most a quarter',
  { timeout: 600_000 },
  async (count, segments) => {
    const { path, remove } = storeFolder();
    onTestFinished(remove);
    const storage = await lmdbStorage(path);
    onTestFinished(storage.close);
    const broker = await brokerOn(storage);
    const topics = await Promise.all(upTo(count).map((i) => broker.createTopic(`orders-${i}`, { segments })));
    const consumers = await Promise.all(
      topics.map((topic) => topic.subscribe('billing', { maxEntries: 1_000, maxBytes: 8_000_000 })),
    );
    const producers = topics.flatMap((topic) => upTo(48 / count).map((i) => topic.producer(`shop-${i}`)));
    let [sent, bytes] = [0, 0];
    const nextMessage = () => {
      const payload = payloadOf(++sent);
      bytes += payload.length;
      return { partitionKey: `key ${sent}`, payload };
    };

    const sizes: number[] = [];
    for (const round of upTo(5)) {
      while (bytes < (round + 1) * BACKLOG_BYTES)
        await Promise.all(producers.flatMap((one) => upTo(8).map(() => one.send([nextMessage()]))));
      for (const consumer of consumers)
        while ((await consumer.backlog()) > 0) await (await consumer.receive()).acknowledge();
      for (const topic of topics) await topic.prune();
      sizes.push(statSync(join(path, 'data.mdb')).size);
    }
    expect(Math.max(...sizes) / Math.min(...sizes)).toBeLessThan(1.25);
  },
);

it('the file stops growing while backlogs in 16 logs come and go', { timeout: 600_000 }, async () => {
  const { path, remove } = storeFolder();
  onTestFinished(remove);
  const storage = await lmdbStorage(path);
  onTestFinished(storage.close);
  const logs = upTo(16).map((i) => `log ${i}`);
  const nothing = { puts: [], deletes: [], appends: [], trims: [] };
  let [end, serial] = [0, 0];
  const sizes: number[] = [];
  while (sizes.length < 10) {
    const start = end;
    for (; end < start + 2_000; end += 10) {
      const appends = upTo(10).flatMap((i) => logs.map((log) => ({ log, index: end + i, bytes: payloadOf(++serial) })));
      await storage.update(logs, () => ({ ...nothing, appends }));
    }
    for (const log of logs)
      for (let before = start + 500; before <= end; before += 500)
        await storage.update([log], () => ({ ...nothing, trims: [{ log, before }] }));
    sizes.push(statSync(join(path, 'data.mdb')).size);
  }
  expect(Math.max(...sizes) / Math.min(...sizes.slice(4))).toBeLessThan(1.1);
});
