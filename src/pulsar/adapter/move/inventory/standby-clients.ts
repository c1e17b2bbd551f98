/** The part of the comparison with a standby that finds why it could refuse clients that the active cluster accepts. */
import { matches } from '../../../../supervisor/core/selection/index.js';
import { policyNamed, valuesOf } from '../../admin/index.js';
import { newerSchemas, placesOf } from '../../topic/index.js';
import { contains, describeValue, rightsOf, unknownMembers } from './attributes.js';
import type { Attributes } from './facts.js';
import { levelsOf } from './policies.js';

export type Side = Attributes & { readonly cluster: string };

export function isReadable({ namespace, policies }: Attributes): boolean {
  return namespace !== 'unreadable' && policies !== 'unreadable';
}

interface Rule {
  /** The setting of the brokers that applies without the policy. */
  readonly setting?: string;
  /** True if the standby's value refuses a client that the active cluster's value accepts. */
  isStricter(standby: unknown, active: unknown): boolean;
}

/** A broker writes a set in its settings as `[a, b]`. */
const listOf = (value: unknown) =>
  (Array.isArray(value)
    ? value
    : String(value ?? '')
        .replace(/^\[(.*)\]$/s, '$1')
        .split(',')
  )
    .map((one) => String(one).trim())
    .filter(Boolean);
const limitOf = (value: unknown) => (Number(value) > 0 ? Number(value) : Number.POSITIVE_INFINITY);
/** Some policies have their flag as their first member. */
const isFlag = (wanted: boolean, value: unknown) =>
  String(typeof value === 'object' ? Object.values(valuesOf(value)).find((one) => typeof one === 'boolean') : value) ===
  String(wanted);

const lower: Rule['isStricter'] = (standby, active) => limitOf(standby) < limitOf(active);
const demands: Rule['isStricter'] = (standby, active) => isFlag(true, standby) && !isFlag(true, active);
export const forbids: Rule['isStricter'] = (standby, active) => isFlag(false, standby) && !isFlag(false, active);
const SUBSCRIPTION_TYPES = ['Exclusive', 'Shared', 'Failover', 'Key_Shared'];
const typesOf = (value: unknown) => (listOf(value).length > 0 ? listOf(value) : SUBSCRIPTION_TYPES);

const RULES: Readonly<Record<string, Rule>> = {
  encryptionRequired: { setting: 'encryptionRequireOnProducer', isStricter: demands },
  schemaValidationEnforced: { setting: 'isSchemaValidationEnforced', isStricter: demands },
  isAllowAutoUpdateSchema: { isStricter: forbids },
  schemaCompatibilityStrategy: {
    isStricter: (standby, active) => standby !== active && standby !== 'ALWAYS_COMPATIBLE' && !implies(active, standby),
  },
  autoTopicCreation: { setting: 'allowAutoTopicCreation', isStricter: forbids },
  autoSubscriptionCreation: { setting: 'allowAutoSubscriptionCreation', isStricter: forbids },
  subscriptionAuthMode: { isStricter: (standby, active) => standby !== undefined && standby !== active },
  subscriptionTypesEnabled: {
    setting: 'subscriptionTypesEnabled',
    isStricter: (standby, active) => typesOf(active).some((type) => !typesOf(standby).includes(type)),
  },
  ...Object.fromEntries(
    ['ProducersPerTopic', 'ConsumersPerTopic', 'ConsumersPerSubscription', 'SubscriptionsPerTopic', 'MessageSize'].map(
      (name) => [`max${name}`, { setting: `max${name}`, isStricter: lower }],
    ),
  ),
};

/** True if each schema that passes the strategy `a` passes `b` too. */
function implies(a: unknown, b: unknown): boolean {
  const [[kindA, reachA], [kindB, reachB]] = [String(a).split('_'), String(b).split('_')];
  if (a === 'ALWAYS_INCOMPATIBLE' || kindB === 'ALWAYS') return a === 'ALWAYS_INCOMPATIBLE';
  return (kindA === 'FULL' || kindA === kindB) && (reachB === undefined || reachA === reachB);
}

export const REFUSING: readonly string[] = Object.keys(RULES);

/** Both sides must have readable policies. */
export function clientRefusals(active: Side, standby: Side, subscriptions: readonly string[]): readonly string[] {
  const roles = checksRoles(standby) === false ? [] : roleRefusals(active, standby, subscriptions);
  return [...roles, ...policyRefusals(active, standby), ...transactionRefusals(active, standby)];
}

/** What `clientRefusals` cannot compare. */
export function* clientDoubts(active: Side, standby: Side): Iterable<string> {
  yield* unknownPolicies(active, standby);
  if (active.broker === undefined || standby.broker === undefined)
    yield 'the defaults of the brokers and the admins of the tenant, which only a super-user may read';
  if (checksRoles(active) === false && checksRoles(standby) === true)
    yield `their roles, because ${standby.cluster} checks permissions and ${active.cluster} does not`;
}

function* transactionRefusals(active: Side, standby: Side): Iterable<string> {
  if (
    active.broker?.transactionCoordinatorEnabled === 'true' &&
    standby.broker?.transactionCoordinatorEnabled === 'false'
  )
    yield `transactions are enabled on ${active.cluster}, and not on ${standby.cluster}`;
}

function checksRoles({ broker }: Side): boolean | undefined {
  return broker?.authorizationEnabled === undefined ? undefined : broker.authorizationEnabled === 'true';
}

const ACTIONS = ['consume', 'produce'];

/** The permissions of each role on the topic. A tenant admin has all, as does a super-user. */
function actionsOf(side: Side, superUsers: readonly string[] = []): ReadonlyMap<string, readonly string[]> {
  const { onNamespace, onTopic } = rightsOf(side);
  const admins = [...superUsers, ...listOf(valuesOf(side.tenant).adminRoles)].map((role) => [role, ACTIONS] as const);
  const all = new Map<string, readonly string[]>();
  for (const [role, actions] of [...onNamespace, ...onTopic, ...admins])
    all.set(role, [...(all.get(role) ?? []), ...actions]);
  return all;
}

function* roleRefusals(active: Side, standby: Side, subscriptions: readonly string[]): Iterable<string> {
  const granted = [...actionsOf(standby)];
  const hasWildcards = standby.broker?.authorizationAllowWildcardsMatching === 'true';
  const admins = [...listOf(standby.broker?.superUserRoles), ...listOf(valuesOf(standby.tenant).adminRoles)];
  const [limits, limitsThere] = [rightsOf(active).onSubscriptions, rightsOf(standby).onSubscriptions];
  // A subscription without a list is open to each role that may consume.
  const admits = (roles: readonly string[] = [], role: string) => roles.length === 0 || roles.includes(role);
  const superUsers = checksRoles(active) && standby.broker !== undefined ? listOf(active.broker?.superUserRoles) : [];
  const wanted = actionsOf(standby.tenant === 'unreadable' ? { ...active, tenant: 'unreadable' } : active, superUsers);
  for (const [role, actions] of [...wanted].sort(([a], [b]) => a.localeCompare(b))) {
    if (admins.includes(role)) continue;
    const has = granted.flatMap(([name, some]) => (name === role || (hasWildcards && matches(name, role)) ? some : []));
    const lacking = ACTIONS.filter((action) => actions.includes(action) && !has.includes(action));
    const places = `on ${active.cluster}, and not on ${standby.cluster}`;
    if (lacking.length > 0)
      yield `the ${superUsers.includes(role) ? 'super-user' : 'role'} ${role} may ${lacking.join(' and ')} ${places}`;
    for (const name of actions.includes('consume') && has.includes('consume') ? subscriptions : [])
      if (admits(limits.get(name), role) && !admits(limitsThere.get(name), role))
        yield `the role ${role} may use the subscription ${name} ${places}`;
  }
}

export function appliedOn(active: Side, standby: Side, policy: string, setting = ''): (side: Side) => unknown {
  // A default that only one cluster shows would look like a difference.
  const hasDefaults = active.broker !== undefined && standby.broker !== undefined;
  return (side) =>
    levelsOf(policyNamed(policy), hasDefaults ? side : { ...side, broker: undefined }).applied ??
    (hasDefaults ? side.broker?.[setting] : undefined);
}

const OF_PRODUCERS = [
  'encryptionRequired',
  'schemaValidationEnforced',
  'isAllowAutoUpdateSchema',
  'schemaCompatibilityStrategy',
  'maxProducersPerTopic',
  'maxMessageSize',
];

/** Those of the `clientRefusals` that a producer meets, whatever its role is. */
export function producerRefusals(active: Side, standby: Side): Iterable<string> {
  return policyRefusals(active, standby, OF_PRODUCERS);
}

function* policyRefusals(active: Side, standby: Side, names = REFUSING): Iterable<string> {
  for (const [name, { setting, isStricter }] of Object.entries(RULES)) {
    if (!names.includes(name)) continue;
    const valueOn = appliedOn(active, standby, name, setting);
    const textOn = (side: Side) => `${describeValue(valueOn(side) ?? 'not set')} on ${side.cluster}`;
    if (isStricter(valueOn(standby), valueOn(active)))
      yield `the policy ${name} is ${textOn(standby)}, and ${textOn(active)}`;
  }
}

/** A client registers its schema when it connects. That succeeds if the standby has it, or may add it after the same versions. */
export function* schemaRefusals(active: Side, standby: Side): Iterable<string> {
  const isLacking = newerSchemas(active.schemas, standby.schemas).length > 0;
  const applied = (name: string) => levelsOf(policyNamed(name), standby).applied;
  const isFixed =
    applied('isAllowAutoUpdateSchema') === false ||
    (standby.schemas.length > 0 && applied('schemaCompatibilityStrategy') === 'ALWAYS_INCOMPATIBLE');
  const isForeign = placesOf(standby.schemas.slice(-1), active.schemas).includes(-1);
  if (isLacking && isFixed)
    yield `${standby.cluster} lacks the latest schema of ${active.cluster}, and lets no client add it`;
  else if (isForeign && applied('schemaCompatibilityStrategy') !== 'ALWAYS_COMPATIBLE')
    yield `the latest schema on ${standby.cluster} is none of those on ${active.cluster}, and may be incompatible`;
}

function* unknownPolicies(active: Side, standby: Side): Iterable<string> {
  const [wanted, has] = [unknownMembers(active), unknownMembers(standby)];
  for (const key of new Set([...wanted.keys(), ...has.keys()])) {
    const isSame = contains(has.get(key), wanted.get(key)) && contains(wanted.get(key), has.get(key));
    // A newer broker has more policies, with their defaults. Only permissions count if the standby alone has them.
    if (!isSame && (wanted.has(key) || key.startsWith('auth_policies.')))
      yield `the policy ${key}, which differs, and which this version of isthmus does not know`;
  }
}
