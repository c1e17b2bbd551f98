/** Drops the layout controller's cold marks when they can no longer lead to a merge. */
import { boundariesOf } from '../../modules/join-lattice/internal.js';
import type { NextShape } from '../../modules/merge-rule/index.js';
import { type ColdMarks, NO_MARKS, siblingBoundaries } from '../../modules/merge-rule/index.js';
import { both, standingMarks, without } from '../../modules/merge-rule/internal.js';
import type { ControllerDraft } from './controller-draft.js';
import { joinedBase, markableShape, statedShape } from './statement.js';

/**
 * Drops the cold marks of removed boundaries, so that a boundary that is added again starts unmarked. Also drops the cold marks
 * of segment boundaries that no longer separate siblings.
 */
export function dropFallenMarks(draft: ControllerDraft): void {
  const shape = statedShape(draft.state);
  const markable = markableShape(draft.state);
  const base = joinedBase(draft.state);
  keepMarks(draft, (marks) => ({
    segments: standingMarks(marks, shape, base).segments,
    buckets: standingMarks(marks, markable, base).buckets,
  }));
}

/** Drops the cold marks between segments that will not be siblings in the next layout, because only siblings can merge. */
export function dropMarksBetweenNoSiblings(draft: ControllerDraft, { shape, base }: NextShape): void {
  const staying = without(boundariesOf(shape), siblingBoundaries(shape, base));
  keepMarks(draft, (marks) => ({ ...marks, segments: without(marks.segments, staying) }));
}

function keepMarks(draft: ControllerDraft, standing: (marks: ColdMarks) => ColdMarks): void {
  const { policyMarks, manualMarks } = draft.state;
  if (policyMarks !== undefined) draft.set({ policyMarks: standing(policyMarks) });
  if (manualMarks === NO_MARKS) return;
  const kept = standing(manualMarks);
  // Notify operators if a cold mark that they set was dropped before the requested merge happened.
  const fallen = both(without(manualMarks.segments, kept.segments), boundariesOf(statedShape(draft.state)));
  if (fallen.length > 0) draft.report({ type: 'markDropped', boundaries: fallen });
  setManualMarks(draft, kept);
}

export function setManualMarks(draft: ControllerDraft, marks: ColdMarks): void {
  draft.set({ manualMarks: marks.segments.length + marks.buckets.length === 0 ? NO_MARKS : marks });
}
