/** Tests the counts that `isthmus switch` prints for a subscription transfer. The simulator tests the delivery to consumers. */
import { expect, it } from 'vitest';
import { countMessages, type OuterFields, parseEntry } from '../../../../src/modules/entry/index.js';
import { createLayout } from '../../../../src/modules/layout/index.js';
import { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import type { DeliveredEntry } from '../../../../src/supervisor/ports/index.js';
import { createReplicator, planTransfer } from '../../../../src/supervisor/runtime/index.js';
import { codecs } from '../../../support/codecs.js';
import { batch, keysIn, message } from '../../../support/rebatch.js';
import { until } from '../../../support/until.js';

function topicOf(cluster: string, segments: number): MemoryTopic {
  const topic = new MemoryTopic({ cluster, layout: createLayout({ segments, nowMs: 0 }) });
  topic.subscribe('orders');
  return topic;
}

/** Writes a batch with a message for each key. */
function write(topic: MemoryTopic, keys: readonly (string | undefined)[], outer: Partial<OuterFields> = {}): void {
  topic.append(0, {
    head: batch(
      keys.map((key, i) => message(key, `${i}`)),
      { outer },
    ).bytes,
    payload: new Uint8Array(),
  });
}

/**
 * Acknowledges entries. `ackSetOf` returns a bit mask of the messages to leave unacknowledged, or undefined to skip the entry.
 */
async function consume(topic: MemoryTopic, ackSetOf: (entry: DeliveredEntry) => bigint | undefined): Promise<void> {
  const held = topic.lockSubscription('orders');
  const entries: (readonly [number, DeliveredEntry])[] = [];
  await held.read((segmentId, entry) => entries.push([segmentId, entry]));
  for (const [segmentId, entry] of entries) {
    const left = ackSetOf(entry);
    if (left !== undefined) {
      await held.acknowledge(segmentId, { entries: [{ position: entry.position, ackSet: [left] }] });
    }
  }
  await held.close();
}

it('moving a subscription to another cluster counts the unconsumed messages, and leaves an entry unacknowledged if replication skipped it', async () => {
  const [a, b] = [topicOf('a', 2), topicOf('b', 1)];
  const replicate = (from: MemoryTopic, to: MemoryTopic) => {
    const cursors = from.cursors(to.cluster);
    const ports = { source: from.source(to.cluster), remote: to.remote(from.cluster), cursors };
    const replicator = createReplicator(ports, { codecs, maxReplicaLagMs: 0, retryInitialMs: 1, cursorDelayMs: 1 });
    replicator.start();
    const arrived = async () => {
      await until(() => [...from.layout.segments.keys()].every((id) => from.backlog(id, to.cluster) === 0));
      return new Map([[from.cluster, [...(await cursors.load()).values()].flatMap(({ skipped }) => skipped)]]);
    };
    return { replicator, arrived };
  };
  const links = { a: replicate(b, a), b: replicate(a, b) };

  const [left = '', right = ''] = a.layout.active.map(({ range }) => keysIn(range)[0]);
  // Replication blocks on this batch: its keys span two remote segments, and an encrypted batch cannot be re-batched.
  write(b, [left, right], { encryptionKeys: [{ key: 'k', value: Uint8Array.of(1) }] });
  write(b, [left, left, left]);
  write(b, [left]);
  write(a, [left, left]);
  await until(() => links.a.replicator.status().segments[0]?.held !== undefined);
  links.a.replicator.skip(0, { ledgerId: 0n, entryId: 0n });
  await Promise.all([links.a.arrived(), links.b.arrived()]);
  await consume(a, ({ bytes }) => ({ 1: 0n, 3: 0b100n })[countMessages(bytes)]);
  await consume(b, ({ bytes }) => (parseEntry(bytes).metadata.replicatedFrom === 'a' ? 0n : undefined));

  const [from, to] = [a.lockSubscription('orders'), b.lockSubscription('orders')];
  const plan = () => planTransfer({ from, to, arrived: (cluster) => links[cluster as 'a' | 'b'].arrived(), codecs });
  const first = await plan();
  expect(first).toMatchObject({ acknowledged: 1, divided: 1, remaining: 3, notDelivered: 2 });
  await first.apply();
  expect(await plan()).toMatchObject({ acknowledged: 0, divided: 0, remaining: 3, notDelivered: 2 });

  const unlinked = planTransfer({ from, to, arrived: async () => new Map(), codecs });
  await expect(unlinked).rejects.toMatchObject({ code: 'invalidOperation' });
  for (const { replicator } of Object.values(links)) await replicator.stop();
});

it('a transfer counts the ranges of acknowledgements that its destination cannot store', async () => {
  const [a, b] = [topicOf('a', 1), topicOf('b', 1)];
  const replicator = createReplicator(
    { source: a.source('b'), remote: b.remote('a'), cursors: a.cursors('b') },
    { codecs },
  );
  replicator.start();
  // The batches of two messages are consumed: a prefix, and three ranges after it.
  for (const size of [2, 1, 2, 2, 1, 1, 2, 1, 2]) write(a, Array(size).fill('k'));
  await replicator.untilReplicated();
  await consume(a, ({ bytes }) => (countMessages(bytes) === 2 ? 0n : undefined));
  const [from, to] = [a.lockSubscription('orders'), b.lockSubscription('orders')];
  const arrived = async (cluster: string) => new Map(cluster === 'b' ? [['a', []]] : []);
  const plan = (storedRanges: number) => planTransfer({ from, to, arrived, codecs, storedRanges });

  expect([(await plan(1)).unstoredRanges, (await plan(3)).unstoredRanges]).toEqual([2, undefined]);
  await replicator.stop();
});
