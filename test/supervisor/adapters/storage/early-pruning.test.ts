/** A timer calls `prune`, so it can run between a restore of a destination and the first check of the replicator. */
import { createLayout, createReplicator } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { openBroker } from 'isthmus/adapters/storage';
import { expect, it } from 'vitest';
import { encodeMessage, parseEntry } from '../../../../src/modules/entry/index.js';
import { drain } from '../../../support/storage.js';
import { virtualTime } from '../../runtime/supervisor/stage.js';
import { restorableStorage } from './restore-stage.js';

/** The destination has lost the last chunk of the older of two overlapping messages, and has split their segment. */
async function restoredAmidChunks() {
  const { timeline, clock: virtual } = virtualTime();
  const clock = { ...virtual, timeOfDay: () => Date.UTC(2030, 0) + Math.floor(virtual.now()) };
  const { storage, backUp } = restorableStorage();
  const source = new MemoryTopic({ cluster: 'east', layout: createLayout({ segments: 1, nowMs: 1 }) });
  const broker = await openBroker(storage, { cluster: 'west', remotes: [], clock });
  const west = await broker.createTopic('orders', { segments: 1 });
  const chunks: string[] = [];
  const consumer = await west.subscribe('billing', {
    onUnreadable: ({ bytes }) => void chunks.push(`${Buffer.from(parseEntry(bytes).payload)}`),
  });
  const consume = () => drain(consumer);
  const start = () => {
    const ports = {
      source: source.source('west'),
      remote: west.remote('east'),
      cursors: source.cursors('west'),
      clock,
    };
    const replicator = createReplicator(ports, { codecs: {} });
    replicator.start();
    return () => Promise.all([replicator.stop(), timeline.advance(1_000)]);
  };
  const write = (uuid: string, chunkId: number) => {
    const chunk = { uuid, chunkId, numChunks: 2, totalSize: 14 };
    const outer = { producerName: uuid, publishTimeMs: clock.timeOfDay(), sequenceId: 0n, partitionKey: 'k' };
    source.append(0, encodeMessage(Buffer.from(`${uuid} ${chunkId}`), { outer: { ...outer, chunk } }));
    // `receive` returns only with an ordinary message.
    source.append(0, encodeMessage(Buffer.from('0'), { outer }));
    return timeline.advance(3_000);
  };
  const stop = start();
  await write('older', 0);
  await write('newer', 0);
  const restore = backUp();
  await write('older', 1);
  await stop();
  await restore();
  await west.split(0);
  await consume();
  return { west, chunks, consume, start, write, timeline };
}

it('prune keeps a segment with an incomplete chunked message until the replicator has gone on', async () => {
  const { west, chunks, consume, start, write, timeline } = await restoredAmidChunks();
  const early = await west.prune();
  const stop = start();
  await timeline.advance(3_000);
  await write('newer', 1);
  await stop();
  await consume();
  expect(chunks).toEqual(['older 0', 'newer 0', 'older 0', 'newer 0', 'older 1', 'newer 1']);
  expect([early, await west.prune()]).toEqual([[], [0]]);
});

it('prune deletes that segment after a day if no replicator returns', async () => {
  const { west, timeline } = await restoredAmidChunks();
  await timeline.advance(24 * 3_600_000);
  expect(await west.prune()).toEqual([0]);
});
