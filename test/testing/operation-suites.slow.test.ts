/** The suites for `AuditedTopic`, `SupervisedCluster` and `CutoverPorts` accept correct adapters, and name each planted mistake. */

import {
  type AuditedTopic,
  type CutoverPorts,
  type CutoverRecord,
  createLayout,
  joinBuffers,
  type SupervisedTopic,
} from 'isthmus';
import { MemoryTopic, memoryStorage } from 'isthmus/adapters/memory';
import type { BrokerTopic } from 'isthmus/adapters/storage';
import { type AuditedTopicSetup, testAuditedTopic, testCutoverPorts, testSupervisedCluster } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { storeIn } from '../../src/testing/copy-suite.js';
import { type ClusterMistake, furtherMembers, supervisedBroker } from '../support/full-cluster.js';
import { auditedInMemory } from '../support/memory-suites.js';
import { type CutoverMistake, moveBetweenBrokers } from '../support/move-between-brokers.js';
import { brokerOn, drain } from '../support/storage.js';
import { verdictOf } from '../support/verdict.js';

async function auditedOnStorage(): Promise<AuditedTopicSetup> {
  const topic = await (await brokerOn(memoryStorage())).createTopic('orders', { segments: 2 });
  return {
    topic: topic.audited(),
    append: async ({ segmentId }, entries) => {
      await storeIn(topic.copyStore(), segmentId, entries.map(joinBuffers), { producers: {} });
    },
    split: (segmentId) => topic.split(segmentId),
    trim: async (_, { entryId }) => {
      await (await (await topic.subscribe('s', { maxEntries: Number(entryId) + 1 })).receive()).acknowledge();
      await topic.prune();
    },
  };
}

describe('a topic in memory', () => testAuditedTopic(auditedInMemory, it));
describe('a topic on a storage', () => testAuditedTopic(auditedOnStorage, it));

const before = (position: { ledgerId: bigint; entryId: bigint }) => ({ ...position, entryId: position.entryId - 1n });

it.each<[string, (inner: AuditedTopic) => Partial<AuditedTopic>, string]>([
  [
    'yields only the first page',
    (inner) => ({
      async *read(...call) {
        for await (const page of inner.read(...call)) return yield page;
      },
    }),
    'differs from the stored ones at this index',
  ],
  [
    'includes the entry at `after`',
    (inner) => ({
      read: (segment, range, signal) =>
        inner.read(segment, { ...range, after: range.after && before(range.after) }, signal),
    }),
    'does not yield the entries after `after`',
  ],
  [
    'ignores `through`',
    (inner) => ({ read: (segment, { after }, signal) => inner.read(segment, { after, through: 'end' }, signal) }),
    'does not yield the entries after `after` and up to `through`',
  ],
  [
    'takes the position of the next entry for the end',
    (inner) => ({ end: (segment) => inner.end(segment).then((end) => end && { ...end, entryId: end.entryId + 1n }) }),
    'the entries between two ends are not those that were added',
  ],
  [
    'caches its layout',
    (inner) => {
      const layout = inner.layout();
      return { layout: () => layout };
    },
    'the layout is from before a split',
  ],
  ['denies its deletions', () => ({ deletedUpTo: async () => undefined }), '`deletedUpTo` is before a deleted entry'],
])('the suite refuses an AuditedTopic that %s', async (_, mistake, rule) => {
  const setup = () => {
    const made = auditedInMemory();
    return { ...made, topic: { ...made.topic, ...mistake(made.topic) } };
  };
  expect(await verdictOf((test) => testAuditedTopic(setup, test))).toContain(rule);
});

describe('a broker on a storage', () => testSupervisedCluster(() => supervisedBroker(), it));

describe('a cluster with all optional members', () =>
  testSupervisedCluster(() => supervisedBroker(furtherMembers()), it));

const withTopics =
  (change: (topic: BrokerTopic) => SupervisedTopic): ClusterMistake =>
  ({ openTopic }) => ({ openTopic: (name) => ({ ...openTopic(name), ...change(openTopic(name)) }) });

it.each<[string, ClusterMistake, string]>([
  [
    'gives each process a channel of its own',
    (inner) => furtherMembers()(inner),
    'the leader does not get the request',
  ],
  [
    'takes a sleeping topic for unchanged',
    ({ watchIdle }) => ({
      async watchIdle(...call) {
        const found = await watchIdle?.(...call);
        return found && { ...found, watch: { ...found.watch, isUnchanged: async () => true } };
      },
    }),
    'a sleeping topic is unchanged after a new message',
  ],
  ['counts no backlog', withTopics(() => ({ backlogs: async () => new Map() })), 'do not count a waiting message'],
  [
    'splits a topic in its repair',
    withTopics((topic) => ({ repairLayout: () => topic.split(0) })),
    'the upkeep changes a healthy layout',
  ],
  [
    'keeps the cursors in the connection',
    withTopics((topic) => ({
      async connect() {
        const west = new MemoryTopic({ cluster: 'west', layout: createLayout({ nowMs: 1 }) });
        return { source: topic.source('west'), remote: west.remote('east'), cursors: west.cursors('west') };
      },
    })),
    'does not have the cursors of the one before',
  ],
  [
    'does not remove the progress of an audit',
    withTopics((topic) => ({
      async audit(...call) {
        const { store, ...rest } = await topic.audit(...call);
        return { ...rest, store: { ...store, save: async (progress) => progress && store.save(progress) } };
      },
    })),
    'the progress of an audit stays after its removal',
  ],
  [
    'gives a source the name of its destination',
    ({ openTopic }) => ({
      openTopic: (name) => ({ ...openTopic(name), source: (to) => ({ ...openTopic(name).source(to), cluster: to }) }),
    }),
    'a port of a topic names another cluster',
  ],
  ['shares segments without claims', () => ({ sharesSegments: true }), 'its source has no `claim`'],
  [
    'keeps one set of cursors for all topics',
    ({ openTopic }) => ({ openTopic: (name) => ({ ...openTopic(name), cursors: openTopic('orders').cursors }) }),
    'two topics share their cursors',
  ],
  [
    'reports only the topics that are created later',
    ({ watchTopics }) => ({
      watchTopics: (namespace, onUpdate, signal) =>
        watchTopics(namespace, () => onUpdate({ type: 'diff', added: [], removed: [] }), signal),
    }),
    'does not begin with a snapshot',
  ],
  [
    'lets each process lead',
    ({ lease }) => ({ lead: (signal) => lease(String(Math.random()), signal) }),
    'the call of a second process ends while the first one leads',
  ],
  [
    'counts its terms in each process',
    ({ lead }) => ({ lead: async (signal) => ({ ...(await lead(signal)), term: 1 }) }),
    'the term 1 follows the term 1',
  ],
  [
    'creates a topic that it is asked for',
    ({ createTopic }) => ({ retain: async (topic) => Boolean(await createTopic(topic)) }),
    '`retain` finds a topic that does not exist',
  ],
  [
    'keeps one set of failover records for all sources',
    ({ subscriptions }) => ({
      subscriptions: (topic) => ({
        ...subscriptions(topic),
        failoversFrom: () => subscriptions(topic).failoversFrom('x'),
      }),
    }),
    'two sources share their failover records',
  ],
  [
    'counts no consumers for an unknown subscription',
    ({ subscriptions }) => ({ subscriptions: (topic) => ({ ...subscriptions(topic), consumers: async () => 0 }) }),
    '`consumers` resolves for a subscription that does not exist',
  ],
])('the suite refuses a SupervisedCluster that %s', async (_, mistake, rule) => {
  expect(await verdictOf((test) => testSupervisedCluster(() => supervisedBroker(mistake), test))).toContain(rule);
});

describe('a move between two brokers', () => testCutoverPorts(() => moveBetweenBrokers(), it));

it.each<[string, CutoverMistake, string]>([
  [
    'keeps its record in one process',
    (inner) => {
      let own: CutoverRecord | undefined;
      const enter: CutoverPorts['enter'] = (record) => {
        own = record;
        return inner.enter(record);
      };
      return { load: async () => own, enter };
    },
    'another process does not load the record',
  ],
  [
    'drops the marks',
    (inner) => ({
      enter: (record) => inner.enter(record && { ...record, marks: { source: new Map(), destination: new Map() } }),
    }),
    'another process does not load the record',
  ],
  [
    'takes the record for the fence',
    (_, fence) => ({
      enter: async (record) => void Object.assign(fence, { record }),
      whyUnfenced: async () => (fence.record ? undefined : 'there is no record'),
    }),
    'a producer can send in the stage fencing',
  ],
  [
    'lifts the fence when it is done',
    (_, fence) => ({
      enter: async (record) => void Object.assign(fence, { record, isClosed: record?.stage === 'fencing' }),
    }),
    'the fence does not hold in the stage done',
  ],
  [
    'never lifts the fence',
    (_, fence) => ({ enter: async (record) => void Object.assign(fence, { record, isClosed: true }) }),
    'the source refuses producers after the record was removed',
  ],
  [
    'lists the subscription of the replicator',
    (inner) => ({
      subscriptions: async () => [...(await inner.subscriptions()), { name: 'b', consumers: 1, backlog: 0 }],
    }),
    'a subscription is listed that no application has created',
  ],
  [
    'creates a subscription at the end',
    (_, __, b) => ({
      createSubscription: async (name) => void (await drain(await b.openTopic('orders').subscribe(name))),
    }),
    'does not begin at the first message',
  ],
  [
    'replaces a subscription that exists',
    (inner, _, b) => ({
      createSubscription: (name) =>
        b
          .openTopic('orders')
          .unsubscribe(name)
          .then(() => inner.createSubscription(name)),
    }),
    'creating a subscription again moves it',
  ],
  [
    'always reads from the first entry',
    ({ source }) => ({ source: { ...source, read: (id, _, visit) => source.read(id, undefined, visit) } }),
    'does not begin after its position',
  ],
  ['observes nothing', ({ source }) => ({ source: { ...source, observe: async () => new Map() } }), 'a wrong backlog'],
  [
    'has no cursors',
    ({ source }) => ({ source: { ...source, cursorsTo: async () => new Map() } }),
    'the cursors of the move do not show its copies',
  ],
])('the suite refuses CutoverPorts whose adapter %s', async (_, mistake, rule) => {
  const setup = async () => ({ ...(await moveBetweenBrokers(mistake)), patienceMs: 500 });
  expect(await verdictOf((test) => testCutoverPorts(setup, test))).toContain(rule);
});
