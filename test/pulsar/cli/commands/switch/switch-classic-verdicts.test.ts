import { describe, expect, it } from 'vitest';
import type { ClassicSwitchResult } from '../../../../../src/pulsar/classic/sync/index.js';
import {
  forecastFailover,
  isUnconfirmed,
  judgeDryRun,
  type SwitchFacts,
} from '../../../../../src/pulsar/cli/commands/switch/switch-classic-verdicts.js';

type Changes = Partial<ClassicSwitchResult & Omit<SwitchFacts, 'result'>>;

function factsOf({ isDryRun = false, isForced = false, lacksSubscription = false, ...changes }: Changes): SwitchFacts {
  const counts = { acknowledged: 0, divided: 0, remaining: 0, unproven: 0, notDelivered: 0, lost: 0 };
  const failover = { missing: 0, repeated: 0, skipped: 0 };
  const result = { ...counts, failover, withoutEvidence: 0, isApplied: false, lacksPositions: false, ...changes };
  return { result, isDryRun, isForced, lacksSubscription };
}

describe('forecastFailover', () => {
  it.each([
    [false, 10, 3],
    [true, 10, 9],
    [true, 2, 3],
  ])('with a missing subscription: %s, and %i remaining messages, %i are skipped', (lacks, remaining, skipped) => {
    const failover = { missing: 1, repeated: 2, skipped: 3 };
    const facts = factsOf({ lacksSubscription: lacks, remaining, unproven: 4, failover });
    expect(forecastFailover(facts)).toEqual({ missing: 1, repeated: 2, skipped });
  });
});

describe('isUnconfirmed', () => {
  it.each<[string, boolean, Changes]>([
    ['an applied switch', false, { isApplied: true }],
    ['a dry run', false, { isDryRun: true }],
    ['a declined switch', true, {}],
    ['a switch that would miss messages', false, { notDelivered: 1 }],
    ['a declined switch that may miss messages', true, { notDelivered: 1, isForced: true }],
  ])('%s lacks only a confirmation: %s', (_, expected, changes) => {
    expect(isUnconfirmed(factsOf(changes))).toBe(expected);
  });
});

describe('judgeDryRun', () => {
  it.each<[string, string, string, Changes]>([
    ['a current mirror', 'unchanged', 'unchanged', { remaining: 5 }],
    ['entries to acknowledge', 'done', 'done', { acknowledged: 1 }],
    ['repeats', 'done', 'done', { failover: { missing: 0, repeated: 1, skipped: 0 } }],
    ['messages that have arrived meanwhile', 'done', 'done', { notDelivered: 1 }],
    ['lost messages', 'different', 'done', { notDelivered: 1, lost: 1 }],
    ['a missing subscription', 'different', 'done', { lacksSubscription: true }],
    ['copies without positions', 'cannotTell', 'done', { lacksPositions: true, notDelivered: 1, lost: 1 }],
  ])('a dry run that finds %s is %s, and %s if it is forced', (_, usual, forced, changes) => {
    const outcomes = [false, true].map((isForced) => judgeDryRun(factsOf({ ...changes, isDryRun: true, isForced })));
    expect(outcomes).toEqual([usual, forced]);
  });
});
