/** A rebuilt source cluster reuses positions. The replicator must not mistake the new entries for already replicated ones. */
import {
  type CursorRecord,
  type CursorStore,
  createLayout,
  createReplicator,
  defaultCodecs,
  type RemoteTopic,
  type Replicator,
  type SegmentClaim,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { parseEntry } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { encodeEntry } from '../../../support/stage-entries.js';
import { until } from '../../../support/until.js';
import { legacyLayout, migratedLayout } from '../../../testing/simulator/cluster/classic-layouts.js';

const codecs = await defaultCodecs();

function sourceOf(
  createdAtMs: number,
  entries: number,
  layout = createLayout({ segments: 1, buckets: 1, nowMs: createdAtMs }),
): MemoryTopic {
  const topic = new MemoryTopic({ cluster: 'a', layout });
  for (let i = 0; i < entries; i++) {
    topic.append(0, { head: encodeEntry('single', ['-'], createdAtMs + i), payload: new Uint8Array() });
  }
  return topic;
}

it.each(['a', 'b'])('a running replicator stops if the topic is created again on cluster %s', async (cluster) => {
  const remote = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 1, buckets: 1, nowMs: 1 }) });
  const source = sourceOf(1_000, 3);
  const later = createLayout({ segments: 2, buckets: 1, nowMs: 2_000 });
  let recreate = () => {};
  const recreated = new Promise<void>((resolve) => {
    recreate = resolve;
  });
  async function* replaced<T>(first: AsyncIterable<T>, second: T, isHere: boolean): AsyncGenerator<T> {
    for await (const layout of first) {
      yield layout;
      if (!isHere) continue;
      await recreated;
      yield second;
    }
  }
  const [from, to] = [source.source('b'), remote.remote('a')];
  const ports = {
    source: { ...from, layouts: (signal: AbortSignal) => replaced(from.layouts(signal), later, cluster === 'a') },
    remote: {
      ...to,
      layouts: (signal: AbortSignal) => replaced(to.layouts(signal), { cluster: 'b', ...later }, cluster === 'b'),
    },
    cursors: source.cursors('b'),
  };
  const replicator = createReplicator(ports, { codecs, maxReplicaLagMs: 0, cursorDelayMs: 0 });
  replicator.start();
  await until(() => source.backlog(0, 'b') === 0);
  expect(replicator.status()).toMatchObject({ state: 'running' });
  recreate();
  await until(() => replicator.status().state === 'stopped');
  expect(replicator.status().failure).toBe(
    `the topic was deleted and created again on cluster "${cluster}": call createReplicator again`,
  );
  await replicator.stop();
});

it.each([
  ['created again', 2_000],
  ['restored', 500],
])('an acknowledgement that waits for its check is dropped when the source is %s', async (_, createdAtMs) => {
  const remote = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 1, buckets: 1, nowMs: 1 }) });
  const topic = sourceOf(1_000, 3);
  const cursors = topic.cursors('b');
  const checking = Promise.withResolvers<void>();
  const replaced = Promise.withResolvers<void>();
  let isFirstRun = true;
  const source = {
    ...topic.source('b'),
    async *layouts() {
      if (!isFirstRun) return;
      isFirstRun = false;
      try {
        yield topic.layout;
        await checking.promise;
        yield createLayout({ segments: 1, buckets: 1, nowMs: createdAtMs });
      } finally {
        replaced.resolve();
      }
    },
    async holds() {
      if ((await cursors.load()).get(0)?.settled === undefined) return true;
      checking.resolve();
      await replaced.promise;
      return true;
    },
  };
  const replicator = createReplicator(
    { source, remote: remote.remote('a'), cursors },
    { codecs, maxReplicaLagMs: 0, cursorDelayMs: 0 },
  );
  replicator.start();
  await replaced.promise;
  await new Promise(setImmediate);
  await replicator.stop();
  expect(topic.backlog(0, 'b')).toBe(3);
});

describe.each(['window', 'readBack'] as const)('a rebuilt source, with %s dedup', (dedup) => {
  it.each([
    ['shorter than before', 'lost', 300],
    ['longer than before', 'lost', 800],
    ['shorter than before', 'kept', 300],
    ['longer than before', 'kept', 800],
  ])(
    'if the source topic was created again, is %s and its cursors were %s, all its %i entries are replicated',
    async (_, cursorsWere, entries) => {
      const remote = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 1, buckets: 1, nowMs: 1 }) });
      const first = sourceOf(1_000, 500);
      const second = sourceOf(100_000, entries);
      for (const source of [first, second]) {
        const cursors = (cursorsWere === 'kept' ? first : source).cursors('b');
        const ports = { source: source.source('b'), remote: remote.remote('a', { dedup }), cursors };
        const replicator = createReplicator(ports, { codecs, maxReplicaLagMs: 0, cursorDelayMs: 0 });
        replicator.start();
        await until(() => source.backlog(0, 'b') === 0);
        await replicator.stop();
      }
      const stored = remote.entries(0).filter(({ bytes }) => parseEntry(bytes).metadata.markerType === undefined);
      expect(stored).toHaveLength(500 + entries);
    },
  );
});

describe('a classic source topic that was created again, with the cursors of the old one', () => {
  const remoteTopic = () =>
    new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 1, buckets: 1, nowMs: 1 }) });

  function replicate(source: MemoryTopic, remote: RemoteTopic, cursors: CursorStore): Replicator {
    const replicator = createReplicator(
      { source: source.source('b'), remote, cursors },
      { codecs, maxReplicaLagMs: 0, cursorDelayMs: 0 },
    );
    replicator.start();
    return replicator;
  }

  async function replicateAll(source: MemoryTopic, remote: RemoteTopic, cursors: CursorStore): Promise<void> {
    const replicator = replicate(source, remote, cursors);
    await until(() => [...source.layout.segments.keys()].every((id) => source.backlog(id, 'b') === 0));
    await replicator.stop();
  }

  it.each([300, 800])(
    'if a classic topic is deleted and created again, its %i new entries are replicated to a remote without dedup windows',
    async (entries) => {
      const remote = remoteTopic();
      const first = sourceOf(1_000, 500, legacyLayout(1, 1_000));
      const cursors = first.cursors('b');
      await replicateAll(first, remote.remote('a', { dedup: 'readBack' }), cursors);
      const second = sourceOf(100_000, entries, legacyLayout(1, 100_000));
      await replicateAll(second, remote.remote('a', { dedup: 'readBack' }), cursors);
      const stored = remote.entries(0).filter(({ bytes }) => parseEntry(bytes).metadata.markerType === undefined);
      expect(stored).toHaveLength(500 + entries);
    },
  );

  it('if a classic source topic is migrated to a scalable one, fully replicated and then recreated, the entries of the new topic are replicated', async () => {
    const remote = remoteTopic();
    const layout = legacyLayout(1, 1_000);
    const first = sourceOf(1_000, 5, layout);
    const cursors = first.cursors('b');
    first.change(() => migratedLayout(layout, 1, 2_000));
    await replicateAll(first, remote.remote('a', { dedup: 'readBack' }), cursors);
    expect((await cursors.load()).get(0)?.drained).toBe(true);
    const second = sourceOf(100_000, 5, legacyLayout(1, 100_000));
    await replicateAll(second, remote.remote('a', { dedup: 'readBack' }), cursors);
    const stored = remote.entries(0).filter(({ bytes }) => parseEntry(bytes).metadata.markerType === undefined);
    expect(stored).toHaveLength(10);
  });

  it('after a migrated topic is recreated, the outdated checkpoints of its drained partitions do not stop replication', async () => {
    const remote = remoteTopic().remote('a', { dedup: 'readBack' });
    const layout = legacyLayout(1, 1_000);
    const first = sourceOf(1_000, 5, layout);
    const cursors = first.cursors('b');
    first.change(() => migratedLayout(layout, 1, 2_000));
    first.append(1, { head: encodeEntry('single', ['-'], 3_000), payload: new Uint8Array() });
    await replicateAll(first, remote, cursors);
    await remote.pin?.move(0, (await remote.pin.end(0)) ?? expect.unreachable());
    await replicateAll(sourceOf(100_000, 5, legacyLayout(1, 100_000)), remote, cursors);
  });

  it('a process that claims a partition after its migration leaves the drained cursor of the partition unchanged', async () => {
    const remote = remoteTopic().remote('a', { dedup: 'readBack' });
    const layout = legacyLayout(1, 1_000);
    const topic = sourceOf(1_000, 5, layout);
    const cursors = topic.cursors('b');
    const granted = Promise.withResolvers<SegmentClaim>();
    const drained: boolean[] = [];
    const write: CursorStore['write'] = (changes) => {
      const record = changes.get(0);
      if (record !== undefined) drained.push(record.drained);
      return cursors.write(changes);
    };
    const source = { ...topic.source('b'), claim: () => granted.promise };
    const late = createReplicator({ source, remote, cursors: { ...cursors, write } }, { codecs });
    late.start();
    await until(() => late.status().segments.length === 1);
    topic.change(() => migratedLayout(layout, 1, 2_000));
    await replicateAll(topic, remote, cursors);
    granted.resolve({ ending: new Promise(() => undefined), release: async () => undefined });
    await until(() => drained.includes(true));
    await late.stop();
    expect(drained).toEqual([true]);
  });

  it.each([300, 800])(
    'after a classic topic was created again with %i entries, a remote with dedup windows would discard new entries, so replication from a source whose `holds` misses that stops',
    async (entries) => {
      const remote = remoteTopic();
      const first = sourceOf(1_000, 500, legacyLayout(1, 1_000));
      const cursors = first.cursors('b');
      await replicateAll(first, remote.remote('a'), cursors);
      const second = sourceOf(100_000, entries, legacyLayout(1, 100_000));
      const source = { ...second.source('b'), holds: async () => true };
      const replicator = createReplicator({ source, remote: remote.remote('a'), cursors }, { codecs });
      replicator.start();
      await until(() => replicator.status().segments[0]?.state === 'stopped');
      expect(replicator.status().segments[0]?.waitingFor).toMatchObject({ reason: 'sourceWentBackwards' });
      expect(second.backlog(0, 'b')).toBe(entries);
      await replicator.stop();
    },
  );
});

it('after a classic remote topic is recreated, a restarted replicator does not duplicate entries that were sent after the last cursor write', async () => {
  const source = sourceOf(1_000, 50);
  const cursors = source.cursors('b');
  const remoteOf = () => new MemoryTopic({ cluster: 'b', layout: legacyLayout(1, 1) });
  const replicate = async (remote: MemoryTopic, store: CursorStore, isDone: () => boolean) => {
    const { holds: _, ...port } = remote.remote('a', { dedup: 'readBack' });
    const ports = { source: source.source('b'), remote: port, cursors: store };
    const replicator = createReplicator(ports, { codecs, maxReplicaLagMs: 0, cursorDelayMs: 0, stopTimeoutMs: 10 });
    replicator.start();
    await until(isDone);
    await replicator.stop();
  };
  const copies = (remote: MemoryTopic) =>
    remote.entries(0).filter(({ bytes }) => parseEntry(bytes).metadata.markerType === undefined).length;
  await replicate(remoteOf(), cursors, () => source.backlog(0, 'b') === 0);
  for (let i = 0; i < 10; i++) {
    source.append(0, { head: encodeEntry('single', ['-'], 2_000 + i), payload: new Uint8Array() });
  }
  // The replicator has crashed: its checkpoints stay in force.
  const record = (await cursors.load()).get(0) as CursorRecord;
  await cursors.write(new Map([[0, { ...record, readBack: 'checkpoints' }]]));
  const second = remoteOf();
  // The cursor store fails after two writes, so the replicator can persist its session number, but no replication progress.
  let writes = 0;
  const failing: CursorStore = {
    load: () => cursors.load(),
    write: (records) => (++writes <= 2 ? cursors.write(records) : Promise.reject(new Error('the store is down'))),
  };
  await replicate(second, failing, () => copies(second) === 10);
  await replicate(second, cursors, () => source.backlog(0, 'b') === 0);
  expect(copies(second)).toBe(10);
});
