/** Events for the layout controllers of a simulation: requests of operators and policies, and faults. */

import { IsthmusError } from '../../../../src/modules/errors.js';
import { shapeOf } from '../../../../src/modules/join-lattice/index.js';
import type { Segment } from '../../../../src/modules/layout/index.js';
import { siblingBoundaries } from '../../../../src/modules/merge-rule/index.js';
import { equalWidthSplits } from '../../../../src/modules/ring/index.js';
import type { LocalPolicy, ManualOperation } from '../../../../src/replication/convergence/index.js';
import { picked } from '../cluster/producers.js';
import type { ClusterWorld } from '../worlds/cluster-world.js';
import { clockStep, type Kind } from '../worlds/replication-happenings.js';

const LISTS = [1, 2, 3, 4, 6].map(equalWidthSplits);

/** Simulated splits stop at this number of segments per cluster, to keep the simulation fast. */
const MAX_SEGMENTS = 5;

interface Event {
  readonly world: ClusterWorld;
  readonly cluster: string;
  readonly member: ReturnType<ClusterWorld['controllers']['member']>;
  readonly active: readonly Segment[];
  readonly segment: Segment;
  readonly at: number;
  readonly pick: number;
}

const kind = (weight: number, act: Kind<Event>['act']): Kind<Event> => ({ weight, act });

/** Simulated events in which an operator or a layout policy makes a request to a controller. */
export const REQUESTS = {
  askSplit: kind(6, (event) => event.active.length < MAX_SEGMENTS && ask(event, splitOf(event))),
  askRebucket: kind(2, (event) => {
    const { segmentId, entryBucketSplits } = event.segment;
    const splits = [...new Set([...entryBucketSplits, ...picked(LISTS, event.pick)])].sort((a, b) => a - b);
    ask(event, { type: 'rebucket', segmentId, splits });
  }),
  askFewerBuckets: kind(1, (event) => {
    ask(event, { type: 'rebucket', segmentId: event.segment.segmentId, splits: picked(LISTS, event.pick) });
  }),
  askMerge: kind(3, (event) => {
    const boundaries = event.active.slice(1).map(({ range }) => range.start);
    if (boundaries.length > 0) ask(event, { type: 'merge', boundary: picked(boundaries, event.pick) });
  }),
  withdraw: kind(1, (event) => ask(event, { type: 'withdraw', range: event.segment.range })),
  hot: kind(2, ({ world, cluster, member, active, segment }) => {
    if (active.length >= MAX_SEGMENTS) return;
    member.action = { type: 'split', segmentId: segment.segmentId, reason: 'hot' };
    world.controllers.evaluate(cluster);
  }),
  cold: kind(4, ({ world, cluster, pick }) => world.controllers.setPolicy(cluster, coldWhere(pick, undefined))),
  coldBuckets: kind(2, ({ world, cluster, pick }) =>
    world.controllers.setPolicy(cluster, coldWhere(pick, 1 + (pick % 4))),
  ),
  evaluate: kind(3, ({ world, cluster }) => world.controllers.evaluate(cluster)),
};

/** Faults of controllers, of their stores and of the network between them. */
export const CONTROLLER_FAULTS = {
  leaderCrash: kind(2, ({ world, cluster }) => world.controllers.crash(cluster)),
  leaderDies: kind(3, ({ member, pick }) => member.death.start(pick % 12)),
  elect: kind(3, ({ world, cluster }) => world.controllers.elect(cluster)),
  retire: kind(1, ({ world, cluster }) => world.controllers.retire(cluster)),
  changeFailsBefore: kind(2, ({ member }) => member.failures.push('before')),
  changeFailsAfter: kind(2, ({ member }) => member.failures.push('after')),
  partition: kind(2, ({ world: { controllers }, cluster, at, pick }) => {
    const { clusters, network } = controllers;
    network.partition(cluster, picked(clusters, at + 1 + (pick % (clusters.length - 1))));
  }),
  heal: kind(2, ({ world }) => world.controllers.network.healAll()),
  leave: kind(1, ({ world: { controllers }, cluster }) => {
    const others = controllers.clusters.filter((name) => name !== cluster);
    for (const name of controllers.clusters) controllers.setMembers(name, name === cluster ? [cluster] : others);
  }),
  rejoin: kind(2, ({ world: { controllers }, cluster }) => controllers.setMembers(cluster, controllers.clusters)),
  unsupported: kind(1, ({ member }) => member.setSupported(false)),
  supported: kind(1, ({ member }) => member.setSupported(true)),
  leaderClock: kind(1, ({ member, pick }) => member.jump(clockStep(pick))),
  excess: kind(2, ({ member, pick }) => member.excesses.push(pick)),
  leaderThrows: kind(3, ({ member, pick }) => member.errors.start(pick % 12)),
};

export type ControllerHappeningType = keyof typeof REQUESTS | keyof typeof CONTROLLER_FAULTS;

/** Applies one simulated event to a layout controller. `at` selects the cluster, and `pick` the affected segment or peer. */
export function happenToController(
  world: ClusterWorld,
  { type, at, pick }: { readonly type: ControllerHappeningType; readonly at: number; readonly pick: number },
): void {
  const { controllers } = world;
  const cluster = picked(controllers.clusters, at);
  const { active } = controllers.layout(cluster);
  const member = controllers.member(cluster);
  world.count(type);
  const { act } = { ...REQUESTS, ...CONTROLLER_FAULTS }[type];
  act({ world, cluster, member, active, segment: picked(active, pick), at, pick });
}

/** Lets an operator request a change of the layout. Invalid requests are ignored. */
function ask({ world, cluster }: Event, operation: ManualOperation): void {
  try {
    world.controllers.operate(cluster, operation);
  } catch (error) {
    if (!(error instanceof IsthmusError)) throw error;
  }
}

/** Splits a segment, usually at its midpoint, because every host can split there. */
function splitOf({ segment: { segmentId, range }, pick }: Event): ManualOperation {
  if (pick % 10 !== 9) return { type: 'split', segmentId };
  return { type: 'split', segmentId, at: [range.start + 1 + ((pick * 1234) % (range.end - range.start + 1))] };
}

/**
 * Returns a simulated load policy that puts cold marks on random segment boundaries. Given a bucket count n, it also cold-marks
 * every bucket boundary except those of n equal-width buckets.
 */
function coldWhere(pick: number, buckets: number | undefined): LocalPolicy {
  return {
    decide: ({ layout }) => {
      const { cells } = shapeOf(layout);
      const segments = siblingBoundaries({ cells }, layout.base).filter((b) => (b >> (pick % 8)) % 3 !== 0);
      const kept = buckets === undefined ? undefined : equalWidthSplits(buckets);
      const marks = cells.map(({ range, entryBucketSplits }) => {
        return { range, boundaries: entryBucketSplits.filter((b) => kept !== undefined && !kept.includes(b)) };
      });
      return { coldMarks: { segments, buckets: marks.filter(({ boundaries }) => boundaries.length > 0) } };
    },
  };
}
