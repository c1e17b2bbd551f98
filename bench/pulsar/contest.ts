/** Compares the rates of isthmus and of Pulsar's geo-replicator. Writes equal backlogs, and has them copied one at a time. */

import { MESSAGE_BYTES, writeBacklog } from './backlog.js';
import { peakMemory } from './cpu.js';
import { type Drain, drain } from './drain.js';
import type { Load, Place } from './loads.js';
import type { ReplicatorProcess } from './replicator-process.js';
import type { Site, Testbed } from './testbed.js';
import { classicTopics, type Stored, scalableTopics, type TopicGroup, type Topics } from './ways.js';

export const PULSAR = "Pulsar's own";

export interface ContestOptions {
  /** The number of measured rounds, excluding the warm-up round. */
  readonly rounds: number;
  /** The size from which the sizes of the backlogs follow, in MiB. */
  readonly mib: number;
  readonly profileFolder: string | undefined;
  /** The main files of other builds of the program, which compete too. */
  readonly otherPrograms: readonly string[];
  say(text: string): void;
}

export interface LoadResult {
  readonly load: Load;
  /** The last one is Pulsar's replicator. */
  readonly ways: readonly { readonly name: string; readonly drains: readonly Drain[] }[];
}

interface Way {
  readonly name: string;
  readonly process?: ReplicatorProcess;
  topicsOf(group: TopicGroup): Topics;
  /** The kinds of entries for which the processes have compiled their code. */
  readonly warmFor: Set<'singles' | 'batches'>;
}

interface Backlog {
  /** Round 0 warms up all processes and does not count. */
  readonly round: number;
  readonly way: Way;
  readonly topics: Topics;
  readonly written: Stored;
}

/** The size of a backlog of the warm-up round, relative to the others. */
const WARM_UP_SHARE = 0.5;
/** Each of several topics gets at least this many MiB, which is far more than a replicator reads before its first copy. */
const LEAST_TOPIC_MIB = 64;

export class Contest {
  private readonly ways = new Map<string, Way>();
  private groups = 0;

  constructor(
    private readonly bed: Testbed,
    private readonly options: ContestOptions,
  ) {}

  async measure(load: Load): Promise<LoadResult> {
    const { bed, options } = this;
    const to = load.roundTripMs === 0 ? bed.near : bed.far;
    await bed.network.setRoundTrip(load.roundTripMs);
    const ways: Way[] = [];
    for (const place of load.places) {
      for (const program of [undefined, ...options.otherPrograms]) ways.push(await this.isthmus(to, place, program));
    }
    ways.push(await this.way(to, PULSAR, async () => ({ topicsOf: classicTopics })));
    const drains = new Map<Way, Drain[]>(ways.map((way) => [way, []]));
    for (const backlog of await this.writeAll(load, to, ways)) {
      const drained = await this.drain(load, to, backlog);
      if (backlog.round > 0) drains.get(backlog.way)?.push(drained);
    }
    for (const { name, process } of ways) {
      const peak = process && (await peakMemory(process.pid));
      if (peak !== undefined) options.say(`  ${name} has used at most ${peak.toFixed(0)} MB of memory so far`);
    }
    return { load, ways: ways.map((way) => ({ name: way.name, drains: drains.get(way) ?? [] })) };
  }

  async stop(): Promise<void> {
    await Promise.all(Array.from(this.ways.values(), ({ process }) => process?.stop()));
  }

  private isthmus(to: Site, place: Place, program: string | undefined): Promise<Way> {
    const { bed, options } = this;
    const { source, near } = bed;
    const [beside, other] = place === 'source' ? [source, to] : [to, source];
    return this.way(to, `${program ?? 'isthmus'}${to === near ? '' : ` beside the ${place}`}`, async () => {
      const namespace = `public/scalable${this.ways.size}`;
      await bed.createNamespace(namespace, [source, to]);
      const process = bed.startProcess({
        sites: [source, to],
        distant: to === near ? [] : [other],
        namespace,
        directions: `${source.name} -> ${to.name}`,
        settings: { nearCluster: beside.name },
        program,
        profileFolder: options.profileFolder,
      });
      await process.ready();
      return { process, topicsOf: (group) => scalableTopics(namespace, group) };
    });
  }

  /** Returns the replicator with this name and destination. It is started once, and serves all loads. */
  private async way(to: Site, name: string, start: () => Promise<Pick<Way, 'process' | 'topicsOf'>>): Promise<Way> {
    const key = `${to.name} ${name}`;
    const way = this.ways.get(key) ?? { name, warmFor: new Set(), ...(await start()) };
    this.ways.set(key, way);
    return way;
  }

  /** Returns the backlogs in the order in which they are copied. Each round begins with another replicator. */
  private async writeAll(load: Load, to: Site, ways: readonly Way[]): Promise<readonly Backlog[]> {
    const kind = load.batch === 1 ? 'singles' : 'batches';
    const backlogs: Backlog[] = [];
    for (let round = 0; round <= this.options.rounds; round++) {
      const first = round % ways.length;
      for (const way of [...ways.slice(first), ...ways.slice(0, first)]) {
        if (round > 0 || !way.warmFor.has(kind)) backlogs.push(await this.write(load, to, way, round));
        way.warmFor.add(kind);
      }
    }
    return backlogs;
  }

  private async write(load: Load, to: Site, way: Way, round: number): Promise<Backlog> {
    const { bed, options } = this;
    const mib = Math.max(options.mib * load.size, load.topics > 1 ? load.topics * LEAST_TOPIC_MIB : 0);
    const bytes = mib * 1024 * 1024 * (round === 0 ? WARM_UP_SHARE : 1);
    const entries = Math.ceil(bytes / (load.topics * load.batch * MESSAGE_BYTES));
    const topics = way.topicsOf({ from: bed.source, to, name: `load${this.groups++}`, count: load.topics });
    await topics.create();
    for (const topic of topics.names) await writeBacklog(bed.source.client, topic, entries, load.batch);
    const written = await topics.written();
    if (written.entries !== entries * load.topics) {
      throw new Error(`${topics.names.join(', ')}: ${written.entries} entries, expected ${entries * load.topics}`);
    }
    return { round, way, topics, written };
  }

  private async drain(load: Load, to: Site, { round, way, topics, written }: Backlog): Promise<Drain> {
    const { source, network } = this.bed;
    const isthmus = way.process === undefined ? {} : { isthmus: way.process.pid };
    const processes = { source: source.broker.pid, destination: to.broker.pid, link: network.pid, ...isthmus };
    const before = await network.carriedBytes();
    const drained = await drain({ topics, written, processes });
    const carried = (await network.carriedBytes()) - before;
    if (load.roundTripMs > 0 && carried < written.bytes) {
      throw new Error(`${way.name} has bypassed the link: it carried ${carried} of ${written.bytes} bytes`);
    }
    const { entriesPerSecond, bytesPerSecond, seconds } = drained;
    const rate = `${entriesPerSecond.toFixed(0)} entries/s, ${(bytesPerSecond / 1e6).toFixed(1)} MB/s`;
    const title = round === 0 ? 'warm-up' : `round ${round}`;
    this.options.say(`  ${title}, ${way.name}: ${rate}, for ${seconds.toFixed(1)} s`);
    return drained;
  }
}
