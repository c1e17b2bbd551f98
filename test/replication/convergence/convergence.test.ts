/**
 * Tests that layouts converge: once policies are idle and the network is healed, all clusters reach the same shape, with every
 * boundary that any cluster still needs. `ConvergenceWorld` checks the invariants after every step; these tests check the final
 * layouts and the time to converge.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  boundariesOf,
  joinShapes,
  type Shape,
  shapeOf,
  shapeText,
} from '../../../src/modules/join-lattice/internal.js';
import {
  createLayout,
  equalWidthCount,
  type Layout,
  mergeSegments,
  rebucketSegment,
  type Segment,
  splitSegment,
} from '../../../src/modules/layout/index.js';
import { siblingBoundaries } from '../../../src/modules/merge-rule/index.js';
import { both, without } from '../../../src/modules/merge-rule/marks.js';
import { equalWidthSplits, overlaps } from '../../../src/modules/ring/index.js';
import { controllerStatus, joinedBase, statedShape } from '../../../src/replication/convergence/index.js';
import { planOperations } from '../../../src/replication/layout-changes/index.js';
import { NO_FAULTS } from '../../../src/testing/lossy-network.js';
import { cases } from '../../support/cases.js';
import { ConvergenceWorld, PULSAR_OPERATIONS, type WorldPolicy } from './world.js';

const nowMs = 1_700_000_000_000;
const ANTI_ENTROPY_MS = 60_000;

/** Number of random simulations per test. Set CONVERGENCE_RUNS for more. */
const RUNS = Number(process.env.CONVERGENCE_RUNS ?? cases(40));
const TIMEOUT_MS = 120_000 + RUNS * 500;

/** The kinds of random events, and their relative frequency. */
const HAPPENINGS = {
  split: 8,
  rebucket: 3,
  cold: 6,
  coldBuckets: 2,
  merge: 3,
  rebucketDown: 2,
  withdraw: 1,
  evaluate: 4,
  crash: 2,
  elect: 3,
  retire: 1,
  interfere: 2,
  failBefore: 1,
  failAfter: 1,
  partition: 2,
  heal: 2,
  leave: 1,
  rejoin: 2,
  recreate: 1,
  unsupported: 1,
  supported: 1,
  advance: 10,
};

/** A random event. `pick` selects one of the segments or clusters that exist at that time. */
interface Happening {
  readonly type: keyof typeof HAPPENINGS;
  readonly at: number;
  readonly other: number;
  readonly pick: number;
}

interface Schedule {
  readonly seed: number;
  readonly hosts: readonly ('atomic' | 'plan')[];
  readonly termless: boolean;
  readonly segments: number;
  /** True if each cluster has created the topic by itself, with different numbers of segments. */
  readonly strangers: boolean;
  /** True if all leaders restart when fault injection ends, so that leftover retry backoff does not delay convergence. */
  readonly restarts: boolean;
  readonly happenings: readonly Happening[];
}

function arbHappening(): fc.Arbitrary<Happening> {
  const types = Object.entries(HAPPENINGS) as [keyof typeof HAPPENINGS, number][];
  return fc.record({
    type: fc.oneof(...types.map(([type, weight]) => ({ weight, arbitrary: fc.constant(type) }))),
    at: fc.nat({ max: 5 }),
    other: fc.nat({ max: 4 }),
    pick: fc.nat({ max: 30 }),
  });
}

function arbSchedule(hosts: fc.Arbitrary<('atomic' | 'plan')[]>): fc.Arbitrary<Schedule> {
  return fc.record({
    seed: fc.integer(),
    hosts,
    termless: fc.constantFrom(false, false, false, true),
    segments: fc.constantFrom(1, 1, 2, 3, 4, 5),
    strangers: fc.constantFrom(false, false, false, true),
    restarts: fc.boolean(),
    happenings: fc.array(arbHappening(), { maxLength: 60 }),
  });
}

const atomicHosts = fc.array(fc.constant('atomic' as const), { minLength: 2, maxLength: 6 });
const mixedHosts = fc
  .array(fc.constantFrom('atomic' as const, 'plan' as const), { minLength: 1, maxLength: 4 })
  .map((hosts) => ['plan' as const, ...hosts]);

const FAULTS = { lossRate: 0.2, duplicateRate: 0.2, delayMs: [1, 400] } as const;

function worldOf({ seed, hosts, termless, segments, strangers }: Schedule, onPush: () => void): ConvergenceWorld {
  const isMixed = hosts.includes('plan');
  const world = new ConvergenceWorld({
    seed,
    clusters: hosts.map((host, i) => ({
      cluster: 'abcdef'[i] as string,
      host,
      termless: termless && i % 2 === 0,
      layout: createLayout({ segments: strangers ? 1 + ((segments + i) % (isMixed ? 4 : 5)) : segments, nowMs }),
    })),
    faults: FAULTS,
    hostDelayMs: [0, 50],
    unseenRate: 0.3,
    onEvent: ({ type }) => {
      if (type === 'push') onPush();
    },
  });
  for (const cluster of world.clusters) world.elect(cluster);
  return world;
}

/**
 * A test policy that sets cold marks on the segment boundaries selected by `isCold`. It needs `keepBuckets` buckets per segment.
 */
function coldWhere(isCold: (boundary: number) => boolean, keepBuckets?: number): WorldPolicy {
  return (state) => {
    const shape = statedShape(state);
    const segments = siblingBoundaries(shape, joinedBase(state)).filter(isCold);
    const kept = keepBuckets === undefined ? undefined : equalWidthSplits(keepBuckets);
    const buckets = shape.cells.flatMap(({ range, entryBucketSplits }) => {
      const boundaries = kept === undefined ? [] : without(entryBucketSplits, kept);
      return boundaries.length === 0 ? [] : [{ range, boundaries }];
    });
    return { coldMarks: { segments, buckets } };
  };
}

function picked<T>(list: readonly T[], pick: number): T {
  return list[pick % list.length] as T;
}

function attempt(run: () => void): void {
  try {
    run();
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
  }
}

const LISTS = [1, 2, 3, 4, 6, 8].map(equalWidthSplits);

function happen(world: ConvergenceWorld, { type, at, other, pick }: Happening, { hosts, termless }: Schedule): void {
  const isMixed = hosts.includes('plan');
  const { clusters } = world;
  const cluster = picked(clusters, at);
  const layout = world.layout(cluster);
  const segment = picked(layout.active, pick);
  const { segmentId, range } = segment;
  switch (type) {
    case 'split': {
      const at = pick % 10 === 9 ? [range.start + 1 + ((pick * 1234) % (range.end - range.start + 1))] : undefined;
      if (layout.active.length > 12) return;
      return attempt(() => world.operate(cluster, { type: 'split', segmentId, ...(at === undefined ? {} : { at }) }));
    }
    case 'rebucket': {
      const list = !isMixed && pick % 5 === 0 ? [0x1234] : picked(LISTS, pick);
      const splits = [...new Set([...segment.entryBucketSplits, ...list])].sort((a, b) => a - b);
      return attempt(() => world.operate(cluster, { type: 'rebucket', segmentId, splits }));
    }
    case 'rebucketDown':
      return attempt(() => world.operate(cluster, { type: 'rebucket', segmentId, splits: picked(LISTS, pick) }));
    case 'cold':
      world.setPolicy(
        cluster,
        coldWhere((boundary) => (boundary >> (pick % 8)) % 3 !== 0),
      );
      return world.evaluate(cluster);
    case 'coldBuckets':
      world.setPolicy(
        cluster,
        coldWhere(() => pick % 2 === 0, 1 + (pick % 4)),
      );
      return world.evaluate(cluster);
    case 'merge':
      return attempt(() => {
        world.operate(cluster, { type: 'merge', boundary: picked(boundariesOf(shapeOf(layout)), pick) });
      });
    case 'withdraw': {
      const marks = world.state(cluster)?.manualMarks.segments ?? [];
      if (marks.length > 0) world.operate(cluster, { type: 'withdraw', boundary: picked(marks, pick) });
      return world.operate(cluster, { type: 'withdraw', range });
    }
    case 'evaluate':
      return world.evaluate(cluster);
    case 'crash':
      return world.crash(cluster);
    case 'elect':
      return world.elect(cluster);
    case 'retire':
      return world.retire(cluster);
    case 'interfere':
      return attempt(() => world.interfere(cluster, (stored) => interference(stored, pick, isMixed)));
    case 'failBefore':
      return world.failNextChange(cluster, 'before');
    case 'failAfter':
      return world.failNextChange(cluster, 'after');
    case 'partition':
      return world.network.partition(cluster, picked(clusters, at + 1 + (other % (clusters.length - 1))));
    case 'heal':
      return world.network.healAll();
    case 'leave':
      for (const name of clusters) {
        world.setMembers(name, name === cluster ? [cluster] : clusters.filter((member) => member !== cluster));
      }
      return;
    case 'rejoin':
      return world.setMembers(cluster, clusters);
    case 'recreate':
      // Do not recreate topics in simulations without election terms. Recreation resets the layout epoch, and without a higher
      // term, peers would ignore the new layouts as stale.
      if (termless) return;
      return world.recreate(cluster, createLayout({ segments: 1 + (pick % 2), nowMs }));
    case 'unsupported':
      return world.setSupported(cluster, false);
    case 'supported':
      return world.setSupported(cluster, true);
    case 'advance':
      return world.clock.advance(50 + 400 * pick);
  }
}

/** Simulates an external writer that changes the stored layout, bypassing the controller. */
function interference(layout: Layout, pick: number, isMixed: boolean): Layout {
  const { segmentId } = picked(layout.active, pick);
  const classic = isMixed ? ({ bucketPolicy: 'divide' } as const) : {};
  if (pick % 3 === 1) return rebucketSegment(layout, segmentId, picked(LISTS, pick), { nowMs });
  if (layout.active.length === 1 || (pick % 3 === 0 && layout.active.length < 12)) {
    return splitSegment(layout, segmentId, { ...classic, nowMs });
  }
  const left = picked(layout.active.slice(0, -1), pick);
  const right = layout.active[layout.active.indexOf(left) + 1] as Segment;
  return mergeSegments(layout, left.segmentId, right.segmentId, { bucketPolicy: isMixed ? 'sum' : 'union', nowMs });
}

/** One-way network latency when no faults are injected. */
const [MESSAGE_MS] = NO_FAULTS.delayMs;

/** Ends all faults. Each cluster gets one leader that knows all other clusters, and its policy runs once more. */
function calm(world: ConvergenceWorld, restarts: boolean): void {
  const { network, clusters } = world;
  network.healAll();
  network.faults = NO_FAULTS;
  world.hostDelayMs = [0, 0];
  world.unseenRate = 0;
  world.forgetFailures();
  if (restarts) {
    for (const cluster of clusters) world.crash(cluster);
    world.clock.advance(FAULTS.delayMs[1]);
  }
  for (const cluster of clusters) {
    world.setSupported(cluster, true);
    world.setMembers(cluster, clusters);
    if (world.state(cluster) === undefined) world.elect(cluster);
    world.retire(cluster);
  }
  world.forgetCounts();
  for (const cluster of clusters) world.evaluate(cluster);
}

/** Waits until no layout has changed for three rounds of the periodic state exchange. */
function settle(world: ConvergenceWorld): void {
  world.settle({ quietMs: 3 * ANTI_ENTROPY_MS + 20_000, limitMs: 3_600_000 });
}

/** The layout that all clusters should reach: every boundary of segments and buckets that some cluster still needs. */
function joinOfDemands(world: ConvergenceWorld): Shape {
  const demands = world.clusters.map((cluster) => {
    const state = world.state(cluster);
    if (state === undefined) throw new Error(`nobody leads ${cluster}`);
    const shape = statedShape(state);
    const { segments, buckets } = controllerStatus(state, nowMs).coldMarks;
    const lists = shape.cells.map(({ range, entryBucketSplits }) => {
      const cold = buckets.filter((mark) => overlaps(mark.range, range));
      return { range, list: cold.reduce((left, { boundaries }) => without(left, boundaries), entryBucketSplits) };
    });
    return { boundaries: without(boundariesOf(shape), segments), lists };
  });
  const starts = [...new Set([0, ...demands.flatMap(({ boundaries }) => boundaries)])].sort((a, b) => a - b);
  return {
    cells: starts.map((start, i) => {
      const range = { start, end: (starts[i + 1] ?? 0x10000) - 1 };
      const lists = demands.flatMap((demand) => demand.lists.filter((own) => overlaps(own.range, range)));
      const union = [...new Set(lists.flatMap(({ list }) => list))].sort((a, b) => a - b);
      return { range, entryBucketSplits: union };
    }),
  };
}

/** Subdivides each segment's buckets until they have equal widths, because Pulsar supports only equal-width buckets. */
function rounded(shape: Shape): Shape {
  return {
    cells: shape.cells.map(({ range, entryBucketSplits }) => {
      const buckets = equalWidthCount(entryBucketSplits, 1024);
      return { range, entryBucketSplits: buckets === undefined ? entryBucketSplits : equalWidthSplits(buckets) };
    }),
  };
}

/**
 * Asserts that every cluster has each boundary that any cluster needs. Pulsar-like (`plan`) clusters split only at midpoints, so
 * they may lack the boundaries that such splits cannot create.
 */
function expectConverged(world: ConvergenceWorld, hosts: Schedule['hosts']): void {
  const join = joinOfDemands(world);
  const expected = hosts.includes('plan') ? rounded(join) : join;
  world.clusters.forEach((cluster, i) => {
    const state = world.state(cluster);
    if (state === undefined) throw new Error(`nobody leads ${cluster}`);
    const { isChanging, goal, wish, waiting, layout } = state;
    expect({ isChanging, goal, wish, waiting }).toEqual({ isChanging: false, waiting: [] });
    expect(layout).toBe(world.layout(cluster));
    const plan = planOperations(layout, expected, { ...PULSAR_OPERATIONS, base: joinedBase(state) });
    const isReachable = hosts[i] === 'atomic' || plan.unreachable.length === 0;
    expect(hosts[i] === 'plan' ? plan.operations : [], cluster).toEqual([]);
    if (isReachable) expect(shapeText(shapeOf(layout)), cluster).toBe(shapeText(expected));
    for (const peer of controllerStatus(state, nowMs).peers) {
      expect(peer.condition, peer.cluster).toBe('heard');
      expect(peer.ackedEpoch, `${cluster} acknowledged by ${peer.cluster}`).toBe(layout.epoch);
    }
  });
}

/** The number of different boundaries in all layouts, for segments and buckets. */
function distinctBoundaries(world: ConvergenceWorld): number {
  const { cells } = world.clusters.map((cluster) => shapeOf(world.layout(cluster))).reduce((a, b) => joinShapes(a, b));
  return cells.length - 1 + cells.reduce((sum, { entryBucketSplits }) => sum + entryBucketSplits.length, 0);
}

function play(schedule: Schedule) {
  let pushes = 0;
  const world = worldOf(schedule, () => pushes++);
  for (const happening of schedule.happenings) happen(world, happening, schedule);
  calm(world, schedule.restarts);
  const distinct = Math.max(1, distinctBoundaries(world));
  const startMs = world.clock.nowMs;
  settle(world);
  const tookMs = world.lastChangeAtMs - startMs;
  // Let pending retries finish first, so that only the periodic state messages are counted.
  world.clock.advance(1000);
  pushes = 0;
  world.clock.advance(ANTI_ENTROPY_MS);
  const counts = world.clusters.map((cluster) => world.counts(cluster));
  return {
    world,
    distinct,
    shapeChanges: Math.max(...counts.map(({ shapeChanges }) => shapeChanges)),
    tookMs,
    /** Number of messages in one round of the periodic state exchange, after the layouts have converged. */
    pushes,
  };
}

/**
 * Upper bounds that the convergence tests assert. ROUNDS: network round trips until layouts converge after all leaders restart
 * (observed maximum: 2). PERIODS: resync intervals until they converge without a restart (observed: just over 1).
 * CHANGES_PER_BOUNDARY: layout changes per cluster and boundary (one removal and one restoration).
 */
const ROUNDS = 3;
const PERIODS = 2;
const CHANGES_PER_BOUNDARY = 2;

function checkTheorem(schedule: Schedule): void {
  const { world, distinct, shapeChanges, tookMs, pushes } = play(schedule);
  const { length } = world.clusters;
  expect(pushes).toBe(length * (length - 1));
  expectConverged(world, schedule.hosts);
  expect(tookMs).toBeLessThanOrEqual(schedule.restarts ? ROUNDS * 2 * MESSAGE_MS : PERIODS * ANTI_ENTROPY_MS);
  expect(shapeChanges).toBeLessThanOrEqual(CHANGES_PER_BOUNDARY * distinct);
}

/** The depth of the split tree: how many rounds of merges it takes to remove all boundaries. */
function layersOf(boundaries: readonly number[], base: readonly number[]): number {
  const cells = [0, ...boundaries].map((start, i) => ({
    range: { start, end: (boundaries[i] ?? 0x10000) - 1 },
    entryBucketSplits: [],
  }));
  const siblings = siblingBoundaries({ cells }, base);
  return siblings.length === 0 ? 0 : 1 + layersOf(without(boundaries, siblings), base);
}

describe('all clusters reach the same layout', () => {
  it(
    'clusters that apply layout changes atomically converge to a shape with every boundary that any cluster needs',
    async () => {
      await fc.assert(fc.property(arbSchedule(atomicHosts), checkTheorem), { numRuns: RUNS });
    },
    TIMEOUT_MS,
  );

  it(
    'clusters that split only at midpoints converge, except for boundaries that midpoint splits cannot create',
    async () => {
      await fc.assert(fc.property(arbSchedule(mixedHosts), checkTheorem), { numRuns: RUNS });
    },
    TIMEOUT_MS,
  );

  it(
    'if no cluster needs any boundary, each policy run merges all sibling pairs until the topic has its initial shape',
    async () => {
      await fc.assert(
        fc.property(arbSchedule(atomicHosts), (schedule) => {
          const { world } = play(schedule);
          const [first = ''] = world.clusters;
          const base = () => joinedBase(world.state(first) ?? { layout: world.layout(first), peers: new Map() });
          const boundaries = () => boundariesOf(shapeOf(world.layout(first)));
          const layers = layersOf(boundaries(), base());
          for (const cluster of world.clusters)
            world.setPolicy(
              cluster,
              coldWhere(() => true),
            );
          for (let layer = 0; layer < layers; layer++) {
            for (const cluster of world.clusters) world.evaluate(cluster);
            world.clock.advance(ROUNDS * 2 * MESSAGE_MS);
          }
          expect(boundaries()).toEqual(both(boundaries(), base()));
          expectConverged(world, schedule.hosts);
        }),
        { numRuns: Math.ceil(RUNS / 4) },
      );
    },
    TIMEOUT_MS,
  );
});

describe('a load that keeps changing (B54 flapping)', () => {
  const COOLDOWN_MS = 300_000;
  const HALF = 0x8000;

  /** A flapping policy: it alternates every 30 s between wanting a split and wanting a merge, subject to a cooldown. */
  const restless: WorldPolicy = (state, now) => {
    const isHot = Math.floor(now / 30_000) % 2 === 0;
    const rested = now >= COOLDOWN_MS + Math.max(state.lastSplitAtMs ?? 0, state.lastMergeAtMs ?? 0);
    const [only, another] = state.layout.active;
    const splits = isHot && rested && only !== undefined && another === undefined;
    return {
      ...(splits ? { action: { type: 'split', segmentId: only.segmentId, reason: 'hot' } as const } : {}),
      coldMarks: { segments: !isHot && rested ? [HALF] : [], buckets: [] },
    };
  };

  it.each(['atomic', 'plan'] as const)(
    'a load that rises and falls again and again changes the layout no more often than the cooldown allows (host type %s)',
    (host) => {
      let writes = 0;
      const layout = createLayout({ segments: 2, buckets: 4, nowMs });
      const world = new ConvergenceWorld({
        seed: 54,
        clusters: [
          { cluster: 'a', layout, host, policy: restless },
          { cluster: 'b', layout, host, policy: () => ({ coldMarks: { segments: [HALF], buckets: [] } }) },
        ],
        faults: { lossRate: 0.1, duplicateRate: 0.1, delayMs: [1, 5000] },
        onEvent: (event) => {
          const isSplitOrMerge = event.type === 'written' && event.operation?.type !== 'rebucket';
          if (isSplitOrMerge && event.cluster === 'a') writes++;
        },
      });
      for (const cluster of world.clusters) world.elect(cluster);
      for (let at = 0; at < 3_600_000; at += 10_000) {
        for (const cluster of world.clusters) world.evaluate(cluster);
        world.clock.advance(10_000);
      }
      expect(writes).toBeGreaterThan(4);
      expect(writes).toBeLessThanOrEqual(3_600_000 / COOLDOWN_MS + 1);
      world.setPolicy(
        'a',
        coldWhere(() => true),
      );
      for (let times = 0; times < 3; times++) {
        for (const cluster of world.clusters) world.evaluate(cluster);
        settle(world);
      }
      expect(world.clusters.map((cluster) => shapeText(shapeOf(world.layout(cluster))))).toEqual(['0/4', '0/4']);
    },
  );
});

describe('two clusters that have more segments than they accept from each other (C20 caps)', () => {
  it("if two clusters reject each other's layout state, both retry with backoff (C16 push and retry)", () => {
    let pushes = 0;
    const world = new ConvergenceWorld({
      seed: 20,
      clusters: [
        {
          cluster: 'a',
          layout: createLayout({ boundaries: [0x1000, 0x2000, 0x8000], nowMs }),
          options: { foldLimit: 4 },
        },
        {
          cluster: 'b',
          layout: createLayout({ boundaries: [0x8000, 0x9000, 0xa000], nowMs }),
          options: { foldLimit: 4 },
        },
      ],
      onEvent: ({ type }) => {
        if (type === 'push') pushes++;
      },
    });
    for (const cluster of world.clusters) world.elect(cluster);
    world.clock.advance(10 * ANTI_ENTROPY_MS);
    expect(pushes).toBeLessThan(200);
    expect(world.clusters.map((cluster) => shapeText(shapeOf(world.layout(cluster))))).toEqual([
      '0/1 1000/1 2000/1 8000/1',
      '0/1 8000/1 9000/1 a000/1',
    ]);
  });
});

describe('initial boundaries that no cluster has any more (C10 siblings)', () => {
  it('two clusters converge even if one recreates the topic while the other still reports the initial boundaries of the old topic', () => {
    const types = ['advance', 'rejoin', 'recreate', 'split'] as const;
    const happenings = types.map((type, i) => ({
      type,
      at: [0, 4, 3, 1][i] ?? 0,
      other: i,
      pick: [21, 2, 1, 14][i] ?? 0,
    }));
    checkTheorem({
      seed: -1783675561,
      hosts: ['plan', 'atomic'],
      termless: false,
      segments: 1,
      strangers: true,
      restarts: false,
      happenings,
    });
  });
});
