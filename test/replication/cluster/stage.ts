/** Clusters in memory that replicate to each other, in virtual time. */

import {
  type ClusterReplication,
  type ClusterReport,
  type ClusterRequest,
  createReceiver,
  type Peer,
  type Receiver,
  type ReplicateClusterOptions,
  replicateCluster,
  type Write,
} from '../../../src/replication/index.js';
import { bucketHash, hashKey, type MessageHashes, segmentHash } from '../../../src/replication/send-queue/index.js';
import { Time } from '../send-queue/loop/stage.js';
import { MemoryStore, type MemoryStoreOptions } from './memory-store.js';

export interface Message extends MessageHashes {
  readonly text: string;
}

/** A batch is its messages, joined by commas. A message is "key=value", or only its key. */
export const FORMAT = {
  sizeOf: (batch: string) => batch.length,
  decode: (batch: string): Message[] =>
    batch.split(',').map((text) => {
      const hash = hashKey(text.split('=')[0] as string);
      return { text, segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
    }),
  encode: (messages: readonly Message[]) => messages.map(({ text }) => text).join(','),
};

export type Options = Partial<ReplicateClusterOptions<string, Message>>;

/** The way from one cluster to another. A test may change it at any time. */
export class Route {
  isDown = false;
  /** For each direction. */
  delayMs = 0;
  /** Runs before each request is delivered. It can throw, or return a promise to delay or hang the request. */
  before: ((request: ClusterRequest<string>) => unknown) | undefined;
  /** They count failed requests too. */
  requests = 0;
  batchBytes = 0;

  constructor(
    private readonly time: Time,
    private readonly to: StageCluster,
  ) {}

  readonly send = async (request: ClusterRequest<string>) => {
    this.requests++;
    for (const batch of request.batches) this.batchBytes += batch.length;
    if (this.delayMs > 0) await this.time.wait(this.delayMs);
    if (this.isDown || this.to.isDown) throw new Error(`${this.to.name} is down`);
    await this.before?.(request);
    const response = await this.to.receive(request);
    if (this.delayMs > 0) await this.time.wait(this.delayMs);
    return response;
  };
}

/** A cluster receives copies even while it has not been started. */
export class StageCluster {
  readonly store: MemoryStore<string>;
  readonly reports: ClusterReport[] = [];
  /** The process that answers while the replication does not run. */
  readonly receiver: Receiver<string>;
  /** While it is true, each request to this cluster fails. */
  isDown = false;
  readonly #routes = new Map<string, Route>();
  #running: { readonly replication: ClusterReplication<string>; readonly controller: AbortController } | undefined;

  constructor(
    readonly name: string,
    private readonly stage: { readonly time: Time; readonly clusters: ReadonlyMap<string, StageCluster> },
    storeOptions: MemoryStoreOptions<string>,
  ) {
    const now = () => stage.time.nowMs;
    this.store = new MemoryStore({ now, ...storeOptions });
    this.receiver = createReceiver(this.store, { cluster: name, now, format: FORMAT });
  }

  get replication(): ClusterReplication<string> {
    if (this.#running === undefined) throw new Error(`${this.name} does not run`);
    return this.#running.replication;
  }

  receive(request: ClusterRequest<string>) {
    return (this.#running?.replication.receive ?? this.receiver)(request);
  }

  to(peer: string): Route {
    const route = this.#routes.get(peer) ?? new Route(this.stage.time, this.stage.clusters.get(peer) as StageCluster);
    this.#routes.set(peer, route);
    return route;
  }

  peer(name: string, options: Partial<Peer<string>> = {}): Peer<string> {
    return { send: this.to(name).send, ...options };
  }

  /** Stops the last replication, and starts a new one. By default, all other clusters are its peers. */
  start(options: Options = {}, peers?: Record<string, Peer<string>>): ClusterReplication<string> {
    this.stop();
    const { time, clusters } = this.stage;
    const others = [...clusters.keys()].filter((name) => name !== this.name);
    const controller = new AbortController();
    const replication = replicateCluster<string, Message>(
      this.store,
      peers ?? Object.fromEntries(others.map((name) => [name, this.peer(name)])),
      {
        cluster: this.name,
        format: FORMAT,
        wait: time.wait,
        now: () => time.nowMs,
        onError: (report) => this.reports.push(report),
        signal: controller.signal,
        ...options,
      },
    );
    this.#running = { replication, controller };
    return replication;
  }

  stop(): void {
    this.#running?.controller.abort();
    this.#running = undefined;
  }

  /** `create`, `delete` and `produce` call `wake`, as a host does. The functions of `store` do not. */
  create(...args: Parameters<MemoryStore<string>['create']>) {
    const topic = this.store.create(...args);
    this.#running?.replication.wake(topic.name);
    return topic;
  }

  delete(name: string): void {
    this.store.delete(name);
    this.#running?.replication.wake(name);
  }

  produce(name: string, batch: string, segmentId = 0): Write {
    const position = this.store.produce(name, batch, segmentId);
    this.#running?.replication.wake(name, segmentId);
    const topic = { name, generation: this.store.factsOf(name)?.generation ?? 0 };
    const { life } = this.store;
    return { topic, segmentId, position, ...(life !== undefined && { life }) };
  }

  codes(): ClusterReport['code'][] {
    return this.reports.map(({ code }) => code);
  }

  /** The status of a topic for a peer. */
  statusOf(topic: string, peer: string) {
    return this.replication.topicStatus(topic)?.peers.find((one) => one.peer === peer);
  }

  peerStatus(peer: string) {
    return this.replication.status().peers.find((one) => one.peer === peer);
  }
}

/** `newStage(['east', 'west'])` has the fields `east` and `west`. No cluster runs until its `start`. */
export function newStage<const Name extends string>(
  names: readonly Name[],
  storeOptions: MemoryStoreOptions<string> = {},
) {
  const time = new Time();
  const clusters = new Map<string, StageCluster>();
  for (const name of names) clusters.set(name, new StageCluster(name, { time, clusters }, storeOptions));
  return {
    ...(Object.fromEntries(clusters) as Record<Name, StageCluster>),
    time,
    pass: (ms: number) => time.pass(ms),

    /** Lets time pass until the promise has settled, and returns its result. Throws if that takes more than `limitMs`. */
    async settle<Value>(promise: Promise<Value>, limitMs = 120_000): Promise<Value> {
      const watched = watch(promise);
      await time.pass(0);
      for (let ms = 0; watched.state === 'pending' && ms < limitMs; ms += 100) await time.pass(100);
      if (watched.state === 'pending') throw new Error(`the promise has not settled within ${limitMs} ms`);
      return promise;
    },
  };
}

/** Shows the state of a promise without waiting for it. */
export function watch(promise: Promise<unknown>) {
  const watched: { state: 'pending' | 'resolved' | 'rejected'; error?: unknown } = { state: 'pending' };
  promise.then(
    () => Object.assign(watched, { state: 'resolved' }),
    (error: unknown) => Object.assign(watched, { state: 'rejected', error }),
  );
  return watched;
}
