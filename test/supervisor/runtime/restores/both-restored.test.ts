/** After a disaster, the source and a remote with dedup windows each get a backup. */
import type { SubscriptionCluster } from 'isthmus';
import { describe, expect, it } from 'vitest';
import { withLostEntries } from '../../../../src/supervisor/runtime/subscriptions/history.js';
import { backUpBoth, HIGH, LOW, RestoreStage } from './restore-stage.js';

describe.each(['source', 'remote', 'own store'] as const)('with the cursors in the %s', (keeper) => {
  describe.each(['remote', 'source'] as const)('and the older backup for the %s', (older) => {
    it.each([
      ['source', 'remote'],
      ['remote', 'source'],
    ] as const)('each message arrives once if the %s is restored, and then the %s', async (first, second) => {
      const stage = new RestoreStage(keeper);
      stage.start();
      const restore = await backUpBoth(stage, older);
      restore[first]();
      await stage.settle();
      restore[second]();
      await stage.settle();
      await stage.write(LOW, HIGH);
      const sentBetween = first === 'remote' ? [4, 5] : [];
      expect(stage.copies).toEqual([0, 1, 2, 3, ...sentBetween, 6, 7]);
      expect(stage.losses).toEqual([]);
    });

    it('each message arrives once if both clusters are restored while the replicator is stopped', async () => {
      const stage = new RestoreStage(keeper);
      stage.start();
      const restore = await backUpBoth(stage, older);
      await stage.stop();
      restore.source();
      restore.remote();
      await stage.write(LOW, HIGH);
      stage.start();
      await stage.settle();
      expect(stage.copies).toEqual([0, 1, 2, 3, 6, 7]);
      expect(stage.losses).toEqual([]);
    });
  });
});

/** Restores the source, and returns the function that restores the remote. */
async function restoreSource(stage: RestoreStage): Promise<() => void> {
  stage.start();
  const restore = await backUpBoth(stage);
  restore.source();
  await stage.settle();
  return restore.remote;
}

it('a segment that was drained between the restores sends its lost copies again', async () => {
  const stage = new RestoreStage();
  const restoreRemote = await restoreSource(stage);
  stage.split(0, 'source');
  await stage.settle();
  restoreRemote();
  await stage.settle();
  expect(stage.copies).toEqual([0, 1, 2, 3]);
  expect(stage.reports).toEqual(['source', 'remote']);
});

it('a copy that only a floor has shown is sent again after both restores', async () => {
  const stage = new RestoreStage();
  const restoreRemote = stage.backUp('remote');
  await stage.write(LOW);
  await stage.copyLast(0);
  stage.merge(0, 1);
  stage.prune();
  stage.start();
  await stage.settle();
  const restore = stage.backUp('source');
  stage.split(0, 'source');
  await stage.settle();
  await stage.stop();
  restore();
  restoreRemote();
  stage.start();
  await stage.settle();
  expect(stage.copies).toEqual([0]);
});

it('no message is stored twice if restored cursors name a copy that was sent again to another segment', async () => {
  const stage = new RestoreStage('source');
  stage.start();
  const restore = await backUpBoth(stage);
  restore.remote();
  stage.split(0);
  await stage.settle();
  await stage.stop();
  restore.source();
  stage.start();
  await stage.settle();
  expect(stage.copies).toEqual([0, 1, 2, 3, 4, 5]);
});

it('a segment that drains without a send stores the copies that its last check has found', async () => {
  const stage = new RestoreStage('source');
  stage.merge(0, 1);
  const restoreRemote = stage.backUp('remote');
  stage.split(2);
  stage.start();
  await stage.write(LOW);
  const restore = stage.backUp('source');
  restoreRemote();
  await stage.settle();
  await stage.stop();
  // The restored cursor names only a copy in an undone segment.
  restore();
  stage.split(0, 'source');
  stage.start();
  await stage.settle();
  restoreRemote();
  await stage.settle();
  expect(stage.copies).toEqual([0]);
});

it('a healthy remote that merges and prunes after a restore of the source is not reported', async () => {
  const stage = new RestoreStage();
  await restoreSource(stage);
  await stage.write(HIGH);
  stage.merge(0, 1);
  stage.prune();
  await stage.settle();
  await stage.write(LOW);
  expect(stage.copies).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  expect([stage.reports, stage.losses]).toEqual([['source'], []]);
});

it('a healthy remote is not reported after two restores of the source', async () => {
  const stage = new RestoreStage();
  await restoreSource(stage);
  await stage.stop();
  await restoreSource(stage);
  expect(stage.copies).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
  expect(stage.reports).toEqual(['source', 'source']);
});

it('a switch trusts the copies from before a restore of the source, until the remote has lost them', async () => {
  const stage = new RestoreStage();
  const restoreRemote = await restoreSource(stage);
  await stage.stop();
  const source: Partial<SubscriptionCluster> = { cluster: 'a', cursorsFrom: async () => new Map() };
  const remote: Partial<SubscriptionCluster> = {
    cluster: 'b',
    layout: async () => stage.remote.layout,
    cursorsFrom: () => stage.keeper.cursors('b').load(),
    watermark: (_, name, segmentId) => stage.port.watermark(name, segmentId),
  };
  const from = source as SubscriptionCluster;
  const omissions = () => withLostEntries(from, remote as SubscriptionCluster, from, async () => []);
  expect(await omissions()).toEqual([]);
  restoreRemote();
  expect(await omissions()).toHaveLength(1);
});
