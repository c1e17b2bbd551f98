/** Clusters in memory are restored from a backup. Random courses with layout changes and crashes are in the simulator. */
import {
  type CursorStore,
  createLayout,
  createLayoutController,
  createReplicator,
  defaultCodecs,
  type EntrySource,
  type Replicator,
} from 'isthmus';
import { MemoryPeers, MemoryTopic } from 'isthmus/adapters/memory';
import { hashKey, parseEntry, pruneSegment, segmentHash, splitSegment } from 'isthmus/core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { rebucketSegment } from '../../../../src/modules/layout/index.js';
import { orAborted } from '../../../../src/platform/index.js';
import { judgeHealth, lagWithLosses } from '../../../../src/supervisor/core/health/index.js';
import { acceptLosses } from '../../../../src/supervisor/runtime/index.js';
import { OwnedCursors } from '../../../../src/supervisor/runtime/recovery/sessions.js';
import { Process, type ProcessHost } from '../../../../src/testing/simulator/process.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { encodeEntry } from '../../../support/stage-entries.js';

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
  const write = (first: number, count: number, key = 'k') => {
    for (const n of numbers(first, count)) {
      const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: clock.now(), partitionKey: key };
      a.append(a.route(segmentHash(hashKey(key))).segmentId, encodeMessage(Buffer.from(String(n)), { outer }));
    }
  };
  const start = (overrides: Partial<EntrySource> = {}) => {
    const replicator = createReplicator(
      { source: { ...a.source('b'), ...overrides }, remote: b.remote('a', { dedup }), cursors, clock },
      { codecs },
    );
    onTestFinished(() => void replicator.stop());
    replicator.start();
    return replicator;
  };
  const copies = (segmentId = 0) =>
    b.entries(segmentId).flatMap(({ bytes }) => {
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
  /** Splits the segment that gets the messages, and returns its id. */
  const split = () => {
    const { segmentId } = a.route(segmentHash(hashKey('k')));
    a.change((layout) => splitSegment(layout, segmentId, { nowMs: clock.now() }));
    return segmentId;
  };
  const prune = (segmentId: number) => a.change((layout) => pruneSegment(layout, segmentId));
  const pass = (ms: number) => timeline.advance(ms);
  const stop = (replicator: Replicator) => Promise.all([replicator.stop(), pass(1_000)]);
  return { ...topics, cursors, write, start, stop, copies, prepare, split, prune, pass, clock };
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
        expect.stringMatching(new RegExp(`^clusterWentBack: ${side} was restored.* after 0:19 up to 0:`)),
      ]);
    },
  );
});

it.each([
  ['active', 'a'],
  ['active', 'c'],
  ['sealed', 'a'],
] as const)(
  'if the source is restored and then a remote with dedup windows, its %s segment gets no older message again (cursors on %s)',
  async (state, keeper) => {
    const { a, b, start, write, pass, copies, clock } = world('window', keeper);
    const splitRemote = (id: number) => b.change((layout) => splitSegment(layout, id, { nowMs: clock.now() }));
    const segmentOf = (key: string) => b.route(segmentHash(hashKey(key))).segmentId;
    splitRemote(0);
    const first = segmentOf('k');
    const other = [...'abcdefgh'].find((key) => segmentOf(key) !== first);
    start();
    write(0, 20);
    await pass(3_000);
    if (state === 'sealed') splitRemote(first);
    const restores = [a.backUp(), b.backUp()] as const;
    write(20, 5);
    await pass(3_000);
    restores[0]();
    // The segment of this key has no older copy, so all entries are read again after the next restore.
    write(25, 1, other);
    await pass(150_000);
    restores[1]();
    await pass(150_000);
    expect([...b.layout.segments.keys()].flatMap((id) => copies(id)).sort((x, y) => x - y)).toEqual([
      ...numbers(0, 20),
      25,
    ]);
  },
);

it('copies that the remote has lost and the source has deleted are a critical problem, until an operator accepts it', async () => {
  const { a, b, cursors, start, prepare, write, pass, copies, clock } = world('window', 'a');
  const replicator = start();
  const restore = await prepare(b);
  await pass(150_000);
  a.trim(0, { ledgerId: 0n, entryId: 39n });
  restore();
  write(70, 1);
  await pass(5_000);
  expect(copies()).toEqual([...numbers(0, 20), ...numbers(40, 31)]);
  const lost =
    'messagesLost: b was restored and lacks entries of segment 0 after 0:19 up to 0:39, which a has deleted since';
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

it.each([
  ['window', 'a'],
  ['readBack', 'c'],
] as const)(
  'with dedup by %s and the cursors on %s, lost copies of a segment that is pruned just after the step back are reported once',
  async (dedup, keeper) => {
    const { b, start, stop, prepare, write, split, prune, pass, copies, clock } = world(dedup, keeper);
    const replicator = start();
    const restore = await prepare(b);
    split();
    write(70, 5);
    await pass(15_000);
    restore();
    write(75, 1);
    for (let i = 0; i < 1_500 && replicator.status().stepBacks === undefined; i++) await pass(100);
    prune(0);
    await pass(5_000);
    await stop(replicator);
    const next = start();
    await pass(5_000);
    expect(copies()).toEqual([...numbers(0, 20), ...numbers(70, 6)]);
    expect(next.status().losses).toHaveLength(1);
    expect(problemsOf(next, clock.now())).toContainEqual(expect.stringMatching(/^messagesMaybeLost: .* deleted/));
  },
);

it('a parent segment that is pruned after all was sent again is no loss, even if the remote has pruned the last copies', async () => {
  const { b, start, prepare, write, split, prune, pass, copies, clock } = world('window', 'a');
  const replicator = start();
  const restore = await prepare(b);
  split();
  write(70, 5);
  await pass(15_000);
  restore();
  await pass(150_000);
  expect(copies()).toEqual(numbers(0, 75));
  b.change((layout) => splitSegment(layout, 0, { nowMs: clock.now() }));
  await pass(15_000);
  b.change((layout) => pruneSegment(layout, 0));
  prune(0);
  await pass(150_000);
  expect(replicator.status().losses ?? []).toEqual([]);
});

it('an encrypted batch that a split of the remote holds up is sent when a restore undoes the split', async () => {
  const { a, b, start, pass, clock } = world('window', 'a');
  // The batch has no stamp, so it fits only a segment with one bucket.
  b.change((layout) => rebucketSegment(layout, 0, [], { nowMs: clock.now() }));
  const restore = b.backUp();
  b.change((layout) => splitSegment(layout, 1, { nowMs: clock.now() }));
  const replicator = start();
  const held = () => replicator.status().segments[0]?.held?.reason;
  a.append(0, { head: encodeEntry('encrypted', ['2.7', '9.1'], clock.now()), payload: new Uint8Array() });
  await pass(3_000);
  expect(held()).toBe('encryptedBatch');
  restore();
  await pass(5_000);
  expect([held(), b.entries(1).length]).toEqual([undefined, 1]);
});

const never = () => new Promise<never>(() => undefined);
/** Lets a replicator share the segments with other processes. It gets each claim, or none. */
const GETS_CLAIMS: Partial<EntrySource> = { claim: async () => ({ ending: never(), release: async () => undefined }) };
const GETS_NO_CLAIM: Partial<EntrySource> = { claim: (_, signal) => orAborted(never(), signal) };

describe.each([...HOSTS, ['window', 'b'] as const])(
  'with dedup by %s and the cursors on cluster %s',
  (dedup, keeper) => {
    it.each([
      ['active', 'runs', 'alone'],
      ['active', 'runs', 'with others'],
      ['active', 'is stopped', 'alone'],
      ['sealed', 'runs', 'with others'],
      ['sealed', 'is stopped', 'alone'],
    ] as const)(
      'if a backup brings back a pruned segment as %s while the replicator %s (%s), b gets each message once',
      async (state, mode, company) => {
        const { a, start, stop, write, split, prune, pass, copies } = world(dedup, keeper);
        const begin = () => start(company === 'alone' ? {} : GETS_CLAIMS);
        let replicator = begin();
        await pass(1_000);
        const first = split();
        await pass(3_000);
        prune(first);
        write(0, 20);
        await pass(3_000);
        const sealed = state === 'sealed' ? split() : undefined;
        const restore = a.backUp();
        write(20, 5);
        const segmentId = sealed ?? split();
        await pass(5_000);
        prune(segmentId);
        await pass(3_000);
        if (mode === 'is stopped') await stop(replicator);
        restore();
        write(25, 10);
        if (mode === 'is stopped') replicator = begin();
        await pass(10_000);
        expect(copies()).toEqual(numbers(0, 35));
        expect(replicator.status().stepBacks ?? []).toMatchObject(
          keeper === 'a' && dedup === 'window' ? [{}] : [{ side: 'source' }],
        );
      },
    );
  },
);

it('a restored layout that shares no segment with the last one is not taken for a new topic', async () => {
  const { a, start, prepare, write, split, prune, pass, copies } = world('readBack', 'b');
  const replicator = start();
  const restore = await prepare(a);
  split();
  await pass(3_000);
  prune(0);
  await pass(3_000);
  restore();
  write(70, 5);
  await pass(5_000);
  expect([copies(), replicator.status().state]).toEqual([numbers(0, 75), 'running']);
});

it('only the first segment and the last 100 pruned ones keep their cursors', async () => {
  const { a, cursors, start, prune, pass, clock } = world('window', 'c');
  start();
  for (let segmentId = 0; segmentId < 103; segmentId++) {
    a.change((layout) => rebucketSegment(layout, segmentId, segmentId % 2 === 0 ? [100] : [], { nowMs: clock.now() }));
    await pass(1_000);
    prune(segmentId);
  }
  await pass(1_000);
  const drained = [...(await cursors.load())].flatMap(([segmentId, record]) => (record.drained ? segmentId : []));
  expect(drained).toEqual([0, ...numbers(3, 100)]);
});

describe('a restored source has given new entries to a drained segment, and sealed it again', () => {
  /** Returns the function that restores a backup of b in which the segment is drained up to its first seal. */
  async function sealTwice({ a, b, start, stop, write, split, pass }: ReturnType<typeof world>, oldCopies = 0) {
    const replicator = start(GETS_CLAIMS);
    write(0, 20);
    await pass(3_000);
    const restoreSource = a.backUp();
    const addCopies = (count: number) => {
      const outer = { producerName: 'c', sequenceId: 0n, publishTimeMs: 1, replicatedFrom: 'c' };
      for (let i = 0; i < count; i++) a.append(0, encodeMessage(Buffer.from('copy'), { outer }));
    };
    // The forgotten end of the segment comes after its new end, so no position shows that the subscription has passed new entries.
    addCopies(oldCopies);
    write(20, 50);
    await pass(3_000);
    split();
    await pass(3_000);
    const restoreRemote = b.backUp();
    await stop(replicator);
    restoreSource();
    write(70, 5);
    addCopies(oldCopies);
    split();
    write(75, 5);
    return restoreRemote;
  }

  it.each([0, 3, 1_200])(
    'a remote that goes back to before that with its cursors gets the entries again, with %i old copies after them',
    async (oldCopies) => {
      const made = world('readBack', 'b');
      const restoreRemote = await sealTwice(made, oldCopies);
      const replicator = made.start(GETS_CLAIMS);
      await made.pass(10_000);
      await made.stop(replicator);
      expect(made.a.backlog(0, 'b')).toBe(0);
      restoreRemote();
      made.start(GETS_CLAIMS);
      await made.pass(10_000);
      expect(made.copies()).toEqual(numbers(0, 80));
    },
  );

  it('a process that has written no cursor stops calling the segment drained when the cursors go back', async () => {
    const made = world('readBack', 'b');
    const restoreRemote = await sealTwice(made);
    const owner = made.start(GETS_CLAIMS);
    await made.pass(10_000);
    const other = made.start(GETS_NO_CLAIM);
    await made.stop(owner);
    expect(other.hasDrained(0)).toBe(true);
    restoreRemote();
    await made.pass(120_000);
    expect(other.hasDrained(0)).toBe(false);
  });

  it('no process calls the segment drained while its owner waits for an answer of the source', async () => {
    const made = world('readBack', 'b');
    await sealTwice(made);
    const both = [made.start(GETS_NO_CLAIM), made.start({ ...GETS_CLAIMS, holds: never })];
    await made.pass(120_000);
    expect(both.map((one) => [one.hasDrained(0), one.status().segments[0]?.state])).toEqual([
      [false, 'waiting'],
      [false, 'waiting'],
    ]);
  });
});

it('other processes believe a drained segment without a started child as soon as its owner has checked it', async () => {
  const { start, stop, write, split, pass } = world('readBack', 'b');
  const claim: EntrySource['claim'] = (segmentId, signal) =>
    (segmentId === 0 ? GETS_CLAIMS : GETS_NO_CLAIM).claim?.(segmentId, signal) ?? never();
  write(0, 5);
  split();
  const first = start({ claim });
  await pass(3_000);
  await stop(first);
  const other = start(GETS_NO_CLAIM);
  await pass(3_000);
  expect(other.hasDrained(0)).toBe(false);
  start({ claim });
  await pass(3_000);
  expect(other.hasDrained(0)).toBe(true);
});

it('a restored remote is reported although the cursor of an undone segment with the same id is as far as the subscription', async () => {
  const { a, b, start, stop, write, split, pass } = world('readBack', 'b');
  const splitAndReplicate = async (first: number) => {
    split();
    write(first, 5);
    const replicator = start();
    await pass(5_000);
    await stop(replicator);
  };
  const restoreSource = a.backUp();
  await splitAndReplicate(0);
  const restoreRemote = b.backUp();
  restoreSource();
  await splitAndReplicate(5);
  restoreRemote();
  const replicator = start();
  await pass(5_000);
  expect(replicator.status().stepBacks).toMatchObject([{ side: 'cursors' }]);
});

it('a second restore of the remote brings the parent again, although the child has searched a segment that is intact', async () => {
  const { a, b, start, write, copies, pass, clock } = world('readBack', 'c');
  start();
  write(0, 5);
  await pass(3_000);
  b.change((layout) => splitSegment(layout, 0, { nowMs: clock.now() }));
  write(5, 5);
  await pass(3_000);
  const restores = [b.backUp(), b.backUp()];
  write(10, 5);
  a.change((layout) => rebucketSegment(layout, 0, [100], { nowMs: clock.now() }));
  write(15, 5);
  await pass(3_000);
  for (const restore of restores) {
    restore();
    await pass(200_000);
    expect([0, 1, 2].flatMap((segmentId) => copies(segmentId))).toEqual(numbers(0, 20));
  }
});

it('an acknowledgement that fails after a drained segment has no backlog any more is no failure', async () => {
  const { a, start, write, split, pass, clock } = world('readBack', 'b');
  write(0, 5);
  split();
  let calls = 0;
  const acknowledge: EntrySource['acknowledge'] = async (...args) => {
    if (calls++ > 0) return a.source('b').acknowledge(...args);
    await clock.sleep(2_000, new AbortController().signal);
    throw new Error('the consumer is closed');
  };
  const replicator = start({ ...GETS_CLAIMS, acknowledge });
  await pass(10_000);
  expect(calls).toBeGreaterThan(1);
  expect(replicator.status().segments.flatMap(({ failure }) => failure ?? [])).toEqual([]);
});

it('a segment waits for its grandparent, whose cursor a restore has removed', async () => {
  const made = world('readBack', 'b');
  made.write(0, 3);
  made.split();
  const parentId = made.split();
  made.write(3, 3);
  const parent = { session: 1, createdAtMs: made.clock.now(), drained: true, skipped: [], checkpoints: new Map() };
  await made.cursors.write(new Map([[parentId, parent]]));
  made.start({
    async claim(segmentId, signal) {
      if (segmentId === 0) await made.clock.sleep(20_000, signal);
      return { ending: new Promise(() => undefined), release: async () => undefined };
    },
  });
  await made.pass(90_000);
  expect(made.copies()).toEqual(numbers(0, 6));
});

it('a layout controller follows a restore that its leader outlasts', async () => {
  const { a, clock, split, pass } = world('readBack', 'b');
  const restore = a.backUp();
  split();
  const controller = createLayoutController(
    { host: a.layoutHost(), channel: new MemoryPeers().channel('a'), clock },
    { cluster: 'a', topic: 't', members: ['a', 'b'], caps: { maxSegments: 64, maxEntryBucketsPerSegment: 64 } },
  );
  onTestFinished(() => void controller.stop());
  await Promise.all([controller.start(), pass(1_000)]);
  expect(controller.status()?.epoch).toBe(1);
  restore();
  await pass(1_000);
  expect(controller.status()?.epoch).toBe(0);
});

it('a restored destination that has deleted its copies gets only what its restored cursor lacks', async () => {
  const made = world('readBack', 'b');
  made.start();
  (await made.prepare(made.b))();
  made.b.trim(0, made.b.entries(0).at(-1)?.position ?? expect.unreachable(), { force: true });
  made.write(70, 5);
  await made.pass(90_000);
  expect(made.copies()).toEqual(numbers(20, 55));
});

it('a replaced process that finds a step back does not take the topic back from its successor', async () => {
  const { b, start, prepare, pass, copies } = world('window', 'c');
  const replaced = start();
  const events: string[] = [];
  void (async () => {
    for await (const { type } of replaced) events.push(type);
  })();
  const restore = await prepare(b);
  start();
  await pass(1_000);
  restore();
  await pass(60_000);
  expect([events, copies()]).toEqual([['wentBack', 'stoppedBy'], numbers(0, 70)]);
});

/** The ids of the segments that the status shows as fenced. */
function fencedIn(replicator: Replicator): number[] {
  return replicator
    .status()
    .segments.filter(({ waitingFor }) => waitingFor.for === 'operator' && waitingFor.reason === 'fenced')
    .map(({ segmentId }) => segmentId);
}

describe.each(['window', 'readBack'] as const)(
  'with dedup by %s, a restore takes copies of one of two segments',
  (dedup) => {
    const [LOW, HIGH] = [0, 1].map((half) =>
      numbers(0, 20)
        .map(String)
        .find((key) => hashKey(key) >>> 31 === half),
    );

    /** Restores the remote, and writes to both segments. `onStepBack` runs before the replicator stores its new cursors. */
    async function restoredUnderTraffic(onStepBack?: (cursors: CursorStore) => Promise<unknown>) {
      const { a, b, cursors, clock, write, pass, copies } = world(dedup, 'c');
      for (const topic of [a, b]) topic.change((layout) => splitSegment(layout, 0, { nowMs: clock.now() }));
      const store: CursorStore = {
        ...cursors,
        async write(changes) {
          if ([...changes.values()].some((record) => record?.stepBack)) await onStepBack?.(cursors);
          return cursors.write(changes);
        },
      };
      const ports = { source: a.source('b'), remote: b.remote('a', { dedup }), cursors: store, clock };
      const replicator = createReplicator(ports, { codecs, cursorDelayMs: 50 });
      onTestFinished(() => void replicator.stop());
      const events: string[] = [];
      void (async () => {
        for await (const event of replicator) events.push(event.type === 'stoppedBy' ? event.reason : event.type);
      })();
      replicator.start();
      write(0, 1, LOW);
      write(100, 1, HIGH);
      await pass(3_000);
      const restore = b.backUp();
      write(1, 1, LOW);
      await pass(3_000);
      restore();
      const shown = new Set<number>();
      for (const n of numbers(1, 60)) {
        write(1 + n, 1, LOW);
        write(100 + n, 1, HIGH);
        await pass(50);
        for (const segmentId of fencedIn(replicator)) shown.add(segmentId);
      }
      await pass(3_000);
      return { replicator, events, shown, copies };
    }

    it('the replicator shows its own fence neither as an event nor in its status', async () => {
      const { events, shown, copies } = await restoredUnderTraffic();
      expect(events).toContain('wentBack');
      expect([events.includes('fenced'), shown]).toEqual([false, new Set()]);
      expect([copies(1), copies(2)]).toEqual([numbers(0, 62), numbers(100, 61)]);
    });

    it('a takeover during the step back is reported, and the status shows it for both segments', async () => {
      const { replicator, events } = await restoredUnderTraffic((cursors) =>
        new OwnedCursors(cursors).own({ next: () => 0.5 }),
      );
      expect([events.includes('fenced'), fencedIn(replicator)]).toEqual([true, [1, 2]]);
    });
  },
);
