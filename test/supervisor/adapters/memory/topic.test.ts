/**
 * Tests features of the in-memory topic that the acceptance suites do not cover, such as the deletion of old entries and cut
 * connections.
 */
import type { SourcePosition } from 'isthmus';
import type { MemoryRemoteOptions, MemoryTopic } from 'isthmus/adapters/memory';
import {
  formatSourcePosition,
  mergeSegments,
  parseEntry,
  parseSourcePosition,
  pruneSegment,
  splitSegment,
} from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { BARRIER_MARKER_TYPE } from '../../../../src/supervisor/adapters/memory/segment-log.js';
import type { RemoteProducer, RemoteTopic, Send, SendResult } from '../../../../src/supervisor/ports/index.js';
import { refusal } from '../../../support/expect.js';
import { newTopic } from '../../../support/memory-suites.js';

const nowMs = 1_700_000_000_000;
const at = parseSourcePosition;

const entry = (body: string) =>
  encodeMessage(new TextEncoder().encode(body), { outer: { producerName: 'p', sequenceId: 0n, publishTimeMs: nowMs } });

const sendOf = (position: string, after?: string, size?: number): Send => ({
  position: at(position),
  previous: after === undefined ? undefined : at(after),
  lowestHash: undefined,
  buffers: entry(size === undefined ? position : 'x'.repeat(size)),
});

const bodies = (entries: readonly { readonly bytes: Uint8Array }[]) =>
  entries.map(({ bytes }) => new TextDecoder().decode(parseEntry(bytes).payload)).join(' ');
const textOf = (position: SourcePosition | undefined) => position && formatSourcePosition(position);

/** Returns a topic with the entries `0:0` to `0:3` in segment 0. The payload of each entry is its position. */
function filled(): MemoryTopic {
  const topic = newTopic();
  for (let i = 0; i < 4; i++) topic.append(0, entry(`0:${i}`));
  return topic;
}

/** Returns the number of entries in segment 0 that the consumers of the subscription `s` have not acknowledged. */
async function backlog(topic: MemoryTopic): Promise<number> {
  const held = topic.lockSubscription('s');
  let count = 0;
  await held.read((segmentId) => {
    if (segmentId === 0) count++;
  });
  await held.close();
  return count;
}

interface Lane {
  readonly producer: RemoteProducer;
  readonly results: SendResult[];
}

async function open(remote: RemoteTopic, segmentId = 0): Promise<Lane> {
  const results: SendResult[] = [];
  const opened = await remote.open({ segmentId: 5, createdAtMs: 0 }, segmentId, (result) => results.push(result));
  if (opened.type !== 'opened') throw new Error(opened.type);
  return { producer: opened.producer, results };
}

const typesOf = (results: readonly SendResult[]) => results.map(({ type }) => type).join(' ');
const limits = () => ({ maxEntries: 10, maxBytes: 10_000, signal: new AbortController().signal });

describe('MemoryTopic: trimming', () => {
  it('after old entries were deleted, reads start with the first remaining one', async () => {
    const topic = filled();
    expect(topic.trim(0, at('0:1'))).toBe(2);
    expect(topic.trim(0, at('0:1'))).toBe(0);
    expect(bodies(topic.entries(0))).toBe('0:2 0:3');
    const source = topic.source('b');
    const { entries } = await source.read(0, undefined, limits());
    expect(bodies(entries)).toBe('0:2 0:3');
    expect(bodies((await source.read(0, at('0:0'), limits())).entries)).toBe('0:2 0:3');
    expect(bodies((await source.read(0, at('0:2'), limits())).entries)).toBe('0:3');
    expect(textOf(await source.lastPosition(0))).toBe('0:3');
    topic.append(0, entry('0:4'));
    expect(bodies((await source.read(0, at('0:3'), limits())).entries)).toBe('0:4');
  });

  it.each<[string, (topic: MemoryTopic) => void]>([
    ['a replication cursor', (topic) => void topic.source('b').acknowledge(0, at('0:0'))],
    ['a pin', (topic) => void topic.remote('b', { dedup: 'readBack' }).pin?.move(0, at('0:0'))],
    [
      'a subscription',
      (topic) => {
        topic.subscribe('s');
        topic.consume('s', 0, at('0:0'));
      },
    ],
  ])('old entries that %s still needs are deleted only if the caller forces this', (_, hold) => {
    const topic = filled();
    hold(topic);
    expect(topic.trim(0, at('0:2'))).toBe(1);
    expect(topic.trim(0, at('0:2'), { force: true })).toBe(2);
    expect(bodies(topic.entries(0))).toBe('0:3');
  });

  it('if entries are deleted although a subscription still needs them, the subscription continues at the first remaining entry (R15, read-back)', async () => {
    const topic = filled();
    const source = topic.source('b');
    const { pin } = topic.remote('b', { dedup: 'readBack' });
    topic.subscribe('s');
    topic.trim(0, at('0:1'), { force: true });
    expect(textOf(await source.acknowledged(0))).toBe('0:1');
    expect(textOf(await pin?.position(0))).toBe('0:1');
    expect(await backlog(topic)).toBe(2);
    expect(topic.backlog(0, 'b')).toBe(2);
    // With a position after the last entry, `trim` deletes all existing entries and returns their number.
    topic.trim(0, at('0:99'), { force: true });
    expect(textOf(await source.acknowledged(0))).toBe('0:3');
  });

  it('entries can be deleted once neither a replicator nor a consumer subscription retains them', async () => {
    const topic = filled();
    const source = topic.source('b');
    topic.subscribe('s');
    await source.release();
    topic.unsubscribe('s');
    expect(topic.trim(0, at('0:3'))).toBe(4);
    // A late acknowledgement must not create the subscription again.
    await source.acknowledge(0, at('0:3'));
    expect(await source.acknowledged(0)).toBeUndefined();
  });

  it('a read-back rejects if entries of its range are deleted before it has returned them', async () => {
    const topic = newTopic();
    for (let i = 0; i < 250; i++) topic.append(0, entry(`${i}`));
    const remote = topic.remote('b', { dedup: 'readBack' });
    const range = { after: undefined, through: at('0:249') };
    const pieces = remote.readBack(0, range, new AbortController().signal)[Symbol.asyncIterator]();
    expect((await pieces.next()).done).toBe(false);
    topic.trim(0, at('0:200'), { force: true });
    await expect(pieces.next()).rejects.toThrow('trimmed');
  });
});

describe('MemoryTopic: cut connections', () => {
  it('after the connection to one source cluster or to all is cut, sends of the old producers get the result `ambiguous`, and new producers can use the same names (R14, one producer)', async () => {
    const topic = newTopic();
    const lanes = await Promise.all([open(topic.remote('b')), open(topic.remote('c'))]);
    topic.disconnect('b');
    for (const { producer } of lanes) producer.send(sendOf('7:1'));
    expect(lanes.map(({ results }) => typesOf(results))).toEqual(['ambiguous', 'stored']);
    const next = await open(topic.remote('b'));
    topic.disconnect();
    for (const { producer } of [...lanes, next]) producer.send(sendOf('7:2'));
    expect(typesOf(next.results)).toBe('ambiguous');
    expect(lanes.map(({ results }) => typesOf(results))).toEqual(['ambiguous ambiguous', 'stored ambiguous']);
    expect(bodies(topic.entries(0))).toBe('7:1');
  });

  it('when the connection is cut, sends without a delivered result become ambiguous, although their entries are stored', async () => {
    const topic = newTopic();
    const results: string[] = [];
    const opened = await topic.remote('b').open({ segmentId: 5, createdAtMs: 0 }, 0, ({ type }) => {
      results.push(type);
      if (results.length > 1 || opened.type !== 'opened') return;
      opened.producer.send(sendOf('7:2', '7:1'));
      topic.disconnect();
    });
    if (opened.type === 'opened') opened.producer.send(sendOf('7:1'));
    expect(results).toEqual(['stored', 'ambiguous']);
    expect(bodies(topic.entries(0))).toBe('7:1 7:2');
  });
});

describe('MemoryTopic: producers', () => {
  it('a result callback that sends more entries is not called recursively, so the stack does not overflow', async () => {
    const topic = newTopic();
    const told: number[] = [];
    let isTelling = false;
    const opened = await topic.remote('b').open({ segmentId: 5, createdAtMs: 0 }, 0, () => {
      expect(isTelling).toBe(false);
      isTelling = true;
      told.push(told.length);
      if (told.length < 20_000 && opened.type === 'opened') opened.producer.send(sendOf(`7:${told.length}`));
      isTelling = false;
    });
    if (opened.type === 'opened') opened.producer.send(sendOf('7:0'));
    expect(told).toHaveLength(20_000);
    expect(topic.entries(0)).toHaveLength(20_000);
  });

  it('if the topic does not detect duplicates, sends after a failed one are refused until the failed one is sent again (R12b, previous send)', async () => {
    const topic = newTopic();
    const { producer, results } = await open(topic.remote('b', { dedup: 'readBack' }));
    for (const send of [sendOf('7:1'), sendOf('7:2', '7:1', 2_000), sendOf('7:3', '7:2'), sendOf('7:4', '7:3')]) {
      producer.send(send);
    }
    // After a failed send, a new send is accepted if its field `previous` is absent or points to the last stored entry.
    producer.send(sendOf('7:3', '7:1'));
    producer.send(sendOf('7:4', '7:3', 2_000));
    producer.send(sendOf('7:5'));
    expect(typesOf(results)).toBe('stored tooLarge gap gap stored tooLarge stored');
    expect(bodies(topic.entries(0))).toBe('7:1 7:3 7:5');
  });

  it('a topic without deduplication stores a resent entry twice, and with `failStop: false` it accepts further sends after a failed send', async () => {
    const topic = newTopic();
    const { producer, results } = await open(topic.remote('b', { dedup: 'readBack', failStop: false }));
    for (const send of [sendOf('7:1'), sendOf('7:1'), sendOf('7:2', '7:1', 2_000), sendOf('7:3', '7:2')]) {
      producer.send(send);
    }
    expect(typesOf(results)).toBe('stored stored tooLarge stored');
    expect(bodies(topic.entries(0))).toBe('7:1 7:1 7:3');
  });

  it('a closed producer stores nothing and delivers no results', async () => {
    const topic = newTopic();
    const { producer, results } = await open(topic.remote('b'));
    await producer.close();
    producer.send(sendOf('7:1'));
    expect(results).toEqual([]);
    expect(topic.entries(0)).toEqual([]);
  });

  it('after a segment was sealed, all sends to it get the result sealed, even if the layout still shows it as active', async () => {
    const topic = newTopic();
    const { producer, results } = await open(topic.remote('b'));
    await topic.layoutHost().segments.seal([0]);
    for (const send of [sendOf('7:1'), sendOf('7:2', '7:1')]) producer.send(send);
    expect(typesOf(results)).toBe('sealed sealed');
    expect(topic.append(0, entry('x'))).toBe('sealed');
    // Store an outdated layout in which the segment is still active. This must not open the segment for writes again.
    topic.change((layout) => splitSegment(layout, 1, { nowMs }));
    expect(topic.append(0, entry('x'))).toBe('sealed');
  });

  it('a producer can be opened on a segment of the layout, but not on a removed one', async () => {
    const topic = newTopic();
    topic.change((layout) => pruneSegment(splitSegment(layout, 0, { nowMs }), 0));
    expect((await topic.remote('b').open({ segmentId: 5, createdAtMs: 0 }, 2, () => undefined)).type).toBe('opened');
    expect((await topic.remote('b').open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined)).type).toBe('sealed');
  });
});

describe('MemoryTopic: barriers', () => {
  it('an internal marker is stored like an entry, but does not count as backlog', async () => {
    const topic = filled();
    topic.subscribe('s');
    topic.source('c');
    const { producer } = await open(topic.remote('b', { dedup: 'readBack' }));
    expect(textOf(await producer.barrier())).toBe('0:4');
    const markers = topic.entries(0).map(({ bytes }) => parseEntry(bytes).metadata.markerType);
    expect(markers).toEqual([undefined, undefined, undefined, undefined, BARRIER_MARKER_TYPE]);
    expect(await backlog(topic)).toBe(4);
    expect(topic.backlog(0, 'c')).toBe(4);
    topic.consume('s', 0, at('0:3'));
    expect(await backlog(topic)).toBe(0);
  });

  it.each<[string, MemoryRemoteOptions, (topic: MemoryTopic, producer: RemoteProducer) => unknown]>([
    ['for a remote with dedup windows', {}, () => undefined],
    ['over a cut connection', { dedup: 'readBack' }, (topic) => topic.disconnect()],
    ['of a closed producer', { dedup: 'readBack' }, (_, producer) => producer.close()],
    [
      'in a sealed segment',
      { dedup: 'readBack' },
      (topic) => topic.change((layout) => splitSegment(layout, 0, { nowMs })),
    ],
  ])('the topic refuses to store an internal marker %s', async (_, options, before) => {
    const topic = newTopic();
    const { producer } = await open(topic.remote('b', options));
    await before(topic, producer);
    await expect(producer.barrier()).rejects.toThrow();
    expect(topic.entries(0)).toEqual([]);
  });
});

describe('MemoryTopic: forms of remotes', () => {
  it('an in-memory remote supports watermarks only with deduplication, and read-back only without it', async () => {
    const topic = filled();
    const [window, readBack] = [topic.remote('b'), topic.remote('b', { dedup: 'readBack' })];
    expect(window.pin).toBeUndefined();
    expect(window.supports).toEqual({ dedup: 'window', failStop: true });
    expect(await readBack.watermark({ segmentId: 5, createdAtMs: 0 }, 0)).toMatchObject({ type: 'unsupported' });
    const range = { after: undefined, through: 'end' } as const;
    const { signal } = new AbortController();
    const read = async (remote: RemoteTopic) => {
      for await (const _ of remote.readBack(0, range, signal)) break;
    };
    await expect(read(window)).rejects.toThrow('windows');
    // Reading back to the end of a segment must fail while the segment is not sealed.
    await expect(read(readBack)).rejects.toThrow('not sealed');
  });
});

describe('MemoryTopic: subscriptions', () => {
  it("a subscription for consumers cannot have the name of a replicator's subscription", () => {
    const topic = newTopic();
    topic.source('b');
    topic.subscribe('s');
    topic.subscribe('s');
    expect(refusal(() => topic.subscribe('pulsar.repl.b'))).toBe('invalidArgument');
    expect(refusal(() => topic.consume('pulsar.repl.b', 0))).toBe('invalidArgument');
    expect(refusal(() => topic.unsubscribe('t'))).toBe('invalidArgument');
  });

  it('all replicators to one remote share a subscription, and each remote has a different one', async () => {
    const topic = filled();
    await topic.source('b').acknowledge(0, at('0:2'));
    expect(textOf(await topic.source('b').acknowledged(0))).toBe('0:2');
    expect(await topic.source('c').acknowledged(0)).toBeUndefined();
    expect([topic.backlog(0, 'b'), topic.backlog(0, 'c')]).toEqual([1, 4]);
  });
});

describe('MemoryTopic: pruning', () => {
  it('after a segment was removed, a late acknowledgement is ignored and a read rejects', async () => {
    const topic = filled();
    const source = topic.source('b');
    topic.change((layout) => splitSegment(layout, 0, { nowMs }));
    topic.change((layout) => pruneSegment(layout, 0));
    expect(refusal(() => topic.entries(0))).toBe('invalidArgument');
    await source.acknowledge(0, at('0:3'));
    await expect(source.read(0, undefined, limits())).rejects.toThrow('no such segment');
  });

  it('a pending read still returns the last entries of a segment that is pruned right after they were appended', async () => {
    const topic = newTopic();
    const waiting = topic.source('b').read(0, undefined, limits());
    topic.append(0, entry('last'));
    topic.change((layout) => pruneSegment(splitSegment(layout, 0, { nowMs }), 0));
    const { entries, ended } = await waiting;
    expect([bodies(entries), ended]).toEqual(['last', true]);
  });
});

describe('MemoryTopic: dedup windows', () => {
  it('new segments inherit the dedup state of their ancestors, even if one layout update contains several changes (R13, inherited dedup)', async () => {
    const topic = newTopic();
    const { producer } = await open(topic.remote('b'));
    producer.send(sendOf('7:3'));
    topic.change((layout) => {
      const split = splitSegment(layout, 0, { nowMs });
      const [left, right] = split.active.filter(({ parentIds }) => parentIds.includes(0));
      return mergeSegments(split, left?.segmentId ?? -1, right?.segmentId ?? -1, { nowMs });
    });
    const merged = topic.layout.active.find(({ segmentId }) => segmentId > 1)?.segmentId ?? -1;
    expect(await topic.remote('b').watermark({ segmentId: 5, createdAtMs: 0 }, merged)).toEqual({
      type: 'known',
      last: null,
      watermark: at('7:3'),
      floors: [],
    });
  });
});
