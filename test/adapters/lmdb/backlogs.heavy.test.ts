/** LMDB loads only a part of its list of free pages. The file must still reuse the room of a pruned backlog. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { expect, it, onTestFinished } from 'vitest';
import { storeFolder } from '../../support/lmdb.js';
import { brokerOn, upTo } from '../../support/storage.js';

const BACKLOG_BYTES = 200 * 1024 * 1024;
const PAYLOAD = new Uint8Array(30_000);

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
    // Most messages fit one page, and some need eight.
    const nextMessage = () => {
      const size = 200 + Math.floor((((++sent * 7_919) % 1_000) / 1_000) ** 4 * 29_000);
      bytes += size;
      return { partitionKey: `key ${sent}`, payload: PAYLOAD.subarray(0, size) };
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
