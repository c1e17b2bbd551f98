/** Replaces the segments of a move's destination that accept no messages. For a replicated topic, the layout leader does that. */
import { sleepOrAbort, systemClock } from '../../../platform/index.js';
import type { MoveContext } from '../../../supervisor/ports/index.js';
import { isClassic, replaceTerminated } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';

const WAIT_MS = 15_000;

/** Runs until the signal aborts. `mayRepair` must be false after the cut-over, because a later move may terminate the topic. */
export async function keepWritable(
  cluster: PulsarConnection,
  topic: string,
  mayRepair: () => boolean,
  { signal, notify }: Pick<MoveContext, 'signal' | 'notify'>,
): Promise<void> {
  while (!signal.aborted && !isClassic(topic)) {
    if (!mayRepair()) {
      await sleepOrAbort(systemClock, WAIT_MS, signal);
      continue;
    }
    await cluster.terminated.untilTerminated(topic, signal).catch(() => undefined);
    if (signal.aborted || !mayRepair()) continue;
    const replaced = await replaceTerminated(cluster.admin, topic);
    if (replaced.type !== 'ok') notify(`a segment of ${topic} accepts no messages: ${replaced.reason}`);
    else if (replaced.value.length > 0)
      notify(`segment ${replaced.value.join(', ')} of ${topic} did not accept messages and was replaced`);
  }
}
