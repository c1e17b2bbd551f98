/** One cluster of two brokers on storages is restored, or fails over, while the source prunes. */
import { memoryStorage } from 'isthmus/adapters/memory';
import type { Broker } from 'isthmus/adapters/storage';
import { describe, expect, it } from 'vitest';
import { requiredOf } from '../../../support/required-members.js';
import { brokerOn, numbered, upTo } from '../../../support/storage.js';
import { restoreStage } from './restore-stage.js';

describe('prune', () => {
  it.each([false, true])('keeps what a lagging replica of the destination lacks (split: %s)', async (splits) => {
    const stage = await restoreStage();
    await stage.send(80);
    await stage.advance(2);
    const failOver = stage.backUp('west');
    await stage.send(20);
    if (splits) await stage.east.split(0);
    await stage.advance(50);
    await stage.prune();
    await failOver();
    await stage.advance(25);
    await stage.prune();
    await stage.send(1);
    await stage.advance(60);
    expect(await stage.stored('west')).toEqual(upTo(101));
    expect(stage.codes()).toEqual(['clusterWentBack']);
  });

  it('keeps entries beyond the lag until a check has found their copies', async () => {
    const stage = await restoreStage();
    const failOver = stage.backUp('west');
    await stage.send(10);
    await stage.advance(15);
    await stage.stop();
    await failOver();
    await stage.advance(3_600);
    await stage.prune();
    await stage.start();
    await stage.advance(30);
    expect(await stage.stored('west')).toEqual(upTo(10));
  });

  it('lets copies that were sent again wait for the whole lag again', async () => {
    const stage = await restoreStage();
    const restore = stage.backUp('west');
    await stage.send(10);
    await stage.advance(300);
    await restore();
    await stage.stop();
    await stage.start();
    await stage.advance(40);
    await stage.prune();
    expect(await stage.stored('east')).toEqual(upTo(10));
    await stage.advance(200);
    await stage.prune();
    expect(await stage.stored('east')).toEqual([]);
  });

  it('keeps entries for a failover, and then deletes them, if a wrapper of the source has only its required members', async () => {
    const wrap = (broker: Broker): Broker => ({
      ...broker,
      openTopic(name) {
        const topic = broker.openTopic(name);
        return { ...topic, source: (to) => requiredOf(topic.source(to)) };
      },
    });
    const stage = await restoreStage({ wrap });
    const failOver = stage.backUp('west');
    await stage.send(10);
    await stage.east.split(0);
    await stage.send(10);
    await stage.advance(5);
    await stage.prune();
    await failOver();
    await stage.advance(200);
    await stage.prune();
    expect([await stage.stored('west'), await stage.stored('east')]).toEqual([upTo(20), []]);
    expect((await stage.east.loadLayout()).segments.has(0)).toBe(false);
  });

  it('keeps at most 90 seconds of a busy topic', async () => {
    const stage = await restoreStage();
    for (let second = 0; second < 200; second++) {
      await stage.send(1);
      await stage.advance(1);
    }
    await stage.prune();
    const { length } = await stage.stored('east');
    expect(length).toBeGreaterThanOrEqual(60);
    expect(length).toBeLessThanOrEqual(90);
  });

  it.each([
    ['idle', {}],
    ['asleep', { sleepAfterMs: 5_000 }],
  ])('deletes all entries and sealed segments of a topic that is %s, in its first call', async (_, supervisor) => {
    const stage = await restoreStage({ supervisor });
    await stage.send(10);
    await stage.east.split(0);
    await stage.east.split(1);
    await stage.send(10);
    await stage.advance(180);
    await stage.prune();
    expect(await stage.stored('east')).toEqual([]);
    expect([...(await stage.east.loadLayout()).segments.keys()]).toEqual([2, 3, 4]);
  });

  it('frees space although each process lives for less than the lag', async () => {
    const stage = await restoreStage();
    for (let run = 0; run < 8; run++) {
      await stage.send(10);
      await stage.advance(3);
      await stage.prune();
      await stage.stop();
      await stage.advance(600);
      await stage.start();
    }
    expect((await stage.stored('east')).length).toBeLessThanOrEqual(20);
  });

  it('deletes replicated entries at once if maxReplicaLagMs is 0', async () => {
    const stage = await restoreStage({ broker: { maxReplicaLagMs: 0 } });
    await stage.send(10);
    await stage.advance(3);
    await stage.prune();
    expect(await stage.stored('east')).toEqual([]);
  });

  it('has no negative lag', async () => {
    await expect(brokerOn(memoryStorage(), { maxReplicaLagMs: -1 })).rejects.toThrow('maxReplicaLagMs is -1');
  });
});

it('a job that waits for untilReplicated after a restore of the destination has sent the lost copies', async () => {
  const stage = await restoreStage();
  await stage.send(10);
  await stage.advance(2);
  const restore = stage.backUp('west');
  await stage.send(90);
  await stage.advance(2);
  await stage.stop();
  await restore();
  await stage.start();
  const job = stage.supervisor.untilReplicated('orders').then(() => stage.supervisor.stop());
  await Promise.all([job, stage.advance(30)]);
  expect(await stage.stored('west')).toEqual(upTo(100));
});

describe('a failover of the destination that loses nothing', () => {
  type Stage = Awaited<ReturnType<typeof restoreStage>>;

  /** Prunes all that east has, and fails over to a replica that lacks the effects of `lag`. */
  async function expectNoReport(stage: Stage, lag: () => Promise<unknown>, stored: readonly number[]) {
    await stage.advance(200);
    await stage.prune();
    const failOver = stage.backUp('west');
    await lag();
    await stage.advance(3);
    await stage.prune();
    await failOver();
    await stage.advance(60);
    await Promise.all([stage.supervisor.untilReplicated('orders'), stage.advance(5)]);
    expect(await stage.stored('west')).toEqual(stored);
    expect(stage.codes().filter((code) => code !== 'clusterWentBack')).toEqual([]);
  }

  it.each([0, 10])('reports no loss in a pruned parent that had %i messages', async (count) => {
    const stage = await restoreStage();
    await stage.send(count);
    await stage.east.split(0);
    await expectNoReport(stage, () => stage.send(10), upTo(count + 10));
  });

  it('reports no loss in a parent that is pruned after a split which the replica lacks', async () => {
    const stage = await restoreStage();
    await stage.send(10);
    const split = async () => {
      await stage.west.split(0);
      await stage.advance(25);
    };
    await expectNoReport(stage, split, upTo(10));
  });

  it.each([0, 1])(
    'reports no loss of pruned entries that came from the destination, after %i others',
    async (count) => {
      const stage = await restoreStage();
      await stage.send(count);
      await stage.west.producer('shop').send(numbered(100, 1));
      await expectNoReport(stage, () => stage.send(1), [...upTo(count + 1), 100]);
    },
  );

  it('reports no loss although a segment of the destination rarely gets a copy', async () => {
    const stage = await restoreStage({ supervisor: { defaults: { convergeLayouts: false } } });
    await stage.west.split(0);
    await stage.send(20);
    await expectNoReport(stage, () => stage.send(20), upTo(40));
  });
});

describe('a destination that gets a backup from before the pruning', () => {
  async function restoredAfter(before: number, splits: readonly number[], after: number) {
    const stage = await restoreStage({ supervisor: { defaults: { convergeLayouts: false } } });
    await stage.send(before);
    await stage.advance(2);
    const restore = stage.backUp('west');
    await stage.send(90);
    for (const segmentId of splits) await stage.east.split(segmentId);
    await stage.send(after);
    await stage.advance(200);
    await stage.prune();
    expect(await stage.stored('east')).toEqual([]);
    expect(stage.codes()).toEqual([]);
    await stage.stop();
    await restore();
    await stage.start();
    await stage.advance(30);
    return stage;
  }

  it.each([
    ['no split', 10, [], 0],
    ['no split, and a backup without any copy', 0, [], 0],
    ['a split whose children have sent', 10, [0], 10],
    ['a split whose children have sent nothing', 10, [0], 0],
    ['a split whose children have sent nothing, and a backup without any copy', 0, [0], 0],
    ['two generations that have sent nothing', 10, [0, 1, 2], 0],
  ])('is reported with a loss after %s', async (_, before, splits, after) => {
    const stage = await restoredAfter(before, splits, after);
    expect(stage.codes()).toContainEqual(expect.stringMatching(/^messages(Maybe)?Lost$/));
  });

  it('is reported if it lacks a pruned parent, and the only copies of the children', async () => {
    const stage = await restoredAfter(10, [0], 40);
    expect(stage.problems().map(({ cause }) => cause)).toContainEqual(expect.stringContaining('segments before'));
  });

  it('ends untilReplicated with an error in a process that does not lead, after a pruned split', async () => {
    const stage = await restoreStage({ supervisor: { defaults: { convergeLayouts: false } } });
    const restore = stage.backUp('west');
    await stage.send(10);
    await stage.east.split(0);
    await stage.advance(200);
    await stage.prune();
    const { supervisor } = await stage.open();
    supervisor.start();
    await stage.advance(3);
    await restore();
    const waiting = expect(supervisor.untilReplicated('orders')).rejects.toThrow('acceptLosses');
    await Promise.all([waiting, stage.advance(90)]);
  });

  it('is not reported again once the loss is accepted, also after further splits', async () => {
    const stage = await restoredAfter(10, [0], 0);
    await Promise.all([stage.supervisor.acceptLosses('orders'), stage.advance(5)]);
    await stage.east.split(1);
    await stage.east.split(2);
    await stage.advance(200);
    await stage.prune();
    await stage.stop();
    await stage.start();
    const later = await stage.send(10);
    await stage.advance(60);
    expect(stage.codes()).toEqual([]);
    expect(await stage.stored('west')).toEqual([...upTo(10), ...later]);
  });
});

describe('a source whose backup has a replication backlog', () => {
  async function withBacklog(segments = 1) {
    const stage = await restoreStage({ segments });
    await stage.send(70);
    await stage.advance(2);
    await stage.stop();
    await stage.send(30);
    const restore = stage.backUp('east');
    await stage.start();
    return { stage, restore };
  }

  it.each([
    [1, 'is stopped', 5],
    [1, 'is stopped', 20],
    [1, 'runs', 20],
    [3, 'is stopped', 20],
    [3, 'runs', 20],
  ])('stores each message once: %i segments, the replicator %s, %i new messages', async (segments, mode, count) => {
    const { stage, restore } = await withBacklog(segments);
    await stage.send(10);
    await stage.advance(3);
    if (mode === 'is stopped') await stage.stop();
    await restore();
    await stage.send(count);
    if (mode === 'is stopped') await stage.start();
    await stage.advance(60);
    expect(await stage.stored('west')).toEqual(upTo(110 + count));
    expect(stage.codes()).toEqual(['clusterWentBack']);
  });

  it('acknowledges that backlog again under a running replicator, although it has lost no entry', async () => {
    const stage = await restoreStage();
    await stage.send(3);
    const restore = stage.backUp('east');
    await stage.advance(3);
    await restore();
    await stage.advance(240);
    await stage.prune();
    expect([await stage.stored('east'), await stage.stored('west'), stage.codes()]).toEqual([[], upTo(3), []]);
  });

  it('is reported without the entries that it still has', async () => {
    const { stage, restore } = await withBacklog();
    await stage.send(10);
    await stage.advance(3);
    await stage.stop();
    await restore();
    await stage.start();
    await stage.advance(30);
    expect(stage.problems().map(({ cause }) => cause)).toEqual([expect.stringMatching(/after 0:99\b.*0:109/)]);
  });

  it('stores the backlog once although the destination has split, and another producer has sent the last copy', async () => {
    const { stage, restore } = await withBacklog();
    await stage.advance(10);
    await stage.send(10, 'another');
    await stage.advance(3);
    await stage.stop();
    await stage.west.split(0);
    await restore();
    await stage.start();
    await stage.send(20);
    await stage.advance(60);
    expect(await stage.stored('west')).toEqual(upTo(130));
  });

  it.each([
    ['another producer whose clock is 3 s behind', 'another', 3_000, 10],
    ['a machine whose clock has gone back with its snapshot', 'shop', 600_000, 0],
  ])('loses no new message of %s', async (_, producer, behindMs, waitSeconds) => {
    const { stage, restore } = await withBacklog();
    await stage.advance(3);
    await stage.send(10);
    await stage.advance(0.5);
    await stage.stop();
    await restore();
    stage.time.shiftMs = -behindMs;
    const later = await stage.send(20, producer);
    await stage.advance(waitSeconds);
    await stage.start();
    await stage.advance(60);
    expect((await stage.stored('west')).filter((number) => number >= 110)).toEqual(later);
  });
});
