/** Builds the product's objects for a world, as a program of a user does: from published names, and with the default timings. */
import { pulsarCluster } from '../../../src/adapters/pulsar/index.js';
import { createSupervisor, defaultCodecs, type SupervisedCluster, type Supervisor } from '../../../src/index.js';
import { serviceUrlOf } from '../broker/connection.js';
import { hostOf } from '../machine/network.js';
import { BILLING, type Mix, NAMESPACE } from '../plan/mix.js';

/** They are loaded before any world runs, because that needs the real disk. With them, the supervisor starts no threads. */
export const CODECS = await defaultCodecs();

export const adminUrlOf = (cluster: string): string => `http://${hostOf(cluster)}:8080`;

export function clustersOf({ clusters }: Mix, process: string): SupervisedCluster[] {
  return clusters.map((name) =>
    pulsarCluster({ name, process, serviceUrls: [serviceUrlOf(name)], adminUrls: [adminUrlOf(name)] }),
  );
}

export function supervisorOf(mix: Mix, process: string): Supervisor {
  const { clusters, directions, convergeLayouts, audit, sleepAfterMs } = mix;
  const entries = mix.selectsByPattern ? [`${NAMESPACE}/*`] : mix.topics;
  return createSupervisor(
    { clusters: clustersOf(mix, process) },
    {
      codecs: CODECS,
      sleepAfterMs,
      nearCluster: mix.hasNearClusters ? clusters[mix.processes.indexOf(process) % clusters.length] : undefined,
      topics: Object.fromEntries(entries.map((entry) => [entry, {}])),
      defaults: {
        directions,
        convergeLayouts,
        audit,
        createTopics: Object.values(mix.segments).includes(0),
        subscriptions: mix.follows ? [BILLING] : [],
        // Otherwise, messages that are older than the source's time to live would be skipped by design.
        messageTtlSeconds: 0,
      },
    },
  );
}
