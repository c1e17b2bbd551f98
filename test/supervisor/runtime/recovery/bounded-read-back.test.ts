/** How much a replicator reads back from a remote that retains many entries. */
import { createLayout, createReplicator, defaultCodecs, type Layout, type Replicator, type Segment } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { mergeSegments, parseEntry, pruneSegment, splitSegment } from 'isthmus/core';
import { afterEach, describe, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { rebucketSegment } from '../../../../src/modules/layout/index.js';
import type { CursorRecord, CursorStore, RemoteTopic } from '../../../../src/supervisor/ports/index.js';
import { claimIdOf, storeClaim } from '../../../../src/supervisor/runtime/recovery/sessions.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();
const nowMs = 1_700_000_000_000;
const RETAINED = 500;
const firstSegment = (nowMs: number) => createLayout({ segments: 1, buckets: 1, nowMs }).active[0] as Segment;

const running: Replicator[] = [];
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

/** Two clusters. The remote has copies and entries of its own producers, and counts the entries that are read back. */
async function world() {
  const layout = createLayout({ segments: 1, buckets: 1, nowMs });
  const [a, b] = [new MemoryTopic({ cluster: 'a', layout }), new MemoryTopic({ cluster: 'b', layout })];
  const real = b.remote('a', { dedup: 'readBack' });
  const counts = { read: 0, sent: 0 };
  const faults = { losesAnswers: false, writesOnlyFirstCursor: false };
  const remote: RemoteTopic = {
    ...real,
    open: (source, segmentId, onResult) =>
      real.open(source, segmentId, (result) =>
        onResult(faults.losesAnswers ? { type: 'ambiguous', reason: 'the answer is lost' } : result),
      ),
    async *readBack(...args) {
      for await (const piece of real.readBack(...args)) {
        counts.read += piece.length;
        yield piece;
      }
    },
  };
  const write = (topic: MemoryTopic, count: number) => {
    for (const { segmentId } of topic.layout.active) {
      for (let i = 0; i < count; i++) {
        const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: nowMs };
        topic.append(segmentId, encodeMessage(Buffer.from(String(topic === a ? counts.sent++ : -1)), { outer }));
      }
    }
  };
  const start = (retryInitialMs = 1) => {
    // The pin rests, so that only the replicator's own sends move its checkpoints.
    const options = { codecs, maxReplicaLagMs: 0, retryInitialMs, cursorDelayMs: 1, pinDelayMs: 3_600_000 };
    const { load, write } = a.cursors('b');
    const isRefused = (changes: ReadonlyMap<number, unknown>) =>
      faults.writesOnlyFirstCursor && (changes.has(1) || changes.has(2));
    const cursors: CursorStore = {
      load,
      write: (changes) => (isRefused(changes) ? Promise.reject(new Error('refused')) : write(changes)),
    };
    const replicator = createReplicator({ source: a.source('b'), remote, cursors }, { ...options, stopTimeoutMs: 500 });
    running.push(replicator);
    replicator.start();
    return replicator;
  };
  const copies = () =>
    [...b.layout.segments.keys()]
      .flatMap((id) => b.entries(id).map(({ bytes }) => parseEntry(bytes)))
      .filter(({ metadata }) => metadata.replicatedFrom === 'a' && metadata.markerType === undefined)
      .map(({ payload }) => Number(Buffer.from(payload).toString()));
  /** Writes more entries, and checks that the remote gets every entry once. */
  const replicateMore = async (count = 3) => {
    write(a, count);
    await until(() => [...a.layout.segments.keys()].every((id) => a.backlog(id, 'b') === 0));
    expect(copies().sort((x, y) => x - y)).toEqual(Array.from({ length: counts.sent }, (_, i) => i));
  };
  const first = start();
  await replicateMore(RETAINED);
  write(b, RETAINED);
  counts.read = 0;
  return { a, b, counts, faults, copies, write, start, first, replicateMore };
}

type World = Awaited<ReturnType<typeof world>>;

async function changeCursors({ a }: World, change: (record: CursorRecord) => CursorRecord | undefined) {
  const records = await a.cursors('b').load();
  await a.cursors('b').write(new Map(Array.from(records, ([id, record]) => [id, change(record)])));
}

describe('R16 (bounded read-back)', () => {
  it.each(['a', 'b'] as const)(
    'a split, a rebucket and a merge on cluster %s make the replicator read nothing back',
    async (name) => {
      const all = await world();
      const change = async (next: (layout: Layout) => Layout) => {
        all[name].change(next);
        // A send that races with the change would be in flight, and the entries since its checkpoint would be read.
        const lanes = () => all.first.status().segments.flatMap((one) => (one.state === 'drained' ? [] : one.lanes));
        await until(() => lanes().every(({ segmentId }) => all.b.layout.segments.get(segmentId)?.state === 'active'));
        await all.replicateMore();
      };
      await change((layout) => splitSegment(layout, 0, { nowMs }));
      await change((layout) => rebucketSegment(layout, 1, [0x8000], { nowMs }));
      await change((layout) => mergeSegments(layout, 2, 3, { nowMs }));
      expect(all.counts.read).toBe(0);
    },
  );

  it('after an orderly stop nothing is read back, whatever both clusters have written and split meanwhile', async () => {
    const all = await world();
    await all.first.stop();
    for (const topic of [all.a, all.b]) {
      all.write(topic, RETAINED);
      topic.change((layout) => splitSegment(layout, 0, { nowMs }));
      all.write(topic, RETAINED);
    }
    all.start();
    await all.replicateMore();
    expect(all.counts.read).toBe(0);
  });

  it('a process that stops after a send has lost its answer makes its successor read back, so that nothing is stored twice', async () => {
    const all = await world();
    await all.first.stop();
    const second = all.start(60_000);
    await all.replicateMore();
    all.faults.losesAnswers = true;
    all.write(all.a, 1);
    await until(() => all.copies().length === all.counts.sent);
    await second.stop();
    all.faults.losesAnswers = false;
    all.start();
    await all.replicateMore();
    expect(all.counts.read).toBeGreaterThan(0);
  });

  it('after a crash, only the entries after the checkpoint are read back, and no new remote segment', async () => {
    const all = await world();
    await all.replicateMore();
    const before = await all.a.cursors('b').load();
    await all.replicateMore(7);
    await all.first.stop();
    await all.a.cursors('b').write(before);
    all.b.change((layout) => splitSegment(layout, 0, { nowMs }));
    all.write(all.b, RETAINED);
    all.write(all.a, 1);
    all.start();
    await all.replicateMore();
    expect(all.counts.read).toBe(7);
  });

  it('cursors of an earlier release make the replicator search only the segments that it has not searched yet, once', async () => {
    const all = await world();
    await all.first.stop();
    await changeCursors(all, ({ readBack: _, firstNewSegmentId: __, ...record }) => record);
    all.write(all.a, 1);
    all.start();
    await all.replicateMore();
    expect(all.counts.read).toBe(RETAINED + 1);
    all.a.change((layout) => splitSegment(layout, 0, { nowMs }));
    await all.replicateMore();
    expect(all.counts.read).toBe(RETAINED + 1);
  });

  it('after the cursors were removed, the replicator finds the copies of a child segment, and sends none twice', async () => {
    const all = await world();
    all.a.change((layout) => splitSegment(layout, 0, { nowMs }));
    await all.replicateMore();
    await all.first.stop();
    await changeCursors(all, () => undefined);
    await all.a.source('b').release();
    all.start();
    await all.replicateMore();
  });

  it('a process does not send to a new remote segment if another process has claimed its source segment meanwhile', async () => {
    const all = await world();
    await storeClaim(firstSegment(nowMs), all.a.cursors('b'), { next: () => 0 });
    all.b.change((layout) => splitSegment(layout, 0, { nowMs }));
    all.write(all.a, 1);
    await until(() => all.first.status().segments[0]?.state === 'stopped');
    expect(all.first.status().segments[0]?.waitingFor).toMatchObject({ reason: 'fenced' });
    const stored = [1, 2].flatMap((id) => all.b.entries(id).map(({ bytes }) => parseEntry(bytes).metadata));
    expect(stored.filter(({ markerType }) => markerType === undefined)).toEqual([]);
  });

  it('a claim is not trusted until a process of this release has fenced the owner from an earlier release', async () => {
    const cursors = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 1, buckets: 1, nowMs }) }).cursors(
      'b',
    );
    const claim = () => storeClaim(firstSegment(nowMs), cursors, { next: () => 0 });
    const record = { drained: false, skipped: [], checkpoints: new Map() };
    const first = await claim();
    expect([first.isTrusted, (await claim()).isTrusted]).toEqual([true, true]);
    await cursors.write(new Map([[claimIdOf(0), { ...record, session: 10 }]]));
    const [second, third] = [await claim(), await claim()];
    expect([second.isTrusted, third.isTrusted]).toEqual([false, false]);
    await cursors.write(new Map([[0, { ...record, session: third.session, readBack: 'checkpoints' }]]));
    expect((await claim()).isTrusted).toBe(true);
  });

  it.each([
    ['this segment', 0, false],
    ['a deleted segment with the same id', 1, true],
  ])('a claim after an unfinished search in %s (%i ms older) is trusted: %s', async (_, ageMs, isTrusted) => {
    const cursors = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 1, nowMs }) }).cursors('b');
    const { session } = await storeClaim(firstSegment(nowMs - ageMs), cursors, { next: () => 0 });
    const record = { session, createdAtMs: nowMs - ageMs, drained: false, skipped: [], checkpoints: new Map() };
    await cursors.write(new Map([[0, record]]));
    expect(await storeClaim(firstSegment(nowMs), cursors, { next: () => 0 })).toMatchObject({ isTrusted });
  });
});

it('a restart reads nothing back if a segment was pruned before its successors had cursors', async () => {
  const { a, counts, faults, start, first, replicateMore } = await world();
  faults.writesOnlyFirstCursor = true;
  a.change((layout) => splitSegment(layout, 0, { nowMs }));
  await until(() => first.hasDrained(0) === true);
  a.change((layout) => pruneSegment(layout, 0));
  await until(() => first.status().segments.every(({ segmentId }) => segmentId > 0));
  await first.stop();
  faults.writesOnlyFirstCursor = false;
  const written = replicateMore();
  start();
  await written;
  expect(counts.read).toBe(0);
});
