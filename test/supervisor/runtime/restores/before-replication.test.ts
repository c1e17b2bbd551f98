/** The remote keeps the cursors, and gets a backup from before replication began. The source has deleted messages since. */
import { pruneSegment } from 'isthmus/core';
import { expect, it } from 'vitest';
import { LOW, RestoreStage } from './restore-stage.js';

const trim = ({ source }: RestoreStage, entryId: bigint) => source.trim(0, { ledgerId: 0n, entryId });

/** Replicates three messages, and then restores the remote while the replicator is stopped. */
async function replicateAndRestore(stage: RestoreStage, change = () => {}): Promise<void> {
  const restore = stage.backUp('remote');
  stage.start();
  await stage.write(LOW, LOW, LOW);
  change();
  await stage.settle();
  await stage.stop();
  restore();
}

it.for([
  { deleted: 'all', upTo: 2n, dedup: 'window', copies: [3] },
  { deleted: 'all', upTo: 2n, dedup: 'readBack', copies: [3] },
  { deleted: 'some', upTo: 0n, dedup: 'window', copies: [1, 2, 3] },
  { deleted: 'some', upTo: 0n, dedup: 'readBack', copies: [1, 2, 3] },
] as const)(
  'a loss is reported if the source has deleted $deleted replicated entries of a segment, with $dedup',
  async ({ upTo, dedup, copies }) => {
    const stage = new RestoreStage('remote', dedup);
    await replicateAndRestore(stage);
    trim(stage, upTo);
    stage.start();
    await stage.write(LOW);
    await stage.settle();
    expect(stage.copies).toEqual(copies);
    expect(stage.losses).toMatchObject([{ certainty: 'certain', to: { entryId: upTo } }]);
  },
);

it('a first start reports no loss for the entries that the source has deleted before', async () => {
  const stage = new RestoreStage('remote');
  await stage.write(LOW, LOW, LOW);
  expect(trim(stage, 1n)).toBe(2);
  stage.start();
  await stage.settle();
  expect([stage.copies, stage.losses]).toEqual([[2], []]);
});

it('a source that has pruned the replicated segment shows the same as before a first start', async () => {
  const [restored, fresh] = [new RestoreStage('remote'), new RestoreStage('remote')];
  await replicateAndRestore(restored, () => restored.split(0, 'source'));
  await fresh.write(LOW, LOW, LOW);
  fresh.split(0, 'source');
  const factsOf = async ({ source, remote, copies }: RestoreStage) => {
    source.change((layout) => pruneSegment(layout, 0));
    const port = source.source('b');
    const ofSegment = (id: number) => Promise.all([port.acknowledged(id), port.lastPosition(id), port.backlog(id)]);
    const segments = await Promise.all([1, 2].map(ofSegment));
    return { layout: source.layout, segments, cursors: await remote.cursors('b').load(), copies };
  };
  expect(await factsOf(restored)).toEqual(await factsOf(fresh));
});
