/** One loop with its own clock, memory and timers. */
import { checkInteger, checkObject } from '../../../modules/errors.js';
import type { MessageHashes } from '../../../modules/re-batcher/index.js';
import { TICK_MS } from '../../../modules/tasks/index.js';
import { LoopRun } from './loop-run.js';
import { EqualShares } from './memory.js';
import { Overtaking } from './overtaking.js';
import { PlainDestination } from './plain-destination.js';
import type { ReplicateTopicOptions, ReplicationDestination, ReplicationSource } from './ports.js';
import { ReadHabit } from './read-habit.js';
import { checkPorts, settingsOf } from './settings.js';
import type { TopicReplication } from './status.js';
import { TopicLoop } from './topic-loop.js';

/**
 * Copies a topic in any format to one destination until the signal aborts: each message once, and each key in order. It follows splits
 * and merges on both sides, retries failed calls, stores its progress, and heals a restore or a failover of either cluster. A failure
 * holds up only its own segment and the descendants of that segment. Two loops for the same destination do no harm.
 * Throws `invalidArgument` for an invalid port or option.
 *
 * @example
 * ```ts
 * function replicate<Data, Message extends MessageHashes>(
 *   source: ReplicationSource<Data>,
 *   destination: ReplicationDestination<Data>,
 *   format: BatchFormat<Data, Message>,
 * ) {
 *   const wait = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
 *   return replicateTopic(source, destination, { destinationCluster: 'west', format, wait, onError: console.error });
 * }
 * ```
 */
export function replicateTopic<Data, Message extends MessageHashes>(
  source: ReplicationSource<Data>,
  destination: ReplicationDestination<Data>,
  options: ReplicateTopicOptions<Data, Message>,
): TopicReplication {
  checkPorts(source, destination);
  const settings = settingsOf(options, source.cluster);
  const run = new LoopRun(options);
  const loop = new TopicLoop({
    run,
    source: {
      cluster: source.cluster,
      layout: () => source.layout(),
      read: (segment, after, { maxBatches, maxBytes }) => source.read(segment, after, maxBatches, maxBytes),
      loadProgress: (segment) => source.loadProgress(segment),
      saveProgress: (segment, progress) => source.saveProgress(segment, progress),
    },
    destination: new PlainDestination(destination, run, settings.maxRequestBytes),
    format: options.format,
    budget: options.budget,
    settings,
    memory: new EqualShares(settings),
    overtaking: new Overtaking(),
    readHabit: new ReadHabit(),
    counts: { verbatim: { copies: 0, bytes: 0 }, part: { copies: 0, bytes: 0 } },
    owner: undefined,
  });
  run.every(settings.pollMs, () => loop.poll());
  run.every(settings.checkEveryMs, () => loop.check());
  run.every(TICK_MS, () => loop.tick());
  run.keepTime();
  return {
    done: run.done.finally(() => loop.close()),
    wake: (segmentId) => loop.wake(segmentId === undefined ? undefined : checkInteger('segmentId', segmentId)),
    isDrained(segment) {
      checkObject('segment', segment);
      return loop.isDrained(segment);
    },
    deletableUpTo: (segmentId) => loop.deletableUpTo(checkInteger('segmentId', segmentId)),
    status: () => loop.status(),
  };
}
