import fc from 'fast-check';
import { expect, it } from 'vitest';
import { createLayout, type Layout, pruneSegment, splitSegment } from '../../../src/core/layout/index.js';
import {
  CONTINUITY,
  type ContinuityFacts,
  continuity,
  type FactName,
  layoutVerdict,
  type PastLimits,
  withLimits,
} from '../../../src/core/replication/index.js';
import { ask } from '../../../src/runtime/step-backs/ask.js';

const VALUES = {
  segment: ['same', 'pruned', 'reopened', 'undone', 'replaced', 'untimed'],
  entry: ['same', 'shifted', 'deleted', 'gone', 'unknown'],
  pin: ['keeps', undefined],
  note: ['same', 'earlier', 'unknown'],
  gap: ['nothing', 'kept', 'entries', 'unknown', 'beginning'],
  cursor: ['current', 'outdated', 'behind', 'overtaken', 'unknown'],
  limit: ['none', 'struck', 'unreadable'],
  absence: ['brief', 'long'],
} as const satisfies { [Name in FactName]: readonly ContinuityFacts[Name][] };

const ALL = Object.entries(VALUES).reduce<ContinuityFacts[]>(
  (some, [name, values]) => some.flatMap((facts) => values.map((value) => ({ ...facts, [name]: value }))),
  [{}],
);
const answersIf = (holds: (facts: ContinuityFacts) => boolean) =>
  new Set(ALL.filter(holds).map((facts) => continuity(facts).answer));
const isSameLog = ({ segment, entry }: ContinuityFacts) => segment === 'same' && entry === 'same';

it('each row decides some facts', () => {
  expect(new Set(ALL.map(continuity)).size).toBe(CONTINUITY.length);
});

it('a log never continues if its last entry is gone or unknown, or if that entry is deleted without its note', () => {
  const isUnproven = ({ entry, note }: ContinuityFacts) =>
    entry === 'gone' || entry === 'unknown' || (entry === 'deleted' && note !== 'same');
  expect(answersIf(isUnproven)).toEqual(new Set(['new', 'wentBack', 'unknown']));
});

it('a gap of unknown content is always reported if a limit or a restore can have emptied it', () => {
  const hasCause = (facts: ContinuityFacts) => facts.limit === 'struck' || facts.cursor === 'behind';
  expect(answersIf((facts) => isSameLog(facts) && facts.gap === 'unknown' && hasCause(facts))).toEqual(
    new Set(['maybeLost']),
  );
});

it('nothing is reported without a cause, however long the absence was', () => {
  const lacksCause = ({ gap, limit, cursor }: ContinuityFacts) =>
    gap !== 'entries' && gap !== 'kept' && limit === 'none' && cursor === 'current';
  expect(answersIf((facts) => isSameLog(facts) && lacksCause(facts))).toEqual(new Set(['continues', 'passed']));
});

it('asking fact by fact gives the verdict of all facts, and asks for no limit without a gap', async () => {
  await fc.assert(
    fc.asyncProperty(fc.constantFrom(...ALL), async (facts) => {
      const asked: string[] = [];
      const source = ([name, value]: [string, unknown]) => [name, async () => asked.push(name) && value];
      const reason = await ask(Object.fromEntries(Object.entries(facts).map(source))).then(
        (verdict) => verdict.reason,
        (error: Error) => error.message,
      );
      expect(reason).toBe(continuity(facts).reason);
      if (facts.gap === 'nothing') expect(asked).not.toContain('limit');
    }),
  );
});

it.each([
  ['stays', [[10], [10]], undefined],
  ['becomes stricter', [[10], [5]], undefined],
  ['is removed', [[10], [], []], 1_990],
  ['is raised', [[10], [5_000]], 1_990],
  ['is raised, and the new one is removed', [[10], [2_000], []], 1_990],
  ['is removed while a stricter one stays', [[10, 5], [5]], undefined],
  ['is removed twice', [[10], [], [20], []], 3_980],
])(
  'a limit that %s in readings of %j, a second apart, explains losses of entries from before %s',
  (_, readings, beforeMs) => {
    const past = readings.reduce<PastLimits>(
      (before, all, i) =>
        withLimits(
          before,
          all.map((afterMs) => ({ cause: 'a limit', afterMs })),
          1_000 * (i + 1),
        ),
      {},
    );
    expect(past.ended?.beforeMs).toBe(beforeMs);
  },
);

it('new segments whose broker has a slow clock are no step back, but an old segment that returns is one', () => {
  const split = (layout: Layout, segmentId: number, nowMs: number) => splitSegment(layout, segmentId, { nowMs });
  const backup = split(createLayout({ segments: 1, nowMs: 1_000 }), 0, 2_000);
  const known = pruneSegment(backup, 0);
  expect(layoutVerdict(split(known, 1, 1_500), known).answer).toBe('continues');
  expect(layoutVerdict(backup, known).answer).toBe('wentBack');
});

it('a pruning counts as undone even if a segment of the same age was never pruned', () => {
  const backup = splitSegment(createLayout({ segments: 2, nowMs: 1_000 }), 1, { nowMs: 2_000 });
  const known = pruneSegment(backup, 1);
  expect([layoutVerdict(known, backup).answer, layoutVerdict(backup, known).answer]).toEqual(['continues', 'wentBack']);
});
