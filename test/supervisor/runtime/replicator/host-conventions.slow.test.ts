/** A host need not number its entries or hash its keys as Pulsar does. */
import {
  createLayout,
  createLayoutController,
  createReplicator,
  type EntrySource,
  joinBuffers,
  type RemoteTopic,
  type ReplicatorEvent,
  readEntry,
  type Segment,
  type SegmentHash,
  type SourcePosition,
  writeEntries,
  writeEntry,
} from 'isthmus';
import { MemoryPeers, MemoryTopic, memoryStorage } from 'isthmus/adapters/memory';
import { Comparison, choosePath, parseEntry, restamp, splitSegment } from 'isthmus/core';
import { describe, expect, it, vi } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { brokerOn, byKey, numbered, upTo } from '../../../support/storage.js';

const WRITE = { producerName: 'app', publishTimeMs: 1 };
const topicOn = (cluster: string, segments: number, buckets = 1) =>
  new MemoryTopic({ cluster, layout: createLayout({ segments, buckets, nowMs: 1 }) });
const messagesIn = (topic: MemoryTopic, id: number) => topic.entries(id).flatMap(({ bytes }) => readEntry(bytes, {}));
const numbersIn = (topic: MemoryTopic) =>
  [...topic.layout.segments.keys()]
    .flatMap((id) => messagesIn(topic, id))
    .map(({ payload }) => Number(Buffer.from(payload)));

/** Runs a replicator without stored cursors until the given segments have no backlog. Returns its events. */
async function replicate(source: EntrySource, remote: RemoteTopic, segmentIds: readonly number[], more = {}) {
  const replicator = createReplicator(
    { source, remote, cursors: topicOn('none', 1).cursors('west'), ...more },
    { codecs: {}, maxReplicaLagMs: 0, ...more },
  );
  const events: ReplicatorEvent[] = [];
  const listening = (async () => {
    for await (const event of replicator) events.push(event);
  })();
  replicator.start();
  const backlogs = () => Promise.all(segmentIds.map((id) => source.backlog(id)));
  await vi.waitFor(async () => expect(Math.max(...(await backlogs()))).toBe(0), { timeout: 25_000, interval: 10 });
  await Promise.all([replicator.stop(), listening]);
  return events;
}

describe('a source whose positions start at 0:0 in each segment', () => {
  function fromZero(source: EntrySource): EntrySource {
    const inLedger = <P extends SourcePosition | undefined>(id: number, position: P) =>
      (position && { ...position, ledgerId: BigInt(id) }) as P;
    return {
      ...source,
      lastPosition: async (id) => inLedger(0, await source.lastPosition(id)),
      acknowledged: async (id) => inLedger(0, await source.acknowledged(id)),
      acknowledge: (id, position) => source.acknowledge(id, inLedger(id, position)),
      read: async (id, after, options) => {
        const { entries, ended } = await source.read(id, inLedger(id, after), options);
        return { ended, entries: entries.map(({ position, bytes }) => ({ bytes, position: inLedger(0, position) })) };
      },
    };
  }

  it.each([
    ['single messages', 1, 1],
    ['whole batches', 10, 1],
    ['batches that are divided', 10, 4],
  ])('loses none of its %s on a remote that is read back', async (_, batch, buckets) => {
    const [east, west] = [topicOn('east', 1), topicOn('west', 1, buckets)];
    for (let first = 0; first < 200; first += batch) {
      if (first === 100) east.change((layout) => splitSegment(layout, 0, { nowMs: 1 }));
      for (const { segmentId, buffers } of writeEntries(east.layout, numbered(first, batch), WRITE))
        east.append(segmentId, buffers);
    }
    await replicate(fromZero(east.source('west')), west.remote('east', { dedup: 'readBack' }), [0, 1, 2]);
    expect(byKey(numbersIn(west))).toEqual(byKey(upTo(200)));
  });

  it('is refused by a comparison', () => {
    const { layout } = topicOn('east', 2);
    const comparison = new Comparison({
      from: 'east',
      to: 'west',
      layout,
      codecs: {},
      ttlMs: 0,
      nowMs: 0,
      skipped: new Set(),
    });
    const entry = { position: { ledgerId: 0n, entryId: 0n }, bytes: joinBuffers(writeEntry(numbered(0, 1), WRITE)) };
    const addAll = () => layout.active.map((segment) => comparison.addEntry(segment, entry));
    expect(addAll).toThrow('segments 0 and 1 both have the position 0:0');
  });
});

describe('a broker with its own hash', () => {
  const segmentHash: SegmentHash = (key) => ((key.at(-1) ?? 0) % 4) * 0x4000;

  async function filledTopic() {
    const topic = await (await brokerOn(memoryStorage(), { segmentHash })).createTopic('orders', { segments: 2 });
    await topic.producer('app').send(numbered(0, 100));
    for (const message of numbered(100, 20)) await topic.producer('app').send([message]);
    return topic;
  }

  it('gets each batched or single message into the remote segment of its key', async () => {
    const west = topicOn('west', 4, 2);
    const events = await replicate((await filledTopic()).source('west'), west.remote('east'), [0, 1]);
    const hashesIn = (id: number) =>
      new Set(messagesIn(west, id).map(({ partitionKey = '' }) => segmentHash(Buffer.from(partitionKey))));
    expect(upTo(4).map((id) => [...hashesIn(id)])).toEqual([[0], [0x4000], [0x8000], [0xc000]]);
    expect([byKey(numbersIn(west)), events]).toEqual([byKey(upTo(120)), []]);
  });

  it('is told once for each segment that keys are outside its range, if its source does not name the hash', async () => {
    const source = { ...(await filledTopic()).source('west'), segmentHash: undefined };
    const events = await replicate(source, topicOn('west', 2).remote('east'), [0, 1]);
    expect(events.map(({ type, segmentId }) => `${type} ${segmentId}`).sort()).toEqual([
      'keyOutsideRange 0',
      'keyOutsideRange 1',
    ]);
  });

  it('can give the hash to a comparison, which checks the order of the messages of each hash', () => {
    const { layout } = topicOn('east', 1);
    const options = { from: 'east', to: 'west', layout, codecs: {}, ttlMs: 0, nowMs: 0, skipped: new Set<string>() };
    // The keys `key 0` and `key 4` have the same hash only with `segmentHash`.
    const moved = [segmentHash, undefined].map((hash) => {
      const comparison = new Comparison({ ...options, segmentHash: hash });
      const [segment] = layout.active as [Segment];
      const copies = [0, 4].map((number) => {
        const position = { ledgerId: 0n, entryId: BigInt(number) };
        const bytes = joinBuffers(writeEntry(numbered(number, 1), WRITE));
        comparison.addEntry(segment, { position, bytes });
        return {
          position,
          bytes: joinBuffers(restamp(parseEntry(bytes), { replicatedFrom: 'east', sourcePosition: position })),
        };
      });
      for (const copy of copies.reverse()) comparison.addCopy(segment, copy);
      return comparison.counts.moved;
    });
    expect(moved).toEqual([1, 0]);
  });

  it('is refused if the hash is out of range', () => {
    const write = () =>
      writeEntries(topicOn('east', 2).layout, numbered(0, 1), { ...WRITE, segmentHash: () => 0x10000 });
    expect(write).toThrow('the result of segmentHash is 65536: must be an integer of 0..65535');
  });
});

it.each([1, 2])('an entry of %i messages that is written with `replicatedFrom` is not replicated again', (count) => {
  const bytes = joinBuffers(writeEntry(numbered(0, count), { ...WRITE, replicatedFrom: 'west' }));
  const { epoch, active } = topicOn('west', 1).layout;
  const source = { segmentId: 0, range: { start: 0, end: 0xffff }, legacy: false };
  expect(choosePath(parseEntry(bytes), source, { cluster: 'west', epoch, active })).toEqual({
    kind: 'skip',
    reason: 'replicated',
  });
  expect(readEntry(bytes, {}).map(({ replicatedFrom }) => replicatedFrom)).toEqual(Array(count).fill('west'));
});

it('a batch with more messages than the limit is refused before it is opened', () => {
  const { head, payload } = writeEntry(numbered(0, 3), WRITE);
  expect(readEntry(joinBuffers({ head, payload }), {}, { maxMessages: 3 })).toHaveLength(3);
  expect(() => readEntry(head, {}, { maxMessages: 2 })).toThrow('declares 3 messages; the limit `maxMessages` is 2');
  // Metadata with a producer name, a sequence id, a publish time and a count of 11 million.
  const huge = Uint8Array.of(0, 0, 0, 12, 0x0a, 1, 0x70, 0x10, 0, 0x18, 0, 0x58, 0xc0, 0xb1, 0x9f, 0x05);
  expect(() => readEntry(huge, {})).toThrow('declares 11000000 messages; the limit `maxMessages` is 500000');
});

it.each([
  [undefined, 9],
  [false, 1],
])(
  'with the port `schemas` and translateSchemas %s, a copy has schema version %i',
  async (translateSchemas, version) => {
    const [east, west] = [topicOn('east', 1), topicOn('west', 1)];
    east.append(
      0,
      encodeMessage(Uint8Array.of(0), { outer: { ...WRITE, sequenceId: 0n, schemaVersion: Uint8Array.of(1) } }),
    );
    const schemas = { translate: async () => ({ type: 'translated', version: Uint8Array.of(9) }) };
    await replicate(east.source('west'), west.remote('east'), [0], { schemas, translateSchemas });
    expect(west.entries(0).map(({ bytes }) => parseEntry(bytes).metadata.schemaVersion?.[0])).toEqual([version]);
  },
);

describe('a layout controller', () => {
  function controllerWith(options: object) {
    const [topic, clock] = [topicOn('east', 1), new HandClock()];
    const caps = { maxSegments: 8, maxEntryBucketsPerSegment: 8 };
    const ports = { host: topic.layoutHost(), channel: new MemoryPeers().channel('east'), clock };
    return {
      topic,
      clock,
      controller: createLayoutController(ports, { topic: 't', cluster: 'east', members: [], caps, ...options }),
    };
  }

  it('refuses an operation after it was stopped', async () => {
    const { topic, controller } = controllerWith({});
    await controller.start();
    await controller.stop();
    expect(() => controller.operate({ type: 'split', segmentId: 0 })).toThrow('the controller of "t" has been stopped');
    expect(topic.layout.epoch).toBe(0);
  });

  it('uses the default for an interval that is undefined', async () => {
    const { clock, controller } = controllerWith({
      antiEntropyMs: undefined,
      members: ['west'],
      retryInitialMs: undefined,
      retryMaxMs: undefined,
    });
    await controller.start();
    await vi.waitFor(() => expect(controller.exchanges().get('west')?.failed).toBe(1), 30_000);
    expect(clock.awaited.map((atMs) => atMs >= clock.now() && atMs <= clock.now() + 60_000)).toEqual([true]);
    await controller.stop();
  });

  it.each([0, Number.NaN, '5'])('refuses antiEntropyMs %s', (antiEntropyMs) => {
    expect(() => controllerWith({ antiEntropyMs })).toThrow(
      /antiEntropyMs is .*: must be a number of milliseconds above 0/,
    );
  });

  it('cannot commit an epoch that does not rise to a topic in memory', async () => {
    const topic = topicOn('east', 1);
    await expect(topic.layoutHost().store.commit(0, topic.layout)).rejects.toThrow('the epoch of the new layout is 0');
  });
});
