/**
 * Replicates to a remote that does not detect duplicates. A new process must read the remote to find out which entries are
 * already stored there.
 */
import {
  createLayout,
  createReplicator,
  defaultCodecs,
  type Layout,
  type Replicator,
  type ReplicatorOptions,
  type Segment,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { parseEntry, splitSegment } from 'isthmus/core';
import { afterEach, describe, expect, it } from 'vitest';
import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import type { CursorRecord, RemotePin, RemoteTopic } from '../../../../src/supervisor/ports/index.js';
import { PinKeeper } from '../../../../src/supervisor/runtime/recovery/pin-keeper.js';
import { readBackSegment } from '../../../../src/supervisor/runtime/recovery/search.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();
const nowMs = 1_700_000_000_000;
const layoutOf = (segments: number) => createLayout({ segments, buckets: 1, nowMs });
const split = (segmentId: number) => (layout: Layout) => splitSegment(layout, segmentId, { nowMs });

function produce(topic: MemoryTopic, segmentId: number, ...numbers: readonly number[]): void {
  for (const number of numbers) {
    const outer = { producerName: 'p', sequenceId: BigInt(number), publishTimeMs: nowMs };
    expect(topic.append(segmentId, encodeMessage(Buffer.from(String(number)), { outer }))).not.toBe('sealed');
  }
}

/** The numeric payloads of a topic's entries, in segment order and without markers. */
function stored(topic: MemoryTopic): number[] {
  return [...topic.layout.segments.keys()].flatMap((id) =>
    topic.entries(id).flatMap(({ bytes }) => {
      const { metadata, payload } = parseEntry(bytes);
      return metadata.markerType === undefined ? [Number(Buffer.from(payload).toString())] : [];
    }),
  );
}

const running: Replicator[] = [];
function replicate(a: MemoryTopic, remote: RemoteTopic, options: Partial<ReplicatorOptions> = {}): Replicator {
  const replicator = createReplicator(
    { source: a.source('b'), remote, cursors: a.cursors('b') },
    { codecs, maxReplicaLagMs: 0, retryInitialMs: 1, cursorDelayMs: 1, pinDelayMs: 1, ...options },
  );
  running.push(replicator);
  replicator.start();
  return replicator;
}
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

function pair(source = layoutOf(1), remote = layoutOf(1)): [MemoryTopic, MemoryTopic] {
  return [new MemoryTopic({ cluster: 'a', layout: source }), new MemoryTopic({ cluster: 'b', layout: remote })];
}
const readBack = (b: MemoryTopic) => b.remote('a', { dedup: 'readBack' });
const caughtUp = (a: MemoryTopic) => [...a.layout.segments.keys()].every((id) => a.backlog(id, 'b') === 0);

describe('R15 (read-back): the pin on the remote', () => {
  const at = (entryId: number): SourcePosition => ({ ledgerId: 0n, entryId: BigInt(entryId) });
  const record = (checkpoint: number | undefined, drained = false): CursorRecord => ({
    session: 1,
    drained,
    skipped: [],
    checkpoints: new Map(checkpoint === undefined ? [] : [[0, at(checkpoint)]]),
  });
  const ROWS: readonly (readonly [
    what: string,
    records: readonly (CursorRecord | undefined)[],
    moved: number | undefined,
  ])[] = [
    ['the pin moves to the lowest checkpoint of all source segments', [record(5), record(3)], 3],
    ['the pin does not move while a source segment has no cursor', [record(5), undefined], undefined],
    ['the pin does not move while a source segment has no checkpoint', [record(5), record(undefined)], undefined],
    ['the pin moves regardless of drained source segments', [record(5), record(undefined, true)], 5],
  ];

  const { signal } = new AbortController();

  it.each(ROWS)(
    'the pin moves only when no source segment needs the entries before it: %s',
    async (_what, records, moved) => {
      const moves: bigint[] = [];
      const stored = new Map(records.flatMap((one, id) => (one === undefined ? [] : [[id, one] as const])));
      const keeper = new PinKeeper(
        { move: async (_segmentId, position) => void moves.push(position.entryId) },
        { load: async () => stored, write: async () => ({ type: 'written' }) },
      );
      const { epoch, active, segments } = layoutOf(1);
      const remote = { cluster: 'b', epoch, active, segments };
      const source = layoutOf(2);
      const sealed = Array.from(source.segments.values(), (segment): [number, Segment] => {
        const { segmentId } = segment;
        return [segmentId, records[segmentId]?.drained ? { ...segment, state: 'sealed' } : segment];
      });
      for (let i = 0; i < 2; i++) await keeper.move({ ...source, segments: new Map(sealed) }, remote, signal);
      expect(moves).toEqual(moved === undefined ? [] : [BigInt(moved)]);
    },
  );

  it('a remote segment whose pin cannot be moved does not hold back the next one', async () => {
    const at = { ledgerId: 1n, entryId: 5n };
    const load = async () => new Map([[0, { ...record(5), checkpoints: new Map([0, 1].map((id) => [id, at])) }]]);
    const moved: number[] = [];
    const move = async (segmentId: number) => {
      if (segmentId === 0) throw new Error('the broker is down');
      moved.push(segmentId);
    };
    const keeper = new PinKeeper({ move }, { load, write: async () => ({ type: 'written' }) });
    await expect(keeper.move(layoutOf(1), { cluster: 'b', ...layoutOf(2) }, signal)).rejects.toThrow('is down');
    expect(moved).toEqual([1]);
  });

  it('a stopping replicator does not move the pin, so that stale positions cannot reach a recreated remote topic', async () => {
    const stopping = new AbortController();
    const load = async () => {
      stopping.abort();
      return new Map([[0, record(5)]]);
    };
    let isMoved = false;
    const move = async () => {
      isMoved = true;
    };
    const keeper = new PinKeeper({ move }, { load, write: async () => ({ type: 'written' }) });
    await expect(keeper.move(layoutOf(1), { cluster: 'b', ...layoutOf(1) }, stopping.signal)).rejects.toThrow();
    expect(isMoved).toBe(false);
  });

  it('cursor writes of an older process do not move the pin past the checkpoint of a new process that claims the segment', async () => {
    const [a, b] = pair();
    const cursors = a.cursors('b');
    let pinned = 0;
    const move: RemotePin['move'] = async (_, { entryId }) => {
      pinned = Number(entryId);
    };
    const keeper = new PinKeeper({ move }, cursors);
    const remote = { cluster: 'b', ...b.layout };
    let checkpoint = 0;
    const load = async () => {
      const records = await cursors.load();
      // After each load of the cursors, simulate another process that stores a higher checkpoint and advances the pin.
      await cursors.write(new Map([[0, record(++checkpoint)]]));
      await keeper.move(a.layout, remote, signal);
      return records;
    };
    const claim = async () => ({ ending: new Promise<never>(() => undefined), release: async () => undefined });
    const replicator = createReplicator(
      { source: { ...a.source('b'), claim }, remote: b.remote('a'), cursors: { ...cursors, load } },
      { codecs, drainDelayMs: 3_600_000 },
    );
    running.push(replicator);
    replicator.start();
    const written = async () => (await cursors.load()).get(0);
    await until(async () => ((await written())?.session ?? 0) > 1);
    expect(pinned).toBeGreaterThan(0);
    expect((await written())?.checkpoints.get(0)?.entryId).toBeGreaterThanOrEqual(pinned);
  });

  it('a source segment without messages does not hold back the pin, so the remote can delete replicated entries', async () => {
    const [a, b] = pair(layoutOf(2));
    const remote = readBack(b);
    replicate(a, remote);
    produce(a, 0, 1, 2, 3);
    await until(() => stored(b).length === 3 && caughtUp(a));
    await until(async () => ((await remote.pin?.position(0))?.entryId ?? 0n) >= 4n);
    const last = b.entries(0).at(-1)?.position as SourcePosition;
    expect(b.trim(0, last)).toBeGreaterThanOrEqual(4);
  });

  it('the pin keeps the entries that a new process must read back after a crash, so that none is sent twice', async () => {
    const [a, b] = pair();
    const remote = readBack(b);
    const cursors = a.cursors('b');
    const first = createReplicator(
      { source: a.source('b'), remote, cursors: { load: cursors.load, write: writesOf(cursors.write, 3) } },
      { codecs, maxReplicaLagMs: 0, cursorDelayMs: 0, pinDelayMs: 1 },
    );
    running.push(first);
    first.start();
    for (let i = 0; i < 6; i++) {
      produce(a, 0, i);
      await until(() => stored(b).length === i + 1);
    }
    b.trim(0, b.entries(0).at(-1)?.position as SourcePosition);
    const kept = stored(b);
    expect(kept.length).toBeGreaterThanOrEqual(3);
    // Simulate a replicator crash after entries were sent, but before the cursor was stored.
    b.disconnect('a');
    const second = replicate(a, remote);
    await until(() => caughtUp(a));
    expect(stored(b)).toEqual(kept);
    expect(second.status().counters.verbatimEntries).toBe(0);
  });

  it.each([
    ['this process', (pin: RemotePin | undefined) => pin],
    ['another process', (pin: RemotePin | undefined) => pin && { ...pin, position: async () => undefined }],
  ])(
    'reading back works even if %s has moved the pin past the last returned entry, to a marker that the remote does not return',
    async (_, seen) => {
      const [a, b] = pair();
      const real = readBack(b);
      const remote: RemoteTopic = {
        ...real,
        async *readBack(segmentId, range, signal) {
          for await (const piece of real.readBack(segmentId, range, signal)) {
            yield piece.filter(({ bytes }) => parseEntry(bytes).metadata.markerType === undefined);
          }
        },
      };
      const pin = seen(remote.pin);
      const first = replicate(a, { ...remote, ...(pin === undefined ? {} : { pin }) });
      produce(a, 0, 1);
      await until(() => caughtUp(a));
      // Split the source segment: the new segments' producers write markers to the remote, so the pin passes the last message.
      // Then seal the remote segment, and split the source again to get source segments that never wrote to the sealed one.
      a.change(split(0));
      await until(async () => ((await remote.pin?.position(0))?.entryId ?? 0n) >= 2n);
      b.change(split(0));
      a.change(split(1));
      produce(a, 3, 2);
      await until(() => caughtUp(a));
      await first.stop();
      const second = replicate(a, remote);
      produce(a, 3, 3);
      await until(() => stored(b).length === 3 || second.status().segments.some(({ state }) => state === 'stopped'));
      expect(second.status().segments.filter(({ state }) => state === 'stopped')).toEqual([]);
      expect(stored(b)).toEqual([1, 2, 3]);
    },
  );

  function writesOf(write: ReturnType<MemoryTopic['cursors']>['write'], times: number): typeof write {
    let left = times;
    return async (records) => {
      if (left-- <= 0) throw new Error('the store is gone');
      return write(records);
    };
  }
});

describe('R15 (read-back): a second process', () => {
  it('a second process stops the first one from writing, and no message is lost or stored twice, also if the remote segment is split', async () => {
    const [a, b] = pair();
    const remote = readBack(b);
    const first = replicate(a, remote);
    produce(a, 0, 1, 2, 3);
    await until(() => stored(b).length === 3);
    const second = replicate(a, remote);
    produce(a, 0, 4, 5);
    b.disconnect('a');
    b.change(split(0));
    produce(a, 0, 6);
    await until(() => stored(b).length === 6 && caughtUp(a));
    expect(stored(b)).toEqual([1, 2, 3, 4, 5, 6]);
    const reasons = () =>
      [first, second].map((one) => one.status().segments[0]?.waitingFor).filter((wait) => wait?.for === 'operator');
    await until(() => {
      produce(a, 0, 7);
      return reasons().length === 1;
    });
    expect(reasons()).toMatchObject([{ reason: 'fenced' }]);
    expect(first.status().segments[0]?.state).toBe('stopped');
  });

  it('a process that takes over from another reports the number of entries that it has read back from the remote', async () => {
    const [a, b] = pair();
    produce(a, 0, ...Array.from({ length: 250 }, (_, i) => i));
    const real = readBack(b);
    const first = replicate(a, real, { maxReadEntries: 250 });
    await until(() => caughtUp(a));
    await first.stop();
    await a.cursors('b').write(new Map([[0, undefined]]));
    produce(a, 0, 250);
    let go: () => void = () => undefined;
    const gate = new Promise<void>((resolve) => {
      go = resolve;
    });
    const slow: RemoteTopic = {
      ...real,
      async *readBack(segmentId, range, signal) {
        for await (const piece of real.readBack(segmentId, range, signal)) {
          yield piece;
          await gate;
        }
      },
    };
    const second = replicate(a, slow);
    await until(() => second.status().segments[0]?.readingBack !== undefined);
    expect(second.status().segments[0]?.readingBack).toEqual({ segmentId: 0, entries: 100 });
    go();
    await until(() => caughtUp(a));
    expect(stored(b)).toHaveLength(251);
  });
});

it('a replaced process reports `superseded`, not `pinLost`, if its successor has moved the pin', async () => {
  const [a, b] = pair();
  const at = (entryId: bigint) => ({ ledgerId: 0n, entryId });
  const remote = {
    ...b.remote('a', { dedup: 'readBack' }),
    pin: { position: async () => at(9n) } as unknown as RemotePin,
  };
  const cursors = a.cursors('b');
  await cursors.write(new Map([[0, { session: 5, drained: true, skipped: [], checkpoints: new Map([[0, at(3n)]]) }]]));
  const found = await readBackSegment(
    {
      source: { cluster: 'a', lastPosition: async () => at(4n) },
      remote,
      cursors,
      sourceSegmentId: 0,
      session: 2,
      laterSession: async () => 5,
    },
    {
      segment: b.layout.segments.get(0) as Segment,
      checkpoint: at(1n),
      knowsCopies: false,
      settled: undefined,
      producer: undefined,
      signal: new AbortController().signal,
      onPiece: () => undefined,
    },
  );
  expect(found).toMatchObject({ failure: { type: 'superseded' } });
});
