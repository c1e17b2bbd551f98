/** What can keep applications from starting on a standby. The namespaces were recorded on Pulsar 4.0.8 and 5.0.1. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { compareSides } from '../../../../src/adapters/pulsar/move/inventory/standby.js';

const recorded = (version: string) =>
  JSON.parse(readFileSync(new URL(`../../../fixtures/pulsar/policies/${version}.json`, import.meta.url), 'utf8'));
const [OLD, NEW] = [recorded('4.0.8'), recorded('5.0.1')];

type Side = Partial<Parameters<typeof compareSides>[0]>;

function compared(active: Side, standby: Side) {
  const common = {
    name: 't/n/x',
    partitions: 0,
    broker: {},
    tenant: {},
    policies: new Map(),
    properties: {},
    schemas: [],
  };
  const {
    refusals,
    differences = [],
    doubts,
  } = compareSides(
    { ...common, cluster: 'a', namespace: OLD.newNamespace, ...active },
    { ...common, cluster: 'b', namespace: NEW.newNamespace, ...standby },
    ['app'],
  );
  return [...refusals, ...differences, ...doubts.map((doubt) => `? ${doubt}`)];
}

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
    'a standby without any limit',
    { namespace: OLD.fullNamespace },
    { ...SHOP, policies: new Map([['schemaCompatibilityStrategy', 'BACKWARD']]) },
    [],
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
  ['hidden policies', SHOP, { namespace: 'unreadable' }, ['? the permissions and policies']],
  ['hidden defaults', { broker: { maxMessageSize: '9' } }, { broker: undefined }, ['? the defaults of the brokers']],
])('the comparison of a standby judges %s', (_, active, standby, expected) => {
  expect(compared(active, standby)).toEqual(expected.map((text) => expect.stringContaining(text)));
});
