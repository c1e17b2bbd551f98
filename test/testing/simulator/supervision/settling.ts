/** Ends all faults, and checks that the supervisors then reach the state that their settings ask for. */

import { equalShapes, shapeOf } from '../../../../src/modules/join-lattice/index.js';
import {
  defaultSettings,
  namespaceOf,
  type Selection,
  settingsFor,
} from '../../../../src/supervisor/core/selection/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { remove } from './happenings.js';
import { checkSleepers, sleepFaults } from './sleep-checks.js';
import { CLUSTERS, directionKey, TOPICS } from './stage.js';
import type { SupervisorProcess } from './supervisor-process.js';
import type { World } from './world.js';

/** Longer than the interval of the policies, the longest backoff and the time to converge together. */
const SETTLE_MS = 240_000;
const CHECK_MS = 2_000;

export async function settle(world: World): Promise<void> {
  for (const { agent } of world.processes) for (const fault of [agent.errors, agent.death]) fault.clear();
  for (const heal of world.onHeal.splice(0)) heal();
  world.replaceEnded();
  await until(world, () => TOPICS.flatMap((topic) => [...faultsOf(world, topic)]));
}

/** Deletes all topics or stops selecting them, and then stops the processes. Nothing may be left. */
export async function shutDown(world: World): Promise<void> {
  if (world.random() < 0.7) {
    world.settings = { topics: world.random() < 0.5 ? {} : { 'n/*': {}, 'm/*': {} } };
    for (const { supervisor } of world.processes) supervisor.change(world.settings);
    if (Object.keys(world.settings.topics).length > 0) for (const topic of TOPICS) remove(world, topic);
    await settle(world);
  }
  for (const process of world.processes) void process.stop();
  const left = () =>
    [...world.processes, ...world.replaced].filter(({ state, agent }) => state !== 'stopped' && agent.process.isAlive);
  await until(world, () => left().map(({ agent }) => `stopping: ${agent.process.name} does not stop`));
  for (const { agent } of world.processes) agent.check(agent.timers === 0, 'stopping', 'has stopped, and left a timer');
  await world.timeline.advance(0);
}

async function until(world: World, faults: () => readonly string[]): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += CHECK_MS) {
    await world.timeline.advance(CHECK_MS);
    if (world.sleeps) checkSleepers(world);
    const [fault] = faults();
    if (fault === undefined) return;
    if (waitedMs >= SETTLE_MS) throw new BrokenInvariant(fault);
  }
}

function selectionOf({ settings, clusters }: World): Selection {
  const policies = Array.from(clusters, ([name, { policy }]) => {
    const own = { clusters: policy, messageTtlSeconds: 0 };
    return [name, new Map(TOPICS.map((topic) => [namespaceOf(topic), own]))] as const;
  });
  const topics = new Map(Object.entries(settings.topics));
  return {
    clusters: new Map(CLUSTERS.map((name) => [name, {}])),
    defaults: defaultSettings(CLUSTERS),
    topics,
    policies: new Map(policies),
  };
}

/** Yields what differs from the settings for a topic, each as `invariant: message`. */
function* faultsOf(world: World, topic: string): Iterable<string> {
  const { directions, convergeLayouts } = settingsFor(selectionOf(world), topic);
  const stored = (cluster: string) => world.clusters.get(cluster)?.topics.get(topic);
  const linked = directions.filter((pair) => pair.every(stored));
  for (const [from, to] of linked) {
    const [source, destination] = [stored(from), stored(to)];
    if (source === undefined || destination === undefined) continue;
    const key = directionKey(topic, from, to);
    if (!destination.isInOrder(from)) throw new BrokenInvariant(`order: ${key} has a copy twice or out of order`);
    if (source.missingOn(destination) > 0) yield `delivery: messages of ${key} have not arrived`;
    const isEqual = equalShapes(shapeOf(source.memory.layout), shapeOf(destination.memory.layout));
    if (convergeLayouts && !isEqual) yield `layouts: the layouts of ${key} differ`;
  }
  // A topic that is selected by its name may stay open where it was deleted, because no watch reports that.
  const mayStay = (cluster: string) =>
    directions.flat().includes(cluster) && (topic in world.settings.topics || stored(cluster));
  if (world.sleeps) {
    if (CLUSTERS.every((cluster) => stored(cluster) || !mayStay(cluster))) yield* sleepFaults(world, topic, linked);
    return;
  }
  for (const process of world.processes) {
    const leads = (cluster: string) => world.clusters.get(cluster)?.lease?.process === process.agent.process;
    const runsHere = (from: string) => world.isShared || leads(from);
    for (const from of CLUSTERS) {
      const controls = convergeLayouts && leads(from);
      yield* compare(process, `topic ${topic} on ${from}`, linked.flat().includes(from), Boolean(mayStay(from)));
      const mayControl = controls && directions.some((pair) => pair.includes(from) && pair.every(mayStay));
      yield* compare(process, `controller ${topic} on ${from}`, controls && linked.flat().includes(from), mayControl);
      for (const to of CLUSTERS) {
        const isIn = (pairs: typeof directions) => runsHere(from) && pairs.some(([a, b]) => a === from && b === to);
        const mayRun = isIn(directions) && [from, to].every(mayStay);
        yield* compare(process, `replicator ${directionKey(topic, from, to)}`, isIn(linked), mayRun);
        yield* compare(process, `membership ${directionKey(topic, from, to)}`, world.isShared && isIn(linked), mayRun);
      }
    }
    if (!CLUSTERS.some(mayStay) && process.supervisor.topic(topic) !== undefined) {
      yield `garbage: ${process.agent.process.name} has not forgotten ${topic}`;
    }
  }
}

function* compare({ agent }: SupervisorProcess, what: string, isNeeded: boolean, isAllowed: boolean): Iterable<string> {
  if (isNeeded && !agent.open.has(what)) yield `progress: ${agent.process.name} has no ${what}`;
  if (!isAllowed && agent.open.has(what)) yield `garbage: ${agent.process.name} still has the ${what}`;
}
