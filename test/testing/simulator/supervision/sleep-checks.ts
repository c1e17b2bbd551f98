/** Judges supervisors whose idle topics sleep. */
import type { Direction } from '../../../../src/supervisor/core/selection/index.js';
import { directionKey } from './stage.js';
import type { World } from './world.js';

/** A sleeping direction that is "up to date" has delivered every message from before the time that it names. */
export function checkSleepers(world: World): void {
  for (const { supervisor, agent } of world.processes.filter(({ isRunning }) => isRunning)) {
    for (const { topic, from, to, state, completeBeforeMs = 0 } of supervisor.status().lags) {
      const [source, destination] = [from, to].map((name) => world.clusters.get(name)?.topics.get(topic));
      if (state !== 'upToDate' || supervisor.topic(topic) !== undefined || !source || !destination) continue;
      // The direction may not know yet that its destination is a new topic.
      if ((destination.memory.layout.segments.get(0)?.createdAtMs ?? 0) >= completeBeforeMs) continue;
      world.count('asleep');
      agent.check(
        source.oldestMissingAtMs(destination) >= completeBeforeMs,
        'green',
        `shows ${directionKey(topic, from, to)} as up to date`,
      );
    }
  }
}

/** At rest, nothing of a topic is open, and exactly one process vouches for each of its directions. */
export function* sleepFaults(world: World, topic: string, linked: readonly Direction[]): Iterable<string> {
  const lags = world.processes.flatMap(({ supervisor }) => supervisor.status().lags);
  for (const [from, to] of linked) {
    const states = lags.flatMap((one) => (one.topic === topic && one.from === from && one.to === to ? one.state : []));
    if (states.join() !== 'upToDate')
      yield `shares: the processes report [${states}] for ${directionKey(topic, from, to)}`;
  }
  for (const { agent } of world.processes) {
    for (const what of agent.open)
      if (what.includes(` ${topic} `)) yield `sleep: ${agent.process.name} still has the ${what}`;
  }
}
