/** Replication between brokers when a name no longer means the same party. */
import { createSupervisor } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import type { Broker } from 'isthmus/adapters/storage';
import { describe, expect, it } from 'vitest';
import { byKey, upTo } from '../../../support/storage.js';
import { restorableStorage, restoreStage } from './restore-stage.js';
import { clonable, consumed, produce, virtualClusters } from './virtual-clusters.js';

async function replicating(westSegments = 1, options = {}) {
  const stage = virtualClusters();
  const { storage, backUp } = restorableStorage();
  const storages = { east: clonable(), west: storage, backUp, lose: backUp() };
  const east = await stage.open('east', storages.east);
  const west = await stage.open('west', storages.west, westSegments);
  const leader = stage.supervise(east, west, options);
  await produce(east, 0, 10);
  await stage.advance(5);
  return { ...stage, storages, east, west, leader };
}

async function empty(broker: Broker): Promise<void> {
  await broker.deleteTopic('orders');
  await broker.createTopic('orders');
}

describe('a second sender under the name of the source', () => {
  it.each([
    [5, 1],
    [20, 1],
    [30, 1],
    [5, 3],
    [30, 3],
  ])('after 20 messages of a clone, a burst of %i reaches %i segments, with a report', async (count, segments) => {
    const { storages, east, west, leader, open, supervise, advance } = await replicating(segments);
    const clone = await open('east', await storages.east.clone());
    const staging = supervise(clone, await open('west', { ...storages.west }));
    await produce(clone, 1_000, 20);
    await advance(20);
    await staging.stop();
    expect(await consumed(west)).toHaveLength(30);
    await produce(east, 10, count);
    await advance(30);
    expect(byKey(await consumed(west))).toEqual(byKey(upTo(10 + count).slice(10)));
    expect(leader.problems()).toEqual(['clusterWentBack']);
  });

  it('copies that another process has sent of the same entries raise no report', async () => {
    const { storages, east, west, leader, open, supervise, advance } = await replicating();
    const direction = leader.supervisor.topic('orders')?.direction('east', 'west');
    direction?.pause();
    await produce(east, 10, 10);
    const other = supervise(await open('east', await storages.east.clone()), await open('west', { ...storages.west }));
    await advance(20);
    await other.stop();
    expect(await consumed(west)).toEqual(upTo(20));
    await produce(east, 20, 10);
    direction?.resume();
    await advance(30);
    expect(await consumed(west)).toEqual(upTo(30).slice(20));
    expect(leader.problems()).toEqual([]);
  });
});

describe('a destination that is created again', () => {
  const cases = [0, 10].flatMap((later) =>
    [false, true].flatMap((splits) => [{}, { sleepAfterMs: 10_000 }].map((options) => ({ later, splits, options }))),
  );
  it.each(cases)(
    'gets all retained messages in order if its storage was lost: %j',
    async ({ later, splits, options }) => {
      const { east, storages, leader, open, advance } = await replicating(2, options);
      if (splits) await east.openTopic('orders').split(0);
      await produce(east, 10, 90);
      await advance(60);
      await storages.lose();
      const west = await open('west', storages.west);
      await produce(east, 100, later);
      await advance(60);
      expect(byKey(await consumed(west))).toEqual(byKey(upTo(100 + later)));
      expect(leader.problems()).toEqual(['clusterWentBack']);
    },
  );

  it.each(cases)('gets only new messages if it was deleted on purpose: %j', async ({ later, splits, options }) => {
    const { east, west, leader, advance } = await replicating(2, options);
    if (splits) await east.openTopic('orders').split(0);
    await produce(east, 10, 90);
    await advance(60);
    await empty(west);
    await produce(east, 100, later);
    await advance(60);
    expect(byKey(await consumed(west))).toEqual(byKey(upTo(100 + later).slice(100)));
    expect(leader.problems()).toEqual(['messagesLost']);
  });

  it('gets no deleted message after a restart, an accepted loss and a later restore', async () => {
    const { east, west, storages, leader, supervise, advance } = await replicating();
    await leader.stop();
    await empty(west);
    const restore = storages.backUp();
    const next = supervise(east, west);
    await produce(east, 10, 5);
    await advance(20);
    await Promise.all([next.supervisor.acceptLosses('orders'), advance(20)]);
    expect(next.problems()).toEqual([]);
    await restore();
    await advance(120);
    expect([await consumed(west), next.problems()]).toEqual([upTo(15).slice(10), ['clusterWentBack']]);
  });

  it('gets all retained messages once if the operator follows the remedy', async () => {
    const { east, west, leader, supervise, advance } = await replicating();
    await empty(west);
    await produce(east, 10, 5);
    await advance(60);
    expect(leader.supervisor.health().problems[0]?.remedy).toContain('delete and create the topic on west once more');
    await leader.stop();
    await empty(west);
    const reset = createSupervisor({ clusters: [east, west] }, { topics: { orders: {} } });
    await reset.reset('orders', { from: 'east', to: 'west', startAt: 'earliest' });
    await Promise.all([reset.stop(), advance(1)]);
    const next = supervise(east, west);
    await advance(60);
    expect([await consumed(west), next.problems()]).toEqual([upTo(15), []]);
  });

  it('is refilled on a new storage, also if that storage has deleted a topic of its own', async () => {
    const { storages, advance, open } = await replicating();
    await storages.lose();
    const west = await open('west', storages.west);
    await empty(west);
    await advance(120);
    expect(await consumed(west)).toEqual(upTo(10));
  });

  it.each([
    ['west', 'east'],
    ['east', 'west'],
  ] as const)('stays empty, without a problem, if %s and then %s delete the topic', async (...order) => {
    const stage = await restoreStage();
    await stage.send(100);
    await stage.advance(300);
    for (const side of order) {
      await empty(stage.brokers[side]);
      await stage.advance(60);
    }
    await stage.advance(300);
    expect([await stage.stored('west'), await stage.stored('east'), stage.codes()]).toEqual([[], [], []]);
    expect(await stage.send(1)).toEqual([100]);
    await stage.advance(5);
    expect(await stage.stored('west')).toEqual([100]);
  });

  it('gets the messages of a drained segment, also if no process has seen the deletion', async () => {
    const { east, leader, open, supervise, advance } = await replicating();
    await east.openTopic('orders').split(0);
    await advance(5);
    await leader.stop();
    const west = await open('west', memoryStorage());
    supervise(east, west);
    await advance(60);
    expect(await consumed(west)).toEqual(upTo(10));
  });

  it('is not up to date if the source has pruned the messages', async () => {
    const { east, west, leader, advance } = await replicating();
    await consumed(east);
    await advance(180);
    await east.openTopic('orders').prune();
    await west.deleteTopic('orders');
    await west.createTopic('orders');
    await produce(east, 10, 1);
    await advance(60);
    expect(await consumed(west)).toEqual([10]);
    expect(leader.problems()).toContain('messagesLost');
  });
});

it('a sleeping topic does not wake while a process that does not lead has it open to read its backlog', async () => {
  const { storages, west, leader, open, supervise, advance } = await replicating();
  const east = await open('east', storages.east);
  leader.supervisor.topic('orders')?.direction('east', 'west')?.pause();
  await produce(east, 10, 10);
  let openings = 0;
  const openTopic = (name: string) => {
    openings++;
    return { ...east.openTopic(name), backlogs: () => new Promise<never>(() => undefined) };
  };
  const { supervisor } = supervise({ ...east, openTopic }, west, { sleepAfterMs: 10_000 });
  await advance(11);
  await Promise.all([supervisor.wake?.('orders'), advance(11)]);
  expect(openings).toBe(1);
});

it('a process that does not lead opens a sleeping topic only for a backlog, also one in a sealed segment', async () => {
  const { storages, west, leader, open, supervise, advance } = await replicating(1);
  const east = await open('east', storages.east);
  let openings = 0;
  const openTopic = (name: string) => {
    openings++;
    return east.openTopic(name);
  };
  const follower = supervise({ ...east, openTopic }, west, { sleepAfterMs: 10_000 });
  await advance(120);
  expect(openings).toBe(0);
  leader.supervisor.topic('orders')?.direction('east', 'west')?.pause();
  await produce(east, 10, 10);
  await east.openTopic('orders').split(0);
  await advance(130);
  expect(follower.problems()).toEqual(['topicUnattended']);
});

it.each([undefined, 0])('a pause in all processes does not count as unattended; segment: %s', async (segmentId) => {
  const { storages, east, west, leader, open, supervise, advance } = await replicating();
  const follower = supervise(await open('east', storages.east), west);
  const directionOf = ({ supervisor }: typeof leader) => supervisor.topic('orders')?.direction('east', 'west');
  await advance(1);
  for (const one of [leader, follower]) directionOf(one)?.pause(segmentId);
  await produce(east, 10, 10);
  await advance(90);
  expect(leader.problems()).toContain('paused');
  expect(follower.problems()).toEqual([]);
  directionOf(follower)?.resume(segmentId);
  await advance(90);
  expect(follower.problems()).toEqual(['topicUnattended']);
});

describe.each([{}, { sleepAfterMs: 10_000 }])('a process that does not lead, with the options %j', (options) => {
  it.each([false, true])('reports a topic that the leader lacks; replicated before: %s', async (wasReplicated) => {
    const { storages, east, west, leader, open, supervise, advance } = await replicating();
    for (const broker of [east, west]) await broker.createTopic('invoices');
    if (wasReplicated) await east.openTopic('invoices').source('west').backlog(0);
    const follower = supervise(await open('east', storages.east), west, { ...options, topics: { invoices: {} } });
    await produce(east, 0, 3, 'invoices');
    await advance(90);
    expect(follower.supervisor.health().problems).toMatchObject([
      { code: 'topicUnattended', severity: 'critical', place: { topic: 'invoices', from: 'east', to: 'west' } },
    ]);
    leader.supervisor.change({ topics: { '*': { convergeLayouts: false } } });
    await advance(40);
    expect(await consumed(west, 'invoices')).toEqual(upTo(3));
    expect(follower.problems()).toEqual([]);
  });

  it('reports nothing while the leader makes progress on a backlog that grows', async () => {
    const slow = { topics: { orders: { rate: { messagesPerSecond: 1 } } } };
    const { storages, east, west, open, supervise, advance } = await replicating(1, slow);
    const follower = supervise(await open('east', storages.east), west, options);
    for (const _ of upTo(20)) {
      await produce(east, 0, 7);
      await advance(5);
      expect(follower.problems()).toEqual([]);
    }
    expect((await east.openTopic('orders').backlogs('west')).get(0)).toBeGreaterThan(20);
  });
});

it('a process that cannot read the progress of the leader reports that', async () => {
  const { storages, west, open, supervise, advance } = await replicating();
  const east = await open('east', storages.east);
  const openTopic = (name: string) => ({ ...east.openTopic(name), backlogs: () => Promise.reject(new Error('down')) });
  const follower = supervise({ ...east, openTopic }, west);
  await advance(90);
  expect(follower.problems()).toContain('topicUnattended');
});
