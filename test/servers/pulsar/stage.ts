/**
 * Provides two or more real clusters with Pulsar's own clients, which the tests of a file share. Each test uses its own topic.
 */

import {
  type BrokerOptions,
  type Cluster,
  type Clusters,
  openClusters,
} from '../../../scripts/real-brokers/brokers.js';
import { JavaClients, type JavaCluster } from '../../../scripts/real-brokers/java-client.js';
import { ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import { CHECK, expectOk, subscribeCheck } from '../../../scripts/real-brokers/rest.js';
import { PulsarAdmin } from '../../../src/pulsar/adapter/index.js';

export { CHECK, expectOk, subscribeCheck };

export interface Side {
  readonly broker: Cluster;
  readonly admin: PulsarAdmin;
  readonly java: JavaCluster;
}

export class Stage {
  private readonly replicators: ReplicatorProcess[] = [];

  private constructor(
    private readonly clusters: Clusters,
    readonly java: JavaClients,
    readonly a: Side,
    readonly b: Side,
    /** All clusters; the first two are `a` and `b`. */
    readonly sides: readonly Side[],
  ) {}

  /** Connects to the clusters shared by all test files, or starts dedicated clusters that stop with this fixture. */
  static async open(given: Clusters | BrokerOptions = {}): Promise<Stage> {
    const clusters = 'all' in given ? given : await openClusters(2, given);
    const java = await JavaClients.start();
    const sides = await Promise.all(
      clusters.all.map(async (broker) => ({
        broker,
        // Wait up to a minute for answers, because the first split of a broker can take half a minute on a busy machine.
        admin: new PulsarAdmin({ urls: [broker.adminUrl], timeoutMs: 60_000 }),
        java: await java.open(broker),
      })),
    );
    const [a, b] = sides;
    if (a === undefined || b === undefined) throw new Error('two clusters are needed');
    return new Stage(clusters, java, a, b, sides);
  }

  /** Creates a topic on all clusters, and returns `tenant/namespace/name`. `segments` may differ between the clusters. */
  async topic(name: string, segments: number | readonly number[] = 2, namespace = 'public/default'): Promise<string> {
    const topic = `${namespace}/${name}-${Date.now().toString(36)}`;
    for (const [i, { broker, admin }] of this.sides.entries()) {
      expectOk(await admin.createScalable(topic, typeof segments === 'number' ? segments : (segments[i] ?? 1)));
      await subscribeCheck(broker, topic);
    }
    return topic;
  }

  /** Starts a replicator process for a topic. The process is stopped at teardown if it still runs. */
  async replicate(
    topic: string,
    more: Readonly<Record<string, unknown>> = {},
    name = 'one',
    installed?: string,
  ): Promise<ReplicatorProcess> {
    const clusters = this.sides.map(({ broker }) => broker);
    // Use a separate state namespace per topic, so that replicators of different tests do not form one load-sharing group.
    const stateNamespace = `public/state-${topic.split('/').at(-1)}`;
    const settings = {
      clusters,
      topics: [topic],
      name,
      more: { stateNamespace, ...more },
      ...(installed && { installed }),
    };
    const replicator = await ReplicatorProcess.start(settings);
    this.replicators.push(replicator);
    return replicator;
  }

  /** Returns the status and the end of the log of each process, for the message of a failed test. */
  async describeProcesses(): Promise<string> {
    const describe = async (one: ReplicatorProcess) =>
      `${one.log.slice(-4_000)}\n${JSON.stringify(await one.status().catch(() => 'no status'))}`;
    return (await Promise.all(this.replicators.map(describe))).join('\n');
  }

  /** Stops the processes of the previous test. */
  async clear(): Promise<void> {
    await Promise.all(this.replicators.splice(0).map((replicator) => replicator.stop()));
  }

  async close(): Promise<void> {
    await this.clear();
    await this.java.stop();
    await this.clusters.stop();
  }
}
