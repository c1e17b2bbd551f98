/** A remote prunes a segment. The replicator must tell one that had its copies from one that was restored first. */
import { createLayout, createReplicator, type RemoteTopic, type Replicator, writeEntries } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { mergeSegments, parseEntry, pruneSegment, splitSegment } from 'isthmus/core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Process, type ProcessHost } from '../../../../src/testing/simulator/process.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';

const numbers = (count: number) => Array.from({ length: count }, (_, i) => i);
/** The number in a key is its hash, so the key `0` is in the first segment, and `65535` in the last. */
const segmentHash = (key: Uint8Array) => Number(Buffer.from(key));

function world({
  segments = 1,
  dedup = 'window' as 'window' | 'readBack',
  wrap = (remote: RemoteTopic) => remote,
  keeper = 'a',
}) {
  const timeline = new Timeline(true);
  const { clock } = new Process({ clock: timeline.clock, nowMs: () => timeline.clock.nowMs } as ProcessHost, 1);
  const a = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs: 1 }) });
  const b = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments, nowMs: 1 }) });
  const pass = (ms: number) => timeline.advance(ms);
  /** The messages of each pruned segment of b, which its consumers have got. */
  let consumed: readonly number[] = [];
  let [written, replicator] = [0, undefined as Replicator | undefined];
  const storedIn = (segmentId: number) =>
    b.entries(segmentId).flatMap(({ bytes }) => {
      const { metadata, payload } = parseEntry(bytes);
      return metadata.markerType === undefined ? Number(Buffer.from(payload)) : [];
    });
  return {
    a,
    pass,
    start() {
      const ports = { source: { ...a.source('b'), segmentHash }, remote: wrap(b.remote('a', { dedup })) };
      const started = createReplicator(
        { ...ports, cursors: (keeper === 'a' ? a : b).cursors('b'), clock },
        { codecs: {} },
      );
      onTestFinished(() => void started.stop());
      started.start();
      replicator = started;
    },
    stop: () => Promise.all([replicator?.stop(), pass(1_000)]),
    async restart() {
      await pass(70_000);
      await this.stop();
      this.start();
    },
    async replicate(...keys: number[]) {
      for (const key of keys) {
        const message = { partitionKey: String(key), payload: Buffer.from(String(written++)) };
        const options = { producerName: 'p', publishTimeMs: clock.now(), segmentHash };
        for (const { segmentId, buffers } of writeEntries(a.layout, [message], options)) a.append(segmentId, buffers);
      }
      await pass(3_000);
    },
    backUp() {
      const [restore, before] = [b.backUp(), consumed];
      return () => {
        restore();
        consumed = before;
      };
    },
    split: (id: number) => b.change((layout) => splitSegment(layout, id, { nowMs: clock.now() })),
    merge: (left: number, right: number) =>
      b.change((layout) => mergeSegments(layout, left, right, { nowMs: clock.now() })),
    prune() {
      for (const { segmentId, state } of b.layout.segments.values()) {
        if (state === 'active') continue;
        consumed = [...consumed, ...storedIn(segmentId)];
        b.change((layout) => pruneSegment(layout, segmentId));
      }
    },
    /** After all checks have had their time: the messages that b has got, and what the replicator reports. */
    async outcome() {
      await pass(150_000);
      const { stepBacks = [], losses = [] } = replicator?.status() ?? {};
      const got = [...consumed, ...[...b.layout.segments.keys()].flatMap(storedIn)].sort((x, y) => x - y);
      return { got, reports: [...stepBacks.map(({ side }) => side), ...losses.map(({ certainty }) => certainty)] };
    },
  };
}

type World = ReturnType<typeof world>;

const CHANGES: readonly (readonly [string, (made: World) => void])[] = [
  ['splits', (made) => made.split(0)],
  ['merges', (made) => made.merge(0, 1)],
  [
    'splits and then merges with a neighbour',
    (made) => {
      made.split(0);
      made.merge(3, 1);
    },
  ],
];

function withoutFloors(remote: RemoteTopic, floors?: readonly []): RemoteTopic {
  const watermark: RemoteTopic['watermark'] = async (...question) => {
    const answer = await remote.watermark(...question);
    if (answer.type !== 'known') return answer;
    return { ...answer, floors };
  };
  return { ...remote, watermark };
}

/** The remotes whose new segments do not show what their parents had. */
const BLIND = [{ dedup: 'readBack' }, { dedup: 'window', wrap: withoutFloors }] as const;

describe.each(['runs', 'is stopped'])('while the replicator %s', (mode) => {
  async function meanwhile(made: World, change: () => void) {
    if (mode === 'is stopped') await made.stop();
    change();
    made.prune();
    if (mode === 'is stopped') made.start();
  }

  it.each(CHANGES)('a restored remote that %s and prunes at once gets its lost copies again', async (_, change) => {
    const made = world({ segments: 2 });
    made.start();
    await made.replicate(0, 65535);
    const restore = made.backUp();
    await made.replicate(0, 0x7000, 0);
    await meanwhile(made, () => {
      restore();
      change(made);
    });
    expect(await made.outcome()).toEqual({ got: numbers(5), reports: ['remote'] });
  });

  it.each(CHANGES)('a healthy remote that %s and prunes at once gets no copy again', async (_, change) => {
    for (const options of [{}, ...BLIND.map((blind) => ({ ...blind, keeper: 'b' }))]) {
      const made = world({ segments: 2, ...options });
      made.start();
      await made.replicate(65535, 0, 0x7000, 0);
      await meanwhile(made, () => change(made));
      expect(await made.outcome()).toEqual({ got: numbers(4), reports: [] });
    }
  });

  it.each(BLIND)(
    'a restored remote with $dedup, and neither floors nor cursors, reports once what it has pruned',
    async (blind) => {
      const made = world({ segments: 2, ...blind });
      made.start();
      await made.replicate(0, 65535);
      const restore = made.backUp();
      await made.replicate(0, 0);
      await meanwhile(made, () => {
        restore();
        made.merge(0, 1);
      });
      // A remote that is read back and shares no segment with its last layout stops the replicator, as a new topic does.
      for (let i = 0; i < 2; i++) await made.restart();
      expect(await made.outcome()).toEqual({ got: numbers(2), reports: ['possible'] });
    },
  );

  it.each(BLIND)(
    'a remote with $dedup, and neither floors nor cursors, may prune a segment that was seen sealed',
    async (blind) => {
      const made = world({ segments: 2, ...blind });
      made.start();
      await made.replicate(65535, 0, 0);
      // The copies are now those of a drained parent.
      for (const splitsSource of [false, true]) {
        if (splitsSource) made.a.change((layout) => splitSegment(layout, 0, { nowMs: 2 }));
        await made.pass(5_000);
        splitsSource ? made.split(2) : made.merge(0, 1);
        await made.pass(blind.dedup === 'window' ? 15_000 : 1_000);
        await meanwhile(made, () => undefined);
        expect(await made.outcome()).toEqual({ got: numbers(3), reports: [] });
      }
    },
  );

  it.each(BLIND)(
    'a remote with $dedup, and neither floors nor cursors, is reported if it goes back to before a checked seal',
    async (blind) => {
      const made = world({ segments: 3, ...blind });
      made.start();
      await made.replicate(0, 0x7000);
      const restore = made.backUp();
      await made.replicate(0);
      made.merge(0, 1);
      await made.pass(15_000);
      made.prune();
      await made.pass(70_000);
      await meanwhile(made, () => {
        restore();
        made.merge(0, 1);
      });
      expect((await made.outcome()).reports).not.toEqual([]);
    },
  );

  it('a restored remote that repeats a split, and so shares no segment with its last layout, is no new topic', async () => {
    const made = world({});
    made.start();
    await made.replicate(0);
    const restore = made.backUp();
    await made.replicate(0, 65535);
    made.split(0);
    made.prune();
    await made.pass(30_000);
    await meanwhile(made, () => {
      restore();
      made.split(0);
    });
    expect(await made.outcome()).toEqual({ got: numbers(3), reports: ['remote'] });
  });
});

it('a copy that only a floor shows stays evidence, so a later restore is found although all segments are pruned', async () => {
  const made = world({ segments: 2 });
  made.start();
  const restore = made.backUp();
  await made.replicate(0, 0);
  made.merge(0, 1);
  made.prune();
  await made.pass(30_000);
  await made.replicate();
  restore();
  made.split(0);
  made.split(2);
  made.prune();
  expect(await made.outcome()).toEqual({ got: numbers(2), reports: ['remote'] });
});

it('a remote without floors that had one segment gets its lost copies again', async () => {
  const made = world({ wrap: withoutFloors });
  made.start();
  const restore = made.backUp();
  await made.replicate(0, 65535);
  restore();
  made.split(0);
  made.prune();
  expect(await made.outcome()).toEqual({ got: numbers(2), reports: ['remote'] });
});

it('a merged segment that has given up its floors is not taken for a restore, if its parents were seen sealed', async () => {
  const made = world({ segments: 2, wrap: (remote) => withoutFloors(remote, []) });
  made.start();
  await made.replicate(65535, 0, 0);
  made.merge(0, 1);
  await made.pass(30_000);
  made.prune();
  expect(await made.outcome()).toEqual({ got: numbers(3), reports: [] });
});

it('lost copies of a pruned segment that the source has deleted are reported as lost', async () => {
  const made = world({});
  made.start();
  await made.replicate(0);
  const restore = made.backUp();
  await made.replicate(0, 0);
  await made.pass(150_000);
  made.a.trim(0, { ledgerId: 0n, entryId: 1n });
  restore();
  made.split(0);
  made.prune();
  expect(await made.outcome()).toEqual({ got: [0, 2], reports: ['remote', 'certain'] });
});

it('the answer of a remote that has pruned a segment while it was asked proves nothing', async () => {
  let meanwhile = (): void => undefined;
  const holds = async () => {
    meanwhile();
    return true;
  };
  const made = world({ segments: 2, dedup: 'readBack', wrap: (remote) => ({ ...remote, holds }) });
  made.start();
  await made.replicate(0, 65535);
  const restore = made.backUp();
  await made.replicate(0, 0);
  restore();
  made.split(0);
  meanwhile = made.prune;
  expect(await made.outcome()).toEqual({ got: numbers(2), reports: ['possible'] });
});

it('a healthy remote with floors is not reported for a pruned segment that the cursor of an earlier release names', async () => {
  const made = world({ segments: 2 });
  made.start();
  await made.replicate(65535, 0, 0);
  await made.stop();
  const cursors = made.a.cursors('b');
  const record = (await cursors.load()).get(0) ?? expect.unreachable();
  const lastCopies = (record.lastCopies ?? []).map(({ range: _, ...copy }) => copy);
  await cursors.write(new Map([[0, { ...record, lastCopies }]]));
  made.merge(0, 1);
  made.prune();
  made.start();
  expect(await made.outcome()).toEqual({ got: numbers(3), reports: [] });
});
