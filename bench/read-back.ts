/**
 * Measures the longest step of a replicator that has lost its cursor, and so reads back all its copies. The step must not grow
 * with their number. A step is the time that the process spends between two pieces that the source or the remote delivers.
 */
import { createLayout, createReplicator, defaultCodecs, type EntrySource, type RemoteTopic } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { singleEntry } from './entries.js';
import { type Row, rowOf } from './harness.js';

const ENTRIES = 60_000;
const layout = createLayout({ segments: 1, buckets: 1, nowMs: 0 });
const nextTurn = () => new Promise(setImmediate);

export async function readBackRows(): Promise<Row[]> {
  const few = await longestTurnNs(ENTRIES);
  const many = await longestTurnNs(10 * ENTRIES);
  const measure = `longest turn of the event loop while ${10 * ENTRIES} copies are read back`;
  return [rowOf(measure, `${ENTRIES} copies`, many, few)];
}

async function longestTurnNs(entries: number): Promise<number> {
  const [a, b] = [new MemoryTopic({ cluster: 'a', layout }), new MemoryTopic({ cluster: 'b', layout })];
  const entry = { head: singleEntry(16), payload: new Uint8Array(0) };
  for (let i = 0; i < entries; i++) a.append(0, entry);
  await replicate(a, b);
  const longestMs = await replicate(a, b);
  // Each run has written one barrier.
  if (b.entries(0).length !== entries + 2) throw new Error('entries were lost or stored twice');
  return longestMs * 1e6;
}

/** Replicates all entries with a new cursor. Returns the longest turn of the event loop, in milliseconds. */
async function replicate(a: MemoryTopic, b: MemoryTopic): Promise<number> {
  const [from, to] = [a.source('b'), b.remote('a', { dedup: 'readBack' })];
  const last = await from.lastPosition(0);
  const source: EntrySource = {
    ...from,
    acknowledged: async () => undefined,
    acknowledge: async () => undefined,
    read: (...args) => nextTurn().then(() => from.read(...args)),
  };
  const remote: RemoteTopic = {
    ...to,
    async *readBack(...args) {
      for await (const piece of to.readBack(...args)) yield await nextTurn().then(() => piece);
    },
  };
  const cursors = new MemoryTopic({ cluster: 'c', layout }).cursors('b');
  const replicator = createReplicator({ source, remote, cursors }, { codecs: await defaultCodecs() });
  replicator.start();
  let longestMs = 0;
  while (replicator.status().segments[0]?.settled?.entryId !== last?.entryId) {
    const begunMs = performance.now();
    await nextTurn();
    longestMs = Math.max(longestMs, performance.now() - begunMs);
  }
  await replicator.stop();
  return longestMs;
}
