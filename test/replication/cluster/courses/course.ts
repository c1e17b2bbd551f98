/** One random course of `replicateCluster`: rounds of writes and faults, and then a calm time in which all must heal. */

import { replicateCluster } from '../../../../src/replication/index.js';
import { Events } from './events.js';
import type { Replicate } from './host.js';
import { knownFaultOf } from './known-faults.js';
import type { Switch } from './switches.js';
import { World } from './world.js';

const ROUNDS = 12;
/** Longer than the lag of a replica and a check, so that batches become deletable. */
const QUIET_MS = 80_000;
const LOOK_EVERY_MS = 2_000;
/** The longest hang and the longest backoff fit into this time. */
const CALM_MS = 600_000;

export interface Outcome {
  readonly complaints: readonly string[];
  /** Set if the course meets the whole condition of a known fault, and has no other complaint. */
  readonly knownFault?: string | undefined;
  /** Each event and report, with its time. */
  readonly story: readonly string[];
  /** How often the course has met what it is meant to test. */
  readonly counts: ReadonlyMap<string, number>;
}

export interface CourseOptions {
  /** A test can plant a fault. */
  readonly replicate?: Replicate;
  /** It can also shorten the wait for a healing that cannot come. */
  readonly calmMs?: number;
  readonly without?: readonly Switch[];
  /** With true, each cluster has two nodes, which hand topics over, stop, and are killed. */
  readonly hasNodes?: boolean;
  /** With true, the clusters exclude and admit topics for their peers. When the faults end, they admit all topics. */
  readonly hasRules?: boolean;
  /** An event that this course must have, although most courses lack it. */
  readonly always?: 'clone' | 'quietTime';
}

export async function runCourse(seed: number, options: CourseOptions = {}): Promise<Outcome> {
  const { replicate = replicateCluster, calmMs = CALM_MS, without = [], hasNodes = false } = options;
  const world = new World(seed, replicate, without, hasNodes);
  const clusters = world.hosts.map((host) => new Events(world, host));
  const clone = await runRounds(world, clusters, options);
  await calmDown(world, clusters, clone, calmMs);
  world.judge.judgeEnd();
  const knownFault = knownFaultOf(world);
  for (const host of world.senders) host.crash();
  const { complaints, counts } = world.judge;
  counts.set('seconds', Math.round(world.elapsedMs / 1000));
  counts.set(
    'calls of a store',
    world.hosts.reduce((sum, { site }) => sum + site.store.callCount, 0),
  );
  return { complaints: [...complaints], knownFault, story: world.story, counts };
}

/** Returns the clone, if the course has one. */
async function runRounds(
  world: World,
  clusters: readonly Events[],
  { always, hasRules = false }: CourseOptions,
): Promise<Events | undefined> {
  const { dice, topics } = world;
  // An event happens to a cluster in one of so many rounds. Each course leaves some events out.
  const often = (rounds: number, inOneOf = 2) => {
    const happens = dice.oneIn(inOneOf);
    return () => happens && dice.oneIn(rounds);
  };
  const [crashes, deletes, deletesEarly, poisons] = [often(8), often(10), often(5, 3), often(4, 3)];
  const [storeFails, networkFails, pauses, leaves] = [often(8), often(4), often(10), often(12, 4)];
  const [reshapes, clockMoves] = [often(dice.pick([2, 5, 20]), 1), often(10, 3)];
  const failing = dice.oneIn(3) ? [] : clusters.filter(() => !dice.oneIn(3));
  const [changesLife, unlists] = [often(8, world.lives === 'later' ? 1 : 2), often(10, 5)];
  const hasLateClocks = dice.oneIn(2) && world.isOn('lateClocks');
  const cloneRound = dice.below((always === 'clone' ? 1 : 4) * ROUNDS);
  // Only a quiet time releases the batches that a forgotten peer needs.
  const forgets = world.hosts.some(({ memberships }) => memberships.some(({ isOverlooked }) => isOverlooked));
  const quietInOneOf = forgets ? 2 : 4;
  const quietRound = dice.below((always === 'quietTime' ? 1 : quietInOneOf) * ROUNDS);
  let clone: Events | undefined;

  for (const cluster of clusters) {
    cluster.host.site.isStrict = dice.oneIn(2);
    for (const name of topics) if (dice.oneIn(2)) cluster.create(name);
    for (const name of topics) if (dice.oneIn(2)) cluster.produce(name);
    if (hasRules && dice.oneIn(2)) cluster.changeRule();
  }
  for (let round = 0; round < ROUNDS; round++) {
    for (const cluster of clusters) {
      // A failover takes time, so that the next position is after those that it has lost.
      const failsOver = failing.includes(cluster) && dice.oneIn(7);
      if (failsOver && cluster.failOver(hasLateClocks && dice.oneIn(2))) await pass(world, 20);
      if (changesLife() && world.lives !== 'never') cluster.beginLife();
      if (round === 0 || dice.oneIn(2)) cluster.start();
      if (dice.oneIn(4)) cluster.create();
      if (deletes()) deleteSomewhere(world, clusters);
      if (reshapes()) cluster.changeLayout();
      for (let count = dice.below(4); count > 0; count--) cluster.produce();
      if (poisons()) cluster.producePoison();
      if (dice.oneIn(20)) cluster.changeStrictness();
      if (dice.oneIn(4)) cluster.skipBlocked();
      if (deletesEarly()) cluster.deleteEarly();
      if (dice.oneIn(2)) cluster.retain();
      if (dice.oneIn(12)) cluster.awaitOldWrite();
      if (dice.oneIn(12)) cluster.awaitAll();
      if (dice.oneIn(4)) cluster.joinAny();
      if (hasRules && dice.oneIn(3)) cluster.changeRule();
      if (leaves()) cluster.leave();
      if (unlists() && world.isOn('unlisting')) cluster.unlist();
      if (pauses()) cluster.pause();
      if (storeFails()) cluster.troubleStore();
      if (networkFails()) cluster.troubleNetwork();
      if (dice.oneIn(5)) cluster.deliverLate();
      if (clockMoves()) cluster.moveClock(hasLateClocks || !failing.includes(cluster));
      if (dice.oneIn(2)) await pass(world, dice.ms(200));
      if (failing.includes(cluster)) cluster.host.site.keepReplica();
      if (world.hasNodes && dice.oneIn(4)) cluster.moveTopics();
      if (crashes()) cluster.crash();
    }
    if (round >= cloneRound && world.isOn('clones')) clone ??= dice.pick(clusters)?.clone();
    if (clone?.host.replication !== undefined) useClone(world, clone);
    if (round === quietRound) await beQuiet(world, clusters, failing);
    else await pass(world, dice.ms(dice.oneIn(6) ? 5_000 : 600));
  }
  return clone;
}

function useClone({ dice }: World, clone: Events): void {
  for (let count = dice.below(4); count > 0; count--) clone.produce();
  if (dice.oneIn(6)) clone.changeLayout();
  if (dice.oneIn(12)) clone.awaitAll();
  if (dice.oneIn(8)) clone.troubleNetwork();
  if (dice.oneIn(5)) clone.deliverLate();
  if (dice.oneIn(10)) clone.stop();
}

/** The hosts delete as soon as they may, and the replicas lag as far as they may. */
async function beQuiet(world: World, clusters: readonly Events[], failing: readonly Events[]): Promise<void> {
  for (const cluster of clusters) cluster.start();
  for (let ms = 0; ms < QUIET_MS; ms += 10_000) {
    await pass(world, 10_000);
    for (const cluster of clusters) cluster.retain();
    for (const cluster of failing) cluster.host.site.keepReplica();
    if (world.dice.oneIn(3)) world.dice.pick(clusters)?.produce();
  }
}

/** The operator deletes a topic on some or all clusters, and may create it again at once. */
function deleteSomewhere({ dice, topics }: World, clusters: readonly Events[]): void {
  const name = dice.pick(topics.slice(0, 4));
  const isEverywhere = dice.oneIn(2);
  for (const cluster of clusters) {
    if (isEverywhere || dice.oneIn(3)) cluster.delete(name);
    if (dice.oneIn(3)) cluster.create(name);
  }
}

async function calmDown(
  world: World,
  clusters: readonly Events[],
  clone: Events | undefined,
  calmMs: number,
): Promise<void> {
  world.tell('the faults end');
  for (const cluster of clusters) cluster.admitAll();
  for (const cluster of clusters) cluster.start();
  for (const { site, memberships } of world.senders) {
    site.endFaults();
    for (const { route } of memberships) route.endFaults();
  }
  const endMs = world.time.nowMs + calmMs;
  // Late requests must also do no harm when all is caught up.
  for (let calmLooks = 0; calmLooks < 3 && world.time.nowMs < endMs;) {
    followAdvice(world, clusters);
    if (clone !== undefined) drainClone(world, clone);
    await pass(world, LOOK_EVERY_MS);
    if (world.judge.unfinished().length > 0) continue;
    if (++calmLooks === 1) for (const cluster of clusters) cluster.deliverLate();
  }
}

/** The operator does what the status asks for. */
function followAdvice({ topics, hosts }: World, clusters: readonly Events[]): void {
  for (const name of topics) {
    const highest = Math.max(...hosts.map(({ site }) => site.store.factsOf(name)?.generation ?? 0));
    for (const cluster of clusters) {
      if ((cluster.host.site.idOf(name)?.generation ?? highest) < highest) cluster.delete(name);
    }
  }
  for (const cluster of clusters) {
    for (const membership of cluster.host.memberships) cluster.join(membership);
    cluster.resumeAll();
    cluster.skipBlocked();
  }
}

/** The operator stops a clone when the peers have its writes, and skips nothing there. */
function drainClone({ judge }: World, clone: Events): void {
  if (judge.missing(clone.host).length === 0) clone.stop();
  clone.resumeAll();
}

async function pass({ time, judge }: World, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= LOOK_EVERY_MS) {
    await time.pass(Math.min(left, LOOK_EVERY_MS));
    judge.judgeStatus();
  }
}
