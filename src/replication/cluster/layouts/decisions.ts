/** Takes the state machine of `replication/convergence` through one event, as far as one transaction can carry it. */

import type { Layout } from '../../../modules/layout/index.js';
import type { ColdMarks } from '../../../modules/merge-rule/internal.js';
import { equalRanges } from '../../../modules/ring/index.js';
import {
  type ControllerEffect,
  type ControllerEvent,
  type ControllerState,
  stepController,
} from '../../convergence/index.js';

export interface Decision {
  readonly state: ControllerState;
  /** The layout that the store must have for this decision. */
  readonly basis: Layout;
  /** The layouts to store, in their order. The state and the effects count only once these layouts are stored. */
  readonly layouts: readonly Layout[];
  readonly effects: readonly ControllerEffect[];
}

export function decide(state: ControllerState, event: ControllerEvent): Decision {
  const step = stepController(state, event);
  const commit = step.effects.find((effect) => effect.type === 'commit');
  if (commit === undefined) return { ...step, basis: step.state.layout, layouts: [] };
  const rest = decide(step.state, { type: 'committed', layout: commit.layout, nowMs: event.nowMs });
  return {
    state: rest.state,
    basis: step.state.layout,
    layouts: [commit.layout, ...rest.layouts],
    effects: [...step.effects, ...rest.effects],
  };
}

/** Replaces the result of `decide` if its layouts could not be stored. The state machine then retries the change. */
export function decideAfterFailure(
  state: ControllerState,
  event: ControllerEvent,
  failure: { readonly reason: string; readonly random: number },
): Decision {
  const step = stepController(state, event);
  if (!step.state.isChanging) return { ...step, basis: step.state.layout, layouts: [] };
  const { layout } = step.state;
  const rest = stepController(step.state, { type: 'changeFailed', ...failure, layout, nowMs: event.nowMs });
  return { state: rest.state, basis: layout, layouts: [], effects: [...step.effects, ...rest.effects] };
}

export function hasMarks({ segments, buckets }: ColdMarks): boolean {
  return segments.length + buckets.length > 0;
}

/** After a restore, an epoch and a segment id can each stand for something else. A segment is its id and its creation time. */
export function isSameLayout(a: Layout, b: Layout): boolean {
  return a.epoch === b.epoch && a.nextSegmentId === b.nextSegmentId && hasActiveSegmentsOf(a, b);
}

function hasActiveSegmentsOf(layout: Layout, other: Layout): boolean {
  return other.active.every(({ segmentId, createdAtMs, range }) => {
    const segment = layout.segments.get(segmentId);
    return segment?.createdAtMs === createdAtMs && equalRanges(segment.range, range);
  });
}
