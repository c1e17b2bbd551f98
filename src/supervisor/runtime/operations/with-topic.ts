import { orAborted, withSignals } from '../../../platform/index.js';
import type { SupervisedCluster, SupervisedTopic } from '../../ports/index.js';

/** Opens a topic while `work` runs. */
export function withTopic<T>(
  cluster: SupervisedCluster,
  topic: string,
  given: AbortSignal,
  work: (ports: SupervisedTopic) => Promise<T>,
): Promise<T> {
  return withSignals([given], async (signal) => {
    const opening = Promise.resolve(cluster.openTopic(topic, { signal, onRecreated: () => undefined }));
    try {
      return await work(await orAborted(opening, signal));
    } finally {
      // An opening that the signal has interrupted is closed when it ends.
      const closing = opening.then((ports) => cluster.closeTopic?.(ports)).catch(() => undefined);
      if (!signal.aborted) await closing;
    }
  });
}
