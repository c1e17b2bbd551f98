/** Replicates between topics in memory, and compares the messages that a consumer of the destination receives. */

import {
  createLayout,
  createReplicator,
  defaultCodecs,
  hashKey,
  type Layout,
  type Replicator,
  type ReplicatorEvent,
  systemClock,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { applyShape, mergeSegments, parseEntry, pruneSegment, shapeOf, splitSegment } from 'isthmus/core';
import { afterEach, describe, expect, it } from 'vitest';
import { batchMessage, encodeBatch, encodeMessage, readBatch } from '../../../../src/modules/entry/index.js';
import { bucketIndex } from '../../../../src/modules/ring/index.js';
import type { Clock, RemoteTopic, SendResult } from '../../../../src/supervisor/ports/index.js';
import { intercepted, losingAnswers, type OnSend } from '../../../support/remotes.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();
const nowMs = 1_700_000_000_000;
const KEYS = Array.from({ length: 40 }, (_, i) => `key-${i}`);

function topicOf(cluster: string, layout: Layout): MemoryTopic {
  return new MemoryTopic({ cluster, layout });
}

/** Writes messages with different keys, as one batch for each bucket. The payloads have the form `cluster:number`. */
function produce(topic: MemoryTopic, from: number, count: number, keys: readonly string[] = KEYS): void {
  const batches = new Map<string, { segmentId: number; messages: ReturnType<typeof batchMessage>[] }>();
  for (let i = from; i < from + count; i++) {
    const key = keys[i % keys.length] as string;
    const hash = hashKey(key);
    const segment = topic.route(hash >>> 16);
    const place = `${segment.segmentId}/${bucketIndex(segment.entryBucketSplits, hash & 0xffff)}`;
    const batch = batches.get(place) ?? { segmentId: segment.segmentId, messages: [] };
    batches.set(place, batch);
    const payload = new TextEncoder().encode(`${topic.cluster}:${i}`);
    batch.messages.push(batchMessage({ partitionKey: key, sequenceId: BigInt(i), payload }));
  }
  for (const { segmentId, messages } of batches.values()) {
    const outer = {
      producerName: topic.cluster,
      sequenceId: 0n,
      publishTimeMs: nowMs,
      partitionKey: messages[0]?.partitionKey,
    };
    expect(topic.append(segmentId, encodeBatch(messages, { outer, compression: 'lz4', codecs }))).not.toBe('sealed');
  }
}

/** The payloads by origin and key, in the order in which a consumer of the topic receives them. */
function consume(topic: MemoryTopic): Map<string, string[]> {
  const seen = new Map<string, string[]>();
  const segments = [...topic.layout.segments.values()].sort((a, b) => a.segmentId - b.segmentId);
  for (const { segmentId, range, entryBucketSplits } of segments) {
    for (const { bytes } of topic.entries(segmentId)) {
      const entry = parseEntry(bytes);
      const origin = entry.metadata.replicatedFrom ?? topic.cluster;
      const buckets = new Set<number>();
      for (const { partitionKey = '', payload, segmentHash = -1, bucketHash } of readBatch(entry, codecs)) {
        expect(segmentHash, 'the key is in the range of its segment').toBeGreaterThanOrEqual(range.start);
        expect(segmentHash).toBeLessThanOrEqual(range.end);
        buckets.add(bucketIndex(entryBucketSplits, bucketHash));
        const place = `${origin} ${partitionKey}`;
        seen.set(place, [...(seen.get(place) ?? []), new TextDecoder().decode(payload)]);
      }
      expect(buckets.size, 'all keys of an entry are in one bucket').toBe(1);
    }
  }
  return seen;
}

function expected(origin: string, count: number): Map<string, string[]> {
  const values = new Map<string, string[]>();
  for (let i = 0; i < count; i++) {
    const place = `${origin} ${KEYS[i % KEYS.length]}`;
    values.set(place, [...(values.get(place) ?? []), `${origin}:${i}`]);
  }
  return values;
}

const running: Replicator[] = [];
function replicate(from: MemoryTopic, to: MemoryTopic, remote: RemoteTopic = to.remote(from.cluster)): Replicator {
  const replicator = createReplicator(
    { source: from.source(to.cluster), remote, cursors: from.cursors(to.cluster) },
    { codecs, maxReplicaLagMs: 0, retryInitialMs: 1, maxReadEntries: 7, cursorDelayMs: 1, backlogDelayMs: 20 },
  );
  running.push(replicator);
  replicator.start();
  return replicator;
}
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

const drained = (from: MemoryTopic, to: MemoryTopic) => () =>
  [...from.layout.segments.keys()].every((segmentId) => from.backlog(segmentId, to.cluster) === 0);

const coarse = () => createLayout({ segments: 1, buckets: 1, nowMs });
const fine = () => createLayout({ segments: 4, buckets: 4, nowMs });

describe('verbatim and re-batched entries', () => {
  it('batches are copied unopened to a remote with fewer segments, and split into smaller batches for a remote with more segments', async () => {
    for (const { source, target, verbatim } of [
      { source: fine(), target: coarse(), verbatim: true },
      { source: coarse(), target: fine(), verbatim: false },
    ]) {
      const a = topicOf('a', source);
      const b = topicOf('b', target);
      produce(a, 0, 400);
      const replicator = replicate(a, b);
      await until(drained(a, b));
      expect(consume(b)).toEqual(expected('a', 400));
      const { counters } = replicator.status();
      expect(counters.verbatimEntries > 0).toBe(verbatim);
      expect(counters.rebatchedEntries > 0).toBe(!verbatim);
    }
  });

  it('if two clusters replicate to each other, no message returns to its origin', async () => {
    const a = topicOf('a', coarse());
    const b = topicOf('b', fine());
    const [there, back] = [replicate(a, b), replicate(b, a)];
    produce(a, 0, 200);
    produce(b, 0, 200);
    await until(() => drained(a, b)() && drained(b, a)());
    const all = new Map([...expected('a', 200), ...expected('b', 200)]);
    expect(consume(a)).toEqual(all);
    expect(consume(b)).toEqual(all);
    expect(there.status().counters.skipped.replicated).toBeGreaterThan(0);
    expect(back.status().counters.skipped.replicated).toBeGreaterThan(0);
  });
});

describe('changes during replication', () => {
  it('if a remote segment is split while the parts of a batch are sent, each message is still stored once', async () => {
    const a = topicOf('a', coarse());
    const b = topicOf('b', createLayout({ segments: 2, buckets: 2, nowMs }));
    produce(a, 0, 100);
    let sends = 0;
    const sealing = intercepted(b.remote('a'), (segmentId) => {
      // The batch is re-batched into parts. Just before the fourth part is sent, split the remote segment that it goes to.
      if (++sends === 4) b.change((layout) => splitSegment(layout, segmentId, { nowMs }));
      return undefined;
    });
    replicate(a, b, sealing);
    await until(drained(a, b));
    expect(consume(b)).toEqual(expected('a', 100));
  });

  it('after a split on the source, the new segments wait until the old one is replicated, so that messages with the same key stay in order', async () => {
    const a = topicOf('a', coarse());
    const b = topicOf('b', fine());
    produce(a, 0, 200);
    let isDown = true;
    const down: SendResult = { type: 'unavailable', reason: 'down' };
    const replicator = replicate(
      a,
      b,
      intercepted(b.remote('a'), () => (isDown ? down : undefined)),
    );
    await until(() => replicator.status().segments[0]?.lanes[0]?.failure === 'unavailable: down');
    a.change((layout) => splitSegment(layout, 0, { nowMs }));
    produce(a, 200, 200);
    await until(() => replicator.status().segments.length === 3);
    expect(
      replicator
        .status()
        .segments.map(({ waitingFor }) => waitingFor)
        .slice(1),
    ).toEqual([{ for: 'parents' }, { for: 'parents' }]);
    isDown = false;
    await until(drained(a, b));
    expect(consume(b)).toEqual(expected('a', 400));
  });

  it('a new replicator continues at the cursor of the stopped one', async () => {
    const a = topicOf('a', coarse());
    const b = topicOf('b', fine());
    produce(a, 0, 200);
    const first = replicate(a, b);
    await until(() => first.status().counters.rebatchedEntries > 0);
    await first.stop();
    produce(a, 200, 200);
    replicate(a, b);
    await until(drained(a, b));
    expect(consume(b)).toEqual(expected('a', 400));
  });

  it('a topic that is deleted and created again is replicated from its first message', async () => {
    const old = topicOf('a', coarse());
    const first = replicate(old, topicOf('b', coarse()));
    produce(old, 0, 100);
    old.change((layout) => splitSegment(layout, 0, { nowMs }));
    await until(() => first.hasDrained(0) === true);
    await first.stop();
    const later = () => createLayout({ segments: 1, buckets: 1, nowMs: nowMs + 1 });
    const [a, b] = [topicOf('a', later()), topicOf('b', later())];
    produce(a, 0, 300);
    // Reuse the deleted topic's cursor store, as happens when a topic is recreated under the same name.
    const ports = { source: a.source('b'), remote: b.remote('a'), cursors: old.cursors('b') };
    const second = createReplicator(ports, { codecs, maxReplicaLagMs: 0, cursorDelayMs: 1 });
    running.push(second);
    second.start();
    await until(drained(a, b));
    expect(consume(b)).toEqual(expected('a', 300));
  });

  it('if the answer to a send is lost, the send is repeated and the remote recognises the duplicate', async () => {
    const a = topicOf('a', coarse());
    const b = topicOf('b', fine());
    produce(a, 0, 100);
    let sends = 0;
    let lost = 0;
    const losing = losingAnswers(b.remote('a'), () => ++sends % 30 === 7 && lost++ < 3);
    const replicator = replicate(a, b, losing);
    await until(drained(a, b));
    expect(consume(b)).toEqual(expected('a', 100));
    expect(replicator.status().counters.duplicates.ambiguous).toBeGreaterThan(0);
  });
});

describe('R5 (held entries): an encrypted batch that fits no remote segment', () => {
  /** Writes a batch that is marked as encrypted. */
  function produceEncrypted(topic: MemoryTopic): void {
    const messages = ['key-0', 'key-1'].map((partitionKey, i) =>
      batchMessage({ partitionKey, sequenceId: BigInt(i), payload: new Uint8Array([i]) }),
    );
    const encryptionKeys = [{ key: 'k', value: new Uint8Array([1]) }];
    const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: nowMs, encryptionKeys };
    topic.append(0, encodeBatch(messages, { outer, compression: 'none', codecs }));
  }

  it('an encrypted batch blocks its segment until the remote has a segment that covers all its keys', async () => {
    const a = topicOf('a', coarse());
    const b = topicOf('b', fine());
    produceEncrypted(a);
    produce(a, 0, 40);
    const replicator = replicate(a, b);
    await until(() => replicator.status().segments[0]?.held !== undefined);
    expect(replicator.status().segments[0]?.held).toMatchObject({
      reason: 'encryptedBatch',
      position: { ledgerId: 0n, entryId: 0n },
    });
    expect(a.backlog(0, 'b'), 'no later entry is sent').toBe(2);
    b.change((layout) => applyShape(layout, shapeOf(coarse()), { nowMs }));
    await until(drained(a, b));
    expect(replicator.status().counters.verbatimEntries).toBeGreaterThan(0);
  });

  it('an encrypted batch that fits no remote segment blocks its segment until the subscription on the source is moved past it', async () => {
    const a = topicOf('a', coarse());
    const b = topicOf('b', fine());
    produceEncrypted(a);
    produce(a, 0, 40);
    const replicator = replicate(a, b);
    await until(() => replicator.status().segments[0]?.held !== undefined);
    // Acknowledge the entry on the source, as a broker does when its TTL has passed, or as an operator does to skip it.
    await a.source('b').acknowledge(0, { ledgerId: 0n, entryId: 0n });
    await until(drained(a, b));
    expect(consume(b)).toEqual(expected('a', 40));
    expect(replicator.status().counters.lostAtSource).toBe(1);
    expect(replicator.status().segments[0]?.held).toBeUndefined();
  });

  it('an entry that cannot be sent blocks its segment until an operator skips it, and is counted as skipped', async () => {
    const a = topicOf('a', coarse());
    const b = topicOf('b', fine());
    produceEncrypted(a);
    produce(a, 0, 40);
    const replicator = replicate(a, b);
    await until(() => replicator.status().segments[0]?.held !== undefined);
    expect(replicator.skip(0, { ledgerId: 0n, entryId: 7n }), 'another entry is not held').toBe(false);
    expect(replicator.skip(0, { ledgerId: 0n, entryId: 0n })).toBe(true);
    await until(drained(a, b));
    expect(consume(b)).toEqual(expected('a', 40));
    expect(replicator.status().counters.skipped.operator).toBe(1);
  });
});

it.each([
  ['layouts', 1],
  ['acknowledged', 1],
  ['lastPosition', 1],
  ['read', 1],
  ['acknowledge', 1],
  ['load', 1],
  ['write', 1],
  ['write', 2],
])(
  'if the function `%s` of the host throws from call %i on, the replicator reports this once, and continues when the call succeeds again',
  async (name, first) => {
    const a = topicOf('a', coarse());
    const b = topicOf('b', coarse());
    produce(a, 0, 40);
    const error = new TypeError('x is undefined');
    let calls = 0;
    const fail = () => {
      throw error;
    };
    const failing = <T extends object>(port: T): T =>
      new Proxy(port, {
        get: (target, member) => {
          const fails = member === name && ++calls >= first && calls < first + 3;
          return fails ? fail : Reflect.get(target, member);
        },
      });
    const clock: Clock = { ...systemClock, sleep: (ms, signal) => systemClock.sleep(Math.min(ms, 2), signal) };
    const replicator = createReplicator(
      { source: failing(a.source('b')), remote: b.remote('a'), cursors: failing(a.cursors('b')), clock },
      { codecs, maxReplicaLagMs: 0, retryInitialMs: 1, cursorDelayMs: 1 },
    );
    running.push(replicator);
    const events: ReplicatorEvent[] = [];
    void (async () => {
      for await (const event of replicator) events.push(event);
    })();
    replicator.start();
    await until(() => calls >= first + 3 && drained(a, b)());
    expect(events).toEqual([expect.objectContaining({ type: 'failed', error, willRetry: true })]);
    expect(consume(b)).toEqual(expected('a', 40));
  },
);

it('if the replicator crashes and the remote merges segments and removes the old ones, no message is stored twice (R13, inherited dedup)', async () => {
  const twoSegments = () => createLayout({ segments: 2, nowMs });
  const a = topicOf('a', twoSegments());
  const b = topicOf('b', twoSegments());
  const before = { source: a.source('b'), remote: b.remote('a'), cursors: a.cursors('b') };
  for (let i = 0; i < 240; i += 20) produce(a, i, 20);
  // Discard cursor writes and acknowledgements, to simulate a replicator that crashes before it persists any progress.
  const first = createReplicator(
    {
      ...before,
      source: { ...before.source, acknowledge: async () => undefined },
      cursors: { load: before.cursors.load, write: async () => ({ type: 'written' }) },
    },
    { codecs },
  );
  first.start();
  await until(() => [...consume(b).values()].flat().length === 240);
  await first.stop();
  b.change((layout) => mergeSegments(layout, 0, 1, { nowMs }));
  for (const parentId of [0, 1]) b.change((layout) => pruneSegment(layout, parentId));
  produce(a, 240, 40);
  replicate(a, b);
  await until(drained(a, b));
  const stored = [...consume(b).values()].flat();
  expect(stored.sort()).toEqual(Array.from({ length: 40 }, (_, i) => `a:${240 + i}`).sort());
});

it('sends carry the hash range of their source segment until the replicator reads a key outside that range (R13, inherited dedup)', async () => {
  const a = topicOf('a', createLayout({ segments: 2, nowMs }));
  const b = topicOf('b', fine());
  // The hashes of the keys d and a are in the range of segment 0, the hash of k2 is not.
  for (const partitionKey of ['d', 'k2', 'a']) {
    const outer = { producerName: 'a', sequenceId: 0n, publishTimeMs: nowMs, partitionKey };
    a.append(0, encodeMessage(new Uint8Array(1), { outer }));
  }
  const ranges: unknown[] = [];
  const onSend: OnSend = (_, send) => {
    ranges.push(send.sourceRange);
    return undefined;
  };
  replicate(a, b, intercepted(b.remote('a'), onSend));
  await until(drained(a, b));
  expect(ranges).toEqual([a.layout.segments.get(0)?.range, undefined, undefined]);
});
