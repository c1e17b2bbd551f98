/**
 * Shows the known faults of restores that have no seed in `test/testing/simulator/restored-chunks.slow.test.ts`. A failure is known only if it meets
 * a whole condition. A run of the simulator counts only the faults of `test/testing/simulator/restores/known-faults.ts`, so a seed that meets
 * another one fails. If a test fails because its fault is gone, remove the test.
 */
import { createLayout, createReplicator } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import type { CursorStore } from '../../../../src/supervisor/ports/index.js';
import { runGrowingWorld } from '../../../forwarding/core/growing-world.js';
import { runSimulation } from '../../../testing/simulator/worlds/simulation-schedule.js';
import { HIGH, LOW, RestoreStage } from './restore-stage.js';

/**
 * Condition: The destination is read back. It is restored between a copy and the write of its cursor, and it seals and
 * prunes the segment of that copy before any check. The manual forbids that pruning.
 * Result: The copy is lost. If the destination keeps the cursors and accepts that write, there is no report.
 */
it('a copy is lost without a report if the remote is restored before its cursor is written, and prunes at once', async () => {
  const stage = new RestoreStage('remote', 'readBack');
  const store = stage.keeper.cursors('b');
  const restores: (() => void)[] = [];
  const write: CursorStore['write'] = (changes) => {
    const restore = stage.copies.includes(1) ? restores.shift() : undefined;
    if (restore !== undefined) {
      restore();
      stage.split(0);
      stage.prune();
    }
    // Unlike `store`, a new connection does not refuse the first write after a restore.
    return stage.keeper.cursors('b').write(changes);
  };
  stage.start({}, (ports, options) => createReplicator({ ...ports, cursors: { ...store, write } }, options));
  await stage.write(LOW);
  await stage.settle();
  restores.push(stage.backUp('remote'));
  await stage.write(LOW);
  await stage.settle();
  expect([stage.copies, stage.reports, stage.losses]).toEqual([[0], [], []]);
});

/**
 * Condition: The destination is read back. A topic is deleted and created again within 200 ms of other changes, while
 * the replicator runs.
 * Result: A loss is reported that did not happen. Nothing is lost.
 */
it('a loss is reported that did not happen if a topic is rebuilt right after other changes', async () => {
  const world = runSimulation({
    seed: 280,
    segments: [3, 2],
    buckets: [4, 1],
    hosts: ['plan', 'atomic'],
    classic: -1,
    remotes: 'readBack',
    directions: 'all',
    failStop: true,
    tellsTogether: false,
    tellsWatermarks: true,
    processes: 1,
    begunMs: 300,
    delayMs: 12,
    ttlMs: 0,
    happenings: [
      { type: 'elect', at: 4, pick: 0, afterMs: 0 },
      { type: 'orderedBatch', at: 2, pick: 0, afterMs: 0 },
      { type: 'askSplit', at: 2, pick: 0, afterMs: 3 },
      { type: 'rebuild', at: 2, pick: 0, afterMs: 0 },
    ],
  });
  await expect(world).rejects.toThrow(/^reports: .* a loss .* that did not happen/);
});

/**
 * Condition: This concerns forwarding, and needs no restore. The destination gains partitions twice during the first
 * start of a shard, so that senders see three different numbers. The manual says to add them in one step.
 * Result: Records are stored twice. Nothing is lost.
 */
it('records are stored twice if partitions are added twice during the first start of a shard', async () => {
  const { lost, doubled } = await runGrowingWorld(68, 2);
  expect([lost, doubled > 0]).toEqual([0, true]);
});

/**
 * Condition: The destination is created again in a way that looks like a restore, and the source has deleted a barrier
 * of the other direction.
 * Result: Nothing shows what the deleted entry was, so it is reported as lost. Nothing is lost.
 */
it('a deleted barrier is reported as lost if the remote is created again', async () => {
  const stage = new RestoreStage();
  const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, markerType: 10 };
  stage.source.append(0, encodeMessage(new Uint8Array(), { outer }));
  stage.start();
  await stage.write(LOW);
  await stage.settle();
  await stage.stop();
  expect(stage.source.trim(0, { ledgerId: 0n, entryId: 0n })).toBe(1);
  const created = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 1, nowMs: 2 }) });
  stage.start(created.remote('a'));
  await stage.settle();
  expect([created.entries(0).length, stage.losses.length]).toEqual([1, 1]);
});

/**
 * Condition: The destination has windows, and does not keep the cursors. It merges segments during a chunked message
 * that is given up, and prunes them. A restore then undoes a later split or merge. In the backup, the watermark of an
 * active segment is still before the last copy of a pruned one.
 * Result: A possible loss is reported. Nothing is lost.
 */
it('a possible loss is reported if a restore undoes the seal check of a copy that its heir still hides', async () => {
  const stage = new RestoreStage();
  stage.start();
  await stage.writeChunk(0);
  await stage.write(HIGH);
  stage.merge(0, 1);
  await stage.write();
  await stage.write(HIGH);
  await stage.stop();
  stage.start();
  while (stage.replicator?.status().counters.chunksGivenUp === 0) await stage.settle();
  stage.prune();
  const restore = stage.backUp('remote');
  stage.split(2);
  await stage.write(LOW);
  await stage.settle();
  const all = stage.copies;
  restore();
  await stage.settle();
  await stage.settle();
  expect([stage.copies, stage.losses]).toMatchObject([all, [{ certainty: 'possible' }]]);
});

/**
 * Condition: The destination has windows, and is no broker on a storage. Two chunked messages overlap, and a restore
 * removes the last chunk of the older one. The destination seals and prunes their segment before any check, which the
 * manual forbids.
 * Result: No segment gets all chunks of the older message, and there is no report.
 */
it.each([
  ['is sent again whole', false, [0, 2, 3, 4, 5], ['remote']],
  ['stays cut without a report if its segment is pruned at once', true, [2, 3, 4, 5], []],
])('the older of two overlapping chunked messages loses its last chunk, and %s', async (_, prunes, inHeir, reports) => {
  const stage = new RestoreStage();
  stage.start();
  await stage.writeChunk(0, 'older');
  await stage.write(LOW);
  await stage.writeChunk(0, 'newer');
  const restore = stage.backUp('remote');
  await stage.writeChunk(1, 'older');
  await stage.write(LOW);
  await stage.stop();
  restore();
  stage.split(0);
  if (prunes) stage.prune();
  stage.start();
  await stage.write();
  await stage.writeChunk(1, 'newer');
  await stage.settle();
  expect([stage.arrivals, stage.reports, stage.losses]).toEqual([[0, 1, 2, ...inHeir], reports, []]);
});

it('a message is stored twice if the source is restored while a chunked message holds back a cursor that has gone back', async () => {
  const stage = new RestoreStage();
  stage.start();
  await stage.write(LOW);
  await stage.writeChunk(0);
  await stage.write(HIGH);
  while (stage.replicator?.status().counters.chunksGivenUp === 0) await stage.settle();
  await stage.settle();
  const restoreSource = stage.backUp('source');
  await stage.write(HIGH);
  const restoreRemote = stage.backUp('remote');
  await stage.write(LOW);
  restoreRemote();
  await stage.settle();
  await stage.stop();
  restoreSource();
  stage.start();
  await stage.settle();
  expect([stage.copies, stage.reports]).toEqual([
    [0, 1, 1, 2, 2, 3, 4],
    ['remote', 'source'],
  ]);
});

/**
 * Condition: The destination is restored, and the source prunes a parent before its lost copies are sent again. A
 * restore of the source brings that parent back, and it is sent. The destination then gets a backup from before that.
 * Result: The copies of the descendants vouch for the parent, so its copies stay missing without a further report. The
 * manual says to run `verify` after several restores.
 */
it('a parent that was sent after its descendants stays missing if the remote gets a backup from between the two', async () => {
  const world = runSimulation({
    seed: -16,
    segments: [2, 1],
    buckets: [1, 1],
    hosts: [],
    classic: -1,
    remotes: 'window',
    directions: 'first',
    failStop: true,
    tellsTogether: false,
    tellsWatermarks: true,
    processes: 1,
    begunMs: 0,
    delayMs: 40,
    ttlMs: 0,
    happenings: [
      { type: 'restoreAmidChunks', at: 0, pick: 0, afterMs: 34 },
      { type: 'undoSeal', at: 1, pick: 97, afterMs: 0 },
      { type: 'pruneRestored', at: 5, pick: 8, afterMs: 0 },
    ],
    restores: true,
  });
  await expect(world).rejects.toThrow('calls the lost message 12 replicated');
});
