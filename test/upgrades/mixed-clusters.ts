/** Clusters in memory and in virtual time. Each runs `replicateCluster` of a release or today's, and all requests travel as JSON. */
import { join } from 'node:path';
import * as today from 'isthmus/replication';
import { installRelease, type Release } from '../../scripts/releases.js';
import { MemoryStore } from '../replication/cluster/memory-store.js';
import { FORMAT, watch } from '../replication/cluster/stage.js';
import { Time } from '../replication/send-queue/loop/stage.js';

export type Library = typeof today;
export const TODAY: Library = today;

export async function libraryOf(release: Release): Promise<Library> {
  return import(join(await installRelease(release), 'node_modules/isthmus/dist/replication/index.js'));
}

/** The hash of carla is below 0x4000, that of anna between 0x4000 and 0x8000, and that of dan above. */
export const KEYS = ['anna', 'carla', 'dan'];
export const START_MS = 1_800_000_000_000;
const LINK_DELAY_MS = 5;
const PATIENCE_MS = 120_000;

export type Network = ReturnType<typeof newNetwork>;

/** `libraries` has the code that each cluster runs at first. No cluster runs until its `start`. */
export function newNetwork<Name extends string>(libraries: Readonly<Record<Name, Library>>, startMs = START_MS) {
  const time = new Time();
  time.nowMs = startMs;
  const clusters = new Map<string, Cluster>();
  for (const [name, library] of Object.entries<Library>(libraries)) {
    clusters.set(name, new Cluster(name, library, time, clusters));
  }
  return {
    ...(Object.fromEntries(clusters) as Record<Name, Cluster>),
    all: [...clusters.values()],
    time,
    pass: (ms: number) => time.pass(ms),

    /** Lets time pass until the promise has settled, and returns its result. */
    async settle<Value>(promise: Promise<Value>): Promise<Value> {
      const watched = watch(promise);
      for (const endMs = time.nowMs + PATIENCE_MS; watched.state === 'pending'; await time.pass(100)) {
        if (time.nowMs >= endMs) throw new Error(`the promise has not settled within ${PATIENCE_MS} ms`);
      }
      return promise;
    },
  };
}

export class Cluster {
  readonly store: MemoryStore<string>;
  readonly reports: today.ClusterReport[] = [];
  /** The fate of the requests that this cluster sends. */
  link: 'up' | 'down' | 'losesConfirmations' = 'up';
  /** Undefined while no process runs. */
  receive: today.Receive<string> | undefined;
  #replication: today.ClusterReplication<string> | undefined;
  #stop = new AbortController();

  constructor(
    readonly name: string,
    /** The code of the next start. */
    public library: Library,
    private readonly time: Time,
    private readonly clusters: ReadonlyMap<string, Cluster>,
  ) {
    this.store = new MemoryStore({ now: this.now, savesGenerations: true });
  }

  readonly now = () => this.time.nowMs;

  get replication(): today.ClusterReplication<string> {
    if (this.#replication === undefined) throw new Error(`${this.name} does not run`);
    return this.#replication;
  }

  /** Stops the last process, and starts a new one. By default, all other clusters are its peers. */
  start(peerNames = [...this.clusters.keys()].filter((name) => name !== this.name)): void {
    this.stop();
    this.#stop = new AbortController();
    const peers = Object.fromEntries(peerNames.map((name) => [name, this.peer(name)]));
    this.#replication = this.library.replicateCluster(this.store, peers, {
      cluster: this.name,
      format: FORMAT,
      wait: this.time.wait,
      now: this.now,
      onError: (report) => this.reports.push(report),
      signal: this.#stop.signal,
    });
    this.receive = this.#replication.receive;
  }

  startReceiver(): void {
    this.stop();
    this.receive = this.library.createReceiver(this.store, { cluster: this.name, now: this.now });
  }

  stop(): void {
    this.#stop.abort();
    this.#replication = undefined;
    this.receive = undefined;
  }

  peer(name: string): today.Peer<string> {
    return {
      send: async (request) => {
        await this.time.wait(LINK_DELAY_MS);
        const receive = this.clusters.get(name)?.receive;
        if (this.link === 'down' || receive === undefined) throw new Error(`${name} is down`);
        const response = await receive(JSON.parse(JSON.stringify(request)));
        await this.time.wait(LINK_DELAY_MS);
        if (this.link === 'losesConfirmations' && request.batches.length > 0) throw new Error('the response is lost');
        return response;
      },
    };
  }

  async create(topic: string, boundaries: readonly number[] = []): Promise<void> {
    const layout = this.library.createLayout({ boundaries, buckets: 1, nowMs: this.now() });
    await this.library.createTopic(this.store, topic, layout);
    this.#replication?.wake(topic);
  }

  async delete(topic: string): Promise<void> {
    await this.library.deleteTopic(this.store, topic);
    this.#replication?.wake(topic);
  }

  /** In each round, writes the value `CLUSTER-ROUND` for each key, in one batch for each active segment. */
  produce(topic: string, ...rounds: readonly number[]): today.Write[] {
    const { generation, layout } = this.#factsOf(topic);
    const { life } = this.store;
    return rounds.flatMap((round) => {
      const messages = KEYS.flatMap((key) => FORMAT.decode(`${key}=${this.name}-${round}`));
      return layout.active.flatMap(({ segmentId, range }) => {
        const own = messages.filter(({ segmentHash = 0 }) => segmentHash >= range.start && segmentHash <= range.end);
        if (own.length === 0) return [];
        const position = this.store.produce(topic, FORMAT.encode(own), segmentId);
        this.#replication?.wake(topic, segmentId);
        return [{ topic: { name: topic, generation }, segmentId, position, ...(life !== undefined && { life }) }];
      });
    });
  }

  /** The stored rounds of each origin, in their order. Throws if two keys differ in that. */
  rounds(topic: string): Record<string, number[]> {
    const messages = this.store.data(topic).flatMap((batch) => batch.split(','));
    const ofKeys = KEYS.map((key) =>
      [...this.clusters.keys()].flatMap((origin) => {
        const prefix = `${key}=${origin}-`;
        const rounds = messages.filter((one) => one.startsWith(prefix)).map((one) => Number(one.slice(prefix.length)));
        return rounds.length === 0 ? [] : [[origin, rounds] as const];
      }),
    );
    const texts = new Set(ofKeys.map((one) => JSON.stringify(one)));
    if (texts.size > 1) throw new Error(`the keys of ${topic} on ${this.name} have different rounds: ${[...texts]}`);
    return Object.fromEntries(ofKeys[0] ?? []);
  }

  shape(topic: string): string {
    return today.formatShape(today.shapeOf(this.#factsOf(topic).layout));
  }

  codes(): today.ClusterReport['code'][] {
    return this.reports.map(({ code }) => code);
  }

  peerStatus(peer: string): today.PeerStatus | undefined {
    return this.replication.status().peers.find((one) => one.peer === peer);
  }

  #factsOf(topic: string) {
    const facts = this.store.factsOf(topic);
    if (facts?.layout === undefined) throw new Error(`${this.name} lacks the topic ${topic}`);
    return { generation: facts.generation, layout: facts.layout };
  }
}
