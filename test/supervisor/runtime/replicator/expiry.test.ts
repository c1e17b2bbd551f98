/** Tests how a replicator skips entries that are older than the TTL of the topic. */
import { createLayout, createReplicator, defaultCodecs, type Replicator } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { afterEach, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import type { RemoteTopic } from '../../../../src/supervisor/ports/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { intercepted } from '../../../support/remotes.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();
const TTL_MS = 10_000;

function topicOf(cluster: string): MemoryTopic {
  return new MemoryTopic({ cluster, layout: createLayout({ segments: 1, buckets: 1, nowMs: 0 }) });
}

function produce(topic: MemoryTopic, count: number, publishTimeMs: number): void {
  for (let i = 0; i < count; i++) {
    const outer = { producerName: 'p', sequenceId: BigInt(i), publishTimeMs };
    topic.append(0, encodeMessage(Buffer.from(String(i)), { outer }));
  }
}

const running: Replicator[] = [];
function replicate(a: MemoryTopic, remote: RemoteTopic, clock: HandClock): Replicator {
  const replicator = createReplicator(
    { source: a.source('b'), remote, cursors: a.cursors('b'), clock },
    { codecs, maxReplicaLagMs: 0, ttlMs: TTL_MS, windowBytes: 100_000, retryInitialMs: 1, cursorDelayMs: 0 },
  );
  running.push(replicator);
  replicator.start();
  return replicator;
}
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

it('a wrong system clock at the start of the replicator does not make an entry count as expired', async () => {
  const clock = new HandClock();
  // Simulate a system clock that was set back by one hour after the process started.
  clock.aheadMs = -3_600_000;
  const [a, b] = [topicOf('a'), topicOf('b')];
  produce(a, 3, clock.timeOfDay());
  replicate(a, b.remote('a'), clock);
  await until(() => a.backlog(0, 'b') === 0);
  expect(b.entries(0)).toHaveLength(3);
});

it('entries older than the TTL are skipped even while the layout of the remote is unknown', async () => {
  const clock = new HandClock();
  const [a, b] = [topicOf('a'), topicOf('b')];
  produce(a, 3, clock.now());
  const unknown: RemoteTopic = {
    ...b.remote('a'),
    async *layouts(signal) {
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    },
  };
  const replicator = replicate(a, unknown, clock);
  await until(() => replicator.status().segments[0]?.unsettledEntries === 3);
  clock.advance(TTL_MS + 1);
  await until(() => a.backlog(0, 'b') === 0);
  expect(replicator.status().counters.skipped).toEqual({ expired: 3 });
});

it('entries that were read before an outage of the remote are skipped when they exceed the TTL, and the next entries are read', async () => {
  const clock = new HandClock();
  const [a, b] = [topicOf('a'), topicOf('b')];
  let isDown = false;
  const down = { type: 'unavailable', reason: 'down' } as const;
  const real = intercepted(b.remote('a'), () => (isDown ? down : undefined));
  const remote: RemoteTopic = { ...real, open: async (...args) => (isDown ? down : real.open(...args)) };
  const replicator = replicate(a, remote, clock);
  produce(a, 1, clock.now());
  await until(() => a.backlog(0, 'b') === 0);
  isDown = true;
  // Store more entries than the replicator reads in advance.
  produce(a, 250, clock.now());
  await until(() => (replicator.status().segments[0]?.unsettledEntries ?? 0) > 75);
  clock.advance(TTL_MS + 1);
  await until(() => a.backlog(0, 'b') === 0);
  expect(replicator.status().counters.skipped).toEqual({ expired: 250 });
  isDown = false;
  produce(a, 2, clock.now());
  await until(() => {
    clock.advance(100);
    return a.backlog(0, 'b') === 0;
  });
  expect(b.entries(0)).toHaveLength(3);
});
