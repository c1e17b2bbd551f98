import { describe, expect, it } from 'vitest';
import { createLayout, createReceiver, replicateCluster } from '../../../src/replication/index.js';
import {
  admitCopies,
  copiesBySegment,
  describeSegments,
  replicateTopic,
} from '../../../src/replication/send-queue/index.js';
import { Time } from '../send-queue/loop/stage.js';
import { MemoryStore } from './memory-store.js';

/** A batch is the list of the segment hashes of its messages. */
type Batch = number[];
type Culprit = 'transport' | 'decode';

const BATCH = [1, 0xf000];
const LAYOUT = createLayout({ segments: 1, buckets: 1, nowMs: 1 });

/** The first call of the culprit empties its batches, and fails. */
function newHost(culprit: Culprit) {
  const time = new Time();
  const failures = { count: 0 };
  function spoil(caller: Culprit, batches: readonly Batch[]): void {
    if (caller !== culprit || batches.length === 0 || failures.count > 0) return;
    failures.count++;
    for (const batch of batches) batch.length = 0;
    throw new Error(`${caller} has failed`);
  }
  const format = {
    // A batch above the default limit of a request is decoded. If that fails, it is sent verbatim.
    sizeOf: () => (culprit === 'decode' ? 3_000_000 : 1),
    decode(batch: Batch) {
      spoil('decode', [batch]);
      return batch.map((segmentHash) => ({ segmentHash, bucketHash: 0 }));
    },
    encode: (messages: readonly { segmentHash: number | undefined }[]) =>
      messages.map(({ segmentHash = 0 }) => segmentHash),
  };
  const east = new MemoryStore<Batch>();
  east.create('t', LAYOUT);
  east.produce('t', [...BATCH]);
  return { time, failures, spoil, east, options: { format, wait: time.wait, onError: () => undefined } };
}

type Host = ReturnType<typeof newHost>;

/** Each way returns a function that shows the batches of west. */
const WAYS = {
  replicateTopic({ east, spoil, options }: Host): () => Batch[] {
    const stored: Batch[] = [];
    const windows = new Map<number, ReturnType<typeof admitCopies>['snapshot']>();
    replicateTopic<Batch, { segmentHash: number; bucketHash: number }>(
      {
        cluster: 'east',
        layout: async () => LAYOUT,
        read: (_, after, maxBatches, maxBytes) => east.topic('t').read(0, after, { maxBatches, maxBytes }),
        loadProgress: async () => undefined,
        saveProgress: async () => undefined,
      },
      {
        describe: (request) => describeSegments(request, 'west', LAYOUT, async (id) => windows.get(id)),
        async store(request) {
          const sent = request.copies.map(({ data }) => data);
          spoil('transport', sent);
          return copiesBySegment(request).map((copies) => {
            const state = { createdAtMs: 1, isSealed: false };
            const { batches, snapshot, response } = admitCopies(copies, state, windows.get(copies.segmentId));
            stored.push(...batches);
            if (snapshot !== undefined) windows.set(copies.segmentId, snapshot);
            return response;
          });
        },
      },
      { ...options, destinationCluster: 'west' },
    );
    return () => stored;
  },

  replicateCluster({ east, spoil, options, time }: Host): () => Batch[] {
    const now = () => time.nowMs;
    const west = new MemoryStore<Batch>();
    west.create('t', LAYOUT);
    const receive = createReceiver(west, { cluster: 'west', now });
    const send = async (request: Parameters<typeof receive>[0]) => {
      spoil('transport', request.batches);
      return receive(request);
    };
    replicateCluster(east, { west: { send } }, { ...options, cluster: 'east', now });
    return () => west.data('t');
  },
};

describe.each(['replicateTopic', 'replicateCluster'] as const)('%s with batches that are lists', (way) => {
  it.each(['transport', 'decode'] as const)('sends the whole batch after %s has emptied it', async (culprit) => {
    const host = newHost(culprit);
    const batchesOfWest = WAYS[way](host);
    await host.time.pass(20_000);

    expect(host.failures.count).toBe(1);
    expect(batchesOfWest().flat()).toEqual(BATCH);
  });
});
