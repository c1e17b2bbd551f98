/** The fate of each thing that the source of a move has. The answers of the brokers were recorded on Pulsar 4.0.8 and 5.0.1. */
import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { POLICIES } from '../../../../src/pulsar/adapter/admin/policy-table.js';
import { scopesOf, topicPolicies, withScopes } from '../../../../src/pulsar/adapter/admin/topic-policies.js';
import { type Facts, itemOf, Survey, takeInventory } from '../../../../src/pulsar/adapter/move/inventory/index.js';
import { clientsIn, readAttributes } from '../../../../src/pulsar/adapter/move/inventory/read.js';
import { retryTopicsOf } from '../../../../src/pulsar/adapter/move/inventory/retry-topics.js';
import { InventoryWatch } from '../../../../src/pulsar/adapter/move/inventory/watch.js';
import { discardRulesOf } from '../../../../src/pulsar/adapter/source/discard-rules.js';
import { verdictOf } from '../../../../src/pulsar/cli/commands/check/check-moves.js';
import { whyStopped } from '../../../../src/supervisor/core/inventory/index.js';
import { serve } from '../../../support/http.js';
import { unknownRoute } from '../../../world/broker/rest-route.js';

const recorded = (version: string) =>
  JSON.parse(readFileSync(new URL(`../../../fixtures/pulsar/policies/${version}.json`, import.meta.url), 'utf8'));
const [OLD, NEW] = [recorded('4.0.8'), recorded('5.0.1')];

type End = Partial<Facts['source']>;
type Given = { source?: End; destination?: End; move?: Partial<Facts['move']> } & Partial<
  Pick<Facts, 'refusals' | 'sequenceIds' | 'willFill'>
>;

const MOVE = { topic: 't/n/x', from: 'a', to: 'b', as: 't/n/x' };
const COPY = { copyAttributes: true };
const FOR_EVER = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
const AN_HOUR = { retentionTimeInMinutes: 60, retentionSizeInMB: -1 };

function inventory({ source, destination, move, ...more }: Given) {
  const end = (clusterName: string, namespace: Record<string, unknown>) => ({
    ...{ name: 't/n/x', partitions: 2, broker: { clusterName }, tenant: {}, namespace },
    ...{ policies: new Map(), properties: {}, schemas: [], ...clientsIn(new Map(), 'isthmus') },
  });
  return takeInventory({
    ...{ move: { ...MOVE, ...move }, retryTopics: [], sequenceIds: new Map(), refusals: new Map(), ...more },
    source: { ...end('a', OLD.newNamespace), ...source },
    destination: { ...end('b', NEW.newNamespace), ...destination },
  });
}

/** The kinds of what is left behind. One that stops a cut-over has an exclamation mark. */
const leftBehind = (given: Given) =>
  inventory(given).flatMap(({ fate, kind, canLose }) => (fate === 'leftBehind' ? `${kind}${canLose ? '!' : ''}` : []));
const onTopic = (policies: object): End => ({ policies: new Map(Object.entries(policies)) });
const onNamespace = (policies: object): End => ({ namespace: { ...OLD.newNamespace, ...policies } });
const withStatistics = (...partitions: object[]) =>
  clientsIn(new Map(partitions.map((one, i) => [i, { ...OLD.statistics, subscriptions: {}, ...one }])), 'isthmus');
const subscribed = (more: object = {}) => ({
  subscriptions: { app: { ...OLD.statistics.subscriptions.app, ...more } },
});
const callsOf = (given: Given, when: string) =>
  inventory(given).flatMap(({ due, calls = [] }) => (due === when ? calls.map(({ path }) => path) : []));

/** A broker that gives these answers for the topic `t/n/x`, and has a new namespace. */
async function adminOf(answers: Record<string, unknown>): Promise<PulsarAdmin> {
  const url = await serve(({ url: path = '' }, response) => {
    const [, policy] = /persistent\/t\/n\/x\/(.*)/.exec(path) ?? [];
    const answer = policy === undefined ? OLD.newNamespace : answers[policy];
    response.writeHead(path.includes('brokers') ? 401 : answer === undefined ? 404 : 200);
    response.end(
      response.statusCode === 404 ? unknownRoute(`/admin/v2/${path}`).text : JSON.stringify(answer ?? undefined),
    );
  });
  return new PulsarAdmin({ urls: [url] });
}

describe('the inventory', () => {
  it('leaves nothing behind between two new namespaces', () => {
    expect(leftBehind({})).toEqual([]);
  });

  it('names a topic without a subscription that only the brokers of the destination delete, and keeps it with copyAttributes', () => {
    const deleting = (isOn: boolean) => ({ broker: { brokerDeleteInactiveTopicsEnabled: String(isOn) } });
    const given = { source: deleting(false), destination: deleting(true) };
    expect(leftBehind(given)).toEqual(['expiry']);
    expect(callsOf({ ...given, move: COPY }, 'start')).toEqual([expect.stringContaining('inactiveTopicPolicies')]);
    expect(
      leftBehind({ ...given, source: { ...given.source, ...withStatistics(subscribed(), subscribed()) } }),
    ).toEqual([]);
    expect(leftBehind({ ...given, source: deleting(true) })).toEqual([]);
    // The move of another topic may have given the namespace that policy.
    const namespace = { inactive_topic_policies: { deleteWhileInactive: false } };
    expect(leftBehind({ destination: { namespace } })).toEqual([]);
  });

  it.each<[string, Given, string[]]>([
    [
      'a longer retention of the topic',
      { source: onTopic({ retention: FOR_EVER }), destination: onTopic({ retention: AN_HOUR }) },
      ['retention!'],
    ],
    [
      'a shorter retention',
      { source: onTopic({ retention: AN_HOUR }), destination: onTopic({ retention: FOR_EVER }) },
      [],
    ],
    [
      'a retention of the brokers',
      { source: { broker: { defaultRetentionTimeInMinutes: '60', defaultRetentionSizeInMB: '-1' } } },
      ['retention!'],
    ],
    [
      'a policy that the destination has on another level',
      { source: onTopic({ retention: FOR_EVER }), destination: onNamespace({ retention_policies: FOR_EVER }) },
      [],
    ],
    ['a replicated destination', { destination: onNamespace({ replication_clusters: ['b', 'c'] }) }, ['standby!']],
    [
      'a subscription that Pulsar replicates, and a destination without a standby',
      { source: withStatistics(subscribed({ isReplicated: true }), subscribed()) },
      ['standby'],
    ],
    [
      'a subscription that Pulsar replicates, and a replicated destination',
      {
        source: withStatistics(subscribed({ isReplicated: true }), subscribed()),
        destination: onNamespace({ replication_clusters: ['b', 'c'] }),
      },
      ['standby!', 'standby!'],
    ],
    ['a compaction threshold', { source: onNamespace({ compaction_threshold: 1_000 }) }, ['retention!']],
    ['a time to live', { source: onTopic({ messageTTL: 60 }) }, ['expiry']],
    ['a time to live of the destination alone', { destination: onTopic({ messageTTL: 60 }), move: COPY }, ['expiry!']],
    [
      'a time to live that the topic switches off',
      { source: onTopic({ messageTTL: 0 }), destination: onNamespace({ message_ttl_in_seconds: 60 }) },
      ['expiry!'],
    ],
    [
      'a quota of the destination that evicts',
      { destination: onTopic({ backlogQuota: { limitSize: 9, policy: 'consumer_backlog_eviction' } }) },
      ['expiry!'],
    ],
    ['a limit of the destination alone', { destination: onTopic({ maxProducersPerTopic: 1 }) }, ['policies']],
    [
      'a policy of a topic that becomes scalable on Pulsar 5.0.1',
      {
        source: { ...onTopic({ retention: FOR_EVER }), partitions: 0 },
        destination: { partitions: undefined, lacksTopicPolicies: true },
        move: COPY,
      },
      ['retention!'],
    ],
    [
      'a policy of a namespace that the move has not created',
      { source: onNamespace({ encryption_required: true }), move: COPY },
      ['policies'],
    ],
    ['entry filters', { source: onTopic({ entryFilters: { entryFilterNames: 'jms' } }), move: COPY }, ['policies']],
    ['an unknown policy', { source: onNamespace({ delete_on_sundays: true }), move: COPY }, ['unknown!']],
    [
      'an unknown kind of permission',
      { source: onNamespace({ auth_policies: { group_auth: { shop: ['consume'] } } }), move: COPY },
      ['unknown!'],
    ],
    ['an unknown kind of permission that is empty', { source: onNamespace({ auth_policies: { group_auth: {} } }) }, []],
    ['an unknown policy that is off', { source: onNamespace({ delete_on_sundays: false }) }, []],
    [
      'an unknown policy that both have',
      { source: onNamespace({ future: { a: 1 } }), destination: onNamespace({ future: { a: 1 } }) },
      [],
    ],
    [
      'an unknown type of subscription',
      { source: withStatistics(subscribed({ type: 'Future' }), subscribed({ type: 'Future' })) },
      ['unknown!'],
    ],
    [
      'an unknown kind of producer',
      { source: withStatistics({ publishers: [{ accessMode: 'Future' }] }) },
      ['unknown!'],
    ],
    ['policies that cannot be read', { source: { namespace: 'unreadable' } }, ['unknown!']],
    ['settings of brokers that cannot be read', { source: { broker: undefined } }, ['policies']],
    ['a replicator', { source: withStatistics({}, { replication: { far: {} } }) }, ['replicators!']],
    [
      'a second cluster of the namespace',
      { source: onNamespace({ replication_clusters: ['a', 'far'] }) },
      ['replicators!'],
    ],
    ['a shadow topic', { source: onTopic({ shadowTopics: ['persistent://t/n/y'] }) }, ['replicators!']],
    ['an open transaction', { source: withStatistics({}, { ongoingTxnCount: 1 }) }, ['transactions!']],
    ['a sequence id', { sequenceIds: new Map([['shipper', 49n]]) }, ['sequenceIds!']],
    ['a name that the broker has given a producer', { sequenceIds: new Map([['a-0-7', 49n]]) }, []],
    ['a reader', { source: withStatistics(subscribed({ isDurable: false, consumers: [{}] })) }, ['readers']],
    ['a subscription on one partition', { source: withStatistics(subscribed(), {}) }, []],
    [
      'a subscription on one of two merged partitions',
      { source: withStatistics(subscribed(), {}), destination: { partitions: 1 } },
      ['publishOrder', 'subscriptions'],
    ],
    [
      'merged partitions with a time to live',
      { source: onTopic({ messageTTL: 60 }), destination: { partitions: 1 }, move: COPY },
      ['publishOrder!'],
    ],
    [
      'a compacted view on a scalable destination',
      { source: { isCompacted: true, partitions: 0 }, destination: { partitions: undefined } },
      ['compacted!'],
    ],
  ])('judges %s', (_, given, kinds) => {
    expect(leftBehind(given)).toEqual(kinds);
  });

  it('adds up the ranges of acknowledgements of merged partitions, and believes the destination once it has them', () => {
    const ranges = (count: number) => subscribed({ nonContiguousDeletedMessagesRanges: count });
    const source = withStatistics(ranges(6_000), ranges(6_000));
    const larger = { managedLedgerMaxUnackedRangesToPersist: '200000' };
    expect(leftBehind({ source })).toEqual([]);
    expect(leftBehind({ source, destination: { partitions: 1 } })).toContain('acknowledgements!');
    expect(leftBehind({ source, destination: { partitions: 1, broker: larger } })).not.toContain('acknowledgements!');
    expect(leftBehind({ source, destination: withStatistics(ranges(10_001)) })).toEqual(['acknowledgements!']);
  });

  it('stops a cut-over until each kind that can lose a message is accepted', () => {
    const source = { ...onTopic({ retention: FOR_EVER, maxMessageSize: 9 }), openTransactions: 1 };
    const items = (...accept: NonNullable<Facts['move']['accept']>) =>
      inventory({ source, move: { accept } }).map(itemOf);
    const verdict = (items: object[]) => verdictOf([{ inventory: items } as never], false);
    expect(whyStopped(items())).toContain('accept: [retention, transactions]');
    expect(whyStopped(items('retention'))).toContain('accept: [transactions]');
    expect(whyStopped(items('retention', 'transactions'))).toBeUndefined();
    expect(verdict(items('retention'))).toContain('1 cannot be cut over yet');
    expect(verdict(items('retention', 'transactions', 'policies'))).not.toContain('ready');
    expect(verdict([])).toBe('ready to move');
  });

  it('names what the destination has refused as left behind', () => {
    const given = { source: onTopic({ retention: FOR_EVER }), move: COPY };
    const refusals = new Map(inventory(given).map(({ what }) => [what, 'no']));
    expect([leftBehind(given), leftBehind({ ...given, refusals })]).toEqual([[], ['retention!']]);
  });
});

describe('with copyAttributes', () => {
  const source = { namespace: OLD.fullNamespace };

  it('a new namespace gets all policies, and before the cut-over only those that cannot delete or refuse a copy', () => {
    const given = { source, destination: { namespace: 'missing' }, move: COPY } as const;
    const first = [
      'retention',
      'compactionThreshold',
      'schemaCompatibilityStrategy',
      'schemaAutoUpdateCompatibilityStrategy',
    ];
    expect(leftBehind(given)).toEqual([]);
    expect(callsOf(given, 'start')).toEqual(
      [...first, 'permissions/shop', 'properties'].map((end) => `namespaces/t/n/${end}`),
    );
    expect(callsOf(given, 'cutover')).toContain('namespaces/t/n/messageTTL');
  });

  it('nothing is due once Pulsar 5.0 has the policies that 4.0 has', () => {
    const entries = inventory({ source, destination: { namespace: NEW.fullNamespace }, move: COPY });
    expect(entries.filter(({ fate, due }) => fate === 'leftBehind' || due !== undefined)).toEqual([]);
    expect(entries.length).toBeGreaterThan(25);
  });

  it('a namespace that the move has not created is never changed, and its topic gets the policies and rights', () => {
    const calls = ['start', 'cutover'].flatMap((when) => callsOf({ source, move: COPY }, when));
    expect(calls.filter((path) => !path.startsWith('persistent/t/n/x/'))).toEqual([]);
    expect(calls).toEqual(expect.arrayContaining(['persistent/t/n/x/permissions/shop', 'persistent/t/n/x/retention']));
  });

  it('the rights of a namespace count as left behind if only the topic gets them', () => {
    const rights = inventory({ source, move: COPY }).filter(({ kind }) => kind === 'rights');
    expect(rights.map(({ fate, what }) => `${fate}: ${what.replace(/ \(.*/, '')}`)).toEqual([
      'carried: the permissions of shop on the topic',
      'leftBehind: the permissions of shop on the namespace',
    ]);
  });

  it.each<[string, object, boolean]>([
    ['will fill', {}, true],
    ['has marked', { 'isthmus.filledFrom': 'a:t/n' }, false],
  ])(
    'a namespace that the move %s gets the rights and policies, and keeps its own values',
    (_, properties, willFill) => {
      const destination = { namespace: { ...NEW.newNamespace, properties, message_ttl_in_seconds: 7 } };
      const calls = ['start', 'cutover'].flatMap((when) =>
        callsOf({ source, destination, move: COPY, willFill }, when),
      );
      expect(calls).toEqual(expect.arrayContaining(['namespaces/t/n/permissions/shop', 'namespaces/t/n/retention']));
      expect(calls.filter((path) => path.includes('messageTTL'))).toEqual([expect.stringMatching(/^persistent/)]);
    },
  );

  it('is the only way in which a right is granted or a policy is set', () => {
    expect(inventory({ source }).filter(({ calls }) => calls !== undefined)).toEqual([]);
    expect(leftBehind({ source })).toEqual(expect.arrayContaining(['rights', 'properties', 'policies', 'retention!']));
  });
});

describe('a global policy of a topic', () => {
  const global = (value: object = { global: 60 }): End => ({ policies: withScopes(new Map(), 'messageTTL', value) });
  const TTL = 'persistent/t/n/x/messageTTL?messageTTL=';
  const undoCalls = (given: Given) =>
    inventory(given).flatMap(({ undoCalls = [] }) => undoCalls.map(({ path }) => path));

  it.each<[string, End, End, string[]]>([
    ['as a global one', global(), {}, [`${TTL}60&isGlobal=true`]],
    [
      'although the namespace has that value',
      global(),
      onNamespace({ message_ttl_in_seconds: 60 }),
      [`${TTL}60&isGlobal=true`],
    ],
    ['beside a local one', global({ global: 60, local: 5 }), {}, [`${TTL}60&isGlobal=true`, `${TTL}5`]],
    [
      'over a local one of the destination',
      global(),
      onTopic({ messageTTL: 5 }),
      [`${TTL}60&isGlobal=true`, `${TTL}60`],
    ],
    ['only once', global(), global(), []],
  ])('is written %s', (_, source, destination, calls) => {
    expect(callsOf({ source, destination, move: COPY }, 'cutover')).toEqual(calls);
  });

  it('needs no accept without copyAttributes, if the destination has its value on another level', () => {
    expect(leftBehind({ source: global(), destination: onNamespace({ message_ttl_in_seconds: 60 }) })).toEqual([]);
  });

  it('is removed by an undo, unless Pulsar would remove it from the source too', () => {
    const shared = { ...global(), ...onNamespace({ replication_clusters: ['a', 'b'] }) };
    expect(undoCalls({ source: global(), destination: global(), move: COPY })).toEqual([
      'persistent/t/n/x/messageTTL?isGlobal=true',
    ]);
    expect(undoCalls({ source: global(), destination: shared, move: COPY })).toEqual([]);
  });

  it('is read for each policy that can have one', async () => {
    const answers = Object.fromEntries(
      Object.entries(OLD.fullTopic).map(([path, value]) => [`${path}?isGlobal=true`, value]),
    );
    const read = await topicPolicies(await adminOf({ ...OLD.newTopic, ...answers }), 't/n/x', POLICIES);
    const scopes = (name: string) => read.type === 'ok' && scopesOf(read.value, name);
    expect(scopes('delayedDelivery')).toEqual({ global: OLD.fullTopic.delayedDelivery });
    expect(scopes('maxUnackedMessagesPerConsumer')).toEqual({ global: OLD.fullTopic.maxUnackedMessagesOnConsumer });
    expect(scopes('schemaCompatibilityStrategy')).toEqual({});
  });
});

it('an undo switches schemaValidationEnforced off, because brokers cannot remove it', () => {
  const both = onTopic({ schemaValidationEnforced: true });
  const entries = inventory({ source: both, destination: both, move: COPY });
  expect(entries.flatMap(({ undoCalls = [] }) => undoCalls)).toMatchObject([{ method: 'POST', body: false }]);
});

describe('a policy that the brokers check against another one', () => {
  const GB = 2 ** 30;
  const quota = (limitSize: number, limitTime = -1) => ({ limitSize, limitTime, policy: 'producer_request_hold' });
  const retention = { retentionTimeInMinutes: 60, retentionSizeInMB: 1_024 };
  const retaining = onNamespace({ retention_policies: retention });
  const limited = (destination_storage: object, more = {}) =>
    onNamespace({ backlog_quota_map: { destination_storage }, ...more });
  const created = { properties: { 'isthmus.createdFrom': 'a:t/n' } };
  const creating = { allowAutoTopicCreation: true, topicType: 'partitioned', defaultNumPartitions: 8 };

  it.each<[string, End, End, string[]]>([
    ['a quota that reaches the retention', limited(quota(GB)), retaining, ['backlogQuota']],
    ['a quota below the retention', limited(quota(GB - 1)), retaining, []],
    ['a quota by age', onTopic({ 'backlogQuota for age': quota(-1, 3_600) }), retaining, ['backlogQuota for age']],
    [
      'a quota whose retention is carried before it',
      limited(quota(GB), { retention_policies: FOR_EVER }),
      retaining,
      [],
    ],
    [
      'a local quota beside a global retention',
      { ...limited(quota(GB)), policies: withScopes(new Map(), 'retention', { global: FOR_EVER }) },
      retaining,
      ['backlogQuota'],
    ],
    [
      'a quota for a namespace',
      limited(quota(GB)),
      onNamespace({ ...created, retention_policies: retention }),
      ['backlogQuota'],
    ],
    ['a retention below the quota', onTopic({ retention }), limited(quota(GB)), ['retention']],
    [
      'a retention below the default quota',
      onTopic({ retention }),
      { broker: { backlogQuotaDefaultLimitGB: '1' } },
      ['retention'],
    ],
    [
      'the retention of a namespace below the default quota',
      retaining,
      { namespace: 'missing', broker: { backlogQuotaDefaultLimitGB: '1' } },
      [],
    ],
    [
      'a size above that of the brokers',
      onTopic({ maxMessageSize: 91 }),
      { broker: { maxMessageSize: '90' } },
      ['maxMessageSize'],
    ],
    ['the size of the brokers', onTopic({ maxMessageSize: 90 }), { broker: { maxMessageSize: '90' } }, []],
    [
      'more partitions than the brokers create',
      onNamespace({ autoTopicCreationOverride: creating }),
      { namespace: 'missing', broker: { maxNumPartitionsPerPartitionedTopic: '4' } },
      ['autoTopicCreation'],
    ],
  ])('is foreseen for %s', (_, source, destination, names) => {
    const refused = inventory({ source, destination, move: COPY }).filter(({ why }) => why?.includes('refuse it'));
    expect(refused.map(({ what }) => /policy (.*) of the/.exec(what)?.[1])).toEqual(names);
    expect(whyStopped(refused.map(itemOf)) !== undefined).toBe(names.length > 0);
  });
});

it('a scalable destination gets permissions of its own, although a classic topic of its name has them', () => {
  const rights = onNamespace({ auth_policies: { destination_auth: { 'persistent://t/n/x': { shop: ['consume'] } } } });
  const given = { source: rights, destination: { ...rights, partitions: undefined }, move: COPY };
  expect(callsOf(given, 'start')).toEqual(['scalable/t/n/x/permissions/shop']);
});

it('the fence is no exclusive producer of an application', () => {
  const has = (producerName: string) =>
    withStatistics({ publishers: [{ producerName, accessMode: 'ExclusiveWithFencing' }] }).hasExclusiveProducer;
  expect([has('ledger'), has('isthmus.fence.1')]).toEqual([true, false]);
});

describe('the policies of a topic', () => {
  it('are left behind if the brokers have none, also if their settings are unreadable', async () => {
    const url = await serve(({ url: path = '' }, response) => {
      const status = path.includes('brokers') ? 401 : path.includes('persistent') ? 405 : 200;
      response
        .writeHead(status)
        .end(JSON.stringify(status === 405 ? { reason: 'Topic level policies is disabled' } : {}));
    });
    const cluster = { admin: new PulsarAdmin({ urls: [url] }) } as never;
    const destination = await readAttributes(
      { cluster, topic: 'persistent://t/n/x', partitions: 2, isMissing: true },
      [],
    );
    expect(leftBehind({ source: onTopic({ retention: FOR_EVER }), destination, move: COPY })).toContain('retention!');
  });

  it('are empty for a new topic, and have each one that was set', async () => {
    const read = async (answers: Record<string, unknown>) => topicPolicies(await adminOf(answers), 't/n/x', POLICIES);
    expect(await read(OLD.newTopic)).toEqual({ type: 'ok', value: new Map() });
    expect(await read(OLD.fullTopic)).toHaveProperty('value.size', 24);
  });

  it('explain a loss in replication, also if the policy is global', async () => {
    const admin = await adminOf({ ...OLD.newTopic, 'messageTTL?isGlobal=true': 20 });
    expect(await discardRulesOf(admin, 't/n/x', 60_000)).toEqual([
      { cause: 'the topic has a time to live of 20 s', beforeMs: 40_000 },
      { cause: expect.stringContaining('the defaults of the brokers'), beforeMs: 60_000 },
    ]);
  });
});

it('a retry topic with the older form of name is not moved without an entry of its own', () => {
  const { subscriptions } = withStatistics(subscribed());
  const topics = new Set(
    ['x', 'x-app-RETRY', 'x-partition-0-app-DLQ', 'app-RETRY', 'x-other-DLQ'].map((name) => `t/n/${name}`),
  );
  const found = retryTopicsOf(MOVE, new Map([['t/n/x', { from: 'a', to: 'b' }]]), subscriptions, topics);
  expect(found.map(({ topic, state }) => `${topic} ${state}`)).toEqual([
    't/n/x-app-RETRY moved',
    't/n/app-RETRY notMoved',
    't/n/x-partition-0-app-DLQ moved',
  ]);
});

it('the status of a running move follows an edit of accept without a new inventory', async () => {
  const moves = new Map<string, Pick<Facts['move'], 'from' | 'to' | 'accept'>>([['t/n/*', { from: 'a', to: 'b' }]]);
  const survey = new Survey({ move: MOVE, moves: () => moves } as never);
  const items = inventory({ source: onTopic({ retention: FOR_EVER }) }).map(itemOf);
  const watch = new InventoryWatch(
    () => survey.move,
    async () => items,
    () => true,
  );
  onTestFinished(() => watch.close());
  await expect.poll(() => [...watch.conditions()]).toMatchObject([{ code: 'leftBehind' }]);
  moves.set('t/n/*', { from: 'a', to: 'b', accept: ['retention'] });
  expect([...watch.conditions()]).toEqual([]);
});
