/** Whether a topic works on a standby. The namespaces were recorded on Pulsar 4.0.8 and 5.0.1. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { withScopes } from '../../../../src/pulsar/adapter/admin/index.js';
import { type Active, compareStandby, type Unread } from '../../../../src/pulsar/adapter/move/inventory/standby.js';

const recorded = (version: string) =>
  JSON.parse(readFileSync(new URL(`../../../fixtures/pulsar/policies/${version}.json`, import.meta.url), 'utf8'));
const [OLD, NEW] = [recorded('4.0.8'), recorded('5.0.1')];

type Side = Partial<Active & Unread>;

function gapsOf(active: Side, standby: Side) {
  const common = {
    name: 't/n/x',
    partitions: 0,
    broker: {},
    tenant: {},
    policies: new Map(),
    properties: {},
    schemas: [],
  };
  return compareStandby(
    { ...common, cluster: 'a', namespace: OLD.newNamespace, hasExclusiveProducer: false, replication: [], ...active },
    { ...common, cluster: 'b', namespace: NEW.newNamespace, ...standby },
    ['app'],
  );
}

const compared = (active: Side, standby: Side) =>
  gapsOf(active, standby).map(({ kind, what }) => (kind === 'doubt' || kind === 'hidden' ? `? ${what}` : what));

const having = (policies: object): Side => ({ namespace: { ...OLD.newNamespace, ...policies } });
const granting = (actions: readonly string[], more = {}) =>
  having({ auth_policies: { namespace_auth: { shop: actions }, ...more } });
const schemas = (...texts: string[]): Side => ({
  schemas: texts.map((text) => ({ type: 4, name: 'x', data: Buffer.from(text), properties: [] })) as never,
});
const strategy = (name: string) => having({ schema_compatibility_strategy: name });
const SHOP = granting(['consume', 'produce']);

it.each<[string, Side, Side, string[]]>([
  ['new namespaces of two versions', {}, {}, []],
  ['equal policies of each kind', { namespace: OLD.fullNamespace }, { namespace: NEW.fullNamespace }, []],
  [
    'a standby without any limit, which keeps nothing either',
    { namespace: OLD.fullNamespace },
    { ...SHOP, policies: new Map([['schemaCompatibilityStrategy', 'BACKWARD']]) },
    ['retention on b', 'compactionThreshold on b is 0', 'deduplication on b is false, and on a true'],
  ],
  ['a missing permission', SHOP, granting(['consume']), ['the role shop may produce on a, and not on b']],
  [
    'a permission on the topic',
    SHOP,
    granting(['consume'], { destination_auth: { 'persistent://t/n/x': { shop: ['produce'] } } }),
    [],
  ],
  ['a role that is an admin on the standby', SHOP, { tenant: { adminRoles: ['shop'] } }, []],
  ['a role that is a super-user there', SHOP, { broker: { superUserRoles: 'admin,shop' } }, []],
  ['an admin only on the active cluster', { tenant: { adminRoles: ['shop'] } }, {}, ['shop may consume and produce']],
  [
    'a super-user only on the active cluster',
    { broker: { authorizationEnabled: 'true', superUserRoles: '[admin, broker, shop]' } },
    { broker: { superUserRoles: '[admin, broker]' } },
    ['the super-user shop may consume and produce on a'],
  ],
  [
    'a standby without transactions',
    { broker: { transactionCoordinatorEnabled: 'true' } },
    { broker: { transactionCoordinatorEnabled: 'false' } },
    ['transactions are enabled on a'],
  ],
  [
    'brokers without delayed delivery',
    {},
    { broker: { delayedDeliveryEnabled: 'false' } },
    ['delayed messages come at once'],
  ],
  [
    'a namespace without it',
    {},
    having({ delayed_delivery_policies: { tickTime: 1, active: false } }),
    ['delayed messages come at once'],
  ],
  ['a standby that checks no permission', SHOP, { broker: { authorizationEnabled: 'false' } }, []],
  [
    'an active cluster that checks none',
    { broker: { authorizationEnabled: 'false' } },
    { broker: { authorizationEnabled: 'true' } },
    ['? their roles'],
  ],
  [
    'a subscription for other roles',
    granting(['consume']),
    granting(['consume'], { subscription_auth_roles: { app: ['other'] } }),
    ['shop may use the subscription app on a'],
  ],
  [
    'an unknown kind of permission',
    having({ auth_policies: { group_auth: { shop: 1 } } }),
    {},
    ['? the policy auth_policies.group_auth'],
  ],
  [
    'a demand for encryption',
    {},
    having({ encryption_required: true }),
    ['encryptionRequired is true on b, and not set on a'],
  ],
  ['fewer types', {}, having({ subscription_types_enabled: ['Shared'] }), ['subscriptionTypesEnabled']],
  [
    'a lower limit of the topic',
    having({ max_consumers_per_topic: 9 }),
    { policies: new Map([['maxConsumersPerTopic', 2]]) },
    ['is 2 on b, and 9 on a'],
  ],
  [
    'a lower limit of the brokers',
    { broker: { maxMessageSize: '900' } },
    { broker: { maxMessageSize: '90' } },
    ['maxMessageSize'],
  ],
  [
    'no automatic subscriptions',
    {},
    having({ autoSubscriptionCreationOverride: { allowAutoSubscriptionCreation: false } }),
    ['autoSubscriptionCreation'],
  ],
  ['a stricter strategy', strategy('BACKWARD'), strategy('FULL'), ['schemaCompatibilityStrategy']],
  ['a milder strategy', strategy('FULL_TRANSITIVE'), strategy('FORWARD'), []],
  ['a schema that clients can add', schemas('1', '2'), schemas('1'), []],
  [
    'a schema that they cannot add',
    { ...schemas('1'), ...having({ is_allow_auto_update_schema: false }) },
    having({ is_allow_auto_update_schema: false }),
    ['b lacks the latest schema'],
  ],
  ['a foreign schema', schemas('1'), schemas('3'), ['may be incompatible']],
  ['a shorter time to live', {}, having({ message_ttl_in_seconds: 60 }), ['messageTTL on b is 60']],
  ['a longer time to live', having({ message_ttl_in_seconds: 60 }), {}, []],
  ['a standby that keeps more', {}, having({ compaction_threshold: 9, deduplicationEnabled: true }), []],
  ['the compaction of a scalable topic', { ...having({ compaction_threshold: 9 }), partitions: undefined }, {}, []],
  ['hidden policies', SHOP, { namespace: 'unreadable' }, ['? the permissions and policies']],
  ['hidden defaults', { broker: { maxMessageSize: '9' } }, { broker: undefined }, ['? the defaults of the brokers']],
])('the comparison of a standby judges %s', (_, active, standby, expected) => {
  expect(compared(active, standby)).toEqual(expected.map((text) => expect.stringContaining(text)));
});

const BOTH = having({ replication_clusters: ['a', 'b'] });
const CONNECTED = { connected: true, replicationBacklog: 7 };
const IDLE = { connected: false, replicationBacklog: 0, replicatorHealth: { healthy: true, message: null } };
const FAILED = { ...IDLE, replicatorHealth: { healthy: false, message: 'Partition count mismatch. See the log.' } };
const sending = (...all: object[]): Side => ({ ...BOTH, replication: all.map((b) => ({ b })) });
const EXCLUSIVE = { ...sending(CONNECTED), hasExclusiveProducer: true };
const UNREAD = { unread: 'it is far' };

it.each<[string, Side, Side, string[]]>([
  ['a connected replicator with a backlog', sending(CONNECTED), BOTH, []],
  ['a replicator that Pulsar 5.0 has disconnected for being idle', sending(IDLE), BOTH, []],
  [
    'a disconnected replicator with a backlog',
    sending(CONNECTED, { ...IDLE, replicationBacklog: 1 }),
    BOTH,
    ['replicator'],
  ],
  ['a failed start without a backlog', sending(FAILED), BOTH, ['replicator']],
  ['a partition without a replicator', { ...BOTH, replication: [{ b: CONNECTED }, {}] }, BOTH, ['replicator']],
  ['fewer partitions, as the only cause', { ...sending(FAILED), partitions: 3 }, { partitions: 2 }, ['shape']],
  ['the same partitions', { ...sending(CONNECTED), partitions: 3 }, { partitions: 3 }, []],
  ['more partitions', { ...sending(CONNECTED), partitions: 2 }, { partitions: 3 }, ['shape']],
  ['one partition instead of none', sending(CONNECTED), { partitions: 1 }, ['shape']],
  ['a topic that the replicator will create', { ...BOTH, partitions: 3 }, { isMissing: true }, []],
  ['a missing namespace', BOTH, { namespace: 'missing' }, ['shape']],
  ['an exclusive producer with both directions', EXCLUSIVE, BOTH, ['exclusiveProducers', 'refusal']],
  [
    'an exclusive producer with one direction',
    EXCLUSIVE,
    { ...BOTH, policies: new Map([['replication', ['b']]]) },
    ['refusal'],
  ],
  ['an exclusive producer with an unread standby', EXCLUSIVE, UNREAD, ['exclusiveProducers', 'refusal', 'hidden']],
  ['an exclusive producer of a topic that Pulsar does not replicate', { hasExclusiveProducer: true }, {}, []],
  ['a failed replicator to an unread standby', sending(FAILED), UNREAD, ['replicator', 'hidden']],
  ['a standby that does not answer', sending(CONNECTED), { ...UNREAD, isSilent: true }, ['replicator']],
])('the comparison of a standby finds the gaps of %s', (_, active, standby, kinds) => {
  expect(gapsOf(active, standby).map(({ kind }) => kind)).toEqual(kinds);
});

it('an unread standby is told the policies that it needs, without the global ones', () => {
  const retention = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
  const policies = withScopes(new Map([['retention', retention]]), 'compactionThreshold', { global: 9 });
  const active = { ...having({ replication_clusters: ['a', 'b'], deduplicationEnabled: true }), policies };
  expect(compared(active, UNREAD)).toEqual([expect.stringMatching(/It needs the retention and deduplication of a$/)]);
});

const order = (type: unknown) => JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type }] });
const SENDING = { replication: [{ b: { connected: true } }] };

it.each<[string, string[], Side, boolean]>([
  ['a field of another type', ['int'], schemas(order('string')), true],
  [
    'a strategy that allows no other schema',
    ['int'],
    { ...schemas(order('long')), ...strategy('ALWAYS_INCOMPATIBLE') },
    true,
  ],
  ['a field that converts', ['int'], { ...schemas(order('long')), ...strategy('FORWARD') }, false],
  ['a field that converts in only one of both directions', ['int'], schemas(order('long')), true],
  ['a union', ['int'], { ...schemas(order(['string', 'int'])), ...strategy('FORWARD') }, false],
  ['a union that the new version cannot read', ['int'], schemas(order(['string', 'int'])), true],
  ['one version that fits', ['string', 'int'], schemas(order('bytes')), false],
  ['the same schema as an older version', ['int'], schemas(order('int'), order('string')), false],
  ['a strategy that allows all', ['int'], { ...schemas(order('string')), ...strategy('ALWAYS_COMPATIBLE') }, false],
  ['an unknown strategy', ['int'], { ...schemas(order('string')), broker: undefined }, false],
  ['no schema yet', ['int', 'string'], {}, false],
])('a standby with %s is said to reject the copies only if that is proven', (_, types, standby, isProven) => {
  const gaps = gapsOf({ ...SENDING, ...schemas(...types.map(order)) }, standby);
  expect(gaps.some(({ kind }) => kind === 'replicator')).toBe(isProven);
});

const history = (...types: unknown[]) => schemas(...types.map(order));
const CONFLICTING = history('int', 'string');
const olderPolicy = (name: string) => ({
  ...having({ schema_auto_update_compatibility_strategy: name }),
  broker: undefined,
});

it.each<[string, Side, Side, 'stops' | 'warns' | 'passes']>([
  ['one schema', history('int'), {}, 'passes'],
  ['versions that read each other', history('string', 'bytes'), {}, 'passes'],
  ['a conflict under the default strategy', CONFLICTING, {}, 'stops'],
  ['a conflict on a scalable topic', { ...CONFLICTING, partitions: undefined }, {}, 'stops'],
  ['a conflict on a topic that is not replicated', { ...CONFLICTING, replication: [] }, {}, 'passes'],
  ['a strategy that allows all', CONFLICTING, strategy('ALWAYS_COMPATIBLE'), 'passes'],
  ['brokers that allow all', CONFLICTING, { broker: { schemaCompatibilityStrategy: 'ALWAYS_COMPATIBLE' } }, 'passes'],
  ['an older policy that allows all', CONFLICTING, olderPolicy('AlwaysCompatible'), 'passes'],
  ['an older policy that does not', CONFLICTING, olderPolicy('Full'), 'stops'],
  ['a standby that has both versions', CONFLICTING, history('string', 'int'), 'passes'],
  ['a standby that has only the first version', CONFLICTING, history('int'), 'stops'],
  ['a standby that has only the last version', CONFLICTING, history('string'), 'stops'],
  ['a backward evolution under the default strategy', history('int', 'long'), {}, 'stops'],
  ['a backward evolution under its own strategy', history('int', 'long'), strategy('BACKWARD'), 'warns'],
  ['a conflict that skips a version', history('int', 'Unknown', 'string'), {}, 'warns'],
  ['that under a transitive strategy', history('int', 'Unknown', 'string'), strategy('FULL_TRANSITIVE'), 'stops'],
  ['definitions of another form', schemas('1', '2'), {}, 'warns'],
  ['a hidden default', CONFLICTING, { broker: undefined }, 'warns'],
  ['hidden policies', CONFLICTING, { namespace: 'unreadable' }, 'warns'],
  [
    'hidden policies and versions that read each other',
    history('string', 'bytes'),
    { policies: 'unreadable' },
    'passes',
  ],
  ['an unread standby', CONFLICTING, UNREAD, 'warns'],
])("the comparison of a topic's own schemas judges %s", (_, active, standby, expected) => {
  const gaps = gapsOf({ ...SENDING, ...active }, standby).filter(({ what }) => what.includes('schema of the topic'));
  const found = gaps.map(({ kind, mayRejectCopies }) => (kind === 'schemas' ? 'stops' : mayRejectCopies && 'warns'));
  expect(found).toEqual(expected === 'passes' ? [] : [expected]);
});

const protobuf = (...types: string[]): Side => ({
  schemas: history(...types).schemas?.map((schema) => ({ ...schema, type: 3 })) ?? [],
});
const loading = (...formats: string[]): Side => {
  const classes = formats.map((name) => `org.apache.pulsar.broker.service.schema.${name}SchemaCompatibilityCheck`);
  return { broker: { schemaRegistryCompatibilityCheckers: classes.join() } };
};

it.each<[string, Side, string[], string[]]>([
  ['the default checkers', loading('Json', 'Avro', 'ProtobufNative'), [], []],
  ['the optional checker for Protobuf', loading('Avro', 'Protobuf'), ['schemas'], ['replicator']],
  ['hidden checkers', { ...strategy('FULL'), broker: undefined }, ['refusal'], []],
  ['a strategy that allows no change', strategy('ALWAYS_INCOMPATIBLE'), ['schemas'], ['replicator']],
])('a wider Protobuf field is judged as a standby with %s does', (_, standby, inHistory, againstStandby) => {
  const kindsOf = (active: Side, stored: Side) =>
    gapsOf({ ...SENDING, ...active }, { ...standby, ...stored })
      .filter(({ what }) => /schema of the topic|rejects the copies/.test(what))
      .map(({ kind }) => kind);
  expect(kindsOf(protobuf('int', 'long'), {})).toEqual(inHistory);
  expect(kindsOf(protobuf('long'), protobuf('int'))).toEqual(againstStandby);
});

const failing = (connected: boolean, message: string): Side => ({
  replication: [{ b: { connected, replicationBacklog: 3, replicatorHealth: { healthy: false, message } } }],
});

it.each<[string, Side, Side, RegExp]>([
  ['a rejected schema', failing(true, 'Incompatible schema'), {}, /^let b accept the schema/],
  ['schemas that conflict', { ...failing(true, 'Rejected'), ...CONFLICTING }, {}, /^set the .* ALWAYS_COMPATIBLE/],
  [
    'a smaller limit for messages',
    failing(true, 'Rejected'),
    { policies: new Map([['maxMessageSize', 9]]) },
    /^change that on b.*maxMessageSize is 9/,
  ],
  ['no connection to equal partitions', { ...failing(false, 'Refused'), ...CONFLICTING }, {}, /^remove the cause/],
  ['no connection to an unread standby', failing(false, 'Refused'), UNREAD, /^give the topic the same partitions/],
])('the remedy for a failing replicator fits %s', (_, active, standby, remedy) => {
  expect(gapsOf(active, standby)[0]).toMatchObject({ kind: 'replicator', remedy: expect.stringMatching(remedy) });
});

it('a connected replicator fails if it has a backlog, and the broker calls it unhealthy', () => {
  const b = {
    connected: true,
    replicationBacklog: 3,
    replicatorHealth: { healthy: false, message: 'Incompatible schema' },
  };
  expect(compared({ replication: [{ b }] }, {})).toEqual([expect.stringContaining('fails (Incompatible schema)')]);
});

it.each([
  [599, 'producer_exception', true],
  [600, 'producer_request_hold', false],
  [599, 'consumer_backlog_eviction', false],
])(
  'against 600 bytes on the active cluster, a quota of %i with %s can stop the replication: %s',
  (size, action, isNamed) => {
    const limited = (limitSize: number, policy: string) =>
      having({ backlog_quota_map: { destination_storage: { limitSize, limitTime: -1, policy } } });
    const gaps = gapsOf(limited(600, 'producer_exception'), limited(size, action));
    expect(gaps.some(({ kind }) => kind === 'quota')).toBe(isNamed);
  },
);
