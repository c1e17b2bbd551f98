/** Turns the requests of an operator or of the load policy into boundaries to add, and into cold marks. */
import { IsthmusError, show } from '../../modules/errors.js';
import { shapeOf } from '../../modules/join-lattice/index.js';
import { rebucketSegment, type Segment, splitSegment } from '../../modules/layout/index.js';
import { siblingBoundaries } from '../../modules/merge-rule/index.js';
import {
  equalMarks,
  marksDownTo,
  type ShapeDifference,
  withAdded,
  without,
} from '../../modules/merge-rule/internal.js';
import { equalBoundaries, FULL_RANGE, overlaps, unionBoundaries } from '../../modules/ring/index.js';
import { effectiveCaps } from './caps.js';
import type { ControllerDraft } from './controller-draft.js';
import { setManualMarks } from './controller-marks.js';
import type { ManualOperation } from './controller-state.js';
import type { PolicyDecision } from './policy.js';
import { heardStates, joinedBase, markableShape, statedShape, unheardPeers } from './statement.js';
import { excessOf, splitWish, wishOf } from './wish.js';

/** Starts a split or bucket change that the auto-scaling policy has requested, if it is currently allowed. */
export function act(draft: ControllerDraft, action: NonNullable<PolicyDecision['action']>): void {
  const { layout, options, peers, isChanging, goal, wish: asked } = draft.state;
  // Skip the split or bucket change, because another layout change is in progress. The policy decides again after that change.
  if (isChanging || goal !== undefined || asked !== undefined) return;
  const silent = unheardPeers(draft.state).filter(
    (cluster) => draft.nowMs < (peers.get(cluster)?.sinceMs ?? 0) + options.peerSilenceGraceMs,
  );
  if (silent.length > 0) return draft.report({ type: 'deferred', action: action.type, unheard: silent });
  const before = shapeOf(layout);
  const wish = wishOf(layout, action);
  const after = withAdded(before, wish);
  if (after === before) return;
  const { caps } = effectiveCaps(options.caps, heardStates(draft.state));
  if (excessOf(before, after, caps) !== undefined) return draft.report({ type: 'capped', action: action.type });
  draft.set(action.type === 'split' ? { lastSplitAtMs: draft.nowMs } : { lastRebucketAtMs: draft.nowMs });
  draft.set({ wish });
}

export function operate(draft: ControllerDraft, operation: ManualOperation): void {
  const { layout, manualMarks } = draft.state;
  const shape = statedShape(draft.state);
  switch (operation.type) {
    case 'split': {
      const { segmentId, at } = operation;
      // Validate the split and discard the result. Throws if the segment is not active, or a split point is outside its range.
      splitSegment(layout, segmentId, { nowMs: draft.nowMs, ...(at === undefined ? {} : { at }) });
      draft.set({ lastSplitAtMs: draft.nowMs });
      return ask(draft, splitWish(layout.segments.get(segmentId) as Segment, at));
    }
    case 'merge': {
      const { boundary } = operation;
      if (!siblingBoundaries(shape, joinedBase(draft.state)).includes(boundary)) {
        throw new IsthmusError(
          'invalidOperation',
          `boundary is ${show(boundary)}: must lie between two segments that result from the same split`,
        );
      }
      const segments = unionBoundaries(manualMarks.segments, [boundary]);
      draft.set({ manualMarks: { ...manualMarks, segments } });
      return draft.reconcile();
    }
    case 'rebucket':
      return rebucket(draft, operation.segmentId, operation.splits);
    case 'withdraw': {
      setManualMarks(
        draft,
        'boundary' in operation
          ? { ...manualMarks, segments: without(manualMarks.segments, [operation.boundary]) }
          : { ...manualMarks, buckets: manualMarks.buckets.filter(({ range }) => !overlaps(range, operation.range)) },
      );
      return draft.reconcile();
    }
  }
}

/** Sets a segment's bucket boundaries to `splits`. New boundaries are added at once; obsolete ones get a cold mark. */
function rebucket(draft: ControllerDraft, segmentId: number, splits: readonly number[]): void {
  const { layout, manualMarks } = draft.state;
  const shape = statedShape(draft.state);
  const segment = layout.segments.get(segmentId);
  const range = segment?.range ?? FULL_RANGE;
  const wish = { segments: [], buckets: [{ range, boundaries: splits }] };
  const isListed = segment?.state === 'active' && equalBoundaries(segment.entryBucketSplits, splits);
  const markable = markableShape(draft.state);
  const marks = isListed ? marksDownTo(manualMarks, markable, range, splits) : undefined;
  if (marks === undefined || (equalMarks(marks, manualMarks) && withAdded(shape, wish) === shape)) {
    // Validate the bucket change and discard the result. Throws for an inactive segment, or invalid or unchanged boundaries.
    rebucketSegment(layout, segmentId, splits, { nowMs: draft.nowMs });
  }
  setManualMarks(draft, marks ?? marksDownTo(manualMarks, markable, range, splits));
  draft.set({ lastRebucketAtMs: draft.nowMs });
  ask(draft, wish);
}

/**
 * Queues boundaries that an operator wants to add. They stay queued across failed layout changes. Throws if they would exceed
 * this cluster's segment or bucket limit.
 */
function ask(draft: ControllerDraft, wish: ShapeDifference): void {
  const { segments, buckets } = draft.state.wish ?? { segments: [], buckets: [] };
  const before = withAdded(statedShape(draft.state), { segments, buckets });
  const excess = excessOf(before, withAdded(before, wish), draft.state.options.caps);
  if (excess !== undefined) throw new IsthmusError('invalidOperation', excess);
  const joined = { segments: unionBoundaries(segments, wish.segments), buckets: [...buckets, ...wish.buckets] };
  draft.set({ wish: joined, changeRetryAtMs: undefined });
  draft.reconcile();
}
