/** Waits until a topic is replicated in its directions, whichever process replicates them. */

import { IsthmusError, show } from '../../../modules/errors.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { pollUntil, withSignals } from '../../../platform/index.js';
import { followsPolicies } from '../../core/selection/index.js';
import { refuseOpenLosses } from '../replicator/open-losses.js';
import { type ProgressPorts, StoredProgress } from '../replicator/stored-progress.js';
import { untilReplicated } from '../replicator/until-replicated.js';
import { withCapabilities } from '../source.js';
import type { Context } from './context.js';
import { notReplicated, selectedDirections } from './operate.js';
import { checkCluster } from './settings.js';
import type { SupervisedTopics } from './supervised-topics.js';
import type { DirectionChoice, DirectionPlace } from './types.js';

const POLL_MS = 10;

export async function untilTopicReplicated(
  context: Context,
  topics: SupervisedTopics,
  topic: string,
  { from, to, signal: given }: DirectionChoice,
): Promise<void> {
  const { clock, clusters, stopping } = context;
  for (const name of [from, to]) if (name !== undefined) checkCluster(topic, name, clusters);
  const wait = async (signal: AbortSignal) => {
    const isSelected = () => !followsPolicies(topics.selection) || topics.selection.policies.size === clusters.size;
    await pollUntil(clock, isSelected, { intervalMs: POLL_MS, signal });
    const chosen = selectedDirections(topics.selection, topic, { from, to });
    const waited = await Promise.all(chosen.map((place) => untilDirectionReplicated(context, topics, place, signal)));
    if (!waited.includes(true)) throw notReplicated(topic, { from, to });
  };
  try {
    await withSignals(given === undefined ? [stopping] : [stopping, given], wait);
  } catch (error) {
    if (!stopping.aborted) throw error;
    throw new IsthmusError('invalidState', `the supervisor has stopped before ${show(topic)} was replicated`);
  }
}

/** Returns false if this process cannot read the source. That cluster then runs the direction itself. */
async function untilDirectionReplicated(
  { clock }: Context,
  topics: SupervisedTopics,
  { topic, from, to }: DirectionPlace,
  signal: AbortSignal,
): Promise<boolean> {
  const direction = () => topics.wake(topic)?.direction(from, to);
  for (; ; await clock.sleep(POLL_MS, signal)) {
    const replicator = direction()?.replicator;
    if (replicator !== undefined) {
      try {
        await replicator.untilReplicated(signal);
        return true;
      } catch (error) {
        // A replicator that has stopped is replaced.
        if (signal.aborted || replicator.status().state !== 'stopped') throw error;
        continue;
      }
    }
    const ports = topics.byName.get(topic)?.portsOn(from);
    if (ports === undefined || ports.connect !== undefined) continue;
    if (ports.source === undefined) return false;
    // Wait for the direction, because a source may create its subscription when it is first used.
    if (direction() === undefined) continue;
    const remote = topics.byName.get(topic)?.portsOn(to)?.remote?.(from);
    if (remote === undefined || ports.cursors === undefined) continue;
    // Another process replicates, or this one is about to. Until then, the subscription and the cursors show the progress.
    const others = { source: withCapabilities(ports.source(to), clock), remote, cursors: ports.cursors(to), clock };
    const isDone = await withSignals([signal], (racing) =>
      Promise.race([
        untilOthersReplicated(others, racing).then(() => true),
        pollUntil(clock, () => direction()?.replicator !== undefined, { intervalMs: POLL_MS, signal: racing }).then(
          () => false,
        ),
      ]),
    );
    if (isDone) return true;
  }
}

async function untilOthersReplicated(ports: ProgressPorts, signal: AbortSignal): Promise<void> {
  const { source, clock } = ports;
  const progress = new StoredProgress(ports);
  const confirmed = (segments: readonly Segment[], layout: Layout) => progress.confirmed(segments, layout, signal);
  await untilReplicated(
    source,
    () => [],
    { clock, signal },
    confirmed,
    () => progress.cursorsAhead(),
  );
  await refuseOpenLosses(ports, signal);
}
