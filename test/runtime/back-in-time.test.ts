/** Clusters in memory are restored from a backup. Random courses with layout changes and crashes are in the simulator. */
import { type CursorStore, createLayout, createReplicator, defaultCodecs, type Replicator } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { encodeMessage, hashKey, parseEntry, pruneSegment, segmentHash, splitSegment } from 'isthmus/core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { judgeHealth, lagWithLosses } from '../../src/core/health/index.js';
import { acceptLosses } from '../../src/runtime/index.js';
import { Process, type ProcessHost } from '../../src/simulator/process.js';
import { Timeline } from '../../src/simulator/timeline.js';

const codecs = await defaultCodecs();
const numbers = (from: number, count: number) => Array.from({ length: count }, (_, i) => from + i);

function world(dedup: 'window' | 'readBack', keeper: 'a' | 'b' | 'c') {
  const timeline = new Timeline(true);
  const host = { clock: timeline.clock, nowMs: () => timeline.clock.nowMs };
  const { clock } = new Process(host as ProcessHost, 1);
  const topic = (cluster: string) => new MemoryTopic({ cluster, layout: createLayout({ segments: 1, nowMs: 1 }) });
  const topics = { a: topic('a'), b: topic('b'), c: topic('c') };
  const { a, b } = topics;
  const cursors: CursorStore = topics[keeper].cursors('b');
  const write = (first: number, count: number) => {
    for (const n of numbers(first, count)) {
      const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, partitionKey: 'k' };
      a.append(a.route(segmentHash(hashKey('k'))).segmentId, encodeMessage(Buffer.from(String(n)), { outer }));
    }
  };
  const start = () => {
    const replicator = createReplicator(
      { source: a.source('b'), remote: b.remote('a', { dedup }), cursors, clock },
      { codecs },
    );
    onTestFinished(() => void replicator.stop());
    replicator.start();
    return replicator;
  };
  const copies = () =>
    b.entries(0).flatMap(({ bytes }) => {
      const { metadata, payload } = parseEntry(bytes);
      return metadata.markerType === undefined ? Number(Buffer.from(payload)) : [];
    });
  /** Replicates 20 messages, makes a backup, and replicates 50 more. Returns the function that restores the backup. */
  const prepare = async (restored: MemoryTopic) => {
    write(0, 20);
    await timeline.advance(3_000);
    const restore = restored.backUp();
    write(20, 50);
    await timeline.advance(3_000);
    return restore;
  };
  return { ...topics, cursors, write, start, copies, prepare, pass: (ms: number) => timeline.advance(ms), clock };
}

function problemsOf(replicator: Replicator, nowMs: number) {
  const direction = { topic: 't', from: 'a', to: 'b', lag: undefined, isPaused: false, ...replicator.status() };
  const facts = { nowMs, clusters: [], obstacles: [], directions: [direction], topics: [], reported: [] };
  return judgeHealth(new Map(), facts, nowMs).problems.map(({ code, cause }) => `${code}: ${cause}`);
}

const HOSTS = [
  ['window', 'a'],
  ['window', 'c'],
  ['readBack', 'b'],
  ['readBack', 'c'],
] as const;
const COURSES = [
  ['a', 'runs', 30],
  ['a', 'runs', 80],
  ['a', 'is stopped', 80],
  ['b', 'runs', 0],
  ['b', 'runs', 30],
  ['b', 'is stopped', 30],
] as const;

describe.each(HOSTS)('with dedup by %s and the cursors on cluster %s', (dedup, keeper) => {
  it.each(COURSES)(
    'if %s is restored while the replicator %s, and %i messages follow, b gets each message once and the status names the cluster',
    async (side, mode, more) => {
      const made = world(dedup, keeper);
      let replicator = made.start();
      const restore = await made.prepare(made[side]);
      if (mode === 'is stopped') await Promise.all([replicator.stop(), made.pass(1_000)]);
      restore();
      made.write(70, more);
      if (mode === 'is stopped') replicator = made.start();
      await made.pass(more === 0 ? 150_000 : 5_000);
      expect(made.copies()).toEqual(numbers(0, 70 + more));
      expect(problemsOf(replicator, made.clock.now())).toEqual([
        expect.stringMatching(new RegExp(`^clusterWentBack: ${side} has gone back in time.* after 0:19 up to 0:`)),
      ]);
    },
  );
});

it('copies that the remote has lost and the source has deleted are a critical problem, until an operator accepts it', async () => {
  const { a, b, cursors, start, prepare, write, pass, copies, clock } = world('window', 'a');
  const replicator = start();
  const restore = await prepare(b);
  a.trim(0, { ledgerId: 0n, entryId: 39n });
  restore();
  write(70, 1);
  await pass(5_000);
  expect(copies()).toEqual([...numbers(0, 20), ...numbers(40, 31)]);
  const lost =
    'messagesLost: b has gone back in time and lacks entries of segment 0 after 0:19 up to 0:39, which a has deleted since';
  const state = () =>
    lagWithLosses({ topic: 't', from: 'a', to: 'b', state: 'upToDate', elsewhere: [] }, replicator.status()).state;
  expect([problemsOf(replicator, clock.now() + 7 * 86_400_000), state()]).toEqual([[lost], 'behind']);
  expect(await acceptLosses(cursors)).toMatchObject({ losses: [{ segmentId: 0 }], stepBacks: [{ side: 'remote' }] });
  await pass(11_000);
  expect([problemsOf(replicator, clock.now()), state()]).toEqual([[], 'upToDate']);
  expect(await acceptLosses(cursors)).toEqual({ losses: [], stepBacks: [] });
});

it.each(HOSTS)(
  'with dedup by %s and the cursors on %s, a restart after the source was trimmed reports nothing',
  async (...host) => {
    const { a, start, prepare, write, pass, copies, clock } = world(...host);
    const first = start();
    await prepare(a);
    await Promise.all([first.stop(), pass(1_000)]);
    a.trim(0, { ledgerId: 0n, entryId: 69n });
    write(70, 1);
    const second = start();
    await pass(5_000);
    expect([copies(), problemsOf(second, clock.now())]).toEqual([numbers(0, 71), []]);
  },
);

it.each(HOSTS)(
  'with dedup by %s and the cursors on %s, lost copies of a segment that the source has pruned are reported',
  async (...host) => {
    const { a, b, start, prepare, write, pass, copies, clock } = world(...host);
    const replicator = start();
    const restore = await prepare(b);
    a.change((layout) => splitSegment(layout, 0, { nowMs: 2 }));
    write(70, 5);
    await pass(15_000);
    a.change((layout) => pruneSegment(layout, 0));
    await pass(5_000);
    restore();
    write(75, 1);
    await pass(150_000);
    expect(copies()).toEqual([...numbers(0, 20), ...numbers(70, 6)]);
    expect(problemsOf(replicator, clock.now())).toContainEqual(expect.stringMatching(/^messagesMaybeLost: .* deleted/));
  },
);
