/** Several replicators share one limit for re-batching. */
import { createLayout, createReplicator, defaultCodecs, type Layout, type Replicator, SharedLimit } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { batchMessage, encodeBatch } from '../../../../src/modules/entry/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { intercepted } from '../../../support/remotes.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();
const nowMs = 1_700_000_000_000;
const coarse = () => createLayout({ segments: 1, buckets: 1, nowMs });
const fine = () => createLayout({ segments: 2, buckets: 4, nowMs });

function topicOf(cluster: string, layout: Layout, entries: number): MemoryTopic {
  const topic = new MemoryTopic({ cluster, layout });
  for (let i = 0; i < entries; i++) {
    const messages = Array.from({ length: 20 }, (_, m) =>
      batchMessage({ partitionKey: `key-${m}`, sequenceId: BigInt(i * 20 + m), payload: new Uint8Array(40) }),
    );
    const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: nowMs, partitionKey: 'key-0' };
    topic.append(0, encodeBatch(messages, { outer, compression: 'none', codecs }));
  }
  return topic;
}

const running: Replicator[] = [];
function replicate(from: MemoryTopic, to: MemoryTopic, slowPath: SharedLimit, move?: object): Replicator {
  const { cluster } = to;
  const ports = {
    source: from.source(cluster),
    remote: to.remote(from.cluster),
    cursors: from.cursors(cluster),
    slowPath,
  };
  const replicator = createReplicator(ports, { codecs, cursorDelayMs: 1, move });
  running.push(replicator);
  replicator.start();
  return replicator;
}
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

const settle = () => new Promise((resolve) => setTimeout(resolve, 20));
const isThrottled = (replicator: Replicator) => replicator.status().segments[0]?.waitingFor.for === 'budget';

describe('the slow-path budget', () => {
  it('one permit covers many small batches, and the budget is charged for each of them', async () => {
    const slowPath = new SharedLimit({ bytesPerSecond: 16 * 1024 * 1024, slots: 1 });
    const permits: number[] = [];
    const acquire = slowPath.acquire.bind(slowPath);
    slowPath.acquire = (key, amount, onGranted) => {
      permits.push(amount.bytes);
      acquire(key, amount, onGranted);
    };
    const source = topicOf('a', coarse(), 200);
    const bytes = source.entries(0).reduce((sum, entry) => sum + entry.bytes.length, 0);
    const replicator = replicate(source, topicOf('b', fine(), 0), slowPath);
    await until(() => replicator.status().counters.rebatchedEntries === 200);
    expect(permits.reduce((sum, one) => sum + one)).toBe(bytes);
    expect(Math.max(...permits)).toBeLessThanOrEqual(64 * 1024);
    expect(permits.length).toBeLessThan(10);
  });

  it.each([
    ['replication', undefined, 32 * 1024, 64 * 1024],
    ['a move', {}, 64 * 1024, 2 * 1024 * 1024],
  ])('the size of a permit is limited for %s', async (_, move, above, atMost) => {
    const slowPath = new SharedLimit({ slots: 1 });
    const acquire = vi.spyOn(slowPath, 'acquire');
    const replicator = replicate(topicOf('a', coarse(), 200), topicOf('b', fine(), 0), slowPath, move);
    await until(() => replicator.status().counters.rebatchedEntries === 200);
    const largest = Math.max(...acquire.mock.calls.map(([, { bytes }]) => bytes));
    expect(largest).toBeGreaterThan(above);
    expect(largest).toBeLessThanOrEqual(atMost);
  });

  it('the re-batching budget does not delay verbatim batches, and is granted to waiting topics in turn (B53, starved requests)', async () => {
    const clock = new HandClock();
    // The re-batching budget is less than one entry per second. The first entry overdraws it, so the second entry must wait.
    const slowPath = new SharedLimit({ bytesPerSecond: 500, slots: 1 }, clock);
    const sources = Array.from({ length: 3 }, () => topicOf('a', coarse(), 3));
    const slow = sources.map((topic) => replicate(topic, topicOf('b', fine(), 0), slowPath));
    const quick = topicOf('a', coarse(), 200);
    const verbatim = replicate(quick, topicOf('b', coarse(), 0), slowPath);
    await until(() => verbatim.status().counters.verbatimEntries === 200);
    const rebatched = () => slow.map((replicator) => replicator.status().counters.rebatchedEntries);
    await until(() => rebatched().some((n) => n > 0));
    await until(() => slow.every((replicator, i) => isThrottled(replicator) || rebatched()[i] !== 0));
    const first = rebatched();
    expect(first.reduce((sum, n) => sum + n)).toBe(1);
    for (let round = 0; round < 40 && rebatched().some((n) => n < 3); round++) {
      const before = rebatched();
      clock.advance(1000);
      await settle();
      const served = rebatched().map((n, i) => n - (first[i] ?? 0));
      expect(Math.max(...served) - Math.min(...served), 'round-robin').toBeLessThanOrEqual(1);
      expect(rebatched().reduce((sum, n, i) => sum + n - (before[i] ?? 0), 0)).toBeLessThanOrEqual(1);
    }
    expect(rebatched()).toEqual([3, 3, 3]);
    expect(slow[1]?.status().counters.throttledMs).toBeGreaterThan(0);
  });

  it('re-batching for many topics yields to the event loop, so that other tasks of the process can run', async () => {
    let turn = 0;
    let next = setImmediate(function count() {
      turn++;
      next = setImmediate(count);
    });
    onTestFinished(() => clearImmediate(next));
    const sentIn = new Set<number>();
    const slowPath = new SharedLimit({ slots: 1 });
    const all = Array.from({ length: 10 }, () => {
      const [from, to] = [topicOf('a', coarse(), 3), topicOf('b', fine(), 0)];
      const remote = intercepted(to.remote('a'), () => {
        sentIn.add(turn);
        return undefined;
      });
      return createReplicator({ source: from.source('b'), remote, cursors: from.cursors('b'), slowPath }, { codecs });
    });
    running.push(...all);
    for (const replicator of all) replicator.start();
    await until(() => all.every((replicator) => replicator.status().counters.rebatchedEntries === 3));
    // Without yielding, the 30 batches would be sent within 3 event loop turns. With yielding, they need more than 5 turns, even
    // on a busy machine.
    expect(sentIn.size).toBeGreaterThan(5);
  });

  it('a replicator that stops while it waits for the re-batching budget leaves the queue, and its entry stays in the backlog', async () => {
    const clock = new HandClock();
    const slowPath = new SharedLimit({ bytesPerSecond: 1, slots: 1 }, clock);
    const [first, second] = [topicOf('a', coarse(), 2), topicOf('a', coarse(), 1)];
    replicate(first, topicOf('b', fine(), 0), slowPath);
    const waiting = replicate(second, topicOf('b', fine(), 0), slowPath);
    await until(() => isThrottled(waiting) && slowPath.report().waiting === 2);
    await waiting.stop();
    expect(slowPath.report().waiting).toBe(1);
    expect(second.backlog(0, 'b')).toBe(1);
  });
});
