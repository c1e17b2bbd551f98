/** Tests what the status says about entries that are not on the remote yet. */
import {
  createLayout,
  createReplicator,
  defaultCodecs,
  type Replicator,
  type ReplicatorPorts,
  SharedLimit,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { splitSegment } from 'isthmus/core';
import { afterEach, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import type { RemoteTopic } from '../../../../src/supervisor/ports/index.js';
import { topicStatus } from '../../../../src/supervisor/runtime/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { intercepted } from '../../../support/remotes.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();
const clock = new HandClock();

function pair(): [MemoryTopic, MemoryTopic] {
  const layout = createLayout({ segments: 1, buckets: 1, nowMs: 0 });
  return [new MemoryTopic({ cluster: 'a', layout }), new MemoryTopic({ cluster: 'b', layout })];
}

function produce(topic: MemoryTopic, count: number, replicatedFrom?: string): void {
  for (let i = 0; i < count; i++) {
    const outer = { producerName: 'p', sequenceId: BigInt(i), publishTimeMs: clock.timeOfDay(), replicatedFrom };
    topic.append(0, encodeMessage(Buffer.from(String(i)), { outer }));
  }
}

const running: Replicator[] = [];
function replicate(
  a: MemoryTopic,
  remote: RemoteTopic,
  ports: Partial<ReplicatorPorts> = {},
  maxReplicaLagMs = 60_000,
): Replicator {
  const replicator = createReplicator(
    { source: a.source('b'), remote, cursors: a.cursors('b'), clock, ...ports },
    { codecs, maxReplicaLagMs, cursorDelayMs: 0, retryInitialMs: 1 },
  );
  running.push(replicator);
  replicator.start();
  return replicator;
}
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

it('the replicator skips and acknowledges source entries that originated on the remote cluster, even while that cluster is unreachable', async () => {
  const [a, b] = pair();
  produce(a, 1_000, 'b');
  const down: RemoteTopic = {
    ...b.remote('a'),
    // biome-ignore lint/correctness/useYield: it fails.
    async *layouts() {
      throw new Error('down');
    },
  };
  replicate(a, down);
  await until(() => a.backlog(0, 'b') === 0);
});

it('the backlog in the status is 0 as soon as all entries are replicated, and absent after the replicator has stopped', async () => {
  const [a, b] = pair();
  let isDown = true;
  const down = { type: 'unavailable', reason: 'down' } as const;
  const replicator = replicate(
    a,
    intercepted(b.remote('a'), () => (isDown ? down : undefined)),
  );
  produce(a, 500);
  const backlog = () => replicator.status().segments[0]?.backlog;
  await until(() => {
    clock.advance(5_000);
    return backlog() === 500;
  });
  isDown = false;
  // Advance the clock in small steps, so that the retry timer fires before the periodic backlog query.
  await until(() => {
    if (a.backlog(0, 'b') > 0) clock.advance(10);
    return backlog() === 0;
  });
  produce(a, 1);
  await replicator.stop();
  expect(backlog()).toBeUndefined();
});

it('the status has the age of the oldest entry that is not on the remote', async () => {
  const [a, b] = pair();
  let isDown = false;
  const down = { type: 'unavailable', reason: 'down' } as const;
  const replicator = replicate(
    a,
    intercepted(b.remote('a'), () => (isDown ? down : undefined)),
  );
  const lag = () => topicStatus({ topic: 't', replicators: [replicator] }).remotes[0]?.segments[0]?.lagMs;
  await until(() => lag() === 0);
  isDown = true;
  produce(a, 1);
  clock.advance(7_000);
  produce(a, 1);
  await until(() => lag() === 7_000);
  isDown = false;
  await until(() => {
    clock.advance(10);
    return lag() === 0;
  });
});

it('while a rate limit delays replication, the status reports the age of the oldest waiting entry as the lag', async () => {
  const [a, b] = pair();
  const rate = new SharedLimit({ messagesPerSecond: 1 }, clock);
  produce(a, 2);
  const replicator = replicate(a, b.remote('a'), { rate });
  const status = () => replicator.status().segments[0];
  await until(() => status()?.waitingFor.for === 'rateLimit');
  clock.advance(400);
  expect(status()?.lagMs).toBe(400);
});

/** Lets the replicator ask the source for its backlog twelve times. */
async function passMinute(): Promise<void> {
  for (let i = 0; i < 12; i++) {
    await new Promise(setImmediate);
    clock.advance(5_000);
  }
}

it('the lag grows while the source has new entries but does not deliver them', async () => {
  const [a, b] = pair();
  const source = a.source('b');
  const delivering = Promise.withResolvers<void>();
  const read: typeof source.read = (...args) => delivering.promise.then(() => source.read(...args));
  produce(a, 3);
  const replicator = replicate(a, b.remote('a'), { source: { ...source, read } });
  const lag = () => replicator.status().segments[0]?.lagMs;
  await passMinute();
  expect(lag()).toBeGreaterThanOrEqual(50_000);
  expect(lag()).toBeLessThanOrEqual(60_000);
  delivering.resolve();
  await until(() => lag() === 0);
});

it('the lag is unknown while the backlog stays, although all entries seem to be on the remote', async () => {
  const [a, b] = pair();
  produce(a, 3);
  const source = { ...a.source('b'), acknowledge: () => Promise.reject(new Error('refused')) };
  const replicator = replicate(a, b.remote('a'), { source }, 0);
  await passMinute();
  expect(replicator.status().segments[0]).toMatchObject({
    backlog: 3,
    backlogFailure: expect.stringContaining('stays at 3'),
  });
  expect(replicator.status().segments[0]?.lagMs).toBeUndefined();
});

it('the status field pinnedSegments, which lists undrained sealed segments, omits segments that the process has not claimed', async () => {
  const [a, b] = pair();
  produce(a, 1);
  a.change((layout) => splitSegment(layout, 0, { nowMs: 1 }));
  const claim = (_: number, signal: AbortSignal) =>
    new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  const source = { ...a.source('b'), claim };
  const other = replicate(a, b.remote('a'), { source });
  await until(() => other.status().segments.length === 3);
  expect(other.status().pinnedSegments).toEqual([]);
});
