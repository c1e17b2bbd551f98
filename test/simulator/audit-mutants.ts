/** Deliberate errors in the comparison of two clusters. `npm run mutants -- audit:` runs them. */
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
    from: '.get(id)?.copiesAfter',
    to: '.get(id)?.resume',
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
];

export const AUDIT_MUTANTS: readonly TestedMutant[] = CHANGES.map((change) => ({
  test: 'runtime/audit/simulation.test.ts',
  ...change,
  what: `audit: ${change.what}`,
}));
