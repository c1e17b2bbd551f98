/** Builds the product's objects for a world, as a program of a user does, with the default timings. */
import { movePorts, PulsarConnection } from '../../../src/adapters/pulsar/cluster/index.js';
import { pulsarCluster } from '../../../src/adapters/pulsar/index.js';
import {
  createSupervisor,
  cutOver,
  defaultCodecs,
  type SupervisedCluster,
  type Supervisor,
} from '../../../src/index.js';
import { serviceUrlOf } from '../broker/connection.js';
import { hostOf } from '../machine/network.js';
import { BILLING, type Mix, NAMESPACE } from '../plan/mix.js';

/** They are loaded before any world runs, because that needs the real disk. With them, the supervisor starts no threads. */
export const CODECS = await defaultCodecs();

export const adminUrlOf = (cluster: string): string => `http://${hostOf(cluster)}:8080`;

const ROUTE = { from: 'a', to: 'b' } as const;

function connectionOf(name: string, process: string) {
  return { name, process, serviceUrls: [serviceUrlOf(name)], adminUrls: [adminUrlOf(name)] };
}

export function clustersOf({ clusters }: Mix, process: string): SupervisedCluster[] {
  return clusters.map((name) => pulsarCluster(connectionOf(name, process)));
}

/** Builds the ports as `isthmus cutover` does, in a process that replicates nothing. */
export async function cutOverTopic(topic: string, process: string): Promise<unknown> {
  const [from, to] = [
    new PulsarConnection(connectionOf('a', process)),
    new PulsarConnection(connectionOf('b', process)),
  ];
  const { cutover } = await movePorts({
    move: { ...ROUTE, topic, as: topic },
    from,
    to,
    subscriptionPrefix: 'isthmus',
  });
  return cutOver(cutover, { codecs: CODECS });
}

export function supervisorOf(mix: Mix, process: string): Supervisor {
  const { clusters, directions, convergeLayouts, audit, sleepAfterMs, move } = mix;
  const hash = move && 'partitions' in move.destination ? ({ hash: 'java' } as const) : {};
  const entries = mix.selectsByPattern ? [`${NAMESPACE}/*`] : mix.topics;
  return createSupervisor(
    { clusters: clustersOf(mix, process) },
    {
      codecs: CODECS,
      sleepAfterMs,
      nearCluster: mix.hasNearClusters ? clusters[mix.processes.indexOf(process) % clusters.length] : undefined,
      topics: Object.fromEntries(move ? [] : entries.map((entry) => [entry, {}])),
      moves: Object.fromEntries(
        move ? entries.map((entry) => [entry, { ...ROUTE, ...move.destination, ...hash }]) : [],
      ),
      defaults: {
        directions,
        convergeLayouts,
        audit,
        createTopics: !move && Object.values(mix.segments).includes(0),
        subscriptions: mix.follows ? [BILLING] : [],
        // Otherwise, messages that are older than the source's time to live would be skipped by design.
        messageTtlSeconds: 0,
      },
    },
  );
}
