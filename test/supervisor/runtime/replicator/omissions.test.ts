/** Tests that cursors record the entries that replication has left out, so that a switch does not acknowledge them. */
import { expect, it } from 'vitest';
import { writeEntry } from '../../../../src/modules/entry/index.js';
import { createLayout, pruneSegment, splitSegment } from '../../../../src/modules/layout/index.js';
import { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import { Cursor } from '../../../../src/supervisor/core/replication/cursor/cursor.js';
import { formatCursor, parseCursor } from '../../../../src/supervisor/core/replication/index.js';
import { omissionsOf } from '../../../../src/supervisor/core/subscriptions/index.js';
import { createReplicator, planTransfer, type ReplicatorOptions } from '../../../../src/supervisor/runtime/index.js';
import { codecs } from '../../../support/codecs.js';
import { until } from '../../../support/until.js';

const at = (entryId: number) => ({ ledgerId: 0n, entryId: BigInt(entryId) });

function clusters(): readonly [MemoryTopic, MemoryTopic] {
  const topicOf = (cluster: string) => new MemoryTopic({ cluster, layout: createLayout({ segments: 1, nowMs: 0 }) });
  return [topicOf('a'), topicOf('b')];
}

function write(topic: MemoryTopic, publishTimeMs = Date.now()): void {
  topic.append(0, writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'app', publishTimeMs }));
}

/** Replicates until the cursor of segment 0 is stored after one more entry, and returns that cursor. */
async function replicateOneMore(
  from: MemoryTopic,
  to: MemoryTopic,
  options: Partial<ReplicatorOptions> = {},
  dedup: 'window' | 'readBack' = 'window',
) {
  const cursors = from.cursors(to.cluster);
  const ports = { source: from.source(to.cluster), remote: to.remote(from.cluster, { dedup }), cursors };
  const replicator = createReplicator(ports, { codecs, maxReplicaLagMs: 0, cursorDelayMs: 1, ...options });
  replicator.start();
  await until(() => replicator.status().segments.length > 0);
  write(from);
  await until(() => from.backlog(0, to.cluster) === 0);
  await replicator.stop();
  return (await cursors.load()).get(0);
}

it('a switch keeps the messages that were published before replication began, even after startAt was changed to earliest', async () => {
  const [a, b] = clusters();
  for (const topic of [a, b]) topic.subscribe('app');
  write(b);
  write(b);
  await replicateOneMore(b, a, { startAt: 'latest' });
  const record = await replicateOneMore(b, a, { startAt: 'earliest' });
  expect(record?.incompleteUpTo).toEqual(at(1));
  expect(record && parseCursor(JSON.parse(JSON.stringify(formatCursor(record)))).incompleteUpTo).toEqual(at(1));
  a.consume('app', 0);
  const omissions = record === undefined ? [] : omissionsOf(0, record);
  const arrived = async (cluster: string) => new Map(cluster === 'a' ? [['b', omissions]] : [['a', []]]);
  const plan = await planTransfer({ from: a.lockSubscription('app'), to: b.lockSubscription('app'), arrived, codecs });
  expect(plan).toMatchObject({ acknowledged: 2, remaining: 2, unproven: 2, notDelivered: 0 });
});

it('a cursor records entries that have expired, and nothing if all entries were replicated', async () => {
  const [a, b] = clusters();
  expect(await replicateOneMore(a, b)).not.toHaveProperty('incompleteUpTo');
  write(a, 0);
  expect((await replicateOneMore(a, b, { ttlMs: 3_600_000 }))?.incompleteUpTo).toEqual(at(1));
});

it('a cursor records entries that the source has deleted before they were replicated', async () => {
  const [a, b] = clusters();
  await replicateOneMore(a, b);
  write(a);
  a.trim(0, at(1), { force: true });
  expect((await replicateOneMore(a, b))?.incompleteUpTo).toEqual(at(1));
});

it.for([
  ['window', 2, 'possible'],
  ['window', 3, 'certain'],
  ['readBack', 2, 'possible'],
  ['readBack', 3, 'certain'],
] as const)(
  'if a process has copied up to entry 2 to a %s remote and lost its cursor, a deletion up to entry %i is a %s loss',
  async ([dedup, deletedUpTo, certainty]) => {
    const [a, b] = clusters();
    const [cursors, remote] = [a.cursors('b'), b.remote('a', { dedup })];
    const run = async (last: number) => {
      const ports = { source: { ...a.source('b'), acknowledge: async () => undefined }, remote, cursors };
      const replicator = createReplicator(ports, { codecs, cursorDelayMs: 1 });
      replicator.start();
      await until(async () => (await cursors.load()).get(0)?.settled?.entryId === BigInt(last));
      await replicator.stop();
    };
    write(a);
    await run(0);
    // The record of a clean stop would say that nothing is in flight.
    const { readBack: _, ...before } = (await cursors.load()).get(0) ?? expect.unreachable();
    write(a);
    write(a);
    await run(2);
    const { session = 0 } = (await cursors.load()).get(0) ?? {};
    await cursors.write(new Map([[0, { ...before, session }]]));
    write(a);
    a.trim(0, at(deletedUpTo), { force: true });
    const replicator = createReplicator({ source: a.source('b'), remote, cursors }, { codecs, cursorDelayMs: 1 });
    replicator.start();
    await until(() => replicator.status().losses !== undefined);
    expect(replicator.status().losses).toMatchObject([{ certainty, to: at(deletedUpTo) }]);
    await replicator.stop();
  },
);

it.each([
  [0, undefined],
  [7, at(0)],
])(
  'if a checkpoint names the creation time %i for a remote topic of time 0, the cursor omits up to %o',
  async (createdAtMs, omitted) => {
    const [a, b] = clusters();
    const record = (await replicateOneMore(a, b, {}, 'readBack')) ?? expect.unreachable();
    const checkpoint = { checkpoints: new Map([[0, at(0)]]), remoteCreatedAtMs: { 0: createdAtMs } };
    await a.cursors('b').write(new Map([[0, { ...record, ...checkpoint }]]));
    expect((await replicateOneMore(a, b, {}, 'readBack'))?.incompleteUpTo).toEqual(omitted);
  },
);

it('a cursor that forgets old skips records the newest of them', () => {
  const skipped = Array.from({ length: 103 }, (_, entryId) => at(entryId));
  const record = { session: 1, settled: at(200), drained: false, skipped, checkpoints: new Map() };
  const cursor = new Cursor(record, { cursorEntries: 1, cursorDelayMs: 1 });
  cursor.writeSoon();
  const written = cursor.due(0, { current: () => ({ checkpoints: new Map() }) });
  expect(written).toMatchObject({ incompleteUpTo: at(2), skipped: skipped.slice(3) });
});

it('the cursor of a pruned segment without a creation time is kept only if it lists omissions', async () => {
  const [a, b] = clusters();
  write(a);
  a.change((layout) => splitSegment(layout, 0, { nowMs: 0 }));
  a.change((layout) => splitSegment(layout, 1, { nowMs: 2 }));
  const cursors = a.cursors('b');
  const source = a.source('b');
  const replicator = createReplicator({ source, remote: b.remote('a'), cursors }, { codecs, startAt: 'latest' });
  replicator.start();
  await until(() => [0, 1].every((segmentId) => replicator.hasDrained(segmentId)));
  a.change((layout) => pruneSegment(pruneSegment(layout, 0), 1));
  await until(async () => !(await cursors.load()).has(1));
  expect((await cursors.load()).get(0)?.incompleteUpTo).toEqual(at(0));
  await replicator.stop();
});

it('the cursor of segment 0 stays when that segment is pruned, because it has the creation time of the topic', async () => {
  const [a, b] = clusters();
  a.change((layout) => splitSegment(splitSegment(layout, 0, { nowMs: 0 }), 1, { nowMs: 2 }));
  const cursors = a.cursors('b');
  const source = a.source('b');
  const replicator = createReplicator({ source, remote: b.remote('a'), cursors }, { codecs, maxReplicaLagMs: 0 });
  replicator.start();
  await until(async () => [0, 1].every((id) => replicator.hasDrained(id)) && (await cursors.load()).has(2));
  a.change((layout) => pruneSegment(pruneSegment(layout, 0), 1));
  await until(async () => !(await cursors.load()).has(1));
  await replicator.stop();
  expect((await cursors.load()).get(0)).toMatchObject({ createdAtMs: 0, drained: true });
});
