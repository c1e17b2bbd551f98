/** A mutant for each guard of the proof by which a first start skips a search. */
import type { TestedMutant } from './mutants.js';

const TABLES = 'supervisor/core/replication/first-start.test.ts';
const PROOF = { file: 'supervisor/core/replication/recovery/first-start.ts', test: TABLES };
const STATE = { file: 'supervisor/core/replication/recovery/first-start-state.ts', test: TABLES };
const SEARCH = {
  file: 'supervisor/runtime/recovery/first-search.ts',
  test: 'supervisor/runtime/recovery/first-search.test.ts',
};
const PARTS = {
  file: 'supervisor/runtime/recovery/copy-free-parts.ts',
  test: 'supervisor/runtime/recovery/first-start.test.ts',
  title: 'the copies in one remote segment',
};

function mutant(
  place: Pick<TestedMutant, 'file' | 'test' | 'title'>,
  what: string,
  from: string,
  to: string,
): TestedMutant {
  return { ...place, what: `first start: ${what}`, from, to };
}

export const FIRST_START_MUTANTS: readonly TestedMutant[] = [
  mutant(
    PROOF,
    'a reported restore leaves the proof in force',
    'stepBack !== undefined)) return undefined;',
    'false)) return undefined;',
  ),
  mutant(
    PROOF,
    'a cursor of a deleted topic is a proof',
    'const record = segment && recordOf(segment, records);',
    'const record = records.get(id);',
  ),
  mutant(PROOF, 'a cursor from before a reset is a proof', ' && record.session >= resetSessionOf(records)', ''),
  mutant(PROOF, 'a send of any segment counts for the parent', 'parentIds.some((id)', '[...segments.keys()].some((id)'),
  mutant(
    PROOF,
    'a parent that has sent nothing proves both facts',
    "cursorOf(id)?.firstStart === 'wentFurther'",
    'cursorOf(id)?.firstStart !== undefined',
  ),
  mutant(
    PROOF,
    'any cursor proves the survey',
    'cursorOf(id)?.firstStart !== undefined) ?',
    'cursorOf(id) !== undefined) ?',
  ),
  mutant(PROOF, 'a proof from before the takeover counts', '!hasOldProof && ', ''),
  mutant(PROOF, 'the proof of a running parent counts as old', 'one?.drained && one.firstStart', 'one?.firstStart'),
  mutant(PROOF, 'each drained parent counts as an old proof', " && one.firstStart === 'wentFurther'", ''),
  mutant(
    PROOF,
    'a takeover after the parents were drained counts as early',
    ' && !areParentsDrained(segment, layout, (id) => cursorOf(id)?.drained)',
    '',
  ),
  mutant(PROOF, 'an earlier owner that stores no checkpoint is trusted', 'isTrusted && isEarly', 'isEarly'),
  mutant(STATE, 'a remote with dedup windows gets a first search', "dedup === 'readBack' && ", ''),
  mutant(STATE, 'a cursor with complete checkpoints gets a first search', ' && readBack === undefined', ''),
  mutant(STATE, 'a cursor that reports a restore gets a first search', ' && stepBack === undefined', ''),
  mutant(STATE, 'a cursor with a checkpoint gets a first search', ' && checkpoints.size === 0', ''),
  mutant(
    STATE,
    'a stored send counts after a restart',
    "if (stored !== undefined) return 'foundNoCopy';",
    'if (stored !== undefined) return stored;',
  ),
  mutant(STATE, 'a later search makes a survey', 'isFirst && hasSealed', 'hasSealed'),
  mutant(STATE, 'a source without a sealed segment gets a survey', 'isFirst && hasSealed', 'isFirst'),
  mutant(STATE, 'a proof stays although the store has lost it', "state === 'surveyDue' ? state : 'unproven'", 'state'),
  mutant(
    STATE,
    'a start without a proof cancels the survey',
    "state === 'surveyDue' ? state : 'unproven'",
    "'unproven'",
  ),
  mutant(STATE, 'the survey alone lets a segment skip its search', "shown === 'wentFurther' && ", ''),
  mutant(STATE, 'a late takeover skips the search', " && takeover === 'beforeStart'", ''),
  mutant(STATE, 'a segment with the cursor of an earlier owner skips its search', ' && !hasCursor', ''),
  mutant(
    STATE,
    'a send is a proof without a survey',
    "state === 'foundNoCopy' ? 'wentFurther' : state",
    "'wentFurther'",
  ),
  mutant(STATE, 'an unsent segment passes no proof on', "if (state === 'unsent') return 'wentFurther';", ''),
  mutant(SEARCH, 'a segment whose subscription has moved skips its search', 'isResent || ', ''),
  mutant(SEARCH, 'each start loads the cursors', ' || this.shownBy(records) === undefined', ''),
  mutant(
    SEARCH,
    'the cursors in memory count for the stored ones',
    'source.claims === undefined ? records : await cursors.load()',
    'records',
  ),
  mutant(SEARCH, 'a running survey counts as a proof', "this.state : 'surveyDue'", "this.state : 'foundNoCopy'"),
  mutant(
    SEARCH,
    'each lane makes its own survey',
    "if (this.state === 'surveyDue') {",
    "if (this.known === 'surveyDue') {",
  ),
  mutant(SEARCH, 'a failed survey is not retried', "this.state = 'surveyDue';", ''),
  mutant(SEARCH, 'a survey that finds a copy is a proof', "hasNoCopy ? 'foundNoCopy' : 'unproven'", "'foundNoCopy'"),
  mutant(
    SEARCH,
    'a start at the end of the source makes a survey',
    'hasReached(this.record.settled, await source.lastPosition(this.segmentId))',
    'false',
  ),
  mutant(
    SEARCH,
    'the survey of a faster segment is ignored',
    ' || this.shownBy(await cursors.load()) !== undefined',
    '',
  ),
  mutant(
    SEARCH,
    'each segment skips the search of an active segment',
    "this.state === 'unsent' ? 'nowhere'",
    "true ? 'nowhere'",
  ),
  mutant(SEARCH, 'each segment skips the search of a sealed segment', "this.state === 'unsent' || ", 'true || '),
  mutant(PARTS, 'one remote segment without a copy counts for all', '.every(Boolean)', '.some(Boolean)'),
];
