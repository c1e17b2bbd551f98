/** Deliberate errors in the comparison of two clusters. `npm run test:more -- mutants audit:` runs them. */
import type { TestedMutant } from './mutants.js';

const MARKS = 'core/comparison/copy-marks.ts';

const CHANGES = [
  {
    what: 'the destination is read before the cursors have passed the entries',
    file: 'runtime/audit/compare.ts',
    from: 'hasReached(cursorOf(segment), last)',
    to: 'true',
  },
  {
    what: 'a copy that the destination has deleted counts as missing',
    file: 'core/comparison/absences.ts',
    from: 'places.some(mayHaveDeleted)',
    to: 'false',
  },
  {
    what: 'a copy that is stored ahead of the comparison is not read again',
    file: MARKS,
    from: '(isNew || isCut)',
    to: 'isCut',
  },
  {
    what: 'a copy that is read again counts as a duplicate',
    file: MARKS,
    from: 'isNew && !copy.isSentAgain',
    to: '!copy.isSentAgain',
  },
  {
    what: 'a copy that is deleted ahead of the comparison counts as missing',
    file: 'runtime/audit/round.ts',
    from: '=> before.destination.get(id)?.copiesAfter',
    to: '=> before.destination.get(id)?.resume',
  },
  {
    what: 'a late duplicate is not counted',
    file: 'runtime/audit/round.ts',
    from: 'counts.extra + marks.lateMessages',
    to: 'counts.extra',
    test: 'runtime/audit/auditor.test.ts',
  },
  {
    what: 'a comparison that was cut short counts as complete',
    file: 'runtime/audit/round.ts',
    from: 'isCut ? before.upToMs :',
    to: 'false ? 0 :',
  },
  {
    what: 'entries that the source has deleted count as verified',
    file: 'runtime/audit/round.ts',
    from: 'hasGap || ',
    to: '',
  },
  {
    what: 'a process overwrites the progress of its successor',
    file: 'runtime/audit/auditor.ts',
    from: ' || placesOf(stored) !== placesOf(before)',
    to: '',
  },
  {
    what: 'a copy stands in for the entries before it too',
    file: 'runtime/audit/sparing-reads.ts',
    from: ' || !isNextInLedger(walk.at, position)',
    to: '',
    test: 'classic/verify/sparing-reads.test.ts',
  },
  {
    what: 'a copy from before a restore stands in for a new entry',
    file: 'runtime/audit/sparing-reads.ts',
    from: 'walk.publishTimeAt(position) === publishTimeMs',
    to: 'true',
    test: 'classic/verify/sparing-reads.test.ts',
  },
  {
    what: 'a repair does not look for copies that came after its comparison',
    file: 'classic/repair/partition.ts',
    from: 'counts.arrived += this.settle(found)',
    to: 'counts.arrived += 0',
    test: 'cli/commands/verify/repair.test.ts',
  },
  {
    what: 'a repair sends what the replicator still holds',
    file: 'classic/decide/repair/refusals.ts',
    from: ' && queue.oldestMs < waitedMs',
    to: '',
    test: 'cli/commands/verify/repair.test.ts',
  },
  {
    what: 'a repair does not note its start with the audit',
    file: 'classic/repair/partition.ts',
    from: 'await audit?.begin(segmentId, positionBefore(barrier));',
    to: '',
    test: 'classic/repair/repair-audit.slow.test.ts',
  },
  {
    what: 'a repair closes a gap that it has not compared',
    file: 'classic/repair/direction.ts',
    from: "reason !== 'pending'",
    to: 'true',
    test: 'classic/repair/repair-audit.slow.test.ts',
  },
  {
    what: 'a repaired copy keeps the name of its producer',
    file: 'modules/entry/repaired.ts',
    from: '@repaired',
    to: '',
    test: 'cli/commands/verify/repair.test.ts',
  },
  {
    what: 'a repaired copy proves that no later copy was deleted',
    file: 'core/comparison/comparison.ts',
    from: '&& !isSentAgain ',
    to: '',
    test: 'cli/commands/verify/repair.test.ts',
  },
  {
    what: 'the follower takes an unprocessed repaired copy for a deleted one',
    file: 'classic/decide/sync/deleted-copies.ts',
    from: "this.repaired.has(twin) === 'no'",
    to: 'true',
    test: 'classic/decide/sync/repaired-twins.test.ts',
  },
  {
    what: 'a repaired copy vouches for the entries before it',
    file: 'classic/decide/sync/twins.ts',
    from: 'withRepaired || !isRepaired(entry)',
    to: 'true',
    test: 'classic/decide/sync/repaired-twins.test.ts',
  },
  {
    what: 'the follower does not search a standby for repaired copies',
    file: 'classic/decide/sync/transfer.ts',
    from: 'yield* this.followRepairs();',
    to: '',
    test: 'classic/decide/sync/repaired-twins.test.ts',
  },
  {
    what: 'the restore of a partition that had no entry is not noticed',
    file: 'runtime/audit/round.ts',
    from: 'frontiers ?? []',
    to: '[]',
    test: 'classic/verify/audit-start.slow.test.ts',
  },
];

export const AUDIT_MUTANTS: readonly TestedMutant[] = CHANGES.map((change) => ({
  test: 'world/simulator/audit/simulation.heavy.test.ts',
  ...change,
  what: `audit: ${change.what}`,
}));
