/** Acts of the audit whose plans are written down. Nothing else happens in their worlds. */
import { expect, it, vi } from 'vitest';
import type { Violation } from '../../judges/violation.js';
import { PLAIN } from '../plain.js';
import type { Mix } from '../plan.js';
import { runWorld } from '../run.js';
import { TYPOS } from '../typo.js';
import type { AuditAct } from './plan.js';

vi.setConfig({ testTimeout: 180_000 });

/** Returns the events of a world to which no judge has objected. */
async function eventsOf(act: Partial<AuditAct>, more: Partial<Mix> = {}): Promise<readonly string[]> {
  const mix = { ...PLAIN, follows: false, audit: true, ...more, auditAct: { ignoredSeconds: 0, ...act } };
  const { violations, counts } = await runWorld({ seed: 25, mix, happenings: [] });
  expect(violations).toEqual([]);
  return [...counts.keys()];
}

const TYPO = { wrong: 'namespace', appliedBy: 'reload', seconds: 20 } as const;

it.each(TYPOS)('a repair brings the missing messages after a $appliedBy with a wrong $wrong', async (typo) => {
  expect(await eventsOf({ drop: 'replicator', typo: { ...typo, seconds: 70 } })).toEqual(
    expect.arrayContaining(['typo:during a finding', 'audit act:repaired after a typo']),
  );
});

it('messages that have expired before their comparison are reported until they are accepted', async () => {
  expect(await eventsOf({ drop: 'expired' })).toContain('audit act:accepted what has expired');
});

// The seed 1790039 has found this. Markers fill the last ledger before the drop, and later ones hide the end of the topic.
it('a drop that leaves no trace counts as the known fault, and ends the act', async () => {
  const auditAct = { drop: 'expired', keepsLast: true, typo: { ...TYPO, seconds: 70 }, ignoredSeconds: 0 } as const;
  const broker = { ...PLAIN.broker, entriesPerLedger: 1 };
  const mix = { ...PLAIN, follows: false, audit: true, isReplicated: true, broker, auditAct };
  // A comparison must come just before the lag, and the seed decides that.
  let violations: readonly Violation[] = [];
  for (let seed = 26; seed < 56 && violations.length === 0; seed++)
    ({ violations } = await runWorld({ seed, mix, happenings: [] }));
  expect(violations).toMatchObject([{ rule: 'truth: silent loss', known: 'tracelessDrop' }]);
});

it('a repair of the last messages of a cleared backlog leaves the deleted ones reported', async () => {
  const events = await eventsOf({ drop: 'cleared', keepsLast: true }, { audit: 'positions' });
  expect(events).toContain('audit act:accepted what has been cleared');
});

it('the report of deleted messages outlives a typo, and more than an hour', async () => {
  const events = await eventsOf({ drop: 'cleared', typo: TYPO, ignoredSeconds: 3_700 });
  expect(events).toEqual(expect.arrayContaining(['typo:during a finding', 'audit act:accepted what has been cleared']));
});

it('a healthy topic without a retention shows no loss, also after a typo', async () => {
  expect(await eventsOf({ typo: TYPO }, { follows: true })).toContain('audit act:a healthy topic stays green');
});
