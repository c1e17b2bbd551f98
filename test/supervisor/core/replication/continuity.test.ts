import { expect, it } from 'vitest';
import { createLayout, type Layout, pruneSegment, splitSegment } from '../../../../src/modules/layout/index.js';
import {
  CONTINUITY,
  type ContinuityFacts,
  continuity,
  type FactName,
  type FactsFor,
  layoutVerdict,
  type PastLimits,
  QUESTIONS,
  type Question,
  withLimits,
} from '../../../../src/supervisor/core/replication/index.js';
import { ask, type FactSources } from '../../../../src/supervisor/runtime/restores/ask.js';

const VALUES = {
  segment: ['same', 'pruned', 'reopened', 'undone', 'replaced', 'untimed'],
  entry: ['same', 'shifted', 'deleted', 'gone', 'unknown', 'none'],
  pin: ['keeps'],
  note: ['same', 'earlier', 'unknown', 'none'],
  gap: ['nothing', 'kept', 'entries', 'unknown', 'beginning'],
  cursor: ['current', 'outdated', 'behind', 'overtaken', 'unknown'],
  limit: ['none', 'struck', 'unreadable'],
  absence: ['brief', 'long'],
  trace: ['read', 'moved', 'numbers', 'none'],
} as const satisfies { [Name in FactName]: readonly ContinuityFacts[Name][] };

/** Each question with each combination of its facts. */
const ALL = (Object.keys(QUESTIONS) as Question[]).flatMap((question) =>
  [...QUESTIONS[question]]
    .reduce<ContinuityFacts[]>(
      (some, name) => some.flatMap((facts) => VALUES[name].map((value) => ({ ...facts, [name]: value }))),
      [{}],
    )
    .map((facts) => ({ question, facts, verdict: continuity(question, facts as FactsFor<Question>) })),
);
const answersIf = (holds: (facts: ContinuityFacts) => boolean) =>
  new Set(ALL.filter(({ facts }) => holds(facts)).map(({ verdict }) => verdict.answer));
const isSameLog = ({ segment = 'same' }: ContinuityFacts) => segment === 'same';

it('each row decides some facts', () => {
  expect(new Set(ALL.map(({ verdict }) => verdict)).size).toBe(CONTINUITY.length);
});

it('a log never continues if its last entry is gone or unknown, or if that entry is deleted without its note', () => {
  const isUnproven = ({ entry, note }: ContinuityFacts) =>
    entry === 'gone' || entry === 'unknown' || (entry === 'deleted' && (note === 'earlier' || note === 'unknown'));
  expect(answersIf(isUnproven)).toEqual(new Set(['new', 'wentBack', 'unknown']));
});

it('a gap of unknown content is always reported if a limit or a restore can have emptied it', () => {
  const hasCause = (facts: ContinuityFacts) => facts.limit === 'struck' || facts.cursor === 'behind';
  expect(answersIf((facts) => isSameLog(facts) && facts.gap === 'unknown' && hasCause(facts))).toEqual(
    new Set(['maybeLost']),
  );
});

it('nothing is reported without a cause, however long the absence was', () => {
  const lacksCause = ({ gap, limit, cursor, trace = 'none' }: ContinuityFacts) =>
    gap !== 'entries' && gap !== 'kept' && limit === 'none' && cursor === 'current' && trace === 'none';
  expect(answersIf((facts) => isSameLog(facts) && lacksCause(facts))).toEqual(new Set(['continues', 'passed']));
});

it('asking fact by fact gives the verdict of all facts, and asks for no limit without a gap', async () => {
  for (const { question, facts, verdict } of ALL) {
    const asked: string[] = [];
    const source = ([name, value]: [string, unknown]) => [name, async () => asked.push(name) && value];
    const sources: FactSources<Question> = Object.fromEntries(Object.entries(facts).map(source));
    const reason = await ask(question, sources).then(
      (found) => found.reason,
      (error: Error) => error.message,
    );
    expect(reason).toBe(verdict.reason);
    if (facts.gap === 'nothing') expect(asked).not.toContain('limit');
  }
});

it('a missing fact is an error, or leaves the verdict as it is', () => {
  for (const { question, facts, verdict } of ALL) {
    for (const name of QUESTIONS[question]) {
      let outcome: string;
      try {
        outcome = continuity(question, { ...facts, [name]: undefined } as FactsFor<Question>).reason;
      } catch (error) {
        outcome = (error as Error).message;
      }
      expect([verdict.reason, `the question "${question}" needs the fact "${name}"`]).toContain(outcome);
    }
  }
});

it('a caller that leaves out a fact of its question neither compiles nor gets a verdict', async () => {
  // @ts-expect-error: the note is missing.
  expect(() => continuity('lastRead', { segment: 'same', entry: 'deleted' })).toThrow('needs the fact "note"');
  // @ts-expect-error: nothing fetches the entry.
  await expect(ask('position', { segment: async () => 'same' })).rejects.toThrow('needs the fact "entry"');
  // @ts-expect-error: the request returns no fact.
  await expect(ask('entry', { entry: async () => undefined })).rejects.toThrow('needs the fact "entry"');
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
