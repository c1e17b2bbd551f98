/** One pattern moves a namespace of 30 topics from Pulsar 4.0 to a cluster that has neither the namespace nor its tenant. */
import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import type { Cluster } from '../../../../scripts/real-brokers/brokers.js';
import { isCaughtUp } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { numbered, numbersOf, outcomeOf } from '../judge/index.js';
import { type App, from, judge, onNamespace, openPlaces, to } from '../move-places.js';
import { expectCall, startMoves } from '../move-stage.js';

openPlaces();

const named = (start: string, count: number) => Array.from({ length: count }, (_, i) => `${start}-${i}`);
const [PLAIN, TYPED, IDLE] = [named('plain', 16), named('typed', 4), named('idle', 4)];
const TOPICS = [
  ...PLAIN,
  ...TYPED,
  ...IDLE,
  'jobs',
  'jobs-app-RETRY',
  'jobs-app-DLQ',
  'mails',
  'mails-app-DLQ',
  'prices',
];

const RATE = { dispatchThrottlingRateInMsg: 50_000, dispatchThrottlingRateInByte: -1, ratePeriodInSecond: 1 };
const OF_NAMESPACE = {
  retention: { retentionTimeInMinutes: 10_080, retentionSizeInMB: 500 },
  messageTTL: 86_400,
  backlogQuota: { limitSize: 100_000_000, policy: 'producer_exception' },
  deduplication: true,
  dispatchRate: RATE,
  maxProducersPerTopic: 20,
  subscriptionExpirationTime: 600,
  'permissions/shop': ['consume', 'produce'],
};
const OF_TOPIC = {
  retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 },
  'messageTTL?messageTTL=7200': undefined,
  maxUnackedMessagesOnConsumer: 500,
  maxMessageSize: 10_000,
  'app/dispatchRate': RATE,
  'permissions/billing': ['consume', 'produce'],
};
const READ_ON_TOPIC = [
  ...['partitions', 'permissions', 'retention', 'messageTTL', 'deduplicationEnabled', 'backlogQuotaMap'],
  ...['maxUnackedMessagesOnConsumer', 'maxMessageSize', 'compactionThreshold', 'app/dispatchRate'],
];
const READ_ON_NAMESPACE = [
  ...['retention', 'messageTTL', 'backlogQuotaMap', 'deduplication', 'dispatchRate', 'maxProducersPerTopic'],
  ...[
    'subscriptionExpirationTime',
    'schemaCompatibilityStrategy',
    'isAllowAutoUpdateSchema',
    'permissions',
    'property/owner',
  ],
];

const record = (...fields: object[]) => ({
  type: 'record',
  name: 'Order',
  fields: [{ name: 'id', type: 'string' }, ...fields],
});
const SCHEMAS = [
  record({ name: 'note', type: 'string' }),
  record(),
  record({ name: 'later', type: 'string', default: '' }),
] as const;

const each = async <T>(names: readonly string[], work: (name: string, index: number) => Promise<T>) =>
  Object.fromEntries(await Promise.all(names.map(async (name, i) => [name, await work(name, i)] as const)));
/** Brokers list the actions of a role in any order. */
const sorted = (value: unknown) =>
  JSON.parse(JSON.stringify(value ?? null), (_, one) => (Array.isArray(one) ? one.toSorted() : one));

async function use(app: App): Promise<void> {
  for (const [path, body] of Object.entries(OF_NAMESPACE)) await onNamespace(app, 'POST', path, body);
  await onNamespace(app, 'PUT', 'schemaCompatibilityStrategy', 'BACKWARD');
  await onNamespace(app, 'PUT', 'property/owner/7');
  await each([...PLAIN, ...IDLE], (topic, i) => app.create(topic, [0, 2, 0, 3][i % 4]));
  await each(['jobs', 'mails', 'prices'], (topic) => app.create(topic));
  await each(PLAIN, async (topic) => {
    await app.consume(topic, 'app', { atMost: 0, properties: { team: topic } });
    await app.send(topic, numbered(0, 20));
    await app.consume(topic, 'app', { type: 'Shared', atLeast: 20, atMost: 20, acknowledges: ['0', '1', '7'] });
  });
  await each(PLAIN.slice(0, 2), async (topic) => {
    for (const [path, body] of Object.entries(OF_TOPIC)) await app.admin('POST', topic, path, body);
    await app.admin('PUT', topic, 'properties', { owner: 'billing' });
  });
  await each(TYPED, async (topic, i) => {
    await app.create(topic, i % 2 === 0 ? 0 : 2);
    for (const schema of SCHEMAS) await app.send(topic, [], { schema });
    await app.send(topic, [{ key: 'k', value: { id: 'new' } }], { schema: SCHEMAS[1] });
    await app.send(topic, [{ key: 'k', value: { id: 'old', note: '' } }], { schema: SCHEMAS[0] });
  });
  await each(['jobs', 'mails'], (topic) => app.send(topic, numbered(0, 10)));
  await app.create('jobs-app-DLQ');
  await app.consume('jobs', 'app', { retries: ['2', '4'], retryDelayMs: 10_000, atLeast: 10, atMost: 10 });
  await app.consume('mails', 'app', { rejects: ['3'], maxRedeliveries: 1, atLeast: 11, quietMs: 3_000 });
  await app.admin('POST', 'prices', 'compactionThreshold', 10_000_000);
  await app.send('prices', [...numbered(0, 6, 3), { key: 'key-0', value: null }]);
  await onNamespace(app, 'POST', 'isAllowAutoUpdateSchema', false);
}

async function look(app: App) {
  const { cluster, namespace } = app.place;
  const attributes = {
    admins: ((await rest(cluster, 'GET', `tenants/${namespace.split('/')[0]}`)) as { adminRoles: string[] }).adminRoles,
    namespace: await each(READ_ON_NAMESPACE, async (path) => sorted(await onNamespace(app, 'GET', path))),
    topics: await each(TOPICS, (topic) =>
      each(READ_ON_TOPIC, async (path) => {
        const value = await app.admin('GET', topic, path);
        return path === 'partitions' ? (value as { partitions: number }).partitions : sorted(value);
      }),
    ),
    owners: await each(
      PLAIN.slice(0, 2),
      async (topic) => ((await app.admin('GET', topic, 'properties')) as { owner: string }).owner,
    ),
    teams: await each(PLAIN, (topic) => app.admin('GET', topic, 'subscription/app/properties')),
  };
  return {
    ...attributes,
    left: await each(PLAIN, (topic) => app.consume(topic, 'app', { atLeast: 17 })),
    typed: await each(TYPED, (topic) => app.replay(topic, { schema: SCHEMAS[1], atLeast: 2 })),
    newest: await each(TYPED, (topic) => outcomeOf(app.send(topic, [], { schema: SCHEMAS[2] }))),
    retried: numbersOf(await app.consume('jobs', 'app', { retries: [], atLeast: 2 })),
    dead: numbersOf(await app.replay('mails-app-DLQ', { atLeast: 1 })),
    table: await app.table('prices'),
    tooLarge: await outcomeOf(app.send('plain-0', [{ value: 'x', bytes: 20_000 }], { timeoutMs: 5_000 })),
  };
}

it('an application cannot tell that 30 topics with policies, rights, schemas and retries were moved', {
  timeout: 600_000,
}, async () => {
  const tenant = `shop-${randomUUID().slice(0, 8)}`;
  await rest(from, 'PUT', `tenants/${tenant}`, { allowedClusters: [from.name], adminRoles: ['shop-admin'] });
  const at = (cluster: Cluster, name: string) => judge.application('java', { cluster, namespace: `${tenant}/${name}` });
  const [stays, source, destination] = [at(from, 'stays'), at(from, 'moves'), at(to, 'moves')];
  for (const app of [stays, source]) {
    await rest(from, 'PUT', `namespaces/${app.place.namespace}`);
    await use(app);
  }

  const isthmus = await startMoves(source, destination, { '*': { copyAttributes: true } });
  await isthmus.until('30 topics are copied', (now) => now.topics.length === 30 && isCaughtUp(now), 180_000);
  expect(await onNamespace(destination, 'GET', 'messageTTL')).toBeUndefined();
  await expectCall(isthmus, 'check', 0, 'ready to move');
  expect(await expectCall(isthmus, 'cutover --all', 0, '30 topics: 30 done')).not.toContain('left behind');

  const [stayed, moved] = [await look(stays), await look(destination)];
  expect(moved).toEqual(stayed);
  expect(moved).toMatchObject({
    admins: ['shop-admin'],
    namespace: { messageTTL: 86_400, deduplication: true, permissions: { shop: ['consume', 'produce'] } },
    topics: { 'plain-1': { messageTTL: 7_200, permissions: { billing: ['consume', 'produce'] } } },
    newest: { 'typed-1': 'ok' },
    retried: [2, 4],
    dead: [3],
    table: { 'key-1': '4', 'key-2': '5' },
  });
  expect(moved.tooLarge).not.toBe('ok');
});
