/** The table of the rule of syncing. A cluster is written as its facts, and a decision as `ACTIVE | STANDBY: STATE REASON`. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type ClusterFacts,
  decideRoles,
  maySwitchUnasked,
  type StandbySituation,
  type StandbyVerdict,
  standbyReport,
} from '../../../src/core/subscriptions/index.js';

const WORDS = {
  presence: ['present', 'absent', 'unknown', 'lost'],
  role: ['mirror', 'replaced', 'used', 'kept'],
  consumers: ['none', 'seen', 'acknowledged', 'acknowledging'],
} as const;
const DIFFERENCES = { equal: 'none', processed: 'processed', unproven: 'unproven' } as const;

function factsOf(cluster: string, text: string): ClusterFacts {
  const words = text.split(' ');
  const among = <T extends string>(all: readonly T[]) => all.find((word) => words.includes(word));
  return {
    cluster,
    presence: among(WORDS.presence) ?? 'present',
    role: among(WORDS.role),
    consumers: among(WORDS.consumers) ?? 'none',
    isOutOfSight: words.includes('outOfSight'),
    isGuess: words.includes('guess'),
    hasHistory: words.includes('empty') ? false : undefined,
    isReloaded: words.includes('reloaded'),
    difference: Object.entries(DIFFERENCES).find(([word]) => words.includes(word))?.[1],
  };
}

/** The situation, the stored active cluster, the setting, the facts of a, b and c, and the decision. */
type Row = readonly [string, string, string, string, string];

// biome-ignore format: one case on each line
const TABLE: Record<string, readonly Row[]> = {
  'a standby that lacks the subscription': [
    ['is created as a mirror of the stored cluster', 'a', '', ', absent', 'a | b: mirror'],
    ['is created as a mirror of the named cluster', '', 'a', ', absent', 'a | b: mirror'],
    ['is created as a mirror of the only cluster whose consumers have acknowledged', '', '', 'acknowledged, absent', 'a | b: mirror'],
    ['is created by guess if the only subscription has consumers', '', '', 'seen, absent', 'a | b: mirror by guess'],
    ['is created by guess if the only subscription is unused', '', '', ', absent empty', 'a | b: mirror by guess'],
    ['waits if that guess would leave a history out', '', '', ', absent', 'a | b: waiting unconfirmed'],
    ['waits if no cluster has the subscription', '', '', 'absent, absent', '? | a: waiting idle | b: waiting idle'],
    ['waits if only a silent cluster may have it', '', '', 'unknown, absent empty', '? | a: waiting unanswered | b: waiting idle'],
    ['waits while a silent cluster may have the application', '', '', 'seen, absent, lost', '? | a: waiting idle | b: waiting idle | c: waiting unanswered'],
    ['is created although a third cluster is silent, if the setting names the active one', '', 'a', ', absent, lost', 'a | b: mirror | c: waiting unanswered'],
    ['waits while the setting may be wrong about two others', '', 'a', ', absent, ', 'a | b: waiting idle | c: waiting idle'],
    ['is created beside another standby when consumers acknowledge', '', 'a', 'acknowledging, absent, ', 'a | b: mirror | c: mirror'],
    ['is created beside a waiting standby if the active cluster is stored', 'a', '', ', absent, seen', 'a | b: mirror | c: waiting visited'],
    ['stays stopped if its consumers had acknowledged', 'a', '', 'acknowledging, absent used', 'a | b: stopped used'],
    ['is created on a replaced cluster that is back without it', 'b', '', 'absent replaced, ', 'b | a: mirror'],
  ],
  'a standby that has the subscription': [
    ['becomes a mirror when consumers acknowledge on the named cluster', '', 'a', 'acknowledging, unproven', 'a | b: mirror'],
    ['becomes a mirror when consumers acknowledge on the stored cluster', 'a', '', 'acknowledging, ', 'a | b: mirror'],
    ['waits while the consumers of the named cluster are only connected', '', 'a', 'seen, ', 'a | b: waiting idle'],
    ['waits after the consumers of the named cluster have left', '', 'a', 'acknowledged, ', 'a | b: waiting idle'],
    ['waits if it shows a trace of consumers', '', 'a', 'acknowledging, seen', 'a | b: waiting visited'],
    ['waits if another standby shows a trace of consumers', '', 'a', 'acknowledging, , seen', 'a | b: waiting contested | c: waiting visited'],
    ['keeps the backlog of a stopped job if the setting is wrong', '', 'b', 'acknowledged, ', 'b | a: stopped used'],
    ['keeps the backlog of a job without a trace if the setting is wrong', '', 'b', ', ', 'b | a: waiting idle'],
    ['waits if the named cluster lacks the subscription', '', 'b', ', absent', 'b | a: waiting orphaned'],
    ['waits while it cannot be read', 'a', '', 'acknowledging, unknown', 'a | b: waiting unanswered'],
    ['waits while the named cluster is silent', '', 'a', 'lost, ', 'a | b: waiting unanswered'],
    ['stops if both regions consume', '', 'a', 'acknowledging, acknowledging', 'a | b: stopped used'],
  ],
  'without a setting or a stored role, a standby': [
    ['is compared with the only cluster whose consumers acknowledge', '', '', 'acknowledging, ', 'a | b: waiting uncompared'],
    ['becomes a mirror if it has the same backlog', '', '', 'acknowledging, equal', 'a | b: mirror'],
    ['becomes a mirror if consumers account for the difference', '', '', 'acknowledging, processed', 'a | b: mirror'],
    ['waits if a switch would ask', '', '', 'acknowledging, unproven', 'a | b: waiting unproven'],
    ['waits until the consumers acknowledge again', '', '', 'acknowledged, processed', 'a | b: waiting idle'],
    ['is not chosen by a connection', '', '', 'seen, processed', '? | a: waiting idle | b: waiting idle'],
    ['stops if both regions consume', '', '', 'acknowledging, acknowledged', '? | a: stopped used | b: stopped used'],
    ['stays stopped while the other region is deployed', '', '', 'acknowledging, used', '? | a: stopped used | b: stopped used'],
  ],
  'the stored role': [
    ['holds against the setting', 'a', 'b', ', mirror', 'a | b: mirror'],
    ['holds against the setting although consumers acknowledge there', 'a', 'b', ', mirror acknowledging', 'a | b: stopped used'],
  ],
  'a mirror': [
    ['stays one while a consumer only looks', 'a', '', ', mirror seen', 'a | b: mirror'],
    ['stays one while it is silent', 'a', '', ', mirror lost', 'a | b: mirror'],
    ['stays one while the active cluster is lost', 'a', '', 'lost, mirror', 'a | b: mirror'],
    ['stops when a consumer acknowledges', 'a', '', 'acknowledging, mirror acknowledging', 'a | b: stopped used'],
    ['stops when a consumer acknowledges while the application is away', 'a', '', ', mirror acknowledging', 'a | b: stopped used'],
    ['stops when a consumer has acknowledged and left', 'a', '', ', mirror acknowledged', 'a | b: stopped used'],
    ['goes on when another mirror stops', 'a', '', ', mirror, mirror acknowledging', 'a | b: mirror | c: stopped used'],
    ['waits if it was out of sight', 'a', '', 'acknowledged, mirror outOfSight processed', 'a | b: waiting outOfSight'],
    ['goes on after it was out of sight when consumers acknowledge', 'a', '', 'acknowledging, mirror outOfSight', 'a | b: mirror'],
    ['goes on after it was out of sight if it has the same backlog', 'a', '', ', mirror outOfSight equal', 'a | b: mirror'],
  ],
  'a mirror by guess': [
    ['stays one while it has the same backlog', 'a', '', 'seen, mirror guess equal', 'a | b: mirror by guess'],
    ['stays one while it is silent', 'a', '', 'acknowledging, mirror guess lost', 'a | b: mirror by guess'],
    ['waits when the other cluster drops messages', 'a', '', 'seen, mirror guess unproven', 'a | b: waiting unconfirmed'],
    ['is confirmed by consumers', 'a', '', 'acknowledged, mirror guess unproven', 'a | b: mirror'],
    ['is confirmed by the setting', 'a', 'a', ', mirror guess unproven', 'a | b: mirror'],
    ['is not confirmed by a setting that names another cluster', 'a', 'b', ', mirror guess', 'a | b: mirror by guess'],
    ['stops when a consumer acknowledges', 'a', '', ', mirror guess acknowledging', 'a | b: stopped used'],
  ],
  'a stop': [
    ['outlasts the trace of its consumers', 'a', 'a', 'acknowledging, used equal', 'a | b: stopped used'],
    ['outlasts an outage of the standby', 'a', '', 'acknowledging, kept lost', 'a | b: stopped kept'],
    ['of a used standby outlasts its outage', 'a', '', 'acknowledging, used unknown', 'a | b: stopped used'],
    ['of a former active cluster outlasts equal backlogs', 'a', '', 'acknowledging, kept equal', 'a | b: stopped kept'],
  ],
  'a failover': [
    ['makes the mirror active', 'a', 'a', 'lost, mirror acknowledging', 'b replaces a | a: waiting unanswered'],
    ['leaves the other mirrors as they are', 'a', '', 'lost, mirror, mirror acknowledging', 'c replaces a | a: waiting unanswered | b: mirror'],
    ['needs the loss of the whole cluster', 'a', '', 'unknown, mirror acknowledging', 'a | b: stopped used'],
    ['needs the loss of the active cluster', 'a', '', ', mirror acknowledging, lost', 'a | b: stopped used | c: waiting unanswered'],
    ['needs a consumer that is still there', 'a', '', 'lost, mirror acknowledged', 'a | b: stopped used'],
    ['needs the first acknowledgement', 'a', '', 'lost, used acknowledging', 'a | b: stopped used'],
    ['needs a mirror', '', 'a', 'lost, acknowledging', 'a | b: stopped used'],
  ],
  'a replaced cluster that is back': [
    ['is compared first', 'b', 'a', 'replaced reloaded, ', 'b | a: waiting uncompared'],
    ['becomes a mirror if consumers account for the difference', 'b', 'a', 'replaced reloaded processed, ', 'b | a: mirror'],
    ['stops if a switch would ask', 'b', '', 'replaced reloaded unproven, acknowledging', 'b | a: stopped kept'],
    ['stops if it was only cut off', 'b', '', 'replaced processed, acknowledging', 'b | a: stopped kept'],
    ['stops if a consumer has acknowledged there since', 'b', '', 'replaced reloaded acknowledged processed, ', 'b | a: stopped used'],
    ['waits while a consumer is connected', 'b', '', 'replaced reloaded seen processed, ', 'b | a: waiting visited'],
  ],
};

describe.each(Object.entries(TABLE))('%s', (_, rows) => {
  it.each(rows)('%s', (_title, stored, setting, clusters, expected) => {
    const {
      active = '?',
      replaced,
      standbys,
    } = decideRoles({
      stored: stored || undefined,
      setting: setting || undefined,
      clusters: clusters.split(',').map((text, i) => factsOf('abc'.charAt(i), text)),
    });
    const states = Array.from(
      standbys,
      ([cluster, verdict]) => `${cluster}: ${Object.values(verdict).join(' ').replace('true', 'by guess')}`,
    );
    expect([replaced ? `${active} replaces ${replaced}` : active, ...states].join(' | ')).toBe(expected);
  });
});

const maybe = <T>(all: readonly T[]) => fc.constantFrom(undefined, ...all);
const anyFacts = fc.record({
  stored: maybe(['a', 'b', 'c']),
  setting: maybe(['a', 'b', 'c']),
  clusters: fc.tuple(
    ...['a', 'b', 'c'].map((cluster) =>
      fc.record({
        cluster: fc.constant(cluster),
        presence: fc.constantFrom(...WORDS.presence),
        role: maybe(WORDS.role),
        consumers: fc.constantFrom(...WORDS.consumers),
        isOutOfSight: fc.boolean(),
        isReloaded: fc.boolean(),
        difference: maybe(Object.values(DIFFERENCES)),
      }),
    ),
  ),
});

it('no fact and no setting changes a stored active cluster that is not lost', () =>
  fc.assert(
    fc.property(anyFacts, (facts) => {
      fc.pre(facts.clusters.some(({ cluster, presence }) => cluster === facts.stored && presence !== 'lost'));
      expect(decideRoles(facts).active).toBe(facts.stored);
    }),
  ));

it('no fact and no setting ends a stop', () =>
  fc.assert(
    fc.property(anyFacts, (facts) => {
      const { standbys } = decideRoles(facts);
      for (const { cluster, role } of facts.clusters)
        if (standbys.has(cluster) && (role === 'used' || role === 'kept'))
          expect(standbys.get(cluster)?.state).toBe('stopped');
    }),
  ));

it.each([
  ['that acknowledges nothing', false, 'used equal', true],
  ['to a mirror', true, 'mirror unproven', true],
  ['to a standby that lacks the subscription', true, 'absent unproven', true],
  ['to a waiting standby, with evidence', true, 'seen processed', true],
  ['without roles, with evidence', undefined, 'processed', true],
  ['to a waiting standby, without evidence', true, 'unproven', false],
  ['to a mirror that was out of sight, without evidence', true, 'mirror outOfSight unproven', false],
  ['to a mirror on which consumers have acknowledged', true, 'mirror acknowledged processed', false],
  ['to a mirror by guess, without evidence', true, 'mirror guess unproven', false],
  ['to a stopped standby', true, 'used processed', false],
  ['to a former active cluster', true, 'kept processed', false],
  ['from a standby', false, 'mirror processed', false],
  ['without roles, to a cluster that lacks the subscription, without evidence', undefined, 'absent unproven', false],
  ['without roles, to a cluster with a trace of consumers', undefined, 'seen processed', false],
])('a switch %s (from the active cluster: %s; %s) needs no question: %s', (_, isActive, to, expected) => {
  expect(maySwitchUnasked(isActive, factsOf('b', to))).toBe(expected);
});

describe('the report of a standby', () => {
  const USED = { state: 'stopped', reason: 'used' } as const;
  const waits = (reason: string) => ({ state: 'waiting', reason }) as StandbyVerdict;
  const connected = (from: boolean, to: boolean) => ({ isConnected: { from, to } });
  const reportOf = (verdict: StandbyVerdict, more: Partial<StandbySituation>) =>
    standbyReport(verdict, {
      ...{ topic: 't', subscription: 's', from: 'east', to: 'west', isStored: true, setting: undefined },
      ...connected(false, false),
      ...more,
    });

  it.each([
    ['a mirror', { state: 'mirror' } as const, { setting: 'east' }, undefined],
    ['a mirror against the setting', { state: 'mirror' } as const, { setting: 'north' }, 'switch east north'],
    ['a drill that has ended', USED, connected(true, false), 'resync east west'],
    ['a drill that runs', USED, connected(true, true), 'resync east west'],
    ['a stop without consumers', USED, {}, 'resync east west'],
    ['consumers that have moved', USED, connected(false, true), 'switch east west'],
    ['a wrong setting', USED, { ...connected(false, true), isStored: false }, undefined],
    ['a drill before the first mirror', USED, { ...connected(true, false), isStored: false }, 'resync east west'],
    ['a standby with a trace', waits('visited'), {}, 'resync east west'],
    ['a standby whose active cluster is silent', waits('unanswered'), {}, undefined],
    ['a standby whose active cluster lacks the subscription', waits('orphaned'), {}, undefined],
  ])('names at most one command for %s', (_, verdict, more, expected) => {
    const [name, from, to] = expected?.split(' ') ?? [];
    expect(reportOf(verdict, more).advice?.command).toEqual(name && [name, 't', 's', '--from', from, '--to', to]);
  });

  it('advises to unsubscribe only if a stored role shows that the subscription is a standby', () => {
    expect(reportOf(waits('orphaned'), {}).advice?.remedy).toContain('unsubscribe it on west');
    expect(reportOf(waits('orphaned'), { isStored: false }).advice?.remedy).toContain('correct the setting active');
  });

  it('has a failure unless it is a mirror, and names a setting that the stored role overrules', () => {
    expect(reportOf({ state: 'mirror' }, { setting: 'west' }).failure).toBeUndefined();
    expect(reportOf(USED, { setting: 'west' }).failure).toBe(
      'syncing has stopped, because consumers have acknowledged on the standby west; the setting active names west, but the stored role of east holds',
    );
  });
});
