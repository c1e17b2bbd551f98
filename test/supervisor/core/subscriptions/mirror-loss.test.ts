import { describe, expect, it } from 'vitest';
import {
  type Claim,
  doubtsAbout,
  type Fact,
  type Installation,
  isDisputed,
  isKeptByPulsar,
  judgeLoss,
  keeperOf,
  mirrorFactsOf,
  nextClaim,
} from '../../../../src/supervisor/core/subscriptions/index.js';

describe('judgeLoss', () => {
  // The last three columns are for giving messages up, when the quota blocks, does not block, or may block.
  const TABLE = [
    ['yes', 'yes', 'allowed', 'allowed', 'refused', 'unproven'],
    ['yes', 'no', 'refused', 'refused', 'refused', 'refused'],
    ['yes', 'unknown', 'unproven', 'unproven', 'refused', 'unproven'],
    ['no', 'yes', 'refused', 'refused', 'refused', 'refused'],
    ['no', 'no', 'refused', 'refused', 'refused', 'refused'],
    ['no', 'unknown', 'refused', 'refused', 'refused', 'refused'],
    ['unknown', 'yes', 'unproven', 'unproven', 'refused', 'unproven'],
    ['unknown', 'no', 'refused', 'refused', 'refused', 'refused'],
    ['unknown', 'unknown', 'unproven', 'unproven', 'refused', 'unproven'],
  ] as const;

  it.each(TABLE)(
    'with ours: %s and unused: %s, a deletion is %s, and giving up is %s, %s or %s',
    (isOurs, isUnused, ...verdicts) => {
      const givingUp = (['yes', 'no', 'unknown'] as const).map((quotaBlocks) =>
        judgeLoss({ type: 'givingUp', isOurs, isUnused, quotaBlocks }),
      );
      expect([judgeLoss({ type: 'deletion', isOurs, isUnused }), ...givingUp]).toEqual(verdicts);
    },
  );
});

const here = (selects: boolean, processes?: Record<string, Fact>): Installation => ({
  stateNamespace: 'own',
  selects,
  processes: processes && new Map(Object.entries(processes)),
});
const OWN = { owners: ['own'] };
const DISPUTED = { ...OWN, selectedBy: ['p', 'q'] };

describe('keeperOf', () => {
  it.each<[string, string, Claim, Installation]>([
    ['a mirror that we sync', 'us', OWN, here(true, { p: 'yes', q: 'unknown' })],
    ['a mirror that we sync, with an earlier owner', 'us', { owners: ['other', 'own'] }, here(true, {})],
    ['a selected mirror before its claim is stored', 'unclaimed', {}, here(true, { p: 'yes' })],
    ['a selected mirror of another owner', 'otherInstallation', { owners: ['other'] }, here(true, {})],
    ['our deselected mirror', 'us', OWN, here(false, { p: 'no' })],
    ['a deselected mirror with a second owner', 'otherInstallation', { owners: ['other', 'own'] }, here(false, {})],
    ['a deselected mirror without an owner', 'unclaimed', {}, here(false, {})],
    ['a mirror that a running process selects', 'otherProcess', OWN, here(false, { p: 'yes', q: 'no' })],
    ['a mirror without an owner that a process selects', 'otherProcess', {}, here(false, { p: 'yes' })],
    ['a mirror beside a process that does not say', 'maybeOtherProcess', OWN, here(false, { p: 'unknown', q: 'no' })],
    ['a mirror while the processes are unknown', 'maybeOtherProcess', OWN, here(false)],
    ['a mirror that a stopped process has selected', 'maybeOtherProcess', DISPUTED, here(false, { p: 'no' })],
    ['a mirror whose processes have all deselected it', 'us', DISPUTED, here(false, { p: 'no', q: 'no' })],
  ])('%s has the keeper %s, or Pulsar if that replicates it', (_, keeper, claim, installation) => {
    expect([keeperOf(claim, installation, false), keeperOf(claim, installation, true)]).toEqual([keeper, 'pulsar']);
  });
});

describe('mirrorFactsOf', () => {
  it.each([
    ['us', 'yes'],
    ['pulsar', 'no'],
    ['otherInstallation', 'no'],
    ['otherProcess', 'no'],
    ['maybeOtherProcess', 'unknown'],
    ['unclaimed', 'unknown'],
  ] as const)('with the keeper %s, ours is %s, and no if isthmus has not created the mirror', (keeper, isOurs) => {
    expect(mirrorFactsOf({ isCreated: true, keeper, isUnused: 'unknown' })).toEqual({ isOurs, isUnused: 'unknown' });
    expect(mirrorFactsOf({ isCreated: false, keeper, isUnused: 'yes' })).toEqual({ isOurs: 'no', isUnused: 'yes' });
  });
});

describe('doubtsAbout', () => {
  it.each([
    ['us', 'yes', /^$/],
    ['us', 'unknown', /^an application may have used it$/],
    ['unclaimed', 'yes', /^another installation .* no owner$/],
    ['maybeOtherProcess', 'unknown', /^another configuration .*, and an application/],
  ] as const)('names only the unknown facts of the keeper %s and unused: %s', (keeper, isUnused, text) => {
    expect(doubtsAbout({ isCreated: true, keeper, isUnused })).toMatch(text);
  });
});

describe('isKeptByPulsar', () => {
  it.each([
    [true, true, true],
    [true, false, false],
    [false, true, false],
  ])(
    'with a replicated original: %s, and a standby that sends back: %s, it is %s',
    (isReplicated, sendsBack, isKept) => {
      expect(isKeptByPulsar({ isReplicated, sendsBack })).toBe(isKept);
    },
  );
});

describe('isDisputed', () => {
  it('holds only if one process selects the subscription and another says that it does not', () => {
    const all: (Record<string, Fact> | undefined)[] = [
      { p: 'yes', q: 'no' },
      { p: 'yes', q: 'unknown' },
      { p: 'no' },
      undefined,
    ];
    expect(all.map((processes) => isDisputed(here(true, processes)))).toEqual([true, false, false, false]);
  });
});

describe('nextClaim', () => {
  it.each<[string, Claim, Installation, Claim]>([
    ['syncing claims a mirror without an owner', {}, here(true, {}), OWN],
    ['syncing keeps the other owners', { owners: ['second', 'own'] }, here(true, {}), { owners: ['own', 'second'] }],
    ['watching claims nothing', {}, here(false, {}), {}],
    ['the last owner stays after it has deselected the name', OWN, here(false, {}), OWN],
    ['one of two owners clears both when it deselects the name', { owners: ['other', 'own'] }, here(false, {}), {}],
    ['watching leaves another owner', { owners: ['other'] }, here(false, {}), { owners: ['other'] }],
    ['a short dispute is not stored', OWN, here(true, { p: 'yes', q: 'no' }), OWN],
    ['a dispute outlasts the processes that select the name', DISPUTED, here(false, { r: 'no' }), DISPUTED],
    ['a dispute stays while no process is known', DISPUTED, here(false, {}), DISPUTED],
    ['a dispute stays while the processes cannot be listed', DISPUTED, here(true), DISPUTED],
    ['a dispute stays while a process does not say', DISPUTED, here(true, { p: 'yes', r: 'unknown' }), DISPUTED],
    [
      'a process that has deselected the name leaves',
      DISPUTED,
      here(false, { p: 'no' }),
      { ...OWN, selectedBy: ['q'] },
    ],
    ['a dispute ends when all processes select the name', DISPUTED, here(true, { r: 'yes' }), OWN],
  ])('%s', (_, stored, installation, next) => {
    expect(nextClaim(stored, installation, false)).toEqual(next);
  });

  it('a lasting dispute stores the processes that select the name', () => {
    expect(nextClaim(OWN, here(false, { q: 'yes', r: 'no', p: 'yes', s: 'unknown' }), true)).toEqual(DISPUTED);
  });
});
