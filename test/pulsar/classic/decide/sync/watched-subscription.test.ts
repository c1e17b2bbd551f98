/** How the counters, cursors and stored roles of one cluster become facts for the rule, and how its decisions are stored. */
import { describe, expect, it } from 'vitest';
import {
  activationOf,
  isProcessed,
  nextActivation,
  type Role,
  UNUSED,
  type Usage,
  WatchedSubscription,
} from '../../../../../src/pulsar/classic/decide/index.js';

const at = (entryId: number, ledgerId = 1) => ({ ledgerId: BigInt(ledgerId), entryId: BigInt(entryId) });
const EAST = { active: 'east', term: 1 };
const MIRROR: Role = { ...EAST, mirror: { newestLedger: 1n, departed: 0 } };

interface Partition {
  readonly role?: Role | undefined;
  readonly usage?: Partial<Usage>;
  /** The last acknowledged entry of ten. */
  readonly upTo?: number;
  readonly newestLedger?: bigint;
}

const cursorOf = ({ upTo = 0, newestLedger = 1n, usage }: Partition) => ({
  ...{ cluster: 'west', ledgers: [at(9)], acknowledged: [[undefined, at(upTo)]] as const },
  ...{ newestLedger, departed: usage?.departed ?? 0 },
});

function show(one: WatchedSubscription, partitions: readonly Partition[], atMs = 0): void {
  const stored = ({ role, usage }: Partition) => ({
    ...{ role, marks: {}, properties: undefined },
    usage: { ...UNUSED, ...usage },
  });
  one.noteStatistics(new Map(partitions.map((partition, id) => [id, stored(partition)])), atMs);
}

function read(one: WatchedSubscription, ...partitions: readonly Partition[]): WatchedSubscription {
  show(one, partitions);
  for (const [id, partition] of partitions.entries()) one.add(id, cursorOf(partition));
  return one;
}

const first = (...partitions: Partition[]) => read(new WatchedSubscription('west'), ...partitions);

/** A mirror that this process has watched, and its next reading. */
function watched(next: Partition): WatchedSubscription {
  const one = first({ role: MIRROR });
  one.confirmMirror();
  return read(one, { role: MIRROR, ...next });
}

describe('the consumers of a subscription that is no mirror', () => {
  it.each<[Partial<Usage>, string]>([
    [{}, 'none'],
    [{ advancedAtMs: 5 }, 'none'],
    [{ hasConsumers: true }, 'visited'],
    [{ delivered: 3, departed: 3 }, 'visited'],
    [{ delivered: 3, departed: 3, advancedAtMs: 5 }, 'acknowledged'],
    [{ hasConsumers: true, acknowledgedAtMs: 5 }, 'acknowledging'],
  ])('are, with the counters %j in one partition, %s', (usage, consumers) => {
    expect(first({}, { usage }).facts(undefined, 0)).toMatchObject({ presence: 'present', role: undefined, consumers });
  });

  it.each<[Partial<Usage>, number | undefined, string]>([
    [{ departed: 4, advancedAtMs: 6 }, 10_999, 'acknowledging'],
    [{ departed: 4, advancedAtMs: 6 }, 11_000, 'acknowledged'],
    [{ departed: 4, advancedAtMs: 6 }, undefined, 'acknowledged'],
    [{ departed: 4 }, 1_000, 'acknowledged'],
    [{ advancedAtMs: 6 }, 1_000, 'acknowledged'],
    [{ departed: 4, advancedAtMs: 6, expired: 1 }, 1_000, 'acknowledged'],
  ])('are, after the change %j at 1,000 ms and asked at %s, %s', (change, nowMs, consumers) => {
    const usage = { delivered: 3, departed: 3, advancedAtMs: 5 };
    const one = first({ usage });
    show(one, [{ usage: { ...usage, ...change } }], 1_000);
    expect(one.facts(undefined, nowMs).consumers).toBe(consumers);
  });

  it.each([
    [['none'], 'none'],
    [['visited'], 'visited'],
    [['acknowledging'], 'acknowledged'],
    [['acknowledged', 'visited'], 'acknowledged'],
  ] as const)('that were %j are remembered as %s after a deletion, until the cluster is active', (all, consumers) => {
    const one = first({});
    for (const each of all) one.remember(each);
    one.noteStatistics(undefined, 0);
    expect(one.facts()).toMatchObject({ presence: 'absent', consumers });
    one.forgetConsumers();
    expect(one.facts().consumers).toBe('none');
  });
});

describe('a mirror', () => {
  const LEFT = { delivered: 3, departed: 3 };

  it.each<[string, Partition, string, boolean]>([
    ['nothing happens', {}, 'none', false],
    ['a consumer is connected', { usage: { hasConsumers: true, delivered: 3 } }, 'visited', false],
    ['a consumer has only looked', { usage: { ...LEFT, advancedAtMs: 5 } }, 'none', false],
    ['its backlog is cleared', { upTo: 9 }, 'none', false],
    ['it is rewound after a look', { upTo: -1, usage: LEFT }, 'none', false],
    ['its topic is loaded anew', { newestLedger: 2n }, 'none', false],
    ['its cursor has moved, and its topic is loaded anew', { upTo: 5, newestLedger: 2n }, 'none', true],
    ['its cursor has moved, and a consumer has left', { upTo: 5, usage: LEFT }, 'acknowledged', false],
    ['a connected consumer has acknowledged', { usage: { acknowledgedAtMs: 5 } }, 'acknowledging', false],
  ])('shows its consumers when %s', (_, next, consumers, isUnobserved) => {
    expect(watched(next).facts(undefined, 0)).toMatchObject({ role: 'mirror', consumers, isUnobserved });
  });

  it('is not disturbed by the acknowledgements of this process', () => {
    const one = watched({});
    one.histories.get(0)?.wrote([[undefined, at(5)]]);
    expect([one.hasMoved(0, cursorOf({ upTo: 5 })), one.hasMoved(0, cursorOf({ upTo: 4 }))]).toEqual([false, true]);
    expect(read(one, { role: MIRROR, upTo: 5, usage: LEFT }).facts().consumers).toBe('none');
  });

  it('is disturbed by a restore that leaves its cursor where it was', () => {
    const one = watched({});
    one.add(0, { ...cursorOf({ newestLedger: 2n }), ledgers: [at(3)] });
    expect(one.facts().isUnobserved).toBe(true);
  });

  it.each([
    ['a deletion, with the cursor beyond it', [at(9, 3)], at(-1, 3), true],
    ['the deletion of all ledgers', [], at(-1, 3), true],
    ['a deletion, with the cursor in its place', [at(9, 3)], at(9), false],
    ['a new ledger, with the cursor at its start', [at(9), at(9, 3)], at(-1, 3), false],
  ])('that was consumed to its end has, after %s, moved: %s %s %s', (_, ledgers, upTo, hasMoved) => {
    const now = { cluster: 'west', ledgers, acknowledged: [[undefined, upTo]] as const };
    expect(first({ role: MIRROR, upTo: 9 }).hasMoved(0, now)).toBe(hasMoved);
  });

  it('has moved in a partition that gains or loses it', () => {
    const one = watched({});
    expect([one.hasMoved(1, cursorOf({})), one.hasMoved(1, undefined), one.hasMoved(0, undefined)]).toEqual([
      true,
      false,
      true,
    ]);
    one.add(0, undefined);
    expect(one.hasMoved(0, undefined)).toBe(false);
  });

  it.each<[Partition[], string]>([
    [[{ role: MIRROR, newestLedger: 2n }, { role: MIRROR }], 'unknown'],
    [[{ role: MIRROR }, { usage: LEFT }], 'used'],
  ])('is judged by its worst partition (%#)', (partitions, mirrorUse) => {
    expect(first(...partitions).mirrorUse).toBe(mirrorUse);
  });

  it('is unobserved until its cursor was read', () => {
    const one = new WatchedSubscription('west');
    show(one, [{ role: MIRROR }]);
    expect(one.mirrorUse).toBe('unknown');
  });

  it('takes a moved cursor for that of another process, if that one is the writer', () => {
    expect(watched({ upTo: 5, usage: LEFT }).facts(undefined, 0, true).consumers).toBe('none');
  });

  it.each<[Partition, string]>([
    [{ role: { ...EAST, mirror: { newestLedger: 1n, departed: 3 } }, usage: LEFT }, 'unused'],
    [{ role: MIRROR, usage: LEFT }, 'used'],
    [{ role: MIRROR, newestLedger: 2n }, 'unknown'],
    [{}, 'unknown'],
  ])('is judged by its stored counters after a restart (%#)', (partition, mirrorUse) => {
    expect(first({ role: MIRROR }, partition).mirrorUse).toBe(mirrorUse);
  });

  it('remembers an acknowledgement beyond an unload, until a command gives it a higher term', () => {
    const one = watched({ usage: { acknowledgedAtMs: 5 } });
    expect(read(one, { role: MIRROR }).facts().consumers).toBe('acknowledged');
    expect(read(one, { role: { ...MIRROR, term: 3 } }).facts().consumers).toBe('none');
  });

  it('does not remember a look', () => {
    const one = watched({});
    one.remember('visited');
    expect(one.facts().consumers).toBe('none');
  });

  it.each([
    [1, 'used'],
    [3, 'mirror'],
  ])('with the term %i, beside a partition that has stopped in the term 1, is %s', (term, role) => {
    expect(first({ role: { ...MIRROR, term } }, { role: { ...EAST, stop: 'used' } }).facts().role).toBe(role);
  });
});

describe('the roles that a decision stores', () => {
  it.each([
    ['active', {}],
    ['used', { stop: 'used' }],
    ['kept', { stop: 'kept' }],
    ['mirror', { mirror: { newestLedger: 4n, departed: 0 } }],
    ['guess', { mirror: { newestLedger: 4n, departed: 0 }, isGuess: true }],
  ] as const)('are written once for the kind %s', (kind, members) => {
    const one = first({ role: { ...MIRROR, isCreated: true }, newestLedger: 4n });
    const role = one.rolesFor(EAST, kind).get(0);
    expect(role).toEqual({ ...EAST, isCreated: true, ...members });
    expect(read(one, { role, newestLedger: 4n }).rolesFor(EAST, kind).size).toBe(0);
    for (const other of [{ active: 'north' }, { term: 2 }])
      expect(one.rolesFor({ ...EAST, ...other }, kind).size).toBe(1);
  });

  it.each([
    [{ ...MIRROR, isGuess: true }, 'mirror'],
    [{ ...EAST, stop: 'used' }, 'active'],
  ] as const)('are written if only a mark differs (%#)', (role, kind) => {
    expect(first({ role }).rolesFor(EAST, kind).size).toBe(1);
  });

  it('never have a counter that is newer than the cursor', () => {
    const one = watched({ usage: { departed: 3 } });
    show(one, [{ role: MIRROR, usage: { departed: 7 } }, {}]);
    expect([...one.rolesFor(EAST, 'mirror')]).toMatchObject([[0, { mirror: { departed: 3 } }]]);
  });

  it.each([
    ['mirror', {}, { role: 'mirror', consumers: 'none', isUnobserved: true }],
    ['mirror', { departed: 1 }, { role: 'mirror', consumers: 'acknowledged' }],
    ['unsynced', {}, { role: 'kept' }],
    [undefined, {}, { role: 'kept' }],
  ] as const)(
    'of a failover to a former %s give the lost cluster with %j its facts, until it has a role',
    (by, usage, facts) => {
      const east = read(new WatchedSubscription('east'), { usage });
      const west = first({ role: MIRROR });
      read(west, { role: west.rolesFor({ active: 'west', term: 2 }, { cluster: 'east', by }).get(0) });
      expect(east.facts(west)).toMatchObject(facts);
      expect(read(east, { role: { active: 'west', term: 2, stop: 'used' } }).facts(west).role).toBe('used');
      expect(read(new WatchedSubscription('north'), {}).facts(west).role).toBeUndefined();
    },
  );
});

it('the highest term holds, a tie goes by name, and a stop without an active cluster counts as none', () => {
  const role = (active: string, term: number) => ({ active, term });
  expect(activationOf([role('a', 1), undefined, role('c', 2), role('b', 2), role('d', 2)])).toEqual(role('b', 2));
  expect(activationOf([role('b', 2), role('a', 1)])).toEqual(role('b', 2));
  expect(activationOf([role('a', 0)])).toBeUndefined();
});

it('a command outranks a follower that begins from the same role', () => {
  const [switched, followed] = [nextActivation(EAST, 'west', 'command'), nextActivation(EAST, 'north', 'follower')];
  expect(activationOf([followed, switched])?.active).toBe('west');
  expect(activationOf([EAST, followed])?.active).toBe('north');
});

it.each<[string, object, Partial<Usage>, boolean]>([
  ['as many deliveries', {}, {}, true],
  ['fewer deliveries', {}, { delivered: 4 }, false],
  ['an expiry', {}, { expired: 1 }, false],
  ['a message from after the last acknowledgement', { publishedAtMs: 11_001 }, {}, false],
  ['a producer whose clock is a second ahead', { publishedAtMs: 11_000 }, {}, true],
  ['a connected consumer', {}, { advancedAtMs: 0, acknowledgedAtMs: 10_000 }, true],
  ['no acknowledgement', {}, { advancedAtMs: 0 }, false],
  ['only single acknowledgements', { hasGaps: true }, { advancedAtMs: 0 }, true],
  ['no message', { messages: 0 }, { expired: 1 }, true],
])('consumers account for five messages with %s: %j %j %s', (_, unsynced, usage, expected) => {
  const messages = { messages: 5, publishedAtMs: 9_000, hasGaps: false, ...unsynced };
  expect(isProcessed(messages, { ...UNUSED, delivered: 5, advancedAtMs: 10_000, ...usage })).toBe(expected);
});
