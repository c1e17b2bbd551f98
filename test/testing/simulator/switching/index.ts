/**
 * Runs the follower, the planned switch and the failover on simulated clusters. Consumers share segments, acknowledge in any
 * order and hang. Layouts change, clusters delete messages or lose their topic, and calls fail. The invariants:
 *
 * - isthmus acknowledges only messages that consumers have processed (checked at each acknowledgement, in world.ts).
 * - A planned switch counts every message that consumers would miss, and no other.
 * - No more messages come again than a switch or a failover announces.
 * - When everything is consumed, the standby clusters acknowledge everything too.
 */
import { messageOf } from '../../../../src/modules/errors.js';
import {
  failOverSubscription,
  SubscriptionFollower,
  switchSubscription,
} from '../../../../src/supervisor/runtime/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import type { SimulatedCluster } from './cluster.js';
import { SwitchingWorld } from './world.js';

const MOVES = 3;
const SUBSCRIPTION = 'app';
const LIMIT_MS = 300_000;

/** Simulates one world. `count` is called with the name of each notable event. Rejects with `BrokenInvariant`. */
export async function simulateSwitches(seed: number, count: (what: string) => void): Promise<void> {
  const world = new SwitchingWorld(seed, count);
  const { topic, clock } = world;
  const followers = topic.directions().map(([from, to]) => new SubscriptionFollower({ topic, from, to, clock }));
  await attach(world, false);
  for (const follower of followers) follower.change([SUBSCRIPTION]);
  for (let move = 0; move < MOVES; move++) {
    for (let phases = 1 + world.pick(3); phases > 0; phases--) {
      await attach(world, true);
      await world.run(5_000 + world.pick(25_000));
    }
    await moveConsumers(world);
  }
  world.isBusy = false;
  await attach(world, false);
  if (!world.isLossy) {
    const hasBacklog = () => world.clusters.some(({ unacknowledged }) => unacknowledged.length > 0);
    await world.runWhile('the backlog of a standby', hasBacklog, LIMIT_MS);
    count('standbysEmptied');
  }
  if (world.chance(0.6)) await moveAfterRecreation(world);
  await finish(world, 'stopping the followers', Promise.all(followers.map((follower) => follower.stop())));
  await finish(world, 'stopping the replicators', Promise.all(world.directions.map((direction) => direction.stop())));
  await world.runWhile('the last reader', () => world.readers.size > 0, LIMIT_MS);
}

async function moveConsumers(world: SwitchingWorld): Promise<void> {
  const to = world.oneOf(world.clusters.filter((cluster) => cluster !== world.home));
  world.home.attachment = undefined;
  await (world.chance(0.5) ? plannedSwitch(world, to) : failOver(world, to));
}

/** A cluster loses its topic with unprocessed messages. Consumers move before or after the replicators have started again. */
async function moveAfterRecreation(world: SwitchingWorld): Promise<void> {
  world.isBusy = true;
  await attach(world, true);
  await world.run(5_000 + world.pick(15_000));
  const cluster = world.chance(0.7) ? world.home : world.oneOf(world.clusters);
  const directions = world.directions.filter(({ from, to }) => from === cluster || to === cluster);
  await finish(world, 'stopping the replicators', Promise.all(directions.map((direction) => direction.stop())));
  await world.runWhile('the lock on the subscription', () => cluster.isLocked, LIMIT_MS);
  world.count(cluster === world.home ? 'homeRecreated' : 'otherRecreated');
  cluster.recreate(1 << world.pick(3), world.chance(0.5));
  for (const direction of directions) {
    direction.recreated(cluster);
    direction.resumesAtMs = world.clock.now() + world.pick(10_000);
  }
  await world.run(world.pick(4) ** 2 * 6_000);
  await moveConsumers(world);
  if (cluster.refilled > 0) world.count('refilledWithAcknowledged');
  world.isBusy = false;
}

async function attach(world: SwitchingWorld, mayHang: boolean): Promise<void> {
  await world.runWhile('the lock on the subscription', () => world.home.isLocked, LIMIT_MS);
  world.attach(mayHang);
}

async function plannedSwitch(world: SwitchingWorld, to: SimulatedCluster): Promise<void> {
  const { topic, clock, home: from } = world;
  await world.run(world.pick(4) ** 2 * 1_500);
  world.keepsUnacknowledged = true;
  const unread = from.unacknowledged;
  const isGone = (name: string) =>
    world.clusters.some(({ forgotten }) => forgotten.has(name)) && !to.unacknowledged.includes(name);
  const isMissed = (name: string) =>
    to.acknowledgedAtMs.has(name) || to.dropped.has(name) || to.omitted.has(name) || isGone(name);
  const isForced = world.chance(0.5);
  const options = { topic, clock, isForced, subscription: SUBSCRIPTION, from: from.name, to: to.name, codecs: {} };
  const checked = switchSubscription(options).then(({ notDelivered, unproven, divided, isApplied }) => {
    // Producers write during the switch, so it may count some of their messages too.
    const stillUnread = from.unacknowledged;
    const [least, most] = [unread.filter((name) => stillUnread.includes(name)), stillUnread].map(
      (names) => names.filter(isMissed).length,
    );
    if (notDelivered < (least ?? 0) || notDelivered > (most ?? 0)) {
      throw new BrokenInvariant(
        `consumers: the switch counts ${notDelivered} missed messages instead of ${least} to ${most}`,
      );
    }
    world.count(isApplied ? 'switched' : 'switchRefused');
    if (!isApplied) return;
    if (divided > 0) world.count('batchesDivided');
    if (unproven > 0) world.count('keptWithoutEvidence');
    checkRepeats(to.unacknowledged.filter((name) => from.acknowledgedAtMs.has(name)).length, unproven);
    world.moveHome(to);
  });
  await finish(world, 'the planned switch', checked);
  world.keepsUnacknowledged = false;
}

async function failOver(world: SwitchingWorld, standby: SimulatedCluster): Promise<void> {
  const { topic, clock, home: lost } = world;
  const to = topic.cluster(standby.name);
  if (to === undefined) return;
  lost.isLost = true;
  const present = new Set(standby.unacknowledged);
  const checked = failOverSubscription({ subscription: SUBSCRIPTION, lost: lost.name, to, clock }).then((result) => {
    world.count(result?.hasEvidence ? 'failedOver' : 'failedOverWithoutEvidence');
    if (result === undefined) return;
    const isRepeat = (name: string) =>
      present.has(name) && (lost.acknowledgedAtMs.get(name) ?? result.atMs) < result.atMs;
    checkRepeats(standby.unacknowledged.filter(isRepeat).length, result.repeats);
  });
  await finish(world, 'the failover', checked);
  world.moveHome(standby);
  await world.run(world.pick(5_000));
  lost.isLost = false;
}

function checkRepeats(repeats: number, announced: number): void {
  if (repeats > announced)
    throw new BrokenInvariant(`consumers: ${repeats} messages come again, but ${announced} are announced`);
}

/** Runs the world until a task has ended. A failure of a cluster may end the task: the operator then leaves it at that. */
async function finish(world: SwitchingWorld, what: string, task: Promise<unknown>): Promise<void> {
  let isRunning = true;
  task
    .catch((error: unknown) => {
      if (messageOf(error).endsWith('does not answer')) world.count('commandFailed');
      else world.timeline.fail(error as Error);
    })
    .finally(() => {
      isRunning = false;
    });
  await world.runWhile(what, () => isRunning, LIMIT_MS);
}
