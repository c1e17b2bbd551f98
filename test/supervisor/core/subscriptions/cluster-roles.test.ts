/** The stored roles of a scalable topic's subscription, when several processes and releases write them. */
import { expect, it } from 'vitest';
import {
  afterDecision,
  CLUSTER_ROLES,
  type ClusterRoles,
  decideRoles,
  declareFailover,
  declareRoles,
  factsOf,
  joinRoles,
  NO_ROLES,
  roleOf,
} from '../../../../src/supervisor/core/subscriptions/index.js';

/** A follower finds consumers that acknowledge on one of the clusters a, b and c. */
function look(roles: ClusterRoles, consumed: string, setting?: string, lost?: string): ClusterRoles {
  const consumerReports = ['a', 'b', 'c']
    .filter((cluster) => cluster !== lost)
    .map((cluster) => ({
      ...{ cluster, isConnected: cluster === consumed, lastAcknowledgement: Number(cluster === consumed) },
      ...{ hadConsumers: false, remembersConsumers: false, isProcessed: false, isRewound: false },
    }));
  const silent = lost === undefined ? [] : [{ cluster: lost, presence: 'unknown', consumers: 'none' } as const];
  const clusters = [...consumerReports.map((one) => factsOf(roles, one)), ...silent];
  return afterDecision(roles, decideRoles({ stored: roles.active, setting, clusters, isByPattern: false }), {
    consumerReports,
    clusters,
    setting,
  });
}

const switched = (roles: ClusterRoles, mirror: string, active: string) =>
  declareRoles(roles, { active, mirror, baseline: undefined }, 0);
const IDLE = {
  cluster: 'b',
  isConnected: false,
  lastAcknowledgement: 0,
  hadConsumers: false,
  remembersConsumers: false,
  isProcessed: false,
  isRewound: false,
};
const failedOver = (roles: ClusterRoles) => declareFailover(roles, { lost: 'a', isApplication: false }, IDLE, 0);
const confirmed = (roles: ClusterRoles) => declareFailover(roles, { lost: 'a', isApplication: true }, IDLE, 0);
const summary = (roles: ClusterRoles) =>
  ['a', 'b', 'c'].map((name) => (name === roles.active ? 'active' : (roleOf(roles, name) ?? 'none'))).join(' ');
const createdOn = (...created: string[]): ClusterRoles => ({ ...NO_ROLES, created });
const FIRST = look(createdOn('b', 'c'), 'a', 'a');
const IN_OUTAGE = look(FIRST, 'b', 'a', 'a');

it.each([
  ['a setting stores no active cluster without a mirror', look(NO_ROLES, 'a', 'b'), 'used none none'],
  ['a setting makes mirrors of the subscriptions that isthmus has created', FIRST, 'active mirror mirror'],
  ['a setting makes no mirror of other subscriptions', look(createdOn('c'), 'a', 'a'), 'active none mirror'],
  ['without a setting, consumers make no mirror of other subscriptions', look(NO_ROLES, 'b'), 'none used none'],
  ['a consumer stops its own mirror', look(FIRST, 'b'), 'active used mirror'],
  ['a consumer stops its mirror in an outage too', look(FIRST, 'b', 'a', 'a'), 'active used mirror'],
  ['a failover to a mirror makes the lost cluster one', failedOver(FIRST), 'mirror active mirror'],
  [
    'a failover to a mirror that lacks messages stops the lost cluster',
    declareFailover(FIRST, { lost: 'a', isApplication: true, isIncomplete: true }, IDLE, 0),
    'kept active mirror',
  ],
  ['a repeated failover changes no role', failedOver(failedOver(FIRST)), 'mirror active mirror'],
  ['a failover to a stopped standby stops the lost cluster', failedOver(look(FIRST, 'b')), 'kept active mirror'],
  ['consumers that came first stop the lost cluster', failedOver(IN_OUTAGE), 'kept active mirror'],
  ['the application that came first makes it a mirror', confirmed(IN_OUTAGE), 'mirror active mirror'],
  [
    'no word counts for a stop before the outage',
    confirmed(look(look(FIRST, 'b'), 'b', 'a', 'a')),
    'kept active mirror',
  ],
  ['no word counts for a stop in an earlier outage', confirmed(look(IN_OUTAGE, 'b')), 'kept active mirror'],
  [
    'no word counts if one copy has seen the active cluster since',
    confirmed(joinRoles(IN_OUTAGE, look(IN_OUTAGE, 'b'))),
    'kept active mirror',
  ],
  [
    'a copy from before the outage takes no question away',
    confirmed(joinRoles(FIRST, IN_OUTAGE)),
    'mirror active mirror',
  ],
  ['a failover without roles stops the lost cluster', failedOver(NO_ROLES), 'kept active none'],
  [
    'a cluster that release 0.6.0 has replaced is stopped',
    { ...NO_ROLES, moves: 1, active: 'b', used: ['a', 'b'], replaced: 'a' },
    'kept active none',
  ],
  ['a switch keeps the other mirrors', switched(FIRST, 'a', 'b'), 'mirror active mirror'],
  ['a switch between two standbys stops the active cluster', switched(FIRST, 'c', 'b'), 'kept active mirror'],
])('%s', (_, roles, expected) => {
  expect(summary(roles)).toBe(expected);
  expect(summary(CLUSTER_ROLES.parse(CLUSTER_ROLES.format(roles)))).toBe(expected);
});

it.each([
  ['first mirrors', FIRST, switched(createdOn('b', 'c'), 'a', 'b')],
  ['a stop', look(FIRST, 'b'), switched(FIRST, 'a', 'b')],
  ['a stop in an outage', look(FIRST, 'c', 'a', 'a'), switched(FIRST, 'a', 'b')],
])('a process that stores %s from an old view does not undo a switch', (_, old, declared) => {
  expect([joinRoles(old, declared), joinRoles(declared, old)]).toEqual([declared, declared]);
});

it('two processes that make first mirrors by opposite settings leave neither of those clusters a mirror', () => {
  expect(joinRoles(FIRST, look(createdOn('a', 'c'), 'b', 'b')).mirrors).toEqual(['c']);
});

it('the roles remember who has created a subscription beyond a command, until it has a role', () => {
  const joined = joinRoles(switched(NO_ROLES, 'b', 'a'), createdOn('b', 'c'));
  expect(CLUSTER_ROLES.parse(CLUSTER_ROLES.format(joined)).created).toEqual(['c']);
  expect(look(joined, 'a')).toMatchObject({ mirrors: ['b', 'c'], created: undefined });
});

it('a mirror that a failover has not known follows the new active cluster', () => {
  const failover = failedOver(look(createdOn('b'), 'a', 'a'));
  expect(summary(failover)).toBe('mirror active none');
  for (const joined of [joinRoles(FIRST, failover), joinRoles(failover, FIRST)])
    expect(summary(look(joined, 'b'))).toBe('mirror active mirror');
  expect(summary(look(joinRoles({ ...FIRST, orphans: ['c'] }, failover), 'b'))).toBe('mirror active none');
});

it('a standby on which consumers have acknowledged becomes no mirror after a failover that has not known it', () => {
  const failover = failedOver(look(createdOn('b'), 'a', 'a'));
  const onC = look(FIRST, 'c', 'a', 'a');
  expect(roleOf(onC, 'c')).toBe('used');
  // The consumers on c have left, and an unload has erased their trace.
  const joined = joinRoles(joinRoles(failover, FIRST), onC);
  expect(roleOf(look(joined, 'b'), 'c')).not.toBe('mirror');
});

it('a failover keeps the setting that shows that the subscription was synced', () => {
  expect(CLUSTER_ROLES.format(failedOver(FIRST))).toMatchObject({ version: 1, active: 'b', setting: 'a' });
});

it('a mirror stays an orphan in each join, until a command names it', () => {
  const clusters = [{ cluster: 'a', presence: 'absent', consumers: 'none' }] as const;
  const decision = { active: 'a', standbys: new Map() };
  const orphaned = afterDecision(FIRST, decision, { consumerReports: [], clusters, setting: undefined });
  const stored = CLUSTER_ROLES.parse(CLUSTER_ROLES.format(look(joinRoles(FIRST, orphaned), 'a')));
  expect(stored.orphans).toEqual(['b', 'c']);
  expect(joinRoles(stored, switched(stored, 'b', 'a')).orphans).toEqual(['c']);
});
