/** Clusters of the model that replicate a classic topic themselves, with an application, the program and its commands. */

import { type ClassicTopicSettings, createSupervisor, type Supervisor } from '../../../../src/index.js';
import { supervisedCluster } from '../../../../src/pulsar/adapter/cluster/index.js';
import { parseCall } from '../../../../src/pulsar/cli/arguments.js';
import { resyncCommand } from '../../../../src/pulsar/cli/commands/resync/resync-command.js';
import { Program } from '../../../../src/pulsar/cli/commands/run/program.js';
import { switchCommand } from '../../../../src/pulsar/cli/commands/switch/switch-command.js';
import { type Config, parseConfig } from '../../../../src/pulsar/cli/config/index.js';
import { ConfiguredCluster } from '../../../../src/pulsar/cli/configured-cluster.js';
import { CODECS } from '../../../world/actors/product.js';
import type { Broker, BrokerSettings } from '../../../world/broker/broker.js';
import { partitionNames } from '../../../world/broker/disk.js';
import { type Outer, readEntry, writeEntry } from '../../../world/broker/entries.js';
import type { Subscription } from '../../../world/broker/subscription.js';
import type { Topic } from '../../../world/broker/topic.js';
import type { Network } from '../../../world/machine/network.js';
import { addressesOf, onModels } from '../../../world/on-model.js';
import { invocationOf } from '../../cli/calls.js';

export const TOPIC = 'geo/shop/orders';
export const wait = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1_000));

export class Site {
  constructor(readonly broker: Broker) {}

  get partitions(): Topic[] {
    return partitionNames(this.broker.disk, TOPIC).map((name) => this.broker.createTopic(name));
  }

  get subscriptions(): Subscription[] {
    return this.partitions.flatMap(({ subscriptions }) => subscriptions.get('billing') ?? []);
  }

  /** The messages that consumers would get, sorted. */
  get open(): string[] {
    const open = this.partitions.flatMap(({ ledgers, subscriptions }) => {
      const cursor = subscriptions.get('billing')?.cursor;
      const isOpen = (at: number) => cursor === undefined || (at > cursor.markDelete && cursor.later.get(at) !== 0n);
      return ledgers.entries.filter(({ position, isMarker }) => !isMarker && isOpen(position));
    });
    return open.flatMap(({ payloads }) => payloads).sort();
  }

  /** Publishes the messages `PREFIX0`, `PREFIX1` and so on, to the partitions in turn. */
  publish(prefix: string, count: number, outer: Partial<Outer> = {}): void {
    const { partitions } = this;
    for (let i = 0; i < count; i++) {
      const fields = { producerName: 'app', sequenceId: i, publishedAtMs: Date.now(), ...outer };
      partitions[i % partitions.length]?.append(
        readEntry(writeEntry(fields, [{ key: 'k', payload: prefix + i }], false)),
      );
    }
  }

  subscribe(at: 'earliest' | 'latest' = 'earliest'): void {
    for (const partition of this.partitions) partition.subscribe('billing', at);
  }

  /** Connects a consumer that gets all messages, and acknowledges nothing by itself. */
  connect(): void {
    const ignore = () => undefined;
    const consumer = { clientVersion: 'app', address: 'app', permits: 1e9 };
    for (const one of this.subscriptions.filter(({ consumers }) => consumers.size === 0)) {
      one.add({ ...consumer, onEntry: ignore, onEndOfTopic: ignore, onClosed: ignore }, 'Shared');
      deliverNow(one);
    }
  }

  disconnect(): void {
    for (const one of this.subscriptions) one.closeConsumers();
  }

  /** A consumer acknowledges all messages except the given ones. If none is connected, one comes and leaves. */
  consume(...except: string[]): void {
    const unused = this.subscriptions.filter(({ consumers }) => consumers.size === 0);
    this.connect();
    for (const one of this.subscriptions) deliverNow(one);
    for (const { ledgers, subscriptions } of this.partitions) {
      for (const { position, payloads } of ledgers.entries)
        if (!payloads.some((one) => except.includes(one))) subscriptions.get('billing')?.acknowledge(position, 'app');
    }
    for (const one of unused) one.closeConsumers();
  }

  /** A consumer gets the backlog, and leaves without acknowledging. */
  async look(seconds = 2): Promise<void> {
    this.connect();
    await wait(seconds);
    this.disconnect();
  }

  clear(): void {
    for (const one of this.subscriptions) one.clear();
  }

  unload(): void {
    for (const { name } of this.partitions) this.broker.unload(name);
  }

  setPolicies(policies: object): void {
    Object.assign(this.broker.disk.namespaces.get('geo/shop') ?? {}, policies);
  }
}

function deliverNow(subscription: Subscription): void {
  Reflect.get(subscription, 'deliver').call(subscription);
}

export interface Stage {
  readonly east: Site;
  readonly west: Site;
  readonly north: Site;
  readonly network: Network;
  /** Starts the program, which follows `billing`. */
  run(settings?: ClassicTopicSettings): Supervisor;
  /** Like `run`, with the status and the metrics of the command line. */
  program(log?: string[]): Program;
  /** Runs `isthmus switch`, or a line that begins with `resync`, with a file that has only the clusters, or also the setting `active`. */
  command(line: string, active?: string, confirm?: () => Promise<boolean>): Promise<{ code: number; said: string[] }>;
}

export interface StageOptions {
  readonly partitions?: number;
  readonly retains?: boolean;
  readonly hasNorth?: boolean;
  readonly isOneWay?: boolean;
  readonly east?: Partial<BrokerSettings>;
  readonly west?: Partial<BrokerSettings>;
}

/** `east` has the subscription `billing`, and the others do not. */
export function onStage(options: StageOptions, script: (stage: Stage) => Promise<void>): Promise<void> {
  const { partitions = 2, retains = true, hasNorth = false, isOneWay = false } = options;
  const names = ['east', 'west', ...(hasNorth ? ['north'] : [])];
  const urls = names.map((name) => {
    const { serviceUrl, adminUrl } = addressesOf(name);
    return [name, { serviceUrls: [serviceUrl], adminUrls: [adminUrl] }];
  });
  const classicTopics = { 'geo/shop/*': { subscriptions: ['billing'] } };
  const config = parseConfig(JSON.stringify({ clusters: Object.fromEntries(urls), classicTopics }), 'isthmus.json');
  let processes = 0;
  const connect = (given: Config) => {
    const own = { ...given, name: `process ${++processes}` };
    return new Map(Array.from(own.clusters, ([name, one]) => [name, new ConfiguredCluster(name, one, own)]));
  };
  const settings = { east: { olderVersion: '4.0.8', ...options.east }, west: options.west ?? {}, north: {} } as const;
  return onModels(settings, async (brokers, network) => {
    for (const broker of Object.values(brokers).filter(({ name }) => names.includes(name))) {
      const retention = { retentionTimeInMinutes: retains ? -1 : 0, retentionSizeInMB: retains ? -1 : 0 };
      const replication = isOneWay && broker.name !== 'east' ? [broker.name] : names;
      broker.disk.namespaces.set('geo/shop', { replication, retention });
      broker.createClassic(TOPIC, partitions);
    }
    const [east, west, north] = [new Site(brokers.east), new Site(brokers.west), new Site(brokers.north)];
    east.subscribe();
    await script({
      ...{ east, west, north, network },
      run(settings) {
        const classicTopics = { 'geo/shop/*': { subscriptions: ['billing'], ...settings } };
        const clusters = Array.from(connect(config).values(), (one) => supervisedCluster(one));
        const supervisor = createSupervisor({ clusters }, { codecs: CODECS, topics: {}, classicTopics });
        supervisor.start();
        return supervisor;
      },
      program(log = []) {
        const program = new Program(config, connect(config), (line) => void log.push(line));
        program.start();
        return program;
      },
      async command(line, active, confirm) {
        const entries = active ? new Map([['geo/shop/*', { subscriptions: ['billing'], active }]]) : undefined;
        const [said, plain] = [[] as string[], { ...config, classicTopics: entries }];
        const isResync = line.startsWith('resync ');
        const given = invocationOf(parseCall((isResync ? line : `switch ${line}`).split(' '), {}), said);
        const invocation = confirm ? { ...given, terminal: { ...given.terminal, confirm } } : given;
        return { code: await (isResync ? resyncCommand : switchCommand)(invocation, plain, connect(plain)), said };
      },
    });
  });
}
