/** The random events of a simulation. */

import { createLayout, splitSegment } from '../../../../src/modules/layout/index.js';
import type { Direction, GivenSettings } from '../../../../src/supervisor/core/selection/index.js';
import type { SimulatedCluster } from './cluster.js';
import { CLUSTERS, directionKey, TOPICS } from './stage.js';
import type { SupervisorProcess } from './supervisor-process.js';
import type { World } from './world.js';

/** The random place at which an event happens. */
interface Scene {
  readonly world: World;
  readonly topic: string;
  readonly cluster: SimulatedCluster;
  /** Another cluster. */
  readonly other: SimulatedCluster;
  readonly process: SupervisorProcess;
}

const MAX_SEGMENTS = 4;
const HALT_MS = 5_000;

/** The weight and the action of each kind of event. */
const HAPPENINGS: Readonly<Record<string, readonly [weight: number, act: (scene: Scene) => void]>> = {
  write: [6, write],
  create: [3, ({ world, topic }) => create(world, topic)],
  delete: [1, ({ world, topic }) => remove(world, topic)],
  recreate: [2, recreate],
  split: [1, split],
  settings: [3, changeSettings],
  policy: [1, ({ world, cluster }) => (cluster.policy = CLUSTERS.filter(() => world.random() < 0.7))],
  pause: [1, pause],
  storedPause: [1, storePause],
  halt: [2, halt],
  loseLease: [2, ({ cluster }) => cluster.revoke()],
  endWatches: [1, endWatches],
  error: [2, ({ world, process }) => process.agent.errors.start(Math.floor(world.random() * 20))],
  crash: [1, ({ world, process }) => process.agent.death.start(Math.floor(world.random() * 40))],
  stop: [1, ({ process }) => void process.stop()],
};
const KINDS = Object.entries(HAPPENINGS).flatMap(([kind, [weight, act]]) =>
  Array.from({ length: weight }, () => ({ kind, act })),
);

export function happen(world: World): void {
  world.replaceEnded();
  const { kind, act } = world.pick(KINDS);
  const clusters = [...world.clusters.values()];
  const cluster = world.pick(clusters);
  const other = world.pick(clusters.filter((one) => one !== cluster));
  const [topic, process] = [world.pick(TOPICS), world.pick(world.processes)];
  world.trace(() => `${kind}: ${topic}, ${cluster.name}, ${other.name}, ${process.agent.process.name}`);
  world.count(kind);
  if (world.sleeps && ['pause', 'halt'].includes(kind)) void process.supervisor.wake(topic);
  act({ world, topic, cluster, other, process });
}

function write({ world }: Pick<Scene, 'world'>): void {
  for (const { topics, changes } of world.clusters.values()) {
    for (const stored of topics.values())
      for (let i = world.pick([0, 1, 3]); i > 0; i--) stored.write(world.clock.nowMs);
    if (world.sleeps) changes.wake();
  }
}

/** Creates the topic on most clusters that lack it, each with its own segments. */
function create(world: World, topic: string): void {
  for (const cluster of world.clusters.values()) {
    if (cluster.topics.has(topic) || world.random() < 0.15) continue;
    cluster.create(topic, createLayout({ segments: world.pick([1, 2]), buckets: 1, nowMs: world.nextCreationMs() }));
  }
  write({ world });
}

/** Deletes the topic on all clusters, because a cluster that kept it would take the new messages for copies of old ones. */
export function remove(world: World, topic: string): void {
  for (const cluster of world.clusters.values()) cluster.delete(topic);
}

function recreate({ world, topic }: Scene): void {
  remove(world, topic);
  create(world, topic);
}

function split({ world, topic, cluster }: Scene): void {
  const memory = cluster.topics.get(topic)?.memory;
  if (memory === undefined || memory.layout.active.length >= MAX_SEGMENTS) return;
  memory.change((layout) => splitSegment(layout, world.pick(layout.active).segmentId, { nowMs: world.clock.nowMs }));
  cluster.changes.wake();
}

function changeSettings({ world, process }: Scene): void {
  const pairs = CLUSTERS.flatMap((from) => CLUSTERS.filter((to) => to !== from).map((to): Direction => [from, to]));
  const own = (): Partial<GivenSettings> => ({
    directions: world.isShared && world.random() < 0.25 ? 'policy' : pairs.filter(() => world.random() < 0.6),
    convergeLayouts: world.random() < 0.8,
    compressParts: world.random() < 0.5,
  });
  const entries = ['n/*', 'm/*', 'n/orders', 'm/logs'].filter(
    (entry) => world.random() < (entry === 'n/*' ? 0.85 : 0.35),
  );
  const settings = { topics: Object.fromEntries(entries.map((entry) => [entry, own()])) };
  world.trace(() => JSON.stringify(settings));
  world.settings = settings;
  process.supervisor.change(settings);
  for (const other of world.processes.filter((one) => one !== process)) {
    world.clock.schedule(world.pick([0, 1_000]), () => other.isRunning && other.supervisor.change(world.settings));
  }
}

function controlOf({ topic, cluster, other, process }: Scene) {
  return process.supervisor.topic(topic)?.direction(cluster.name, other.name);
}

function pause(scene: Scene): void {
  const { world, topic, cluster, other, process } = scene;
  const control = controlOf(scene);
  if (control === undefined) return;
  let isPaused = true;
  control.pause();
  process.agent.ban(
    directionKey(topic, cluster.name, other.name),
    'pause',
    () => isPaused && controlOf(scene) === control,
  );
  world.onHeal.push(() => {
    isPaused = false;
    control.resume();
  });
  write(scene);
}

function storePause({ world, topic, cluster, other }: Scene): void {
  const key = directionKey(topic, cluster.name, other.name);
  const resume = () => {
    other.pauses.delete(key);
    other.changes.wake();
  };
  other.pauses.add(key);
  other.changes.wake();
  world.onHeal.push(resume);
}

function halt(scene: Scene): void {
  const { world, topic, cluster, other, process } = scene;
  const { agent } = process;
  const control = controlOf(scene);
  if (control === undefined) return;
  const key = directionKey(topic, cluster.name, other.name);
  const endMs = world.clock.nowMs + HALT_MS;
  let isHalted = false;
  const applies = () => isHalted && world.clock.nowMs < endMs && controlOf(scene) === control;
  agent.ban(key, 'halt', applies);
  void control.halt(HALT_MS).then(() => {
    isHalted = true;
    agent.check(!applies() || control.replicator === undefined, 'halt', `has a replicator ${key} after the halt`);
    write(scene);
  });
}

function endWatches({ cluster }: Scene): void {
  cluster.watchEpoch++;
  cluster.changes.wake();
}
