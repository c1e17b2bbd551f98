/** The table of the rule of syncing. A cluster is written as its facts, and a decision as `ACTIVE | STANDBY: STATE REASON`. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type ClusterFacts,
  decideRoles,
  isActiveSource,
  maySwitchUnasked,
  type StandbySituation,
  type StandbyVerdict,
  standbyReport,
} from '../../../../src/supervisor/core/subscriptions/index.js';

const WORDS = {
  presence: ['present', 'absent', 'unknown'],
  role: ['mirror', 'used', 'kept'],
  consumers: ['none', 'visited', 'acknowledged', 'acknowledging'],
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
    isUnobserved: words.includes('unobserved'),
    isGuess: words.includes('guess'),
    isCreated: words.includes('created'),
    isReplicated: words.includes('replicated'),
    hasHistory: words.includes('empty') ? false : undefined,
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
    ['is created by guess if the only subscription has consumers', '', '', 'visited, absent', 'a | b: mirror by guess'],
    ['is created by guess if the only subscription is unused', '', '', ', absent empty', 'a | b: mirror by guess'],
    ['waits if that guess would leave a history out', '', '', ', absent', 'a | b: waiting unconfirmed'],
    ['waits if no cluster has the subscription', '', '', 'absent, absent', '? | a: waiting idle | b: waiting idle'],
    ['waits if only a silent cluster may have it', '', '', 'unknown, absent empty', '? | a: waiting unanswered | b: waiting idle'],
    ['waits while a silent cluster may have the application', '', '', 'visited, absent, unknown', '? | a: waiting idle | b: waiting idle | c: waiting unanswered'],
    ['is created although a third cluster is silent, if the setting names the active one', '', 'a', ', absent, unknown', 'a | b: mirror | c: waiting unanswered'],
    ['waits while the setting may be wrong about two others', '', 'a', ', absent, ', 'a | b: waiting idle | c: waiting preexisting'],
    ['is created beside another standby when consumers acknowledge', '', 'a', 'acknowledging, absent, ', 'a | b: mirror | c: waiting preexisting'],
    ['is created beside a waiting standby if the active cluster is stored', 'a', '', ', absent, created visited', 'a | b: mirror | c: waiting visited'],
    ['stays stopped if its consumers had acknowledged', 'a', '', 'acknowledging, absent used', 'a | b: stopped used'],
  ],
  'a subscription of the standby that isthmus has not created': [
    ['waits although consumers acknowledge on the named cluster', '', 'a', 'acknowledging, equal', 'a | b: waiting preexisting'],
    ['waits although consumers acknowledge on the stored cluster', 'a', '', 'acknowledging, processed', 'a | b: waiting preexisting'],
    ['waits if no setting names the cluster whose consumers acknowledge', '', '', 'processed, acknowledging', 'b | a: waiting preexisting'],
    ['becomes a mirror if Pulsar syncs it anyway', '', 'a', 'acknowledging replicated, replicated', 'a | b: mirror'],
    ['waits if only the active subscription is replicated by Pulsar', '', 'a', 'acknowledging replicated, ', 'a | b: waiting preexisting'],
    ['stops if both regions consume', '', 'a', 'acknowledging, acknowledging', 'a | b: stopped used'],
  ],
  'a subscription that isthmus has created, and that has no role yet,': [
    ['becomes a mirror of the named cluster', '', 'a', ', created', 'a | b: mirror'],
    ['becomes a mirror under a pattern too', '', 'a', 'pattern, created', 'a | b: mirror'],
    ['becomes a mirror when consumers acknowledge on the original', '', '', 'acknowledging, created', 'a | b: mirror'],
    ['waits while consumers only look at the original', '', '', 'visited, created', 'a | b: waiting unconfirmed'],
    ['waits if it shows a trace of consumers', '', 'a', 'acknowledging, created visited', 'a | b: waiting visited'],
    ['takes nothing from the original if its own consumers acknowledge first', '', '', 'processed, created acknowledging', 'b | a: waiting preexisting'],
  ],
  'on storages, which remember consumers, a standby that has the subscription': [
    ['becomes a mirror when consumers acknowledge on the named cluster', '', 'a', 'storages acknowledging, unproven', 'a | b: mirror'],
    ['becomes a mirror when consumers acknowledge on the stored cluster', 'a', '', 'storages acknowledging, ', 'a | b: mirror'],
    ['waits while the consumers of the named cluster are only connected', '', 'a', 'storages visited, ', 'a | b: waiting idle'],
    ['waits after the consumers of the named cluster have left', '', 'a', 'storages acknowledged, ', 'a | b: waiting idle'],
    ['waits if it shows a trace of consumers', '', 'a', 'storages acknowledging, visited', 'a | b: waiting visited'],
    ['waits if another standby shows a trace of consumers', '', 'a', 'storages acknowledging, , visited', 'a | b: waiting contested | c: waiting visited'],
    ['keeps the backlog of a stopped job if the setting is wrong', '', 'b', 'storages acknowledged, ', 'b | a: stopped used'],
    ['keeps the backlog of a job without a trace if the setting is wrong', '', 'b', 'storages, ', 'b | a: waiting idle'],
    ['waits if the named cluster lacks the subscription', '', 'b', 'storages, absent', 'b | a: waiting orphaned'],
    ['waits while it cannot be read', 'a', '', 'storages acknowledging, unknown', 'a | b: waiting unanswered'],
    ['waits while the named cluster is silent', '', 'a', 'storages unknown, ', 'a | b: waiting unanswered'],
    ['stops if both regions consume', '', 'a', 'storages acknowledging, acknowledging', 'a | b: stopped used'],
  ],
  'on storages without a setting or a stored role, a standby': [
    ['is compared with the only cluster whose consumers acknowledge', '', '', 'storages acknowledging, ', 'a | b: waiting uncompared'],
    ['becomes a mirror if it has the same backlog', '', '', 'storages acknowledging, equal', 'a | b: mirror'],
    ['becomes a mirror if consumers account for the difference', '', '', 'storages acknowledging, processed', 'a | b: mirror'],
    ['waits if a switch would ask', '', '', 'storages acknowledging, unproven', 'a | b: waiting unproven'],
    ['waits until the consumers acknowledge again', '', '', 'storages acknowledged, processed', 'a | b: waiting idle'],
    ['is not chosen by a connection', '', '', 'storages visited, processed', '? | a: waiting idle | b: waiting idle'],
    ['stops if both regions consume', '', '', 'storages acknowledging, acknowledged', '? | a: stopped used | b: stopped used'],
    ['stays stopped while the other region is deployed', '', '', 'storages acknowledging, used', '? | a: stopped used | b: stopped used'],
  ],
  'the stored role': [
    ['holds against the setting', 'a', 'b', ', mirror', 'a | b: mirror'],
    ['holds against the setting although consumers acknowledge there', 'a', 'b', ', mirror acknowledging', 'a | b: stopped used'],
  ],
  'a mirror': [
    ['stays one while a consumer only looks', 'a', '', ', mirror visited', 'a | b: mirror'],
    ['stays one while it is silent', 'a', '', ', mirror unknown', 'a | b: mirror'],
    ['stays one while the active cluster is lost', 'a', '', 'unknown, mirror', 'a | b: mirror'],
    ['waits if the active cluster lacks the subscription', 'a', '', 'absent, mirror', 'a | b: waiting orphaned'],
    ['stops when a consumer acknowledges', 'a', '', 'acknowledging, mirror acknowledging', 'a | b: stopped used'],
    ['stops when a consumer acknowledges while the application is away', 'a', '', ', mirror acknowledging', 'a | b: stopped used'],
    ['stops when a consumer has acknowledged and left', 'a', '', ', mirror acknowledged', 'a | b: stopped used'],
    ['goes on when another mirror stops', 'a', '', ', mirror, mirror acknowledging', 'a | b: mirror | c: stopped used'],
    ['waits if it was unobserved', 'a', '', 'acknowledged, mirror unobserved processed', 'a | b: waiting unobserved'],
    ['goes on after it was unobserved when consumers acknowledge', 'a', '', 'acknowledging, mirror unobserved', 'a | b: mirror'],
    ['goes on after it was unobserved if it has the same backlog', 'a', '', ', mirror unobserved equal', 'a | b: mirror'],
  ],
  'a mirror by guess': [
    ['stays one while it has the same backlog', 'a', '', 'visited, mirror guess equal', 'a | b: mirror by guess'],
    ['stays one while it is silent', 'a', '', 'acknowledging, mirror guess unknown', 'a | b: mirror by guess'],
    ['waits when the other cluster drops messages', 'a', '', 'visited, mirror guess unproven', 'a | b: waiting unconfirmed'],
    ['is confirmed by consumers', 'a', '', 'acknowledged, mirror guess unproven', 'a | b: mirror'],
    ['is confirmed by the setting', 'a', 'a', ', mirror guess unproven', 'a | b: mirror'],
    ['is not confirmed by a setting that names another cluster', 'a', 'b', ', mirror guess', 'a | b: mirror by guess'],
    ['stops when a consumer acknowledges', 'a', '', ', mirror guess acknowledging', 'a | b: stopped used'],
  ],
  'a stop': [
    ['outlasts the trace of its consumers', 'a', 'a', 'acknowledging, used equal', 'a | b: stopped used'],
    ['outlasts an outage of the standby', 'a', '', 'acknowledging, kept unknown', 'a | b: stopped kept'],
    ['of a used standby outlasts its outage', 'a', '', 'acknowledging, used unknown', 'a | b: stopped used'],
    ['of a former active cluster outlasts equal backlogs', 'a', '', 'acknowledging, kept equal', 'a | b: stopped kept'],
  ],
  'while the active cluster is silent, a consumer that acknowledges': [
    ['stops its mirror', 'a', 'a', 'unknown, mirror acknowledging', 'a | b: stopped used'],
    ['leaves the other mirrors as they are', 'a', '', 'unknown, mirror, mirror acknowledging', 'a | b: mirror | c: stopped used'],
  ],
  'a pattern': [
    ['creates a mirror', '', 'a', 'pattern, absent', 'a | b: mirror'],
    ['keeps a mirror', 'a', 'a', 'pattern, mirror', 'a | b: mirror'],
    ['takes over no subscription of the standby', '', 'a', 'storages pattern acknowledging, equal', 'a | b: waiting preexisting'],
    ['takes over none beside a mirror', 'a', '', 'pattern acknowledging, , mirror', 'a | b: waiting preexisting | c: mirror'],
  ],
  'after the stored active cluster has left the topic': [
    ['its mirror gets nothing from the named cluster', 'x', 'a', 'acknowledging, mirror', 'a | b: waiting retired'],
    ['no mirror is created', 'x', 'a', 'acknowledging, absent', 'a | b: waiting retired'],
    ['a consumer still stops a mirror', 'x', 'a', ', mirror acknowledging', 'a | b: stopped used'],
  ],
};

describe.each(Object.entries(TABLE))('%s', (_, rows) => {
  it.each(rows)('%s', (_title, stored, setting, clusters, expected) => {
    const { active = '?', standbys } = decideRoles({
      stored: stored || undefined,
      setting: setting || undefined,
      isByPattern: clusters.includes('pattern'),
      clusters: clusters
        .split(',')
        .map((text, i) => ({ ...factsOf('abc'.charAt(i), text), remembersConsumers: clusters.includes('storages') })),
    });
    const states = Array.from(
      standbys,
      ([cluster, verdict]) => `${cluster}: ${Object.values(verdict).join(' ').replace('true', 'by guess')}`,
    );
    expect([active, ...states].join(' | ')).toBe(expected);
  });
});

const maybe = <T>(all: readonly T[]) => fc.constantFrom(undefined, ...all);
const anyFacts = fc.record({
  stored: maybe(['a', 'b', 'c']),
  setting: maybe(['a', 'b', 'c']),
  isByPattern: fc.boolean(),
  clusters: fc.tuple(
    ...['a', 'b', 'c'].map((cluster) =>
      fc.record({
        cluster: fc.constant(cluster),
        presence: fc.constantFrom(...WORDS.presence),
        role: maybe(WORDS.role),
        consumers: fc.constantFrom(...WORDS.consumers),
        isUnobserved: fc.boolean(),
        difference: maybe(Object.values(DIFFERENCES)),
      }),
    ),
  ),
});

it('no fact and no setting changes a stored active cluster', () =>
  fc.assert(
    fc.property(anyFacts, (facts) => {
      fc.pre(facts.stored !== undefined);
      expect(decideRoles(facts).active).toBe(facts.stored);
    }),
  ));

it('no fact and no setting makes a mirror of a subscription on Pulsar that isthmus has found without a role', () =>
  fc.assert(
    fc.property(anyFacts, (facts) => {
      const { standbys } = decideRoles(facts);
      for (const { cluster, presence, role } of facts.clusters)
        if (presence === 'present' && role === undefined) expect(standbys.get(cluster)?.state).not.toBe('mirror');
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
  ['to a waiting standby, with evidence', true, 'visited processed', true],
  ['without roles, with evidence', undefined, 'processed', true],
  ['to a waiting standby, without evidence', true, 'unproven', false],
  ['to a mirror that was unobserved, without evidence', true, 'mirror unobserved unproven', false],
  ['to a mirror on which consumers have acknowledged', true, 'mirror acknowledged processed', false],
  ['to a mirror by guess, without evidence', true, 'mirror guess unproven', false],
  ['to a stopped standby', true, 'used processed', false],
  ['to a former active cluster', true, 'kept processed', false],
  ['from a standby', false, 'mirror processed', false],
  ['without roles, to a cluster that lacks the subscription, without evidence', undefined, 'absent unproven', false],
  ['without roles, to a cluster with a trace of consumers', undefined, 'visited processed', false],
])('a switch %s (from the active cluster: %s; %s) needs no question: %s', (_, isActive, to, expected) => {
  expect(maySwitchUnasked(isActive, factsOf('b', to))).toBe(expected);
});

it.each([
  ['a', 'b', true],
  ['b', 'a', false],
  [undefined, 'b', false],
  [undefined, 'a', undefined],
  [undefined, undefined, undefined],
])(
  'with the stored active cluster %s and the setting %s, a switch from a leaves the active one: %s',
  (stored, setting, expected) => {
    expect(isActiveSource('a', { stored, setting })).toBe(expected);
  },
);

describe('the report of a standby', () => {
  const USED = { state: 'stopped', reason: 'used' } as const;
  const waits = (reason: string) => ({ state: 'waiting', reason }) as StandbyVerdict;
  const connected = (from: boolean, to: boolean) => ({ isConnected: { from, to } });
  const reportOf = (verdict: StandbyVerdict, more: Partial<StandbySituation>) =>
    standbyReport(verdict, {
      ...{
        topic: 't',
        subscription: 's',
        from: 'east',
        to: 'west',
        stored: 'east',
        presence: 'present',
        setting: undefined,
      },
      ...connected(false, false),
      ...more,
    });

  it.each([
    ['a mirror', { state: 'mirror' } as const, { setting: 'east' }, undefined],
    ['a mirror against the setting', { state: 'mirror' } as const, { setting: 'north' }, 'switch east north'],
    ['a drill that has ended', USED, connected(true, false), 'resync east west'],
    ['a drill that runs', USED, connected(true, true), 'resync east west'],
    ['a stop without consumers', USED, {}, undefined],
    ['a standby whose consumers only look', waits('visited'), connected(false, true), undefined],
    ['a former active cluster', { state: 'stopped', reason: 'kept' } as const, {}, 'resync east west'],
    [
      'a subscription that isthmus has not created',
      waits('preexisting'),
      { stored: undefined, setting: 'east' },
      'resync east west',
    ],
    ['such a subscription while the active cluster is a guess', waits('preexisting'), { stored: undefined }, undefined],
    ['the mirror of a cluster that has left', waits('retired'), { stored: 'north' }, 'resync east west'],
    ['consumers that have moved', USED, connected(false, true), 'switch east west'],
    ['a wrong setting', USED, { ...connected(false, true), stored: undefined }, undefined],
    ['a drill before the first mirror', USED, { ...connected(true, false), stored: undefined }, 'resync east west'],
    ['a standby with a trace', waits('visited'), {}, 'resync east west'],
    ['a standby whose active cluster is silent', waits('unanswered'), {}, undefined],
    [
      'a standby whose active cluster lacks the subscription',
      waits('orphaned'),
      { presence: 'absent' } as const,
      undefined,
    ],
  ])('names at most one command for %s', (_, verdict, more, expected) => {
    const [name, from, to] = expected?.split(' ') ?? [];
    expect(reportOf(verdict, more).advice?.command).toEqual(name && [name, 't', 's', '--from', from, '--to', to]);
  });

  it.each(['unknown', 'absent'] as const)('names --lost for a stop while the active subscription is %s', (presence) => {
    expect(reportOf(USED, { presence }).advice?.command?.join(' ')).toBe('switch t s --lost east --to west');
  });

  it('names both choices for a stop without consumers', () => {
    expect(reportOf(USED, {}).advice?.remedy).toMatch(
      /drill.* resync from east to west.* moved.* switch from east to west/,
    );
  });

  it('advises to unsubscribe only if a stored role shows that the subscription is a standby', () => {
    expect(reportOf(waits('orphaned'), { presence: 'absent' }).advice?.remedy).toContain('unsubscribe it on west');
    expect(reportOf(waits('orphaned'), { presence: 'absent', stored: undefined }).advice?.remedy).toContain(
      'correct the setting active',
    );
  });

  it('has a failure unless it is a mirror, and names a setting that the stored role overrules', () => {
    expect(reportOf({ state: 'mirror' }, { setting: 'west' }).failure).toBeUndefined();
    expect(reportOf(USED, { setting: 'west' }).failure).toBe(
      'syncing has stopped, because consumers have acknowledged on the standby west; the setting active names west, but the stored role of east holds',
    );
  });
});
