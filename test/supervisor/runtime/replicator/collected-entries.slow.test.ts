/** A sum of bytes in flight cannot show that a closure or a promise keeps stored entries alive. So these tests ask the collector. */
import { setImmediate as turn } from 'node:timers/promises';
import {
  createLayout,
  createReplicator,
  directRemote,
  type EntrySource,
  type RemoteTopic,
  type Send,
  writeEntry,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { describe, expect, it, onTestFinished } from 'vitest';
import { survivors } from '../../../support/survivors.js';

const BACKLOG = 600;
/** The destination holds its answers back for good once the replicator has read so many entries. */
const READ = 400;
/** So many of the first entries and sends are watched. They are stored long before that. */
const WATCHED = 300;
const IN_FLIGHT = 20;

/** Puts a step of the destination into its queue. */
type Enqueue = (step: () => void) => void;

function answeringLate(remote: RemoteTopic, enqueue: Enqueue): RemoteTopic {
  return {
    ...remote,
    open: (source, segmentId, onResult) => remote.open(source, segmentId, (result) => enqueue(() => onResult(result))),
  };
}

const DESTINATIONS: Readonly<Record<string, (topic: MemoryTopic, enqueue: Enqueue) => RemoteTopic>> = {
  'a destination with dedup windows': (topic, enqueue) =>
    answeringLate(topic.remote('east', { dedup: 'window' }), enqueue),
  'a destination that is read back': (topic, enqueue) =>
    answeringLate(topic.remote('east', { dedup: 'readBack' }), enqueue),
  directRemote(topic, enqueue) {
    const { maxEntryBytes, layouts, segment, update } = topic.copyStore();
    return directRemote('west', {
      maxEntryBytes,
      layouts,
      segment,
      writeLimits: { maxEntries: 2, maxBytes: 2 ** 20 },
      update: (...write) => new Promise<void>(enqueue).then(() => update(...write)),
    })('east');
  },
};

/** Gives out copies of the entries, which only the replicator can keep alive. */
function watchedSource(source: EntrySource, reads: WeakRef<object>[]): EntrySource {
  return {
    ...source,
    async read(...call) {
      const result = await source.read(...call);
      const entries = result.entries.map((entry) => ({ ...entry, bytes: new Uint8Array(entry.bytes) }));
      for (const { bytes } of entries) reads.push(new WeakRef(bytes.buffer));
      return { ...result, entries };
    },
  };
}

function watchedRemote(remote: RemoteTopic, sends: WeakRef<object>[], onIdle: () => void): RemoteTopic {
  let unanswered = 0;
  return {
    ...remote,
    async open(source, segmentId, onResult) {
      const opened = await remote.open(source, segmentId, (result) => {
        if (--unanswered === 0) onIdle();
        onResult(result);
      });
      if (opened.type !== 'opened') return opened;
      const { producer } = opened;
      const send = (one: Send): void => {
        unanswered++;
        sends.push(new WeakRef(one.buffers.head));
        producer.send(one);
      };
      return { ...opened, producer: { send, barrier: () => producer.barrier(), close: () => producer.close() } };
    },
  };
}

describe.each(Object.entries(DESTINATIONS))('while the queue of %s never empties', (_, destinationOf) => {
  it.for([
    ['verbatim', 1],
    ['divided', 2],
  ] as const)('a replicator keeps no %s entry alive that is stored', async ([, segments], { signal }) => {
    const east = new MemoryTopic({ cluster: 'east', layout: createLayout({ segments: 1, buckets: 1, nowMs: 1 }) });
    const west = new MemoryTopic({ cluster: 'west', layout: createLayout({ segments, buckets: 1, nowMs: 1 }) });
    const messages = ['anna', 'emil', 'jan', 'lea'].map((partitionKey) => ({
      partitionKey,
      payload: new Uint8Array(100),
    }));
    for (let i = 0; i < BACKLOG; i++) east.append(0, writeEntry(messages, { producerName: 'p', publishTimeMs: 1 }));
    const queue: (() => void)[] = [];
    const reads: WeakRef<object>[] = [];
    const sends: WeakRef<object>[] = [];
    let timesIdle = 0;
    const destination = destinationOf(west, (step) => queue.push(step));
    const replicator = createReplicator(
      {
        source: watchedSource(east.source('west'), reads),
        remote: watchedRemote(destination, sends, () => timesIdle++),
        cursors: east.cursors('west'),
      },
      { codecs: {}, maxSpanEntries: IN_FLIGHT, maxReadEntries: 2, stopTimeoutMs: 1 },
    );
    onTestFinished(() => replicator.stop());
    replicator.start();
    while (reads.length < READ) {
      await turn(undefined, { signal });
      queue.shift()?.();
    }
    expect(await survivors([...reads.slice(0, WATCHED), ...sends.slice(0, WATCHED)])).toBe(0);
    expect([timesIdle, sends.at(-1)?.deref() !== undefined]).toEqual([0, true]);
    expect(west.entries(segments - 1).length).toBeGreaterThan(WATCHED);
  });
});
