/** Several processes share the segments of a topic. */
import { createLayout, createReplicator, defaultCodecs, type Layout, type Replicator, type Segment } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { parseEntry, pruneSegment, splitSegment } from 'isthmus/core';
import { afterEach, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { resetChanges } from '../../../../src/supervisor/core/replication/index.js';
import type { EntrySource, SegmentClaim } from '../../../../src/supervisor/ports/index.js';
import { claimIdOf, finalRecords, storeClaim } from '../../../../src/supervisor/runtime/recovery/sessions.js';
import { HandClock } from '../../../support/hand-clock.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();
const nowMs = 1_700_000_000_000;
const split = (segmentId: number) => (layout: Layout) => splitSegment(layout, segmentId, { nowMs });

/** Gives each segment to the first process that claims it, as a broker does with exclusive consumers. */
class Claims {
  private readonly holders = new Map<number, { readonly by: string; readonly end: (how: 'lost' | 'asked') => void }>();

  holder(segmentId: number): string | undefined {
    return this.holders.get(segmentId)?.by;
  }

  of(process: string, source: EntrySource): EntrySource {
    return {
      ...source,
      claim: async (segmentId, signal) => {
        while (this.holders.has(segmentId)) {
          await new Promise((resolve) => setTimeout(resolve, 1));
          signal.throwIfAborted();
        }
        return this.grant(process, segmentId);
      },
    };
  }

  /** How many claims were granted so far. */
  granted = 0;

  private grant(by: string, segmentId: number): SegmentClaim {
    this.granted++;
    const ending = new Promise<'lost' | 'asked'>((end) => this.holders.set(segmentId, { by, end }));
    const release = async () => {
      if (this.holder(segmentId) === by) this.holders.delete(segmentId);
    };
    return { ending, release };
  }

  end(segmentId: number, how: 'lost' | 'asked'): void {
    this.holders.get(segmentId)?.end(how);
  }
}

const running: Replicator[] = [];
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

function pair(): [MemoryTopic, MemoryTopic, Claims] {
  const layout = createLayout({ segments: 1, buckets: 1, nowMs });
  return [new MemoryTopic({ cluster: 'a', layout }), new MemoryTopic({ cluster: 'b', layout }), new Claims()];
}

function processOf(
  name: string,
  [a, b, claims]: readonly [MemoryTopic, MemoryTopic, Claims],
  source = a.source('b'),
  startAt: 'earliest' | 'latest' = 'earliest',
  cursors = a.cursors('b'),
): Replicator {
  const ports = { source: claims.of(name, source), remote: b.remote('a'), cursors };
  const options = { codecs, startAt, retryInitialMs: 1, cursorDelayMs: 1, drainDelayMs: 1, backlogDelayMs: 5 };
  const replicator = createReplicator(ports, options);
  running.push(replicator);
  replicator.start();
  return replicator;
}

function produce(topic: MemoryTopic, segmentId: number, ...numbers: readonly number[]): void {
  for (const number of numbers) {
    const outer = { producerName: 'p', sequenceId: BigInt(number), publishTimeMs: nowMs };
    topic.append(segmentId, encodeMessage(Buffer.from(String(number)), { outer }));
  }
}

function stored(topic: MemoryTopic): number[] {
  return [...topic.layout.segments.keys()].flatMap((id) =>
    topic.entries(id).map(({ bytes }) => Number(Buffer.from(parseEntry(bytes).payload).toString())),
  );
}

it('a process cannot replicate a segment that another process has claimed; after the release, it continues at the stored cursor', async () => {
  const world = pair();
  const [a, b, claims] = world;
  const first = processOf('first', world);
  await until(() => claims.holder(0) === 'first');
  const second = processOf('second', world);
  produce(a, 0, 1, 2);
  await until(() => stored(b).length === 2);
  await until(() => second.status().segments.length === 1);
  expect(second.status().segments[0]).toMatchObject({ segmentId: 0, waitingFor: { for: 'claim' } });
  claims.end(0, 'asked');
  await until(() => claims.holder(0) === 'second');
  produce(a, 0, 3);
  await until(() => stored(b).length === 3);
  expect(stored(b)).toEqual([1, 2, 3]);
  expect(first.status().segments[0]).toMatchObject({ waitingFor: { for: 'claim' } });
  expect((await a.cursors('b').load()).get(0)?.session).toBeGreaterThan(1);
  expect(second.status().counters.duplicates).toEqual({});
});

it('after a process loses its claim during sends, the next process loses no message and stores none twice', async () => {
  const world = pair();
  const [a, b, claims] = world;
  processOf('first', world);
  await until(() => claims.holder(0) === 'first');
  processOf('second', world);
  const numbers = Array.from({ length: 500 }, (_, i) => i);
  for (const number of numbers) {
    produce(a, 0, number);
    if (number % 100 === 50) claims.end(0, 'lost');
    if (number % 10 === 0) await new Promise((resolve) => setTimeout(resolve, 1));
  }
  await until(() => a.backlog(0, 'b') === 0);
  expect(stored(b)).toEqual(numbers);
});

it('if a former owner of a segment belatedly stores a higher session number, the current owner claims the segment again with an even higher one', async () => {
  const world = pair();
  const [a, , claims] = world;
  processOf('first', world);
  await until(() => claims.holder(0) === 'first');
  const cursors = a.cursors('b');
  const { session: lost } = await storeClaim(a.layout.active[0] as Segment, cursors, { next: () => 0 });
  await until(async () => ((await cursors.load()).get(0)?.session ?? 0) > lost);
  const records = await cursors.load();
  expect(records.get(0)?.session).toBe(records.get(claimIdOf(0))?.session);
});

it('if a process claims a drained segment and ends before it writes the cursor, the former owner makes that cursor final again', async () => {
  const world = pair();
  const [a, b, claims] = world;
  produce(a, 0, 1);
  a.change(split(0));
  processOf('first', world);
  const cursors = a.cursors('b');
  const finalRecord = async () => finalRecords(await cursors.load()).get(0);
  await until(async () => (await finalRecord())?.drained === true && claims.holder(0) === undefined);
  const { session } = await storeClaim(a.layout.segments.get(0) as Segment, cursors, { next: () => 0 });
  // The pin cannot advance while a cursor is not final.
  await until(async () => ((await finalRecord())?.session ?? 0) > session);
  expect([(await finalRecord())?.drained, stored(b)]).toEqual([true, [1]]);
});

it('the replication of a new segment starts after another process has fully replicated the segment that it replaces', async () => {
  const world = pair();
  const [a, b, claims] = world;
  const first = processOf('first', world);
  await until(() => claims.holder(0) === 'first');
  first.pause();
  produce(a, 0, 1);
  a.change(split(0));
  produce(a, 1, 2);
  const second = processOf('second', world);
  await until(() => second.status().segments.length === 3);
  await new Promise((resolve) => setTimeout(resolve, 20));
  expect(stored(b)).toEqual([]);
  first.resume();
  await until(() => stored(b).length === 2);
  expect(stored(b)).toEqual([1, 2]);
});

it('a process in which a sealed segment has failed still starts the child segments once another process has drained that segment', async () => {
  const world = pair();
  const [a, b, claims] = world;
  const plain = a.source('b');
  // Make replication of segment 0 fail, with a faulty source that returns each entry twice.
  const source: EntrySource = {
    ...plain,
    read: async (segmentId, ...rest) => {
      const { entries, ended } = await plain.read(segmentId, ...rest);
      return { entries: segmentId === 0 ? entries.flatMap((entry) => [entry, entry]) : entries, ended };
    },
  };
  produce(a, 0, 1);
  const first = processOf('first', world, source);
  await until(() => first.status().segments[0]?.error !== undefined);
  a.change(split(0));
  produce(a, 1, 2);
  await until(() => claims.holder(1) === 'first');
  processOf('second', world);
  await until(() => stored(b).length === 2);
  expect(stored(b)).toEqual([1, 2]);
});

it('while a process that shares a topic with other processes cannot load the cursors, its status shows the error', async () => {
  const world = pair();
  const [a, , claims] = world;
  const cursors = a.cursors('b');
  let isDown = false;
  const load = async () => {
    if (isDown) throw new Error('the cursors are unreachable');
    return cursors.load();
  };
  const write: typeof cursors.write = (changes) => cursors.write(changes);
  const replicator = processOf('first', world, undefined, undefined, { load, write });
  await until(() => claims.holder(0) === 'first');
  isDown = true;
  await until(() => replicator.status().failure?.includes('unreachable') === true);
  isDown = false;
  await until(() => replicator.status().failure === undefined);
});

it('if a process loses its claim while it reads the cursor of the segment, it claims the segment again', async () => {
  const world = pair();
  const [a, b, claims] = world;
  const plain = a.source('b');
  const acknowledged: EntrySource['acknowledged'] = async (segmentId) => {
    if (claims.granted > 1) return plain.acknowledged(segmentId);
    claims.end(segmentId, 'lost');
    throw new Error('the segment is not claimed');
  };
  processOf('first', world, { ...plain, acknowledged });
  produce(a, 0, 1);
  await until(() => stored(b).length === 1);
});

it('a segment that was removed from the source disappears from the status of every process', async () => {
  const world = pair();
  const [a, b, claims] = world;
  const first = processOf('first', world);
  await until(() => claims.holder(0) === 'first');
  const second = processOf('second', world);
  produce(a, 0, 1);
  a.change(split(0));
  await until(() => first.hasDrained(0) === true && second.hasDrained(0) === true);
  a.change((layout) => pruneSegment(layout, 0));
  await until(() => [first, second].every((one) => one.status().segments.every(({ segmentId }) => segmentId !== 0)));
  expect(stored(b)).toEqual([1]);
});

it('a process that gets an outdated layout keeps the cursors of segments that it does not know yet', async () => {
  const world = pair();
  const [a, b, claims] = world;
  const cursors = a.cursors('b');
  const outdated = a.layout;
  processOf('first', world);
  await until(() => claims.holder(0) === 'first');
  a.change(split(0));
  produce(a, 1, 1);
  a.change(split(1));
  await until(async () => (await cursors.load()).get(1)?.drained === true && claims.holder(1) === undefined);
  async function* layouts(signal: AbortSignal) {
    yield outdated;
    yield* a.source('b').layouts(signal);
  }
  const second = processOf('second', world, { ...a.source('b'), layouts });
  await until(() => second.status().segments.length === 5);
  expect((await cursors.load()).get(1)).toMatchObject({ drained: true });
  expect([claims.holder(1), second.status().losses, stored(b)]).toEqual([undefined, undefined, [1]]);
});

it('a process with an outdated layout does not remove a cursor that has replaced the one of a deleted topic', async () => {
  const world = pair();
  const [a] = world;
  const cursors = a.cursors('b');
  const outdated = a.layout;
  const createdAtMs = (outdated.segments.get(0)?.createdAtMs ?? 0) - 1;
  const old = { session: 1, createdAtMs, drained: true, skipped: [], checkpoints: new Map() };
  await cursors.write(new Map([[1, old]]).set(2, old));
  let isHandled = false;
  async function* layouts(signal: AbortSignal) {
    // The process has loaded the old cursors. Now another process begins the new segment 1.
    await cursors.write(new Map([[1, { ...old, session: 2, createdAtMs: createdAtMs + 2, drained: false }]]));
    yield outdated;
    isHandled = true;
    yield* a.source('b').layouts(signal);
  }
  const second = processOf('second', world, { ...a.source('b'), layouts });
  await until(() => isHandled);
  await second.stop();
  expect((await cursors.load()).get(1)).toMatchObject({ session: 2, drained: false });
});

it('a process that was not halted for a reset claims its segments again, and no process reports a loss', async () => {
  const world = pair();
  const [a, b, claims] = world;
  const cursors = a.cursors('b');
  const isDrained = async () => (await cursors.load()).get(1)?.drained === true && claims.holder(1) === undefined;
  const first = processOf('first', world);
  await until(() => claims.holder(0) === 'first');
  a.change(split(0));
  produce(a, 1, 1);
  a.change(split(1));
  await until(isDrained);
  const second = processOf('second', world);
  await until(() => second.status().segments.length === 5);
  const reset = resetChanges(await cursors.load());
  const session = Math.max(...Array.from(reset.values(), (record) => record?.session ?? 0));
  await cursors.write(reset);
  await until(async () => (await isDrained()) && ((await cursors.load()).get(2)?.session ?? 0) > session);
  produce(a, 2, 2);
  await until(() => stored(b).length === 2);
  expect([first.status().losses, second.status().losses, stored(b)]).toEqual([undefined, undefined, [1, 2]]);
});

it('a process releases its claim of a fully replicated segment only after the source has reported a backlog of 0', async () => {
  const world = pair();
  const [a, , claims] = world;
  let refusals = 2;
  let markers = 2;
  const plain = a.source('b');
  const source: EntrySource = {
    ...plain,
    acknowledge: async (segmentId, position) => {
      if (segmentId === 0 && refusals-- > 0) throw new Error('the connection was lost');
      return plain.acknowledge(segmentId, position);
    },
    // Inflate the results of the first backlog queries, to simulate unacknowledged markers at the end of the segment.
    backlog: async (segmentId) => (await plain.backlog(segmentId)) + (segmentId === 0 ? Math.max(0, markers--) : 0),
  };
  const first = processOf('first', world, source);
  await until(() => claims.holder(0) === 'first');
  produce(a, 0, 1);
  a.change(split(0));
  await until(() => first.hasDrained(0) === true);
  expect(claims.holder(0)).toBe('first');
  await until(() => claims.holder(0) === undefined);
  expect(a.backlog(0, 'b')).toBe(0);
  expect(markers).toBeLessThanOrEqual(0);
  expect(refusals).toBeLessThanOrEqual(0);
});

it('a stopped process does not retry a failed acknowledgement, because the topic may have been recreated', async () => {
  const world = pair();
  const [a] = world;
  let repeated = 0;
  let stopped: Promise<void> | undefined;
  const acknowledge: EntrySource['acknowledge'] = async () => {
    if (stopped !== undefined) repeated++;
    else if (first.hasDrained(0) === true) stopped = first.stop();
    throw new Error('the connection was lost');
  };
  produce(a, 0, 1);
  a.change(split(0));
  const first = processOf('first', world, { ...a.source('b'), acknowledge });
  await until(() => stopped !== undefined);
  await stopped;
  expect(repeated).toBe(0);
});

it('a process keeps its claim on a drained segment until the last entries are acknowledged, even if an earlier backlog reading was 0', async () => {
  const world = pair();
  const [a, , claims] = world;
  const plain = a.source('b');
  let isDown = false;
  const acknowledge: EntrySource['acknowledge'] = async (segmentId, position) => {
    if (isDown) throw new Error('the connection was lost');
    return plain.acknowledge(segmentId, position);
  };
  const first = processOf('first', world, { ...plain, acknowledge });
  await until(() => first.status().segments[0]?.backlog === 0);
  isDown = true;
  produce(a, 0, 1);
  a.change(split(0));
  await until(() => first.hasDrained(0) === true);
  await new Promise((resolve) => setTimeout(resolve, 20));
  expect(claims.holder(0)).toBe('first');
  isDown = false;
  await until(() => claims.holder(0) === undefined);
  expect(a.backlog(0, 'b')).toBe(0);
});

it('if its subscription was removed, a replicator continues at its stored cursors and skips no message, even with startAt latest', async () => {
  const [a, b, claims] = pair();
  let skips = 0;
  const startAtEnd = async () => void skips++;
  const start = (name: string) => processOf(name, [a, b, claims], { ...a.source('b'), startAtEnd }, 'latest');
  const first = start('first');
  await until(() => first.status().segments[0]?.state === 'running');
  produce(a, 0, 1);
  await until(async () => (await a.cursors('b').load()).get(0)?.settled !== undefined);
  await first.stop();
  produce(a, 0, 2);
  start('second');
  await until(() => stored(b).length === 2);
  expect(skips).toBe(1);
});

it('an idle replicator polls the backlog only every five minutes, and rarely reloads the cursors of other processes', async () => {
  const [a, b, claims] = pair();
  const clock = new HandClock(nowMs);
  const asked = { backlog: 0, cursors: 0 };
  const [source, cursors] = [a.source('b'), a.cursors('b')];
  const ports = {
    source: claims.of('one', { ...source, backlog: async (id) => source.backlog(id).finally(() => asked.backlog++) }),
    remote: b.remote('a'),
    cursors: { ...cursors, load: async () => cursors.load().finally(() => asked.cursors++) },
    clock,
  };
  const replicator = createReplicator(ports, { codecs });
  running.push(replicator);
  replicator.start();
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      clock.advance(1_000);
      for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate);
    }
  };
  produce(a, 0, 1);
  await pass(400);
  expect(stored(b)).toEqual([1]);
  Object.assign(asked, { backlog: 0, cursors: 0 });
  await pass(600);
  expect(asked.backlog).toBe(2);
  expect(asked.cursors).toBeLessThan(12);
  produce(a, 0, 2);
  await pass(10);
  expect(stored(b)).toEqual([1, 2]);
  expect(a.backlog(0, 'b')).toBe(0);
});

it('a release that fails while the replicator starts again is repeated, so that the segment can be claimed', async () => {
  const [a, b, claims] = pair();
  const shared = claims.of('only', a.source('b'));
  let releases = 0;
  const claim = async (segmentId: number, signal: AbortSignal) => {
    const granted = (await shared.claim?.(segmentId, signal)) as SegmentClaim;
    return { ...granted, release: () => (releases++ === 0 ? Promise.reject(new Error('busy')) : granted.release()) };
  };
  const restore = b.backUp();
  const ports = { source: { ...shared, claim }, remote: b.remote('a'), cursors: a.cursors('b') };
  const replicator = createReplicator(ports, { codecs, retryInitialMs: 1, cursorDelayMs: 1, backlogDelayMs: 5 });
  running.push(replicator);
  replicator.start();
  produce(a, 0, 1);
  await until(() => stored(b).length === 1);
  restore();
  produce(a, 0, 2);
  await until(() => claims.granted > 1 && stored(b).includes(2));
  expect(releases).toBeGreaterThan(1);
});
