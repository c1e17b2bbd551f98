/** Tests a replicator's start position, segment start order, pausing, rate limits and failure handling. */

import {
  createLayout,
  createReplicator,
  defaultCodecs,
  type Layout,
  type Replicator,
  type ReplicatorOptions,
  type ReplicatorPorts,
  SharedLimit,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { applyShape, parseEntry, pruneSegment, shapeOf, splitSegment } from 'isthmus/core';
import { afterEach, describe, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import type { CursorStore, EntrySource, RemoteTopic } from '../../../../src/supervisor/ports/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { batchOf } from '../../../support/rebatch.js';
import { intercepted } from '../../../support/remotes.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();
const nowMs = 1_700_000_000_000;
const layoutOf = (segments: number, buckets = 1) => createLayout({ segments, buckets, nowMs });
const split = (segmentId: number) => (layout: Layout) => splitSegment(layout, segmentId, { nowMs });

/** Stores messages without keys. Their payloads are the given numbers. */
function produce(topic: MemoryTopic, segmentId: number, ...numbers: readonly number[]): void {
  for (const number of numbers) {
    const outer = { producerName: 'p', sequenceId: BigInt(number), publishTimeMs: nowMs };
    expect(topic.append(segmentId, encodeMessage(Buffer.from(String(number)), { outer }))).not.toBe('sealed');
  }
}

/** The numeric payloads of a topic's entries, in segment order. */
function stored(topic: MemoryTopic): number[] {
  const ids = [...topic.layout.segments.keys()].sort((a, b) => a - b);
  return ids.flatMap((id) =>
    topic.entries(id).map(({ bytes }) => Number(Buffer.from(parseEntry(bytes).payload).toString())),
  );
}

interface Given {
  readonly ports?: Partial<ReplicatorPorts>;
  readonly options?: Partial<ReplicatorOptions>;
  readonly remote?: RemoteTopic;
}

const running: Replicator[] = [];
function replicate(
  a: MemoryTopic,
  b: MemoryTopic,
  { ports = {}, options = {}, remote = b.remote('a') }: Given = {},
): Replicator {
  const replicator = createReplicator(
    { source: a.source('b'), remote, cursors: a.cursors('b'), ...ports },
    { codecs, maxReplicaLagMs: 0, retryInitialMs: 1, cursorDelayMs: 1, ...options },
  );
  running.push(replicator);
  replicator.start();
  return replicator;
}
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

/** Waits long enough for pending work to finish. */
const settle = () => new Promise((resolve) => setTimeout(resolve, 20));
const caughtUp = (a: MemoryTopic) => [...a.layout.segments.keys()].every((id) => a.backlog(id, 'b') === 0);

function pair(source: Layout = layoutOf(1), remote: Layout = layoutOf(1)): [MemoryTopic, MemoryTopic] {
  return [new MemoryTopic({ cluster: 'a', layout: source }), new MemoryTopic({ cluster: 'b', layout: remote })];
}

describe('the start position', () => {
  it.each([
    ['earliest', [1, 2, 3, 4, 5]],
    ['latest', [3, 4, 5]],
    [undefined, [1, 2, 3, 4, 5]],
  ] as const)(
    'with startAt %s, segments that are created after the start are replicated from their first entry',
    async (startAt, expected) => {
      const [a, b] = pair();
      produce(a, 0, 1);
      a.change(split(0));
      produce(a, 1, 2);
      const replicator = replicate(a, b, { options: startAt === undefined ? {} : { startAt } });
      await until(
        () => replicator.status().segments.length === 3 && replicator.status().segments[1]?.state === 'running',
      );
      await settle();
      produce(a, 1, 3);
      a.change(split(1));
      produce(a, 3, 4);
      produce(a, 4, 5);
      await until(() => stored(b).length === expected.length && caughtUp(a));
      expect(stored(b)).toEqual(expected);
    },
  );

  it('with startAt latest, a restarted replicator continues at the stored cursors, also for sealed segments', async () => {
    const [a, b] = pair();
    produce(a, 0, 0);
    a.change(split(0));
    const first = replicate(a, b, { options: { startAt: 'latest' } });
    await until(() => first.status().segments[1]?.state === 'running');
    produce(a, 1, 1);
    await until(() => stored(b).length === 1);
    await first.stop();
    expect((await a.cursors('b').load()).get(0)?.drained).toBe(true);
    produce(a, 1, 2);
    replicate(a, b, { options: { startAt: 'latest' } });
    await until(() => stored(b).length === 2);
    expect(stored(b)).toEqual([1, 2]);
  });

  it('with `startAt: latest`, messages published while the starting replicator cannot load its cursors are still replicated', async () => {
    const [a, b] = pair();
    produce(a, 0, 1, 2);
    const cursors = a.cursors('b');
    let isDown = true;
    const load = async () => {
      if (isDown) throw new Error('down');
      return cursors.load();
    };
    const replicator = replicate(a, b, { options: { startAt: 'latest' }, ports: { cursors: { ...cursors, load } } });
    await until(() => replicator.status().failure !== undefined);
    produce(a, 0, 3, 4);
    isDown = false;
    await until(() => stored(b).length === 2);
    expect(stored(b)).toEqual([3, 4]);
  });

  it('an unknown value of startAt is refused', () => {
    const [a, b] = pair();
    const startAt = 'Latest' as 'latest';
    expect(() => replicate(a, b, { options: { startAt } })).toThrow(
      expect.objectContaining({ code: 'invalidArgument' }),
    );
  });

  it('leave() removes the cursors and the subscription, and the next replicator starts without them', async () => {
    const [a, b] = pair();
    produce(a, 0, 1);
    const first = replicate(a, b);
    await until(() => stored(b).length === 1 && caughtUp(a));
    await first.leave();
    expect([...(await a.cursors('b').load())]).toEqual([]);
    expect(first.status().state).toBe('stopped');
    produce(a, 0, 2);
    expect(a.trim(0, { ledgerId: 0n, entryId: 1n })).toBe(2);
    produce(a, 0, 3);
    replicate(a, b, { options: { startAt: 'earliest' } });
    await until(() => stored(b).includes(3));
    expect(stored(b)).toEqual([1, 3]);
  });
});

describe('a new segment waits for the segments that it replaces (B32, child before parent)', () => {
  /** Returns a remote that refuses to open producers for one source segment, and a function that unblocks it. */
  function blocked(b: MemoryTopic, sourceSegmentId: number): { remote: RemoteTopic; let: () => void } {
    let isBlocked = true;
    const real = b.remote('a');
    const remote: RemoteTopic = {
      ...real,
      open: async (from, segmentId, onResult) =>
        from.segmentId === sourceSegmentId && isBlocked
          ? { type: 'unavailable', reason: 'blocked' }
          : real.open(from, segmentId, onResult),
    };
    return {
      remote,
      let: () => {
        isBlocked = false;
      },
    };
  }
  const waiting = (replicator: Replicator) =>
    replicator
      .status()
      .segments.filter(({ waitingFor }) => waitingFor.for === 'parents')
      .map(({ segmentId }) => segmentId);

  it('the replication of a merged segment starts after both segments that it replaces are fully replicated', async () => {
    const [a, b] = pair(layoutOf(2));
    produce(a, 1, 1);
    a.change((layout) => applyShape(layout, shapeOf(layoutOf(1)), { nowMs }));
    produce(a, 2, 2);
    const { remote, let: unblock } = blocked(b, 1);
    const replicator = replicate(a, b, { remote });
    await until(() => replicator.hasDrained(0) === true);
    await settle();
    expect(waiting(replicator)).toEqual([2]);
    unblock();
    await until(() => caughtUp(a));
    expect(stored(b)).toEqual([1, 2]);
  });

  it('if one source layout update splits a segment and then its child, the new segments wait for their ancestors to be replicated', async () => {
    const [a, b] = pair();
    produce(a, 0, 1);
    const { remote, let: unblock } = blocked(b, 0);
    const source = a.source('b');
    const layouts: Layout[] = [a.layout];
    a.change(split(0));
    produce(a, 1, 2);
    a.change(split(1));
    produce(a, 3, 3);
    layouts.push(a.layout);
    const skipping: EntrySource = {
      ...source,
      async *layouts(signal) {
        for (const layout of layouts) {
          yield layout;
          await settle();
        }
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
      },
    };
    const replicator = replicate(a, b, { remote, ports: { source: skipping } });
    await until(() => replicator.status().segments.length === 5);
    await settle();
    expect(waiting(replicator)).toEqual([1, 2, 3, 4]);
    unblock();
    await until(() => caughtUp(a));
    expect(stored(b)).toEqual([1, 2, 3]);
  });

  it('replication of a segment starts if its parent segment was already pruned on the source', async () => {
    const [a, b] = pair();
    a.change(split(0));
    a.change((layout) => pruneSegment(layout, 0));
    produce(a, 1, 1);
    replicate(a, b);
    await until(() => caughtUp(a));
    expect(stored(b)).toEqual([1]);
  });

  it('if a sealed segment is deleted on the source before it is fully replicated, the segments that replace it start', async () => {
    const [a, b] = pair();
    produce(a, 0, 1);
    const { remote } = blocked(b, 0);
    const replicator = replicate(a, b, { remote });
    a.change(split(0));
    produce(a, 1, 2);
    await until(() => waiting(replicator).length === 2);
    a.change((layout) => pruneSegment(layout, 0));
    await until(() => stored(b).length === 1);
    expect(stored(b)).toEqual([2]);
  });

  it('if a segment is sealed after all its entries were replicated, it counts as fully replicated', async () => {
    const [a, b] = pair();
    produce(a, 0, 1);
    const replicator = replicate(a, b);
    await until(() => caughtUp(a));
    expect(replicator.hasDrained(0)).toBe(false);
    a.change(split(0));
    produce(a, 1, 2);
    await until(() => replicator.hasDrained(0) === true && caughtUp(a));
    expect(stored(b)).toEqual([1, 2]);
    expect(replicator.status().pinnedSegments).toEqual([]);
  });

  it('a restarted replicator does not resend a drained segment, but acknowledges its entries on the source again if that acknowledgement was lost', async () => {
    const [a, b] = pair();
    produce(a, 0, 1);
    a.change(split(0));
    const source = a.source('b');
    const first = replicate(a, b, { ports: { source: { ...source, acknowledge: async () => undefined } } });
    await until(() => first.hasDrained(0) === true);
    await first.stop();
    expect(a.backlog(0, 'b')).toBe(1);
    const second = replicate(a, b);
    await until(() => caughtUp(a));
    expect(second.hasDrained(0)).toBe(true);
    expect(stored(b)).toEqual([1]);
  });

  it('after a new process has started, older processes cannot write any cursor, not even of fully replicated segments (R15, read-back)', async () => {
    const [a, b] = pair();
    produce(a, 0, 1);
    a.change(split(0));
    const cursors = a.cursors('b');
    const writes: Parameters<CursorStore['write']>[0][] = [];
    const write: CursorStore['write'] = (changes) => {
      writes.push(changes);
      return cursors.write(changes);
    };
    const first = replicate(a, b, { ports: { cursors: { ...cursors, write } } });
    await until(() => first.hasDrained(0) === true);
    await first.stop();
    const second = replicate(a, b);
    await until(() => second.hasDrained(0) === true);
    const late = writes.findLast((changes) => changes.has(0));
    expect(await cursors.write(late ?? new Map())).toMatchObject({ type: 'fenced' });
    expect((await cursors.load()).get(0)?.drained).toBe(true);
  });
});

describe('a process that takes over from a running one', () => {
  it('if the previous process stores a cursor while a new one starts, the new one continues at that cursor (R15, read-back)', async () => {
    const [a, b] = pair();
    produce(a, 0, 1);
    const cursors = a.cursors('b');
    const settled = async () => (await cursors.load()).get(0)?.settled?.entryId;
    replicate(a, b);
    await until(async () => (await settled()) === 0n);
    const written: (bigint | undefined)[] = [];
    let loads = 0;
    const watched: CursorStore = {
      load: async () => {
        const records = await cursors.load();
        if (++loads === 1) {
          produce(a, 0, 2, 3);
          await until(async () => (await settled()) === 2n);
        }
        return records;
      },
      write: (changes) => {
        const record = changes.get(0);
        if (record !== undefined) written.push(record.settled?.entryId);
        return cursors.write(changes);
      },
    };
    const second = replicate(a, b, { ports: { cursors: watched } });
    await until(() => written.length > 0);
    expect({ settled: written[0], lost: second.status().counters.lostAtSource }).toEqual({ settled: 2n, lost: 0 });
  });
});

describe('hasDrained() and the backlog', () => {
  it('hasDrained() is undefined before the cursors are loaded and for unknown segments', async () => {
    const [a, b] = pair();
    let load: () => void = () => undefined;
    const cursors = a.cursors('b');
    const loading = new Promise<void>((resolve) => {
      load = resolve;
    });
    const late = { ...cursors, load: () => loading.then(() => cursors.load()) };
    const replicator = replicate(a, b, { ports: { cursors: late } });
    await settle();
    expect(replicator.hasDrained(0)).toBeUndefined();
    load();
    await until(() => replicator.hasDrained(0) === false);
    expect(replicator.hasDrained(7)).toBeUndefined();
    a.change(split(0));
    await until(() => replicator.hasDrained(0) === true);
  });

  it('a segment that waits for an operator still reports its backlog (B04, rebuilt source)', async () => {
    const [a, b] = pair();
    produce(a, 0, 1, 2, 3);
    const pinned: RemoteTopic = {
      ...b.remote('a'),
      open: async () => ({ type: 'unauthorized', reason: 'no rights' }),
    };
    const replicator = replicate(a, b, { remote: pinned, options: { backlogDelayMs: 1 } });
    await until(() => replicator.status().segments[0]?.waitingFor.for === 'operator');
    await until(() => replicator.status().segments[0]?.backlog === 3);
  });
});

describe('pause and rate limit', () => {
  it('a paused replicator sends nothing, and continues at the same entry after resume()', async () => {
    const [a, b] = pair();
    produce(a, 0, 1);
    const replicator = replicate(a, b);
    await until(() => stored(b).length === 1);
    replicator.pause();
    produce(a, 0, 2, 3);
    a.change(split(0));
    await settle();
    expect(stored(b)).toEqual([1]);
    expect(replicator.status()).toMatchObject({
      state: 'paused',
      segments: [{ waitingFor: { for: 'operator', reason: 'paused' } }, { waitingFor: { for: 'parents' } }, {}],
    });
    replicator.resume();
    await until(() => caughtUp(a));
    expect(stored(b)).toEqual([1, 2, 3]);
    expect(replicator.status().state).toBe('running');
  });

  it('a replicator that is paused before its start sends nothing before resume()', async () => {
    const [a, b] = pair();
    produce(a, 0, 1);
    const replicator = createReplicator(
      { source: a.source('b'), remote: b.remote('a'), cursors: a.cursors('b') },
      { codecs, maxReplicaLagMs: 0, cursorDelayMs: 1 },
    );
    running.push(replicator);
    replicator.pause();
    replicator.start();
    await until(() => replicator.status().segments.length === 1);
    await settle();
    expect(stored(b)).toEqual([]);
    replicator.resume();
    await until(() => caughtUp(a));
    expect(stored(b)).toEqual([1]);
  });

  it('the rate limit applies to both verbatim and re-batched entries, and never blocks a segment forever (B18, leaked slot)', async () => {
    const clock = new HandClock();
    const rate = new SharedLimit({ messagesPerSecond: 20 }, clock);
    const [a, b] = pair(layoutOf(1), layoutOf(2));
    const [c, d] = [
      new MemoryTopic({ cluster: 'c', layout: layoutOf(1) }),
      new MemoryTopic({ cluster: 'b', layout: layoutOf(1) }),
    ];
    for (let i = 0; i < 30; i++) {
      a.append(0, { head: new Uint8Array(), payload: batchOf(['a', 'b', 'c', 'd']).bytes });
      produce(c, 0, i);
    }
    const ports = { rate, clock };
    const options = { cursorDelayMs: 0 };
    const slow = replicate(a, b, { ports, options });
    const quick = createReplicator(
      { source: c.source('b'), remote: d.remote('c'), cursors: c.cursors('b'), ...ports },
      { codecs, maxReplicaLagMs: 0, cursorDelayMs: 0 },
    );
    running.push(quick);
    quick.start();
    const sent = () => slow.status().counters.rebatchedEntries * 4 + quick.status().counters.verbatimEntries;
    await until(() => rate.report().waiting === 2);
    let seconds = 0;
    for (; sent() < 150 && seconds < 60; seconds++) {
      const before = sent();
      for (let tenth = 0; tenth < 10; tenth++) {
        if (rate.report().waiting > 0) {
          expect(clock.awaited.some((atMs) => atMs <= clock.now() + 1000)).toBe(true);
          const waits = [slow, quick].map((one) => one.status().segments[0]?.waitingFor.for);
          expect(waits).toContain('rateLimit');
        }
        clock.advance(100);
        await settle();
      }
      // At most 30 messages may be sent per second: 20 (the rate limit) + 2 (unused budget from the previous second) + 8 (the
      // last read can overshoot the limit by two batches of four).
      expect(sent() - before).toBeLessThanOrEqual(20 + 2 + 8);
    }
    expect(sent()).toBe(150);
    expect(seconds).toBeGreaterThanOrEqual(5);
    rate.configure({});
    produce(c, 0, 30, 31);
    await until(() => quick.status().counters.verbatimEntries === 32);
  });

  it('if one topic and all topics together have rate limits, the lower limit applies', async () => {
    const clock = new HandClock();
    const whole = new SharedLimit({ messagesPerSecond: 100 }, clock);
    const [small, large] = [10, 1_000].map((messagesPerSecond) => new SharedLimit({ messagesPerSecond }, clock, whole));
    const granted = (rate: SharedLimit | undefined, key: string) => {
      let messages = 0;
      const next = () => {
        rate?.release(key);
        messages++;
        rate?.acquire(key, { bytes: 1, messages: 1 }, next);
      };
      rate?.acquire(key, { bytes: 1, messages: 1 }, next);
      return () => messages;
    };
    const [first, second] = [granted(small, 'small'), granted(large, 'large')];
    for (let ms = 0; ms < 10_000; ms += 10) {
      clock.advance(10);
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect([first(), second()]).toEqual([100, 901]);
    small?.release('small');
    large?.release('large');
    expect(whole.report().waiting).toBe(0);
  });
});

describe('a remote segment that is not available (B33, deleted remote segment)', () => {
  it('if a remote segment is split during 1,000 sends, no new producer is opened on it, and each message is stored once and in order', async () => {
    const [a, b] = pair();
    const count = 1000;
    produce(a, 0, ...Array.from({ length: count }, (_, i) => i));
    const opened: number[] = [];
    const real = b.remote('a');
    const counting: RemoteTopic = {
      ...real,
      open: (from, segmentId, onResult) => {
        opened.push(segmentId);
        return real.open(from, segmentId, onResult);
      },
    };
    let sends = 0;
    const sealing = intercepted(counting, () => {
      if (++sends === 100) b.change(split(0));
      return undefined;
    });
    const replicator = replicate(a, b, { remote: sealing, options: { maxReadEntries: count } });
    await until(() => caughtUp(a));
    expect(stored(b)).toEqual(Array.from({ length: count }, (_, i) => i));
    expect(opened.filter((id) => id === 0)).toEqual([0]);
    expect(opened.length).toBeLessThanOrEqual(3);
    expect(replicator.status().counters).toMatchObject({ verbatimEntries: count, duplicates: {} });
  });

  it('if the remote is down while 200 entries wait, stop() returns immediately and opens no producer', async () => {
    const [a, b] = pair();
    produce(a, 0, ...Array.from({ length: 200 }, (_, i) => i));
    let opened = 0;
    const down: RemoteTopic = {
      ...b.remote('a'),
      open: async () => {
        opened++;
        return { type: 'unavailable', reason: 'down' };
      },
    };
    const replicator = replicate(a, b, { remote: down, options: { retryInitialMs: 3_600_000, retryMaxMs: 3_600_000 } });
    await until(() => opened === 1);
    await replicator.stop();
    expect(opened).toBe(1);
    expect(stored(b)).toEqual([]);
    expect(a.backlog(0, 'b')).toBe(200);
  });
});

describe('temporary failures (B18, leaked slot)', () => {
  it('if every method of the source and of the cursor store fails once, all messages are still replicated exactly once', async () => {
    const [a, b] = pair();
    produce(a, 0, 1, 2, 3);
    a.change(split(0));
    produce(a, 1, 4);
    const source = a.source('b');
    const failing = new Set(['read', 'lastPosition', 'acknowledged', 'acknowledge', 'layouts', 'backlog']);
    const once = <Args extends readonly unknown[], Result>(name: string, call: (...args: Args) => Promise<Result>) => {
      return async (...args: Args): Promise<Result> => {
        if (failing.delete(name)) throw new Error(`${name} failed`);
        return call(...args);
      };
    };
    const flaky: EntrySource = {
      ...source,
      read: once('read', source.read),
      lastPosition: once('lastPosition', source.lastPosition),
      acknowledged: once('acknowledged', source.acknowledged),
      acknowledge: once('acknowledge', source.acknowledge),
      backlog: once('backlog', source.backlog),
      async *layouts(signal) {
        if (failing.delete('layouts')) throw new Error('layouts failed');
        yield* source.layouts(signal);
      },
    };
    const cursors = a.cursors('b');
    const flakyCursors = { load: once('load', cursors.load), write: once('write', cursors.write) };
    failing.add('load').add('write');
    const clock = new HandClock();
    const replicator = replicate(a, b, { ports: { source: flaky, cursors: flakyCursors, clock } });
    for (let i = 0; i < 20 && stored(b).length < 4; i++) {
      await settle();
      clock.advance(1000);
    }
    await until(() => {
      clock.advance(1000);
      return replicator.hasDrained(0) === true && caughtUp(a);
    });
    expect(stored(b)).toEqual([1, 2, 3, 4]);
    expect([...failing]).toEqual([]);
    expect(replicator.status().counters.duplicates).toEqual({});
  });
});
