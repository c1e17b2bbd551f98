/** Runs a topic creator through each kind of creation, on clusters in memory. */
import { createTopicCreator, type TopicAdmin } from 'isthmus';
import { expect } from 'vitest';
import type { Creation } from '../../src/supervisor/core/topic-creation/index.js';
import {
  createOn,
  IdleReplicator,
  PLAIN,
  partitioned,
  scalable,
  Turns,
  topic,
} from '../supervisor/core/topic-creation/turns.js';
import { adding } from '../testing/topic-admins.js';

/** The topic on the source, the one on the destination, and the partitions that the destination has lost. */
const COURSES: readonly (readonly [Creation, Creation?, (readonly number[])?])[] = [
  [PLAIN],
  [partitioned(2)],
  [scalable([0, 0x8000])],
  [partitioned(3), partitioned(2)],
  [partitioned(2), partitioned(2), [1]],
];

export async function createTopics(watch: (admin: TopicAdmin) => TopicAdmin): Promise<void> {
  for (const [source, destination, lost] of COURSES) {
    const turns = new Turns();
    const { admins, clock } = turns;
    await createOn(admins, 'a', source, { attributes: { properties: { p: '1' }, policies: {}, subscriptions: {} } });
    if (destination) await createOn(admins, 'b', destination);
    if (lost) admins.remove('b', topic, { partitions: [...lost] });
    const remote = adding(admins.admin('b', 'creator'));
    // The answer of each creation is lost, so the creator adds the attributes again.
    const create: TopicAdmin['create'] = (...call) =>
      remote.create(...call).then(() => ({ type: 'failed', reason: 'no answer' }));
    const creator = createTopicCreator(
      {
        local: () => watch(admins.admin('a', 'creator')),
        remote: () => watch({ ...remote, create }),
        replicator: (run) => new IdleReplicator('b', run),
        clock,
      },
      {
        topic,
        cluster: 'b',
        policy: { createTopicToRemoteCluster: true, onPartitionMismatch: 'expand' },
        copyAttributes: true,
      },
    );
    creator.start();
    await turns.toTheEnd(30);
    expect(creator.status().creation.state).toBe('running');
    await creator.stop();
  }
}
