/** Everything that runs during a fault run: clusters, isthmus processes and Pulsar's clients. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { JavaTools } from '../real-brokers/java.js';
import { Clients } from './clients.js';
import { admin, configOf, type RunCluster, type Segment, segmentsOf, segmentTopic, TOPIC } from './clusters.js';
import { Fleet, type Programs } from './fleet.js';
import { History } from './history.js';
import { type Status, unownedSegments } from './owners.js';
import { Sampler } from './sampler.js';
import { alarmText } from './status-judge.js';

const COMPRESSIONS: Readonly<Record<string, string>> = { a: 'LZ4', b: 'ZSTD' };
/** No consumer uses `keep`, so the brokers retain all messages for the judge. */
const SUBSCRIPTIONS = ['keep', 'staying', 'moving'];

export class World extends Fleet {
  readonly history = new History();
  readonly clients: Clients;
  readonly sampler: Sampler;
  /** The cluster on which the moving consumer is. */
  movingOn = 'a';
  /** The segments that have a reader, as `cluster id`. */
  private readonly read = new Set<string>();
  /** The clusters whose clients are open. */
  private readonly withClients = new Set<string>();

  /** Starts the Java process, which compiles its source while the brokers start. */
  constructor(tools: JavaTools, programs: Programs, folder: string) {
    super(programs, folder);
    this.clients = new Clients(tools, folder, this.history);
    this.sampler = new Sampler(folder);
  }

  /** Creates the topic, and starts the processes, readers and consumers. */
  async open(clusters: readonly RunCluster[], near: boolean): Promise<void> {
    this.clusters = clusters;
    await Promise.all(clusters.map((cluster) => this.openCluster(cluster)));
    await this.start(clusters, configOf(clusters), near);
    void this.sampler.follow(this.processes, this.closing.signal);
  }

  private async openCluster(cluster: RunCluster): Promise<void> {
    await this.retry(() =>
      segmentsOf(cluster).catch(() => admin(cluster, 'PUT', `scalable/${TOPIC}?numInitialSegments=2`)),
    );
    for (const subscription of SUBSCRIPTIONS) {
      await this.retry(() => admin(cluster, 'PUT', `scalable/${TOPIC}/subscriptions/${subscription}?type=STREAM`));
    }
    await this.openClients(cluster.name);
    void this.followSegments(cluster);
  }

  /** Starts the producer, the readers and the consumers of a cluster. */
  async openClients(name: string): Promise<void> {
    const place = [this.cluster(name).serviceUrl, `topic://${TOPIC}`, COMPRESSIONS[name] ?? 'NONE'];
    await this.within(this.clients.call('open', name, ...place), 'no producer');
    await this.clients.call('consume', name, 'staying');
    if (name === this.movingOn) await this.clients.call('consume', name, 'moving');
    for (const segment of this.read) if (segment.startsWith(`${name} `)) this.read.delete(segment);
    this.withClients.add(name);
  }

  /** Waits for the answers to the sends on a cluster, and then ends its clients. */
  async closeClients(name: string): Promise<void> {
    this.withClients.delete(name);
    await this.within(this.clients.call('close', name), `the clients of ${name} are not closed`);
  }

  private async followSegments(cluster: RunCluster): Promise<void> {
    while (!this.closing.signal.aborted) {
      for (const segment of await segmentsOf(cluster).catch(() => [])) {
        const isNew = this.withClients.has(cluster.name) && !this.read.has(`${cluster.name} ${segment.segmentId}`);
        if (isNew) void this.readSegment(cluster, segment);
      }
      await sleep(1_000);
    }
  }

  private readSegment({ name }: RunCluster, segment: Segment): Promise<void> {
    this.read.add(`${name} ${segment.segmentId}`);
    return this.clients.call('read', name, segment.segmentId, segmentTopic(segment));
  }

  /** Reads all segments again with new readers, in case a reader has missed a message during a fault. */
  async readAgain(): Promise<void> {
    const reading = this.clusters.map(async (cluster) => {
      const segments = await this.retry(() => segmentsOf(cluster));
      const failure = ({ segmentId }: Segment) => `segment ${segmentId} of ${cluster.name} cannot be read`;
      await Promise.all(segments.map((segment) => this.within(this.readSegment(cluster, segment), failure(segment))));
    });
    await Promise.all(reading);
  }

  /** Describes why the processes are not at rest. Empty if all answer, and each of them knows an owner for every segment. */
  async unrest(): Promise<string[]> {
    const layouts = new Map<string, readonly Segment[]>();
    for (const cluster of this.clusters) {
      const segments = await segmentsOf(cluster).catch(() => undefined);
      if (segments === undefined) return [`cluster ${cluster.name} does not answer`];
      layouts.set(cluster.name, segments);
    }
    const reasons = this.processes.map(async (process) => {
      const status = await process.get('status.json');
      if (status === undefined) return [`the process beside ${process.name} does not answer`];
      writeFileSync(join(this.folder, `status-${process.name}.json`), status);
      return unownedSegments(JSON.parse(status) as Status, layouts);
    });
    return [...new Set((await Promise.all(reasons)).flat())];
  }

  /** Describes the last error of Pulsar's clients, and the problems in the last samples. They may explain why a run has failed. */
  complaints(): string[] {
    const alarms = [...this.sampler.latest.values()].flatMap(({ alarms }) => alarms.filter(({ cause }) => cause));
    const error = this.clients.lastError();
    return [
      ...(error === undefined ? [] : [`the last error of the clients: ${error}`]),
      ...new Set(alarms.map((alarm) => `the status has ${alarmText(alarm)}`)),
    ];
  }

  override async close(): Promise<void> {
    const closed = super.close();
    this.clients.stop();
    await closed;
  }
}
