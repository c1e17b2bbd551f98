/** Builds the state that a controller sends to its peers: the shape, the cold marks and the topic's initial boundaries. */
import { equalShapes, joinShapes, type Shape, shapeOf } from '../../modules/join-lattice/index.js';
import type { Segment } from '../../modules/layout/index.js';
import {
  type ColdMarks,
  equalMarks,
  NO_MARKS,
  type PeerState,
  standingMarks,
  uniteMarks,
} from '../../modules/merge-rule/internal.js';
import { equalBoundaries, unionBoundaries } from '../../modules/ring/index.js';
import { goalShape } from '../layout-changes/index.js';
import type { ControllerState } from './controller-state.js';

/** The shape that a controller reports to its peers: the target shape during a multi-step change, otherwise the current one. */
export function statedShape({ goal, layout }: Pick<ControllerState, 'goal' | 'layout'>): Shape {
  return goal ?? shapeOf(layout);
}

/**
 * Returns the boundaries that may have cold marks: those of the current layout, and those of the target layout if a change is in
 * progress. So a bucket boundary that is about to be removed keeps its mark until it is gone.
 */
export function markableShape({ goal, layout }: Pick<ControllerState, 'goal' | 'layout'>): Shape {
  return goal === undefined ? shapeOf(layout) : joinShapes(goal, goalShape(layout));
}

/** The boundaries that the policy or the operators of this cluster have marked as no longer needed. */
export function localMarks(state: ControllerState): ColdMarks {
  const { policyMarks = NO_MARKS, manualMarks } = state;
  const shape = statedShape(state);
  const base = joinedBase(state);
  return uniteMarks(standingMarks(policyMarks, shape, base), standingMarks(manualMarks, shape, base), shape);
}

/** The cold marks that a controller sends to its peers; undefined before the first run of the auto-scaling policy. */
export function statedMarks(state: ControllerState): ColdMarks | undefined {
  return state.policyMarks === undefined ? undefined : localMarks(state);
}

/** The initial segment boundaries of the topic, combined from this cluster and its peers. */
export function joinedBase({ layout, peers }: Pick<ControllerState, 'layout' | 'peers'>): readonly number[] {
  let base = layout.base ?? [];
  for (const { state } of peers.values()) base = unionBoundaries(base, state?.base ?? []);
  return base;
}

/** The sealed segments with entries that a peer does not have yet. Empty if that is not known. */
export function undrainedSegments({ layout, drained }: ControllerState, peer: string): Segment[] {
  if (drained === undefined) return [];
  const ids = drained.get(peer) ?? [];
  return [...layout.segments.values()].filter(({ segmentId, state }) => state === 'sealed' && !ids.includes(segmentId));
}

/** The peers that have not reported their layouts yet. Excludes peers known not to support the exchange of layouts. */
export function unheardPeers({ peers }: Pick<ControllerState, 'peers'>): string[] {
  return [...peers.values()]
    .filter(({ state, unsupported }) => state === undefined && !unsupported)
    .map(({ cluster }) => cluster);
}

/** The last states of all peers that were heard. */
export function heardStates({ peers }: Pick<ControllerState, 'peers'>): PeerState[] {
  return [...peers.values()].flatMap(({ state }) => state ?? []);
}

/** True if two states of a controller report the same layout and cold marks. Any difference is sent to all peers. */
export function sameStatement(a: ControllerState, b: ControllerState): boolean {
  return (
    a.layout.epoch === b.layout.epoch &&
    equalShapes(statedShape(a), statedShape(b)) &&
    equalBoundaries(joinedBase(a), joinedBase(b)) &&
    equalMarks(statedMarks(a), statedMarks(b))
  );
}
