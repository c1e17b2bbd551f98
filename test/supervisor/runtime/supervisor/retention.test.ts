/** Tests for which topics a supervisor makes the source keep messages before replication starts. */
import type { SupervisedCluster, SupervisorOptions } from 'isthmus';
import { describe, expect, it } from 'vitest';
import { MemoryTopicAdmins } from '../../../support/memory-topic-admins.js';
import { supervise, TestCluster } from './stage.js';

const TOPIC = 'public/default/t';
const FORTH = { directions: [['a', 'b']], createTopics: false } as const;

function start(topics: SupervisorOptions['topics'], destination: Partial<SupervisedCluster> = {}) {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  // The namespace is missing, so that no topic can be created.
  const admins = new MemoryTopicAdmins();
  const source = { calls: [] as string[], failure: undefined as string | undefined };
  const retain: SupervisedCluster['retain'] = async (topic, to, startAt) => {
    if (source.failure !== undefined) throw new Error(source.failure);
    if (a.topics.has(topic)) source.calls.push(`${topic} ${to} ${startAt}`);
    return a.topics.has(topic);
  };
  const clusters = [
    a.ports({ watchTopics: a.watchTopics, retain, topicAdmin: admins.admin('a', 'isthmus') }),
    b.ports({ watchTopics: b.watchTopics, topicAdmin: admins.admin('b', 'isthmus'), ...destination }),
  ];
  return { a, b, source, ...supervise(clusters, { topics, defaults: FORTH }) };
}

describe('a topic that the destination lacks', () => {
  it.each([
    ['is named', { [TOPIC]: {} }, {}],
    ['a pattern selects', { 'public/default/*': {} }, {}],
    [
      'a pattern selects, and the destination is down',
      { 'public/default/*': {} },
      { prepare: () => new Promise<never>(() => undefined) },
    ],
    ['is to be created', { 'public/default/*': { createTopics: true } }, {}],
    ['is named, and the destination is down', { [TOPIC]: {} }, { prepare: () => new Promise<never>(() => undefined) }],
  ])('the source keeps the messages of a topic that %s', async (_, topics, destination) => {
    const { a, source, supervisor, advance } = start(topics, destination);
    await advance();
    a.create(TOPIC);
    await advance(6_000);
    expect(source.calls).toEqual([`${TOPIC} b earliest`]);
    await supervisor.stop();
  });

  it('a failed call is an obstacle, and calls are repeated until replication runs', async () => {
    const { a, b, source, supervisor, obstacles, advance } = start({ [TOPIC]: {} });
    source.failure = 'no right';
    a.create(TOPIC);
    await advance(6_000);
    expect(obstacles()).toContain(`topic ${TOPIC} from a to b: retain has failed: no right`);
    source.failure = undefined;
    await advance(100_000);
    expect(source.calls.length).toBe(2);
    b.create(TOPIC);
    await advance(100_000);
    expect([source.calls.length, obstacles()]).toEqual([2, []]);
    await supervisor.stop();
  });

  it('the obstacle of a failed call ends when replication runs', async () => {
    const { a, b, source, supervisor, obstacles, advance } = start({ [TOPIC]: {} });
    const codes = () => supervisor.status().problems.map(({ code }) => code);
    source.failure = 'no answer in time';
    a.create(TOPIC);
    await advance(100_000);
    expect(obstacles()).toContain(`topic ${TOPIC} from a to b: retain has failed: no answer in time`);
    b.create(TOPIC);
    await advance();
    expect([obstacles(), codes()]).toEqual([[], []]);
    await supervisor.stop();
  });

  it('no call creates the subscription while the direction is halted for a reset', async () => {
    const { a, b, source, supervisor, advance } = start({ [TOPIC]: {} });
    for (const cluster of [a, b]) cluster.create(TOPIC);
    await advance();
    const direction = supervisor.topic(TOPIC)?.direction('a', 'b');
    await Promise.all([direction?.halt(), advance(30_000)]);
    expect([direction?.replicator, source.calls]).toEqual([undefined, []]);
    await supervisor.stop();
  });

  it('the calls end when the topic is removed from the settings', async () => {
    const { a, source, supervisor, advance } = start({ [TOPIC]: { startAt: 'latest' } });
    a.create(TOPIC);
    await advance(6_000);
    supervisor.change({ topics: { 'public/default/other': {} }, defaults: FORTH });
    await advance(100_000);
    expect(source.calls).toEqual([`${TOPIC} b latest`]);
    await supervisor.stop();
  });
});

it('the status of a topic names the direction that a chain of directions lacks', async () => {
  const clusters = ['a', 'b', 'c'].map((name) => new TestCluster(name).ports());
  const directions = [
    ['a', 'b'],
    ['b', 'c'],
  ] as const;
  const { supervisor, advance } = supervise(clusters, { topics: { [TOPIC]: { directions } } });
  await advance();
  expect(supervisor.status().topics[0]?.missingDirections).toEqual([{ from: 'a', via: 'b', to: 'c' }]);
  expect(supervisor.status().problems).toMatchObject([{ code: 'directionMissing', place: { from: 'a', to: 'c' } }]);
  await supervisor.stop();
});
