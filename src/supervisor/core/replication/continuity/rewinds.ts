/** Decides from which cursors replication starts again, if the source or the remote of a segment was restored. */
import { hasReached } from '../../../../modules/entry/index.js';
import { coverTogether } from '../../../../modules/ring/index.js';
import { copyRunOf } from '../cursor/copy-run.js';
import type { CursorRecord, StepBack } from '../cursor/cursor-record.js';
import { DELETED_PARENTS, withLoss } from '../cursor/losses.js';
import {
  afterRemoteWentBack,
  afterSourceWentBack,
  firstCopies,
  hasCopy,
  replicatedUpTo,
  stepBack,
  withoutCheckpoints,
  withStepBack,
} from '../cursor/restores.js';
import { type ContinuityFacts, decided, type FactsFor } from './decision.js';
import type { FoundAncestor, FoundLastCopies, RewindFacts, RewindFindings, RewindNeed } from './rewind-facts.js';

/** New cursor records by source segment. Empty if nothing has gone back. */
export type Rewinds = ReadonlyMap<number, CursorRecord>;

interface Decision {
  readonly cursors: Rewinds;
  /** If the cursor of the checked segment reports a new step back: the facts that have shown it. */
  readonly shownBy?: ContinuityFacts;
}

type Result = Decision | RewindNeed;

type SegmentPlace = Pick<RewindFacts, 'sourceLayout' | 'segmentId'>;

const UNCHANGED: Decision = { cursors: new Map() };

/**
 * Returns the cursors, or the finding that the caller must add before it asks again. The first situation that applies decides. Throws
 * if a fact is `unknown`.
 */
export function rewinds(facts: RewindFacts, found: RewindFindings): Result {
  const ofSource = restoredSource(facts, found);
  if (ofSource !== undefined) return ofSource;
  if (!facts.withRemote) return UNCHANGED;
  const { copies } = found;
  if (copies === undefined) return { needs: 'copies' };
  // A first renaming keeps the last copies, so lost ones are still found afterwards. If the cursor went back for them
  // first, the new name would begin too early, and the remote would store the other entries twice.
  const keepsCopies = copies.record.renamed === undefined && copies.record.settled !== undefined;
  return (
    (keepsCopies ? restoredSourceAndCursors(facts, copies, found) : undefined) ??
    lostCopies(facts, copies, found) ??
    lostPinnedCopies(facts, copies) ??
    restoredSourceAndCursors(facts, copies, found) ??
    lostParents(facts, copies, found)
  );
}

export function isCopyLost(state: FactsFor<'position'>): boolean {
  return decided('position', state).answer === 'wentBack';
}

/** Parents are sent before their children. So if the remote has kept the copies of a segment, it has those of its parents too. */
export function vouchesForParents(states: readonly FactsFor<'position'>[]): boolean {
  return !states.some(isCopyLost) && states.some(({ entry }) => entry !== 'none');
}

function own({ segmentId }: RewindFacts, rewound: CursorRecord, shownBy?: ContinuityFacts): Decision {
  return { cursors: new Map([[segmentId, rewound]]), ...(shownBy && { shownBy }) };
}

function restoredSource(facts: RewindFacts, found: RewindFindings): Result | undefined {
  const { answer, when } = decided('lastRead', facts.source);
  if (answer === 'wentBack') return when.entry ? forgottenEntries(facts, found) : forgottenSeal(facts);
  return facts.source.entry === 'shifted' ? refilledRange(facts) : undefined;
}

/** The source lacks entries that were read. Its subscription has gone back with them, and shows where the old entries end. */
function forgottenEntries(facts: RewindFacts, found: RewindFindings): Result {
  const { subscription } = found;
  if (subscription === undefined) return { needs: 'subscription' };
  const { record, reached, acknowledged, hasPassedNew } = subscription;
  const { nowMs, hasWindows } = facts;
  const from = hasPassedNew ? undefined : replicatedUpTo(record, acknowledged, hasWindows);
  return sourceRewind(facts, found, record, stepBack('source', nowMs, from, reached), facts.source);
}

/** The backup can have a backlog, which was replicated after it. A dedup window knows those entries under the first producer name. */
function sourceRewind(
  facts: RewindFacts,
  { survivors }: RewindFindings,
  record: CursorRecord,
  step: StepBack,
  shownBy: ContinuityFacts,
): Result {
  const canTell = facts.hasWindows && facts.setsPublishTimes && record.renamed === undefined;
  if (canTell && survivors === undefined) return { needs: 'survivors', record, after: step.from };
  return own(facts, afterSourceWentBack(record, step, facts.hasWindows, survivors?.upTo), shownBy);
}

/** The backup has all entries of a drained segment, but not its seal. So the segment takes entries again. */
function forgottenSeal(facts: RewindFacts): Decision {
  const { storedBefore: stored, nowMs } = facts;
  const step = stepBack('source', nowMs, stored.settled, stored.settled);
  // While the segment was drained, the pin did not keep the entries at its checkpoints.
  return own(facts, withStepBack({ ...withoutCheckpoints(stored), drained: false }, step), facts.source);
}

/** The cursor has passed a range as empty, and that no longer holds: a backup may have brought deleted entries back. */
function refilledRange(facts: RewindFacts): Decision {
  const { emptyUpTo: _, ...rest } = facts.stored;
  // If those entries were sent before their deletion, the checkpoints may be after their copies.
  return own(facts, withoutCheckpoints(rest));
}

/** The remote lacks a copy that it had confirmed. The entries after the last copy that it has are sent again. */
function lostCopies(
  facts: RewindFacts,
  { record, states, atMs }: FoundLastCopies,
  found: RewindFindings,
): Result | undefined {
  const { complete } = found;
  const bySegment = new Map(
    states.filter(({ state }) => isCopyLost(state)).map(({ copy, state }) => [copy.segmentId, state]),
  );
  const [shownBy] = bySegment.values();
  if (shownBy === undefined) return undefined;
  const lost = new Set(bySegment.keys());
  if (complete === undefined) return { needs: 'complete', record, lost };
  // Copies from the remote are never sent. If the source has deleted them, a rewind before them would report a loss.
  const run = copyRunOf(record);
  const from = run?.after !== undefined && hasReached(complete.upTo, run.after) ? record.settled : complete.upTo;
  // A first copy may have arrived after the restore. In the cursor, it would pass for a sign that the window has forgotten a parent.
  const late = facts.hasWindows && from === undefined ? firstCopies(record.lastCopies ?? [], facts.storedBefore) : [];
  const dropped = new Set([...lost, ...late.map(({ segmentId }) => segmentId)]);
  const rewound = afterRemoteWentBack(record, stepBack('remote', atMs, from, record.settled), dropped);
  return deletedParents(facts, rewound, found, shownBy) ?? own(facts, rewound, shownBy);
}

/** A copy from after the last cursor write seems deleted, although the pin keeps it. The stored cursor is before it, and still right. */
function lostPinnedCopies(facts: RewindFacts, { states, stored }: FoundLastCopies): Decision | undefined {
  const pinned = states.filter(({ copy }) => 'position' in copy && !hasCopy(stored, copy));
  const isLost = pinned.some(({ state }) => decided('pinnedCopy', { ...state, pin: 'keeps' }).answer === 'wentBack');
  return isLost ? own(facts, stored) : undefined;
}

/** If the cursors were restored together with the source, the two agree. Only a dedup window still names a forgotten entry. */
function restoredSourceAndCursors(
  facts: RewindFacts,
  { record }: FoundLastCopies,
  found: RewindFindings,
): Result | undefined {
  const { strangeWatermark } = found;
  if (!facts.withSource || !facts.hasWindows) return undefined;
  if (strangeWatermark === undefined) return { needs: 'strangeWatermark', record };
  if (strangeWatermark.position === undefined) return undefined;
  const step = stepBack('source', facts.nowMs, record.settled, strangeWatermark.position);
  return sourceRewind(facts, found, record, step, { entry: 'gone' });
}

/** The segment has lost no copy. But if it has none yet, the remote may have lost those of its drained ancestors. */
function lostParents(facts: RewindFacts, { record, states }: FoundLastCopies, found: RewindFindings): Result {
  const { ancestors } = found;
  if (ancestors !== undefined) {
    // Only the owner of an ancestor can read it. So its cursor is only reopened here, and the owner's check moves it back.
    const lost = ancestors.filter(({ states }) => states.some(isCopyLost));
    if (lost.length === 0) return lostPrunedAncestors(facts, record, found);
    return { cursors: new Map(lost.map((one) => [one.segmentId, { ...one.record, drained: false }])) };
  }
  const hasCopies = states.some(({ copy, state }) => 'position' in copy && state.entry !== 'none');
  const isResent = isSentAgain(record);
  // A read-back puts the last entry that it has seen into `lastCopies`, and any producer may have written that entry. So they prove
  // a copy only when the segment has settled an entry, and has sent again all that a restore had taken.
  // The first copy in a dedup window proves nothing until it is stored, because it may have arrived just after a restore.
  const isFirstCopy = facts.hasWindows && !facts.storedBefore.lastCopies?.length;
  if (hasCopies && !isFirstCopy && (isResent || facts.isSent)) return UNCHANGED;
  // The source can delete a parent after the step back was found, and before the parent is sent again.
  const reported = isResent && !record.losses ? undefined : deletedParents(facts, record, found);
  return reported ?? { needs: 'ancestors' };
}

/** Nothing can be sent again for an ancestor that the source has pruned. But its cursor is kept, and shows the loss of its copies. */
function lostPrunedAncestors(facts: RewindFacts, record: CursorRecord, found: RewindFindings): Result {
  const { ancestors = [], prunedAncestors } = found;
  if (!reliesOnPruned(facts, ancestors) || facts.areCursorsOnRemote) return UNCHANGED;
  if (prunedAncestors === undefined) return { needs: 'prunedAncestors' };
  if (prunedAncestors.lost === undefined) return UNCHANGED;
  const losses = withLoss(record.losses, { certainty: 'possible', atMs: facts.nowMs, cause: DELETED_PARENTS });
  const step = stepBack('remote', facts.nowMs, record.settled, record.settled);
  return own(facts, withStepBack({ ...record, losses }, step), prunedAncestors.lost);
}

/** For a segment without copies: true if it has a pruned ancestor for which none of its other `ancestors` vouches. */
export function reliesOnPruned(place: SegmentPlace, ancestors: readonly FoundAncestor[]): boolean {
  const silent = ancestors.filter(({ states }) => !vouchesForParents(states));
  return [place, ...silent].some(({ segmentId }) => hasDeletedParent({ ...place, segmentId }));
}

/** Reports a possible loss in the deleted parents, once for each step back of the remote. Undefined if there is none to report. */
function deletedParents(
  facts: RewindFacts,
  record: CursorRecord,
  { hasPrunedCopies }: RewindFindings,
  shownBy?: ContinuityFacts,
): Result | undefined {
  const { stepBack: step, losses } = record;
  if (step?.side !== 'remote') return undefined;
  // If the remote has kept a copy of this segment, it has those of the parents, which were sent earlier.
  const cursor = step.from === undefined ? 'behind' : 'current';
  const gap = hasDeletedParent(facts) ? 'beginning' : 'nothing';
  if (decided('deletedParents', { gap, cursor }).answer !== 'maybeLost') return undefined;
  if (losses?.some(({ cause, atMs }) => cause === DELETED_PARENTS && atMs >= step.atMs)) return undefined;
  const canProve = facts.hasWindows && facts.areCursorsOnRemote === false;
  if (canProve && hasPrunedCopies === undefined) return { needs: 'hasPrunedCopies' };
  if (hasPrunedCopies) return undefined;
  const loss = { certainty: 'possible', atMs: Math.max(facts.nowMs, step.atMs), cause: DELETED_PARENTS } as const;
  return own(facts, { ...record, losses: withLoss(losses, loss) }, shownBy);
}

/** True if a segment has reported the loss of its deleted parents, or if its next check reports any such loss. */
export function reportsDeletedParents(place: SegmentPlace, record: CursorRecord): boolean {
  const { losses = [], stepBack: step } = record;
  if (losses.some(({ cause }) => cause === DELETED_PARENTS)) return true;
  return step?.side === 'remote' && step.from === undefined && !isSentAgain(record) && hasDeletedParent(place);
}

function isSentAgain({ settled, stepBack: step }: CursorRecord): boolean {
  return settled !== undefined && hasReached(settled, step?.to);
}

function hasDeletedParent({ sourceLayout, segmentId }: SegmentPlace): boolean {
  const segment = sourceLayout?.segments.get(segmentId);
  if (segment === undefined || segment.createdAtEpoch === 0) return false;
  const ranges = segment.parentIds.flatMap((id) => sourceLayout?.segments.get(id)?.range ?? []);
  return !coverTogether(ranges, segment.range);
}
