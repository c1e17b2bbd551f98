/** The judges of the audit accept a true warning, and object to planted faults. */
import { expect, it } from 'vitest';
import { buildStandbyWorlds, buildWorlds } from '../command-line.js';
import { at, PLAIN } from '../plan/plain.js';
import { runWorld } from '../run.js';
import { PLAIN as STANDBY } from '../standby/plain.js';

const retention = { retentionTimeInMinutes: 2, retentionSizeInMB: -1 };
const mix = { ...PLAIN, audit: true, policies: { ...PLAIN.policies, retention } };
const TRAFFIC = at(60, 'produce', 'a', { ms: 3_000 });

it('a warning of deleted messages is right if a process is down for longer than the retention', async () => {
  const lines: string[] = [];
  const happenings = [TRAFFIC, at(61, 'stopProcess', 'a', { ms: 200_000 })];
  const { violations } = await runWorld({ seed: 1, mix, happenings }, (line) => lines.push(line));
  expect([violations, lines.some((line) => line.includes('code:messagesNotVerified'))]).toEqual([[], true]);
});

it.each([
  {
    what: 'warns although the retention has kept all messages',
    file: 'supervisor/runtime/audit/holes.ts',
    from: '?.[0] ?? this.withCopy;',
    to: '?.[0] ?? 0;',
    rule: 'truth: false alarm',
  },
  {
    what: 'never starts',
    file: 'supervisor/runtime/supervisor/direction-audit.ts',
    from: 'if (plan?.audit === undefined) return;',
    to: 'return;',
    rule: 'progress: audit',
  },
])('the judge objects to an audit that $what', async ({ rule, ...fault }) => {
  const worlds = await buildWorlds(fault);
  const { violations } = await worlds.runWorld({ seed: 1, mix, happenings: [TRAFFIC] });
  expect(violations.map((one) => one.rule)).toEqual([rule]);
});

it('the judge objects to an audit that calls the messages of deleted ledgers verified', async () => {
  const plan = {
    seed: 1,
    mix: { ...PLAIN, audit: true },
    happenings: [at(60, 'stopProcess', 'a', { ms: 1_000 }), at(90, 'produce', 'a', { ms: 3_000 })],
  };
  expect((await runWorld(plan)).violations).toEqual([]);
  const worlds = await buildWorlds({
    what: 'the verified time stays after a deletion',
    file: 'supervisor/runtime/audit/round.ts',
    from: 'sinceMs: hasUncompared || isUnknown ? nowMs : before.sinceMs,',
    to: 'sinceMs: before.sinceMs,',
  });
  expect((await worlds.runWorld(plan)).violations.map(({ rule }) => rule)).toEqual(['truth: too little compared']);
});

it('the judge objects to the audit of a classic topic that stays off after a typo is corrected', async () => {
  const worlds = await buildStandbyWorlds({
    what: 'a topic without findings is never audited again',
    file: 'pulsar/classic/verify/classic-audits.ts',
    from: 'if (!isAudited && !isKnown && (this',
    to: 'if (!isKnown && (this',
  });
  const auditAct = { ignoredSeconds: 0, typo: { wrong: 'namespace', appliedBy: 'reload', seconds: 20 } } as const;
  const plan = { seed: 25, mix: { ...STANDBY, follows: false, audit: true, auditAct }, happenings: [] };
  expect((await worlds.runWorld(plan)).violations.map(({ rule }) => rule)).toEqual(['progress: audit']);
});
