/**
 * Decides whether a log continues where isthmus has stopped. The replicator, sleep, the audit, switches and cut-overs all ask this
 * one table. Each names its question, which says what facts it must bring.
 *
 * After `new`, a replicator starts at the first entry. After `wentBack`, it stores an earlier cursor, and starts as a new process
 * would. After `lost` or `maybeLost`, it stores a report and goes on. A switch acknowledges no message of a deleted topic, and none
 * that a restore has removed.
 */

/** The facts that are fetched so far. */
export interface ContinuityFacts {
  /** The present state of a remembered segment. `untimed`: it is a classic partition, which has no time of creation. */
  readonly segment?: 'same' | 'pruned' | 'reopened' | 'undone' | 'replaced' | 'untimed';
  /**
   * The present state of a remembered entry. `shifted`: it is there, but the range after it is not empty as remembered. `none`: there
   * is nothing to compare, because no entry is remembered, its segment is gone, or the cluster has no request for it.
   */
  readonly entry?: 'same' | 'shifted' | 'deleted' | 'gone' | 'unknown' | 'none';
  /** `keeps`: the entry is a copy that no stored cursor covers, so the pin must keep it. */
  readonly pin?: 'keeps';
  /** The note on the source, compared with the one that the cursor remembers. `none`: there is no note to compare. */
  readonly note?: 'same' | 'earlier' | 'unknown' | 'none';
  /**
   * The former content of a range that the source has passed without the replicator. `kept`: its entries are still stored.
   * `beginning`: it is the range before the oldest ledger, which every first read passes.
   */
  readonly gap?: 'nothing' | 'kept' | 'entries' | 'unknown' | 'beginning';
  /**
   * Whether isthmus had replicated entries in that range. `current`: it had not. `outdated`: it had, and a later cursor says so.
   * `behind`: it had, and the cursor has gone back since. `overtaken`: it had not, and the subscription is acknowledged up to an
   * entry after the note, which isthmus never does.
   */
  readonly cursor?: 'current' | 'outdated' | 'behind' | 'overtaken' | 'unknown';
  /** Whether a limit of the source, or the loss of the subscription, can have deleted entries since the last catch-up. */
  readonly limit?: 'none' | 'struck' | 'unreadable';
  /** `brief`: the segment is known to have had no further entry less than two minutes ago. */
  readonly absence?: 'brief' | 'long';
  /**
   * A sign that the range had entries. `read`: a process has read one. `moved`: the source has deleted the entry before it, which a
   * stop had left unacknowledged. `numbers`: the sequence ids of a producer jump across it.
   */
  readonly trace?: 'read' | 'moved' | 'numbers' | 'none';
}

export type FactName = keyof ContinuityFacts;

/** The facts that each question needs. A row that names another fact does not apply to that question. */
export const QUESTIONS = {
  /** Is a remembered segment still the same one? */
  segment: ['segment'],
  /** Is a remembered entry still there? The caller checks its segment separately. */
  entry: ['entry'],
  /** Does a remembered position still mean the same entry of the same segment? */
  position: ['segment', 'entry'],
  /** Does the source continue after the entry that a cursor has read last? */
  lastRead: ['segment', 'entry', 'note'],
  /** Does the destination still have a copy that no stored cursor covers? */
  pinnedCopy: ['segment', 'entry', 'pin'],
  /** Why is the subscription after the cursor? */
  subscription: ['segment', 'gap', 'cursor', 'limit'],
  /** Did a deleted range have entries that the destination lacks? */
  deletedRange: ['gap', 'cursor', 'limit', 'absence', 'trace'],
  /** Can a restored destination lack the copies of parent segments that the source has deleted? */
  deletedParents: ['gap', 'cursor'],
} as const satisfies Record<string, readonly FactName[]>;

export type Question = keyof typeof QUESTIONS;
export type FactsFor<Asked extends Question> = Required<Pick<ContinuityFacts, (typeof QUESTIONS)[Asked][number]>>;

export interface Verdict {
  /** With `unknown`, the caller must wait and ask again. With `passed`, it continues and logs the gap. */
  readonly answer: 'continues' | 'passed' | 'new' | 'wentBack' | 'lost' | 'maybeLost' | 'unknown';
  readonly reason: string;
  readonly when: { readonly [Name in FactName]?: readonly ContinuityFacts[Name][] };
}

const row = (when: Verdict['when'], answer: Verdict['answer'], reason: string): Verdict => ({ when, answer, reason });

const CONTINUES = row({}, 'continues', 'no fact speaks against it');

/** The first row that matches decides. */
export const CONTINUITY: readonly Verdict[] = [
  row({ segment: ['replaced'] }, 'new', 'the topic was deleted and created again'),
  row({ segment: ['untimed'], entry: ['gone'] }, 'new', 'the partition was deleted and created again'),
  row({ entry: ['gone'] }, 'wentBack', 'the segment ends before a known entry, or has another one there'),
  row({ entry: ['unknown'] }, 'unknown', 'the broker does not deliver the entry that was read last'),
  row(
    { note: ['earlier'], entry: ['deleted'] },
    'wentBack',
    'the source lacks its source-side cursor of the last entry',
  ),
  row(
    { note: ['unknown'], entry: ['deleted'] },
    'unknown',
    'the last entry is deleted, and its source-side cursor cannot be read',
  ),
  row({ entry: ['deleted'], pin: ['keeps'] }, 'wentBack', 'the destination lacks a copy that it may not delete yet'),
  row({ segment: ['undone'] }, 'wentBack', 'a split, a merge or a pruning is undone'),
  row({ segment: ['reopened'] }, 'wentBack', 'a sealed segment takes entries again'),
  row({ gap: ['kept'], cursor: ['outdated', 'behind'] }, 'continues', 'isthmus itself has moved the subscription'),
  row({ gap: ['kept'], cursor: ['overtaken'] }, 'continues', 'the source-side cursor rules out restored cursors'),
  row({ gap: ['kept'], limit: ['struck'] }, 'continues', 'a limit has moved the subscription past stored entries'),
  row({ gap: ['kept'] }, 'wentBack', 'the cursors were restored, or an operator has moved the subscription'),
  row({ gap: ['entries'] }, 'lost', 'the source has deleted entries that the destination lacks'),
  row({ gap: ['unknown', 'beginning'], limit: ['struck'] }, 'maybeLost', 'a limit can have deleted entries'),
  row({ gap: ['unknown', 'beginning'], cursor: ['behind'] }, 'maybeLost', 'the destination was restored'),
  row({ gap: ['unknown'], cursor: ['overtaken'] }, 'maybeLost', 'a limit or an operator has moved the subscription'),
  row({ gap: ['unknown'], cursor: ['current'], trace: ['read'] }, 'maybeLost', 'an entry of the range was read'),
  row({ gap: ['unknown'], cursor: ['current'], trace: ['moved'] }, 'maybeLost', 'an unacknowledged entry is deleted'),
  row(
    { gap: ['unknown'], cursor: ['current'], trace: ['numbers'] },
    'maybeLost',
    'a producer has used sequence ids that no entry has',
  ),
  row({ gap: ['unknown'], absence: ['brief'] }, 'continues', 'no known limit deletes entries so soon'),
  row({ gap: ['unknown'], limit: ['unreadable'] }, 'maybeLost', 'the limits of the source cannot be read'),
  row(
    { gap: ['unknown'], cursor: ['unknown'] },
    'maybeLost',
    'there is no source-side cursor that would rule out a restore',
  ),
  row({ gap: ['unknown'] }, 'passed', 'nothing shows that the range had entries'),
  CONTINUES,
];

const ROWS = CONTINUITY.map((verdict) => ({
  verdict,
  conditions: Object.entries(verdict.when) as [FactName, readonly unknown[]][],
}));

/** Facts cost requests. Returns the verdict if the fetched ones decide it, and otherwise the name of the next one to fetch. */
export function verdictOrNeed(question: Question, facts: ContinuityFacts): Verdict | FactName {
  const needed: readonly FactName[] = QUESTIONS[question];
  const isOpen = (name: FactName) => facts[name] === undefined;
  const first = ROWS.find(({ conditions }) =>
    conditions.every(([name, values]) => needed.includes(name) && (isOpen(name) || values.includes(facts[name]))),
  );
  return first?.conditions.find(([name]) => isOpen(name))?.[0] ?? first?.verdict ?? CONTINUES;
}

/** Throws if the verdict depends on a missing fact. A caller that looks for one answer would take any other for `continues`. */
export function continuity<Asked extends Question>(question: Asked, facts: FactsFor<Asked>): Verdict {
  const verdict = verdictOrNeed(question, facts);
  if (typeof verdict === 'string') throw new Error(`the question "${question}" needs the fact "${verdict}"`);
  return verdict;
}

/** Like `continuity`, but also throws if the answer is `unknown`, so that the caller tries again. */
export function decided<Asked extends Question>(question: Asked, facts: FactsFor<Asked>): Verdict {
  const verdict = continuity(question, facts);
  if (verdict.answer === 'unknown') throw new Error(verdict.reason);
  return verdict;
}
