/** A host with fixed partitions, binary keys and the markers of transactions, as Kafka has them. */
import {
  byKeyBytes,
  createLayout,
  createReplicator,
  type EntrySource,
  formatLayout,
  hashKey,
  type Layout,
  parseLayout,
  type Replicator,
  readEntry,
  writeEntries,
} from 'isthmus';
import { MemoryTopic, memoryStorage } from 'isthmus/adapters/memory';
import { openBroker } from 'isthmus/adapters/storage';
import { splitSegment } from 'isthmus/core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { judgeHealth } from '../../../../src/supervisor/core/health/index.js';
import { Process, type ProcessHost } from '../../../../src/testing/simulator/process.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { partitionHost } from '../../../support/partition-host.js';

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);
/** The key of a message is not UTF-8. Its length varies, so that its base64 text has each kind of padding. */
const keyOf = (n: number) => Buffer.from([0xff, n % 23, ...upTo((n % 23) % 3)]);
const messageOf = (n: number) => ({
  partitionKey: keyOf(n).toString('base64'),
  partitionKeyB64: true,
  payload: Buffer.from(String(n)),
});
const partitionOf = (key: Uint8Array, count: number) => hashKey(key) % count;

function world(layout: Layout = createLayout({ partitions: 5, nowMs: 1 }), dedup: 'window' | 'readBack' = 'window') {
  const timeline = new Timeline(true);
  const { clock } = new Process({ clock: timeline.clock, nowMs: () => timeline.clock.nowMs } as ProcessHost, 1);
  const [host, west] = [partitionHost(3), new MemoryTopic({ cluster: 'west', layout })];
  const cursors = west.cursors('west');
  const pass = (ms: number) => timeline.advance(ms);
  const start = (more: Partial<EntrySource> = {}, store = cursors) => {
    const source = { ...host.source, segmentHash: byKeyBytes((key) => partitionOf(key, 5)), ...more };
    const ports = { source, remote: west.remote('east', { dedup }), cursors: store, clock };
    const replicator = createReplicator(ports, { codecs: {}, maxReplicaLagMs: 0, stopTimeoutMs: 100 });
    onTestFinished(() => void replicator.stop());
    replicator.start();
    return replicator;
  };
  /** Writes the numbers as one batch for each partition. */
  const write = (numbers: readonly number[]) => {
    for (const id of upTo(3)) {
      const own = numbers.filter((n) => partitionOf(keyOf(n), 3) === id);
      if (own.length > 0) host.write(id, own.map(messageOf));
    }
  };
  const numbersIn = (id: number) =>
    west.entries(id).flatMap(({ bytes }) => readEntry(bytes, {}).map(({ payload }) => Number(Buffer.from(payload))));
  const stop = (replicator: Replicator) => Promise.all([replicator.stop(), pass(1_000)]);
  const problemsOf = (replicator: Replicator, nowMs = clock.now()) => {
    const direction = { topic: 't', from: 'east', to: 'west', lag: undefined, isPaused: false, ...replicator.status() };
    const facts = { nowMs, clusters: [], obstacles: [], directions: [direction], topics: [], reported: [] };
    return judgeHealth(new Map(), facts, nowMs).problems.map(({ code }) => code);
  };
  return { host, west, cursors, pass, start, stop, write, numbersIn, problemsOf };
}

const sorted = (numbers: readonly number[]) => numbers.toSorted((a, b) => a - b);
const expected = (count: number) => upTo(5).map((id) => upTo(count).filter((n) => partitionOf(keyOf(n), 5) === id));

describe('a layout with partitions', () => {
  it('survives its stored form, and cannot be split', () => {
    const layout = createLayout({ partitions: 3, nowMs: 1 });
    expect(parseLayout(JSON.parse(JSON.stringify(formatLayout(layout))))).toEqual(layout);
    expect(() => splitSegment(layout, 0, { nowMs: 2 })).toThrow(/their ranges overlap/);
  });

  it.each([
    [{ partitions: 0 }, /partitions is 0/],
    [{ partitions: 65_537 }, /partitions is 65537/],
    [{ partitions: 2, segments: 2 }, /partitions is 2 and segments is set too/],
    [{ partitions: 2, boundaries: [1] }, /partitions is 2 and boundaries is set too/],
  ])('is refused for %o', (options, message) => {
    expect(() => createLayout({ ...options, nowMs: 1 })).toThrow(message);
  });

  it('is refused by a broker on a storage', async () => {
    const broker = await openBroker(memoryStorage(), { cluster: 'east', remotes: [] });
    await expect(broker.createTopic('t', { partitions: 2 } as object)).rejects.toThrow(/use `segments`/);
    expect(await broker.topics()).toEqual([]);
  });

  it('gets each message of `writeEntries` in the partition that is the remainder of its segment hash', () => {
    const options = { producerName: 'p', publishTimeMs: 1, segmentHash: () => 0xfffe };
    const [entry] = writeEntries(createLayout({ partitions: 7, nowMs: 1 }), [messageOf(0)], options);
    expect(entry?.segmentId).toBe(0xfffe % 7);
  });
});

it.each([
  ['the bytes of a binary key', byKeyBytes, messageOf(2), keyOf(2)],
  ['a text key as UTF-8', byKeyBytes, { partitionKey: 'YQ==' }, Buffer.from('YQ==')],
  [
    'a key that is marked as base64 and is none',
    byKeyBytes,
    { partitionKey: '?', partitionKeyB64: true },
    Buffer.from('?'),
  ],
  ['base64 text without `byKeyBytes`', undefined, messageOf(2), Buffer.from(messageOf(2).partitionKey)],
])('a `segmentHash` gets %s', (_, wrap, message, key) => {
  const seen: Buffer[] = [];
  const hash = (bytes: Uint8Array) => seen.push(Buffer.from(bytes));
  const options = { producerName: 'p', publishTimeMs: 1, segmentHash: wrap?.(hash) ?? hash };
  writeEntries(createLayout({ nowMs: 1 }), [{ payload: new Uint8Array(), ...message }], options);
  expect(seen).toEqual([key]);
});

describe.each(['window', 'readBack'] as const)('from 3 to 5 partitions, with dedup by %s', (dedup) => {
  it('each batched or single message is in the partition of its binary key once, also if the cursors lack its copy', async () => {
    const { west, cursors, start, stop, write, pass, numbersIn, problemsOf } = world(undefined, dedup);
    write(upTo(90));
    for (const n of upTo(100).slice(90)) write([n]);
    // The first process stores no progress, and stops before one partition has its parts.
    west.failNextWrite(2);
    const withoutProgress: typeof cursors.write = async (records) =>
      [...records.values()].some((record) => record?.settled)
        ? Promise.reject(new Error('down'))
        : cursors.write(records);
    const first = start({}, { ...cursors, write: withoutProgress });
    await pass(1);
    await stop(first);
    const copied = upTo(5).flatMap(numbersIn).length;
    expect(copied > 0 && copied < 100).toBe(true);
    const second = start();
    await pass(10_000);
    expect(upTo(5).map((id) => sorted(numbersIn(id)))).toEqual(expected(100));
    expect(problemsOf(second)).toEqual([]);
  });
});

it('a restart reads only after positions that the source has returned, although the subscription is before the cursor', async () => {
  const { host, start, stop, write, pass, numbersIn } = world();
  for (const n of upTo(20)) write([n]);
  const first = start({ acknowledge: async () => undefined });
  await pass(3_000);
  await stop(first);
  write(upTo(30).slice(20));
  const returned = new Set<string>();
  const read: EntrySource['read'] = async (id, after, options) => {
    if (after && !returned.has(`${id} ${after.entryId}`)) throw new Error('an unknown position');
    const result = await host.source.read(id, after, options);
    for (const { position } of result.entries) returned.add(`${id} ${position.entryId}`);
    return result;
  };
  start({ read });
  await pass(3_000);
  expect(upTo(5).map((id) => sorted(numbersIn(id)))).toEqual(expected(30));
});

describe.each([
  ['partitions', {}],
  [
    'segments',
    {
      async *layouts(signal: AbortSignal) {
        yield createLayout({ nowMs: 1 });
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
      },
    },
  ],
])('if a read of %s reports the last offset as a gap with nothing', (_, more) => {
  it.each([0, 2])('a marker after %i entries leaves no backlog, and a restart reports no loss', async (count) => {
    const { host, start, stop, pass, problemsOf, west } = world(createLayout({ nowMs: 1 }));
    host.append(0, count);
    host.appendMarker(0);
    const first = start(more);
    let isReplicated = false;
    first.untilReplicated().then(
      () => (isReplicated = true),
      () => undefined,
    );
    await pass(2_000);
    expect([isReplicated, await host.source.backlog(0)]).toEqual([true, 0]);
    await stop(first);
    host.appendMarker(0);
    const second = start(more);
    await pass(2_000);
    host.append(0, 1);
    host.appendMarker(0);
    await pass(120_000);
    expect([west.entries(0).length, await host.source.backlog(0), problemsOf(second)]).toEqual([count + 1, 0, []]);
  });
});

it('the end of a gap is not acknowledged if the source has never written there', async () => {
  const { host, start, pass } = world();
  host.append(0, 1);
  const upTo = { ledgerId: 1n, entryId: 2n ** 63n - 1n };
  start({
    read: async (id, after, options) =>
      after?.entryId === 2n
        ? { entries: [], ended: false, gap: { upTo, held: 'nothing' } }
        : host.source.read(id, after, options),
    holds: async () => true,
  });
  await pass(30_000);
  expect(await host.source.acknowledged(0)).toEqual({ ledgerId: 1n, entryId: 2n });
});

it('partitions that are described as ranges are the problem `keyOutsideRange`, for a day after the last such key', async () => {
  const { start, write, pass, problemsOf } = world();
  const layouts: EntrySource['layouts'] = (signal) =>
    new MemoryTopic({ cluster: 'east', layout: createLayout({ segments: 3, nowMs: 1 }) })
      .source('west')
      .layouts(signal);
  const replicator = start({ layouts });
  write(upTo(30));
  await pass(3_000);
  expect(problemsOf(replicator)).toEqual(['keyOutsideRange']);
  const lastMs = Math.max(...replicator.status().segments.map((one) => one.keyOutsideRangeAtMs ?? 0));
  expect([86_400_000, 86_400_001].map((ms) => problemsOf(replicator, lastMs + ms).length)).toEqual([1, 0]);
});
