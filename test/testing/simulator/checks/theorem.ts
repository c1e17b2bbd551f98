/**
 * Checks after a simulation that the layouts have converged: every cluster has each segment and bucket boundary that any cluster
 * needs, unless its host cannot create that boundary. The expected boundaries are computed independently of the controllers.
 */

import {
  boundariesOf,
  equalShapes,
  type Shape,
  shapeOf,
  shapeText,
} from '../../../../src/modules/join-lattice/internal.js';
import { equalWidthCount } from '../../../../src/modules/layout/index.js';
import { equalWidthSplits, overlaps, RING_END } from '../../../../src/modules/ring/index.js';
import {
  type ControllerState,
  controllerStatus,
  joinedBase,
  statedShape,
} from '../../../../src/replication/convergence/index.js';
import { planOperations } from '../../../../src/replication/layout-changes/index.js';
import type { Controllers } from '../controllers/controllers.js';
import { PULSAR_OPERATIONS } from '../controllers/layout-host-port.js';

/** Returns why the clusters' layouts have not converged; undefined if they have. Every cluster must have a running controller. */
export function checkTheorem(world: Controllers): string | undefined {
  const join = joinOfDemands(world);
  const expected = world.clusters.some((cluster) => world.hostOf(cluster) === 'plan') ? rounded(join) : join;
  for (const cluster of world.clusters) {
    const complaint = checkCluster(world, cluster, expected);
    if (complaint !== undefined) return `${cluster} ${complaint}`;
  }
  return undefined;
}

function checkCluster(world: Controllers, cluster: string, expected: Shape): string | undefined {
  const state = stateOf(world, cluster);
  const { isChanging, goal, wish, waiting, layout } = state;
  if (isChanging || goal !== undefined || wish !== undefined) return 'still wants a change';
  if (waiting.length > 0) return 'owes an answer';
  // Ignore `nextSegmentId` when comparing the controller's layout with the stored one. The controller may have raised it to skip
  // the id of an orphaned segment, which exists on the host but in no layout.
  const stored = world.layout(cluster);
  if (layout.epoch !== stored.epoch || layout.segments !== stored.segments) {
    return 'does not know the layout that is stored';
  }
  const isPlan = world.hostOf(cluster) === 'plan';
  const plan = planOperations(layout, expected, { ...PULSAR_OPERATIONS, base: joinedBase(state) });
  const [next] = isPlan ? plan.operations : [];
  if (next !== undefined) return `could still do a ${next.type}`;
  const isReachable = !isPlan || plan.unreachable.length === 0;
  if (isReachable && !equalShapes(shapeOf(layout), expected)) {
    return `rests on ${shapeText(shapeOf(layout))}, and the join of all demands is ${shapeText(expected)}`;
  }
  for (const peer of controllerStatus(state, world.nowMs).peers) {
    if (peer.condition !== 'heard') return `has ${peer.cluster} for ${peer.condition}`;
    if (peer.ackedEpoch !== layout.epoch) return `is not acknowledged by ${peer.cluster}`;
  }
  return undefined;
}

function stateOf(world: Controllers, cluster: string): ControllerState {
  const state = world.state(cluster);
  if (state === undefined) throw new Error(`${cluster} has no leader`);
  return state;
}

/** Returns the union of the boundaries that the clusters need: each cluster's shape without its cold-marked boundaries. */
function joinOfDemands(world: Controllers): Shape {
  const demands = world.clusters.map((cluster) => {
    const state = stateOf(world, cluster);
    const { segments, buckets } = controllerStatus(state, world.nowMs).coldMarks;
    const shape = statedShape(state);
    const lists = shape.cells.map(({ range, entryBucketSplits }) => {
      const cold = buckets.flatMap((mark) => (overlaps(mark.range, range) ? mark.boundaries : []));
      return { range, list: entryBucketSplits.filter((boundary) => !cold.includes(boundary)) };
    });
    return { boundaries: boundariesOf(shape).filter((boundary) => !segments.includes(boundary)), lists };
  });
  const starts = union([[0], ...demands.map(({ boundaries }) => boundaries)]);
  return {
    cells: starts.map((start, i) => {
      const range = { start, end: (starts[i + 1] ?? RING_END + 1) - 1 };
      const lists = demands.flatMap((demand) => demand.lists.filter((own) => overlaps(own.range, range)));
      return { range, entryBucketSplits: union(lists.map(({ list }) => list)) };
    }),
  };
}

function union(lists: readonly (readonly number[])[]): number[] {
  return [...new Set(lists.flat())].sort((a, b) => a - b);
}

/**
 * Gives each segment the smallest number of equal-width buckets that preserves all its bucket boundaries, because a Pulsar broker
 * supports only equal-width buckets.
 */
function rounded(shape: Shape): Shape {
  return {
    cells: shape.cells.map(({ range, entryBucketSplits }) => {
      const buckets = equalWidthCount(entryBucketSplits, PULSAR_OPERATIONS.maxBuckets);
      return { range, entryBucketSplits: buckets === undefined ? entryBucketSplits : equalWidthSplits(buckets) };
    }),
  };
}
