/** One random course: steps with writes, reads and faults, and then the procedure of the operator, after which all must be whole. */
import { LEASE_MS } from '../coordinator.js';
import { Events } from './events.js';
import { type EventName, KINDS } from './kinds.js';
import { completeSurvivors, removeLost, repairLinks } from './operator.js';
import { World } from './world.js';

const STEPS = 90;
/** A sender finds the failover of a quiet peer within this time. */
const HEALING_MS = 150_000;
/** A difference shows after two looks. */
const COMPARISON_MS = 7_000;

export type Outcome = Pick<World, 'kind' | 'complaints' | 'knownComplaints' | 'story' | 'counts'>;

export async function runCourse(seed: number, { hasNodes = false } = {}): Promise<Outcome> {
  const world = new World(seed, hasNodes);
  try {
    for (const part of [runSteps, repair, readToEnd]) if (world.complaints.length === 0) await part(world);
  } catch (error) {
    world.complain(`the course has thrown: ${(error as Error).stack}`);
  }
  for (const host of [...world.hosts, world.clone]) host?.stop();
  world.count('messages', world.messages.length);
  world.count('seconds', Math.round(world.elapsedMs / 1000));
  return world;
}

async function runSteps(world: World): Promise<void> {
  const { dice, time, hosts } = world;
  const weights = Object.entries(KINDS[world.kind]) as [EventName, number][];
  const lots = weights.flatMap(([event, weight]) => Array.from({ length: weight * 10 }, () => event));
  for (const host of hosts) {
    if (host === hosts[0] || world.layouts === 'different' || !dice.oneIn(4)) host.site.createTopic();
    host.start();
  }
  for (let step = 0; step < STEPS && world.complaints.length === 0; step++) {
    await new Events(world, world.anyHost())[dice.pick(lots) as EventName]();
    if (world.hasNodes && dice.oneIn(12)) world.anyHost().moveTopic();
    if (dice.oneIn(2)) await time.pass(dice.oneIn(25) ? dice.ms(2_000) : dice.ms(120) - 20);
  }
}

async function repair(world: World): Promise<void> {
  const { time, hosts, survivors, clusterJudge } = world;
  world.tell('the faults end');
  world.clone?.stop();
  for (const host of survivors) removeLost(world, host);
  await repairLinks(world);
  const lost = hosts.filter((host) => !survivors.includes(host));
  if (lost.length > 0) await time.pass(COMPARISON_MS);
  if (lost.length > 0 && world.hasNodes) {
    for (const host of survivors) host.moveTopic();
    await time.pass(LEASE_MS + COMPARISON_MS);
  }
  for (const note of world.openGiveUps) note();
  for (const { name } of lost) clusterJudge.judgeDifference(name);

  // Without a loss, the origins must complete their peers alone.
  const origins = world.has('failOver') ? hosts : [];
  const isWhole = () => hosts.every(({ name }) => clusterJudge.lacksOf(name).length === 0);
  const isHealed = () => isWhole() && clusterJudge.presentProblems().length === 0;
  // The procedure can begin within milliseconds of a failover. It counts only once the requests of the lost life have arrived.
  for (let lateArrivals = -1; lateArrivals < world.lateArrivals;) {
    ({ lateArrivals } = world);
    for (const { name } of origins) await completeSurvivors(world, name);
    await world.passUntil(() => isHealed() || world.lateArrivals > lateArrivals, HEALING_MS, 1_000);
  }
  for (const { name } of hosts) clusterJudge.judgeEqual(name);
  for (const problem of clusterJudge.presentProblems()) world.complain(`a problem stays: ${problem}`);
}

/** A consumer that moves reads each survivor to its end. */
async function readToEnd(world: World): Promise<void> {
  const reads = world.consumers.map(async (consumer) => {
    await consumer.untilIdle();
    await consumer.takeToken();
    await consumer.readAll();
    for (const host of consumer.habit === 'moves' ? world.survivors : []) {
      consumer.moveTo(host);
      await consumer.readAll();
    }
  });
  await world.settle(Promise.all(reads));
}
