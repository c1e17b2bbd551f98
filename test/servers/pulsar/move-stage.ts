/** A cluster of Pulsar 4.0 beside the shared ones, with the Java clients of both versions. */
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { classicApplications, scalableApplications } from '../../../scripts/real-brokers/applications.js';
import { type Cluster, type Clusters, openClusters, openOldCluster } from '../../../scripts/real-brokers/brokers.js';
import { ClassicClients } from '../../../scripts/real-brokers/classic-client.js';
import { isCaughtUp, ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../scripts/real-brokers/rest.js';
import { type Application, Judge } from './judge/index.js';
import { Stage } from './stage.js';

export class MoveStage {
  private readonly processes: ReplicatorProcess[] = [];
  private names = 0;

  private constructor(
    private readonly stage: Stage,
    private readonly olds: Clusters,
    readonly clients: ClassicClients,
  ) {}

  static async open(): Promise<MoveStage> {
    return new MoveStage(...(await Promise.all([Stage.open(), openOldCluster(), ClassicClients.start()])));
  }

  /** Pulsar 4.0. */
  get old(): Cluster {
    return this.olds.all[0] as Cluster;
  }

  /** Pulsar 5.0. */
  get new(): Cluster {
    return this.stage.a.broker;
  }

  async namespace(...clusters: readonly Cluster[]): Promise<string> {
    const namespace = `public/${this.name('moved')}`;
    for (const cluster of clusters) await rest(cluster, 'PUT', `namespaces/${namespace}`);
    return namespace;
  }

  name(start: string): string {
    return `${start}-${Date.now().toString(36)}${this.names++}`;
  }

  /** Creates a classic topic, and returns `tenant/namespace/name`. */
  async classic(
    cluster: Cluster,
    partitions: number,
    topic = `public/default/${this.name('source')}`,
  ): Promise<string> {
    await rest(cluster, 'PUT', `persistent/${topic}${partitions > 0 ? '/partitions' : ''}`, partitions || undefined);
    return topic;
  }

  async scalable(segments: number): Promise<string> {
    const topic = `public/default/${this.name('source')}`;
    await rest(this.new, 'PUT', `scalable/${topic}?numInitialSegments=${segments}`, {});
    return topic;
  }

  onClassic(cluster: Cluster, topic: string) {
    return classicApplications(this.clients, cluster, topic);
  }

  onScalable(topic: string) {
    return scalableApplications(this.stage.a.java, this.new, topic);
  }

  /** The configuration has only the clusters that the moves name. */
  settings(moves: Record<string, { from: string; to: string; [setting: string]: unknown }>) {
    const used = Object.values(moves).flatMap(({ from, to }) => [from, to]);
    const clusters = [this.old, this.new].filter(({ name }) => used.includes(name));
    return { clusters, more: { moves, stateNamespace: `public/${this.name('state')}` } };
  }

  async start(moves: Parameters<MoveStage['settings']>[0]): Promise<ReplicatorProcess> {
    const process = await ReplicatorProcess.start(this.settings(moves));
    this.processes.push(process);
    return process;
  }

  async close(): Promise<void> {
    await Promise.all(this.processes.map((process) => process.stop()));
    await Promise.all([this.clients.stop(), this.stage.close()]);
    await this.olds.stop();
  }
}

/** Gives the tests of a file a judge, and the way from the shared cluster of Pulsar 4.0 to one of 5.0. */
export function useJudge(): { readonly judge: Judge; readonly way: { from: Cluster; to: Cluster } } {
  const [judge, way] = [new Judge(), {} as { from: Cluster; to: Cluster }];
  let opened: Clusters[] = [];
  beforeAll(async () => {
    opened = await Promise.all([openOldCluster(), openClusters(1)]);
    [way.from, way.to] = opened.flatMap(({ all }) => all) as [Cluster, Cluster];
  });
  afterAll(() => Promise.all([judge.close(), ...opened.map((clusters) => clusters.stop())]));
  return { judge, way };
}

/** Returns the names of the connected producers of a topic without partitions, or of one partition. */
export async function producersOn(app: Application, topic: string): Promise<string[]> {
  const { publishers } = (await app.admin('GET', topic, 'stats')) as { publishers: { producerName: string }[] };
  return publishers.map(({ producerName }) => producerName);
}

/** Waits until the fence is the only producer. */
export async function untilFenced(app: Application, topic: string): Promise<void> {
  await expect.poll(() => producersOn(app, topic), { timeout: 90_000 }).toEqual([expect.stringContaining('.fence.')]);
}

/**
 * Starts the program for the rest of a test, with moves between the places of two applications. `moves` has the settings by the
 * name that the applications use, or by a pattern.
 */
export async function startMoves(
  source: Application,
  destination: Application,
  moves: Readonly<Record<string, object>> = { '*': {} },
  more: object = {},
): Promise<ReplicatorProcess> {
  const isthmus = await ReplicatorProcess.start(settingsOf(source, destination, moves, more));
  onTestFinished(async () => void (await isthmus.stop()));
  return isthmus;
}

/** The settings of `startMoves`, for a command that runs without a process. */
export function settingsOf(
  source: Application,
  destination: Application,
  moves: Readonly<Record<string, object>> = { '*': {} },
  more: object = {},
) {
  const [from, to] = [source.place.cluster, destination.place.cluster];
  const entries = Object.entries(moves).map(([name, own]) => {
    const [topic, as] = [source.nameOf(name), destination.nameOf(name)];
    return [topic, { from: from.name, to: to.name, ...(as === topic ? {} : { as }), ...own }];
  });
  const stateNamespace = `public/state-${source.place.namespace.replace('/', '-')}`;
  return { clusters: [...new Set([from, to])], more: { moves: Object.fromEntries(entries), stateNamespace, ...more } };
}

/** Waits until a number of topics is copied, and cuts all of them over. Returns the output of the command. */
export async function cutOverAll(isthmus: ReplicatorProcess, topics = 1, ...flags: readonly string[]): Promise<string> {
  await isthmus.until('all is copied', (now) => now.topics.length >= topics && isCaughtUp(now));
  return expectCall(isthmus, ['cutover', '--all', ...flags], 0, '');
}

/** Joins the lines into which a plan has broken its sentences. */
export function unwrapped(output: string): string {
  return output.replaceAll('\n    ', ' ');
}

export async function expectCall(
  isthmus: ReplicatorProcess,
  args: string | readonly string[],
  code: number,
  text: string | RegExp,
): Promise<string> {
  const result = await isthmus.call(...(typeof args === 'string' ? args.split(' ') : args));
  const output = unwrapped(result.output);
  expect(output).toMatch(text);
  expect(result.code, output).toBe(code);
  return output;
}
