/** A `TopicAdmin` whose calls to create topics are broken must fail its suite, with the rule that it breaks. */
import { expect, it } from 'vitest';
import type { Creation } from '../../src/supervisor/core/topic-creation/index.js';
import type { CreationResult, TopicAdmin, TopicName } from '../../src/supervisor/ports/index.js';
import type { MemoryTopicAdmins } from '../support/memory-topic-admins.js';
import { type Change, DONE, isNone, verdict } from './topic-admins.js';

const { signal } = new AbortController();
const ONE_SEGMENT: Creation = { type: 'createScalable', starts: [0], segments: 1 };

interface Call {
  readonly topic: TopicName;
  readonly count: number;
  readonly admin: TopicAdmin;
  readonly admins: MemoryTopicAdmins;
}
/** A faulty replacement for `TopicAdmin.create`. It can call the correct implementation through `good`. */
type Broken = (good: () => Promise<CreationResult>, call: Call) => Promise<CreationResult>;

/** Makes `TopicAdmin.create` use a faulty implementation for one type of request. */
function on(type: Creation['type'], broken: Broken): Change {
  return (admin, admins) => ({
    create(topic, creation, ...more) {
      const good = () => admin.create(topic, creation, ...more);
      const count = 'partitions' in creation ? creation.partitions : 'segments' in creation ? creation.segments : 0;
      return creation.type === type ? broken(good, { topic, count, admin, admins }) : good();
    },
  });
}
/** A faulty `create` that reports failures of the given type as success. */
function ignoring(type: CreationResult['type']): Broken {
  return async (good) => {
    const told = await good();
    return told.type === type ? DONE : told;
  };
}
function also(more: (call: Call) => void): Broken {
  return async (good, call) => {
    const told = await good();
    more(call);
    return told;
  };
}
const withoutLast = also(({ admins, topic, count }) => admins.remove('b', topic, { partitions: [count - 1] }));

it.each<[string, Change, RegExp]>([
  [
    'that reports a topic in a missing namespace as created',
    on('createPlain', async (good, { topic }) => (isNone(topic) ? DONE : good())),
    /a topic is created in a missing namespace/,
  ],
  [
    'that creates namespaces',
    on(
      'createPartitioned',
      also(({ admins, topic }) => admins.addNamespace('b', topic)),
    ),
    /creating a topic has created its namespace/,
  ],
  [
    'that creates nothing',
    on('createPlain', async (good, { topic }) => (isNone(topic) ? good() : DONE)),
    /a plain topic: the count is missing, not 0/,
  ],
  [
    'that reports an existing topic as created',
    on('createPlain', ignoring('conflict')),
    /creating a plain topic that already exists is done, not conflict/,
  ],
  [
    'that adds a partitioned-topic record to a plain topic',
    on(
      'createPartitioned',
      also(({ admins, topic, count }) => admins.place('b', topic, { record: count })),
    ),
    /a plain topic after refusals: the count is 2, not 0/,
  ],
  [
    'that creates only the record of a partitioned topic',
    on('createPartitioned', async (good, { topic, count, admins }) => {
      if (isNone(topic)) return good();
      admins.place('b', topic, { record: count });
      return DONE;
    }),
    /giving partitions to a plain topic is done/,
  ],
  [
    'that omits the last partition',
    on('createPartitioned', withoutLast),
    /a partitioned topic: the list is \[orders-partition-0,orders-partition-1\]/,
  ],
  [
    'that refuses to adopt existing partitions',
    on('createPartitioned', async (good, { topic, admin }) => {
      const names = await admin.lookUps.names(topic, signal);
      const isThere = names.type === 'found' && names.value.some((name) => name.startsWith(`${topic.name}-`));
      return isThere ? { type: 'conflict', reason: 'it exists' } : good();
    }),
    /creating a partitioned topic whose partitions exist is conflict, it exists, not done/,
  ],
  [
    'that reports everything as completed',
    on('completePartitions', async () => DONE),
    /a missing topic can be completed/,
  ],
  [
    'that completes nothing',
    on('completePartitions', async (_, { topic, admin }) => {
      const { type } = await admin.lookUps.partitions(topic, signal);
      return type === 'found' ? DONE : { type: 'refused', reason: 'no record' };
    }),
    /a completed topic: the list is \[orders-partition-0,orders-partition-2\]/,
  ],
  [
    'that refuses to complete a complete topic',
    on('completePartitions', async (good, { topic, admin }) => {
      const names = await admin.lookUps.names(topic, signal);
      const isWhole = names.type === 'found' && names.value.length === 3;
      return isWhole ? { type: 'conflict', reason: 'all are there' } : good();
    }),
    /completing a partitioned topic is conflict/,
  ],
  [
    'that creates a missing topic instead of refusing to expand it',
    on('expandPartitions', async (good, { topic, count, admin }) => {
      const told = await good();
      if (told.type === 'conflict') await admin.create(topic, { type: 'createPartitioned', partitions: count }, signal);
      return told;
    }),
    /after expanding a missing topic: the count is 2, not missing/,
  ],
  [
    'that raises the number of partitions without creating them',
    on('expandPartitions', withoutLast),
    /an expanded topic: the list is \[orders-partition-0,orders-partition-1,orders-partition-2\]/,
  ],
  [
    'that lowers the number of partitions',
    on('expandPartitions', async (good, { topic, count, admins }) => {
      const told = await good();
      if (told.type === 'refused') admins.place('b', topic, { record: count });
      return told;
    }),
    /a topic after an attempt to lower its number of partitions: the count is 3, not 4/,
  ],
  [
    'that always creates one segment',
    on('createScalable', (_, { topic, admin }) => admin.create(topic, ONE_SEGMENT, signal)),
    /the segments are not the requested ones/,
  ],
  [
    'that creates a classic topic together with a scalable one',
    on('createScalable', async (good, { topic, admin }) => {
      await admin.create(topic, { type: 'createPlain' }, signal);
      return good();
    }),
    /looked up as a classic one: the count is 0/,
  ],
  [
    'that replaces the segments of an existing topic',
    on('createScalable', async (good, { topic, admins }) => {
      const told = await good();
      if (told.type === 'conflict') {
        admins.remove('b', topic);
        await good();
      }
      return told;
    }),
    /a refused creation has changed the segments/,
  ],
  [
    'that creates another number of segments',
    on('createScalable', (good, { topic, count, admin }) =>
      count === 4 ? admin.create(topic, ONE_SEGMENT, signal) : good(),
    ),
    /the segments are neither the requested ones nor of equal width/,
  ],
  [
    'that reports an unanswered call as done',
    on('createPartitioned', ignoring('failed')),
    /creating a topic on an unreachable cluster returns done/,
  ],
  [
    'that sends unanswered calls again',
    (admin, admins) => {
      const lost: (() => Promise<CreationResult>)[] = [];
      const { create } = on('createPartitioned', async (good, { topic }) => {
        const told = await good();
        const late = { ...topic, name: `${topic.name}-late` };
        if (told.type === 'failed') lost.push(() => admin.create(late, { type: 'createPlain' }, signal));
        return told;
      })(admin, admins);
      const names: TopicAdmin['lookUps']['names'] = async (...call) => {
        for (const again of lost) await again();
        return admin.lookUps.names(...call);
      };
      return { ...(create === undefined ? {} : { create }), lookUps: { names } };
    },
    /a cluster that is reachable again: the list is \[orders,orders-late\]/,
  ],
  [
    'that reports an existing partitioned topic as created',
    on('createPartitioned', (good, call) => (call.count === 5 ? ignoring('conflict')(good, call) : good())),
    /creating a partitioned topic that already exists is done, not conflict/,
  ],
  [
    'that reports a plain topic next to a record as created',
    on('createPlain', async (good, { topic, admin }) => {
      const told = await admin.lookUps.partitions(topic, signal);
      return told.type === 'found' && told.value > 0 ? DONE : good();
    }),
    /creating a plain topic with the name of a partitioned one is done, not conflict/,
  ],
  [
    'that reports a missing topic as expanded',
    on('expandPartitions', ignoring('conflict')),
    /a missing topic can be expanded/,
  ],
  [
    'that reports fewer partitions as expanded',
    on('expandPartitions', ignoring('refused')),
    /the number of partitions can be lowered/,
  ],
  [
    'that creates topics without their attributes',
    on('createPlain', (_, { topic, admin }) => admin.create(topic, { type: 'createPlain' }, signal)),
    /a new topic has other properties/,
  ],
])('the TopicAdmin suite rejects an implementation %s', async (_, change, rule) => {
  expect(await verdict(change)).toMatch(rule);
});
