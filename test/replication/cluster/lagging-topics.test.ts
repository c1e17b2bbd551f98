import { describe, expect, it } from 'vitest';
import type { LaggingTopicsOptions } from '../../../src/replication/index.js';
import { topicsOn } from './loads.js';
import { fail, SECOND } from './operator-stage.js';
import { newStage } from './stage.js';

async function started() {
  const stage = newStage(['east', 'west', 'north']);
  topicsOn(stage.east, 6);
  const replication = stage.east.start();
  await stage.pass(5 * SECOND);
  const listed = (options?: LaggingTopicsOptions) =>
    replication.laggingTopics(options).map(({ topic, peer, state }) => `${topic.name} to ${peer}: ${state}`);
  return { ...stage, replication, listed };
}

describe('laggingTopics', () => {
  it('is empty while the peers have all topics', async () => {
    const { listed } = await started();
    expect(listed()).toEqual([]);
  });

  it('has the highest lag first, and keeps to its peer and its limit', async () => {
    const { east, west, pass, replication, listed } = await started();
    west.isDown = true;
    const oldestAtMs = east.store.batches(east.produce('topic 4', 'abc').topic.name)[0]?.atMs;
    for (const name of ['topic 1', 'topic 3']) {
      await pass(5 * SECOND);
      east.produce(name, 'a');
    }
    await pass(5 * SECOND);
    expect(listed()).toEqual(['topic 4 to west: copying', 'topic 1 to west: copying', 'topic 3 to west: copying']);
    expect(listed({ peer: 'north' })).toEqual([]);
    expect(replication.laggingTopics({ peer: 'west', limit: 1 })).toEqual([
      {
        topic: { name: 'topic 4', generation: 0 },
        peer: 'west',
        state: 'copying',
        reason: expect.stringContaining('west is down'),
        lagMs: 15 * SECOND,
        backlog: { batches: 1, bytes: 3, oldestAtMs },
      },
    ]);
  });

  it('has the topics that wait, are blocked, are paused, fail or are unread, each with its reason', async () => {
    const { east, west, pass, settle, replication } = await started();
    west.store.delete('topic 0');
    west.store.reasonToReject = () => 'too large';
    east.produce('topic 1', 'a');
    await settle(replication.pause('west', 'topic 2'));
    east.store.before = (_, topic) => (topic === 'topic 3' || topic === 'new') && fail('our shard is down');
    west.store.before = (_, topic) => topic === 'topic 4' && fail('their shard is down');
    east.create('new');
    await pass(20 * SECOND);
    const listed = replication.laggingTopics({ peer: 'west' });
    const byName = Object.fromEntries(listed.map((one) => [one.topic.name, one]));
    const ours = expect.stringContaining('our shard is down');
    expect(byName).toMatchObject({
      'topic 0': { state: 'waiting', reason: expect.stringContaining('generation') },
      'topic 1': { state: 'blocked', reason: expect.stringContaining('too large') },
      'topic 2': { state: 'paused' },
      'topic 3': { state: 'starting', reason: ours, lagMs: undefined },
      'topic 4': { reason: expect.stringContaining('their shard is down') },
      new: { state: 'starting', reason: ours, lagMs: undefined, topic: { generation: undefined } },
    });
    expect(listed).toHaveLength(6);
    expect(listed.slice(0, 2).map(({ lagMs }) => lagMs)).toEqual([undefined, undefined]);
  });

  it('has the topics of a paused peer, up to the limit', async () => {
    const { settle, replication, listed } = await started();
    await settle(replication.pause('north'));
    expect(listed({ limit: 4 })).toEqual(Array(4).fill(expect.stringMatching(/to north: paused$/)));
  });

  it('has all topics of an absent peer', async () => {
    const { east, pass } = await started();
    const replication = east.start({}, { west: east.peer('west') });
    await pass(5 * SECOND);
    const absent = { peer: 'north', lagMs: undefined, reason: expect.stringContaining('absent') };
    expect(replication.laggingTopics()).toMatchObject(Array(6).fill(absent));
  });

  it.each([
    [null, 'options is null'],
    [{ peer: 7 }, 'options.peer is 7'],
    [{ peer: 'south' }, 'options.peer is "south"'],
    [{ limit: 0 }, 'options.limit is 0'],
    [{ limit: 1.5 }, 'options.limit is 1.5'],
  ])('refuses the options %j', async (options, message) => {
    const { listed } = await started();
    expect(() => listed(options as LaggingTopicsOptions)).toThrow(message);
  });
});
