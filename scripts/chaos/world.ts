/** Everything that runs during a fault run: clusters, isthmus processes and Pulsar's clients. */
import { execFile } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { JavaTools } from '../pulsar/java.js';
import { Clients } from './clients.js';
import { admin, configOf, type RunCluster, type Segment, segmentsOf, segmentTopic, TOPIC } from './clusters.js';
import { History } from './history.js';
import { IsthmusProcess } from './isthmus-process.js';
import { type Status, unownedSegments } from './owners.js';
import { Sampler } from './sampler.js';

/** The main files of the program. */
export interface Programs {
  readonly current: string;
  readonly previous?: string | undefined;
}

const COMPRESSIONS = ['LZ4', 'ZSTD', 'NONE'];
/** No consumer uses `keep`, so the brokers retain all messages for the judge. */
const SUBSCRIPTIONS = ['keep', 'staying', 'moving'];
/** The time limit for a step of the run itself. It is long, because the machine may be overloaded. */
const STEP_MS = 300_000;

export class World {
  readonly history = new History();
  readonly clients: Clients;
  readonly sampler: Sampler;
  /** The cluster on which the moving consumer is. */
  movingOn = 'a';
  private readonly processes: IsthmusProcess[] = [];
  private clusters: readonly RunCluster[] = [];
  /** The segments that have a reader, as `cluster id`. */
  private readonly read = new Set<string>();
  private readonly closing = new AbortController();

  /** Starts the Java process, which compiles its source while the brokers start. */
  constructor(
    tools: JavaTools,
    readonly programs: Programs,
    private readonly folder: string,
  ) {
    this.clients = new Clients(tools, folder, this.history);
    this.sampler = new Sampler(folder);
  }

  /** Creates the topic, and starts the processes, readers and consumers. */
  async open(clusters: readonly RunCluster[], near: boolean): Promise<void> {
    this.clusters = clusters;
    writeFileSync(join(this.folder, 'operator.json'), JSON.stringify(configOf(clusters), undefined, 2));
    await Promise.all(clusters.map((cluster, i) => this.openCluster(cluster, COMPRESSIONS[i] ?? 'NONE')));
    for (const { name } of clusters)
      this.processes.push(await IsthmusProcess.prepare(name, clusters, this.folder, near));
    for (const process of this.processes) process.start(this.programs.current);
    void this.sampler.follow(this.processes, this.closing.signal);
    await this.clients.call('consume', this.movingOn, 'moving');
  }

  private async openCluster(cluster: RunCluster, compression: string): Promise<void> {
    const { name, serviceUrl } = cluster;
    await this.retry(() =>
      segmentsOf(cluster).catch(() => admin(cluster, 'PUT', `scalable/${TOPIC}?numInitialSegments=2`)),
    );
    for (const subscription of SUBSCRIPTIONS) {
      await this.retry(() => admin(cluster, 'PUT', `scalable/${TOPIC}/subscriptions/${subscription}?type=STREAM`));
    }
    await this.within(this.clients.call('open', name, serviceUrl, `topic://${TOPIC}`, compression), 'no producer');
    await this.clients.call('consume', name, 'staying');
    void this.followSegments(cluster);
  }

  private async followSegments(cluster: RunCluster): Promise<void> {
    while (!this.closing.signal.aborted) {
      for (const segment of await segmentsOf(cluster).catch(() => [])) {
        if (!this.read.has(`${cluster.name} ${segment.segmentId}`)) void this.readSegment(cluster, segment);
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
      await Promise.all(segments.map((segment) => this.readSegment(cluster, segment)));
    });
    await this.within(Promise.all(reading), 'a segment cannot be read');
  }

  cluster(name: string): RunCluster {
    return named(this.clusters, name);
  }

  /** The process beside a cluster. */
  process(cluster: string): IsthmusProcess {
    return named(this.processes, cluster);
  }

  get crashes(): string[] {
    return this.processes.flatMap(({ crashes }) => crashes);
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

  /** Runs a command of isthmus on the operator's machine, whose links never fail. Rejects unless it ends with 0. */
  command(...args: readonly string[]): Promise<string> {
    const all = [this.programs.current, ...args, '--config', join(this.folder, 'operator.json')];
    // A switch has no time limit here, because it waits until the faults are over if it must.
    const options = {
      timeout: args[0] === 'switch' ? 0 : STEP_MS,
      killSignal: 'SIGKILL',
      signal: this.closing.signal,
    } as const;
    const call = `isthmus ${args.join(' ')}`;
    return new Promise((resolve, reject) => {
      execFile(process.execPath, all, options, (error, stdout, stderr) => {
        const end = error === null ? 0 : error.killed ? 'an interruption' : error.code;
        const output = `${stdout}${stderr}`.trim();
        if (!this.closing.signal.aborted) {
          const text = `${new Date().toISOString()} ${call} ended with ${end}\n${output}\n\n`;
          appendFileSync(join(this.folder, 'commands.log'), text);
        }
        if (error === null) resolve(call);
        else reject(new Error(`${call} ended with ${end}: ${output.split('\n').at(-1)}`));
      });
    });
  }

  /** Repeats an attempt until it succeeds. Rejects with its last error at the time limit of a step. */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    for (const endMs = Date.now() + STEP_MS; ; await sleep(1_000)) {
      try {
        return await attempt();
      } catch (error) {
        if (Date.now() > endMs || this.closing.signal.aborted) throw error;
      }
    }
  }

  /** Rejects with `failure` if the work has not ended at the time limit of a step. */
  within<T>(work: Promise<T>, failure: string): Promise<T> {
    const limit = sleep(STEP_MS, undefined, { ref: false }).then(() => {
      throw new Error(`${failure} after ${STEP_MS / 1_000} s`);
    });
    return Promise.race([work, limit]);
  }

  async close(): Promise<void> {
    this.closing.abort();
    this.clients.stop();
    await Promise.all(this.processes.map((process) => process.close()));
  }
}

function named<T extends { readonly name: string }>(items: readonly T[], name: string): T {
  const item = items.find((one) => one.name === name);
  if (item === undefined) throw new Error(`there is no cluster ${name}`);
  return item;
}
