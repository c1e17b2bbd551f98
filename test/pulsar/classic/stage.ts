/** A classic topic on models of brokers that copy it with Pulsar's own replicator, on the virtual clock. */

import { defaultCodecs } from '../../../src/platform/index.js';
import { PulsarConnection } from '../../../src/pulsar/adapter/cluster/index.js';
import { parseCall } from '../../../src/pulsar/cli/arguments.js';
import { checkCommand } from '../../../src/pulsar/cli/commands/check/check-command.js';
import { operate } from '../../../src/pulsar/cli/commands/operate.js';
import { resyncCommand } from '../../../src/pulsar/cli/commands/resync/resync-command.js';
import { Program } from '../../../src/pulsar/cli/commands/run/program.js';
import { switchCommand } from '../../../src/pulsar/cli/commands/switch/switch-command.js';
import { loadConfig } from '../../../src/pulsar/cli/config/index.js';
import { ConfiguredCluster } from '../../../src/pulsar/cli/configured-cluster.js';
import { tokenOf } from '../../world/broker/access.js';
import type { Broker, BrokerSettings } from '../../world/broker/broker.js';
import type { Policies } from '../../world/broker/disk.js';
import { type Content, type Outer, readEntry, writeEntry } from '../../world/broker/entries.js';
import { routeBetween } from '../../world/broker/replication.js';
import type { Topic } from '../../world/broker/topic.js';
import type { Network } from '../../world/machine/network.js';
import { addressesOf, onModels } from '../../world/on-model.js';
import { invocationOf } from '../cli/calls.js';

export const NAMESPACE = 'geo/shop';
export const TOPIC = `${NAMESPACE}/orders`;
const FOR_EVER = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };

export interface StageOptions {
  readonly names?: readonly string[];
  /** The clusters that send copies. Default: only `a`. */
  readonly senders?: readonly string[];
  /** The clusters that keep acknowledged entries. Default: all. */
  readonly retaining?: readonly string[];
  readonly partitions?: number;
  readonly settings?: Partial<BrokerSettings>;
}

export const pass = (ms = 2_000): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export async function onStage(options: StageOptions, script: (stage: Stage) => Promise<void>): Promise<void> {
  await defaultCodecs();
  const { names = ['a', 'b'], senders = ['a'], retaining = names, partitions = 0, settings = {} } = options;
  await onModels(Object.fromEntries(names.map((name) => [name, settings])), (brokers, network) => {
    for (const [name, broker] of Object.entries(brokers)) {
      broker.disk.namespaces.set(NAMESPACE, {
        replication: senders.includes(name) ? names : [name],
        ...(retaining.includes(name) && { retention: FOR_EVER }),
      });
      broker.setRights(NAMESPACE, 'reader', ['consume']);
      broker.createClassic(TOPIC, partitions);
    }
    return script(new Stage(brokers, network, partitions));
  });
}

export class Stage {
  private written = 0;

  constructor(
    readonly brokers: Readonly<Record<string, Broker>>,
    readonly network: Network,
    private readonly partitions: number,
  ) {}

  broker(name: string): Broker {
    return this.brokers[name] as Broker;
  }

  topic(cluster: string, partition = 0): Topic {
    return this.broker(cluster).topic(
      `persistent://${TOPIC}${this.partitions ? `-partition-${partition}` : ''}`,
    ) as Topic;
  }

  setPolicies(cluster: string, policies: Policies): void {
    const { namespaces } = this.broker(cluster).disk;
    namespaces.set(NAMESPACE, { ...namespaces.get(NAMESPACE), ...policies });
  }

  /** Sets the clusters to which `cluster` replicates. */
  replicate(cluster: string, ...others: string[]): void {
    this.setPolicies(cluster, { replication: [cluster, ...others] });
    this.broker(cluster).checkReplication();
  }

  entry(outer: Partial<Outer> = {}): Content {
    const sequenceId = this.written++;
    const message = { key: `key ${sequenceId}`, payload: `message ${sequenceId}` };
    const publishedAtMs = Date.now() + (sequenceId % 100);
    return readEntry(writeEntry({ producerName: 'app', sequenceId, publishedAtMs, ...outer }, [message], false));
  }

  /** Writes single messages, and gives the replicators their time. */
  async write(cluster: string, count: number, partition = 0, outer: Partial<Outer> = {}) {
    const entries = Array.from({ length: count }, () => this.topic(cluster, partition).append(this.entry(outer)));
    await pass();
    return entries;
  }

  /** Writes messages on `a` that its replicator drops, as it does when an operator clears its backlog. */
  async drop(count: number, partition = 0) {
    await pass();
    const topic = this.topic('a', partition);
    const entries = Array.from({ length: count }, () => topic.append(this.entry()));
    topic.subscriptions.get('pulsar.repl.b')?.acknowledgeUpTo(topic.ledgers.last, 'operator');
    await pass();
    return entries;
  }

  /** Stalls the replicator from `a` to `b` until the returned function is called. */
  block(): () => void {
    return routeBetween(this.network, 'a', 'b').block();
  }

  /** Begins a new ledger on a cluster, which then deletes what nothing keeps. */
  roll(cluster: string): void {
    this.topic(cluster).roll();
  }

  /** Returns a function that takes a cluster back to this moment. */
  backUp(cluster: string): () => void {
    const broker = this.broker(cluster);
    for (const topic of broker.loaded.values()) topic.storeCursors();
    const disk = structuredClone(broker.disk);
    return () => {
      broker.end('killed');
      broker.disk = disk;
      broker.start();
    };
  }

  connect(name: string, cluster = name): PulsarConnection {
    const { serviceUrl, adminUrl } = addressesOf(cluster);
    const token = async () => tokenOf({ role: 'reader', expiresAtMs: Date.now() + 3_600_000 });
    return new PulsarConnection({ name, serviceUrls: [serviceUrl], adminUrls: [adminUrl], token });
  }

  /** Starts a process with a configuration that has only clusters, and `more`. */
  program(name: string, more: object): Program {
    const urls = Object.keys(this.brokers).map((cluster) => {
      const { serviceUrl, adminUrl } = addressesOf(cluster);
      return [cluster, { serviceUrls: serviceUrl, adminUrls: adminUrl }];
    });
    const config = loadConfig(
      'isthmus.yaml',
      JSON.stringify({ name, clusters: Object.fromEntries(urls), ...more }),
      false,
    );
    const clusters = new Map(
      Array.from(config.clusters, ([cluster, one]) => [cluster, new ConfiguredCluster(cluster, one, config)]),
    );
    const program = new Program(config, clusters, () => undefined);
    program.start();
    return program;
  }

  /** Runs a command with a configuration that has only clusters, and `more`. `as` gives the configured name of each cluster. */
  async call(line: string, more: object = {}, as: Readonly<Record<string, string>> = {}) {
    const named = Object.keys(this.brokers).flatMap((name) =>
      as[name] === '' ? [] : [[as[name] ?? name, name] as const],
    );
    const urls = named.map(([name, cluster]) => {
      const { serviceUrl, adminUrl } = addressesOf(cluster);
      return [name, { serviceUrls: serviceUrl, adminUrls: adminUrl }];
    });
    const config = loadConfig('isthmus.yaml', JSON.stringify({ clusters: Object.fromEntries(urls), ...more }), false);
    const said: string[] = [];
    const invocation = invocationOf(parseCall(line.split(' '), {}), said);
    const move = { switch: switchCommand, resync: resyncCommand }[invocation.call.command as string];
    if (move !== undefined) {
      const own = new Map(
        Array.from(config.clusters, ([name, one]) => [name, new ConfiguredCluster(name, one, config)]),
      );
      return { code: await move(invocation, config, own), said };
    }
    const clusters = new Map(named.map(([name, cluster]) => [name, this.connect(name, cluster)]));
    const code = await (line.startsWith('check') ? checkCommand : operate)(invocation, config, clusters);
    await Promise.all(Array.from(clusters.values(), (cluster) => cluster.close()));
    return { code, said };
  }
}
