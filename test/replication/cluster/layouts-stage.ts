import { expect } from 'vitest';
import { formatShape, shapeOf } from '../../../src/modules/join-lattice/index.js';
import { createLayout, type Layout } from '../../../src/modules/layout/index.js';
import { bucketHash, cutRange, FULL_RANGE, hashKey, segmentHash } from '../../../src/modules/ring/index.js';
import {
  type ClusterFormat,
  type ClusterReplication,
  type ClusterReport,
  type ClusterRequest,
  type ConvergenceCounts,
  type ManualOperation,
  type ReplicateClusterOptions,
  replicateCluster,
  type TopicId,
  type TopicStatus,
} from '../../../src/replication/index.js';
import { VirtualTime } from '../../support/virtual-time.js';
import { MemoryStore, type MemoryStoreOptions } from './memory-store.js';

interface Message {
  readonly key: string;
  readonly segmentHash: number;
  readonly bucketHash: number;
  readonly origin: string;
  readonly generation: number;
  readonly number: number;
}

/** A batch is the list of its messages. */
export type Batch = readonly Message[];

export interface Cluster {
  readonly name: string;
  readonly store: MemoryStore<Batch>;
  /** That of the last start. */
  readonly replication: ClusterReplication<Batch>;
  readonly reports: ClusterReport[];
  isDown: boolean;
  clockErrorMs: number;
  now(): number;
  create(topic?: string, at?: readonly number[]): TopicId;
  layout(topic?: string): Layout;
  shape(topic?: string): string;
  change(operation: ManualOperation, topic?: string): Promise<void>;
  split(index?: number, topic?: string): Promise<void>;
  convergence(topic?: string): TopicStatus['convergence'];
  counts(peer: string): ConvergenceCounts;
  codes(): ClusterReport['code'][];
  /** In the order of the segment ids, in which a parent comes before its children. */
  messages(topic?: string): Message[];
  /** Writes one message for each key, in one batch for each bucket. */
  produce(keys: readonly string[], topic?: string): void;
  stop(): void;
  start(): void;
}

export interface Setup<Name extends string> {
  readonly boundaries?: readonly number[];
  readonly stores?: Partial<Record<Name, MemoryStoreOptions<Batch>>>;
  readonly options?: Partial<Record<Name, Partial<ReplicateClusterOptions<Batch, Message>>>>;
}

/** What a stage has besides its clusters by name. */
export type Stage = ReturnType<typeof layoutStage<never>>;

const START_MS = 1_800_000_000_000;
const FORMAT: ClusterFormat<Batch, Message> = {
  sizeOf: (batch) => batch.length,
  decode: (batch) => batch,
  encode: (messages) => messages,
};

export function defined<Value>(value: Value | undefined): Value {
  if (value === undefined) throw new Error('the value is undefined');
  return value;
}

/** Clusters that all send to each other, on virtual time. Each has the topic `t`, with one bucket in each segment. */
export function layoutStage<Name extends string>(
  names: readonly Name[],
  { boundaries = [], stores, options }: Setup<NoInfer<Name>> = {},
) {
  const time = new VirtualTime();
  const clusters = {} as Record<Name, Cluster>;
  /** The exchanges that have reached a cluster. */
  const exchanges: { readonly topic: string; readonly from: string; readonly to: string }[] = [];
  let nextNumber = 0;

  function cluster(name: Name): Cluster {
    let stop = new AbortController();
    let replication: ClusterReplication<Batch> | undefined;
    const self: Cluster = {
      name,
      store: new MemoryStore({ now: () => self.now(), ...stores?.[name] }),
      get replication() {
        return defined(replication);
      },
      reports: [],
      isDown: false,
      clockErrorMs: 0,
      now: () => START_MS + time.nowMs + self.clockErrorMs,
      create: (topic = 't', at = boundaries) =>
        self.store.create(topic, createLayout({ boundaries: at, buckets: 1, nowMs: self.now() })),
      layout: (topic = 't') => defined(self.store.factsOf(topic)?.layout),
      shape: (topic = 't') => formatShape(shapeOf(self.layout(topic))),
      change: (operation, topic = 't') => time.run(self.replication.changeLayout(topic, operation)),
      split: (index = 0, topic = 't') =>
        self.change({ type: 'split', segmentId: defined(self.layout(topic).active[index]).segmentId }, topic),
      convergence: (topic = 't') => self.replication.topicStatus(topic)?.convergence,
      counts: (peer) => defined(self.replication.status().peers.find((status) => status.peer === peer)).convergence,
      codes: () => self.reports.map(({ code }) => code),
      messages: (topic = 't') => self.store.data(topic).flat(),
      produce(keys, topic = 't') {
        const { generation } = defined(self.store.factsOf(topic));
        const messages = keys.map((key) => {
          const hashes = { segmentHash: segmentHash(hashKey(key)), bucketHash: bucketHash(hashKey(key)) };
          return { key, ...hashes, origin: name, generation, number: nextNumber++ };
        });
        for (const { segmentId, range, entryBucketSplits } of self.layout(topic).active) {
          for (const { start, end } of cutRange(FULL_RANGE, entryBucketSplits)) {
            const batch = messages
              .filter((message) => message.segmentHash >= range.start && message.segmentHash <= range.end)
              .filter((message) => message.bucketHash >= start && message.bucketHash <= end);
            if (batch.length > 0) self.store.produce(topic, batch, segmentId, { min: start, max: end });
          }
        }
        self.replication.wake(topic);
      },
      stop() {
        stop.abort();
        self.isDown = true;
      },
      start() {
        stop.abort();
        stop = new AbortController();
        self.isDown = false;
        const peerNames = names.filter((other) => other !== name);
        const peers = Object.fromEntries(
          peerNames.map((to) => [to, { send: (request: ClusterRequest<Batch>) => send(self, clusters[to], request) }]),
        );
        replication = replicateCluster(self.store, peers, {
          ...{ cluster: name, format: FORMAT, wait: time.wait, now: self.now, signal: stop.signal },
          onError: (report) => self.reports.push(report),
          ...options?.[name],
        });
      },
    };
    self.create();
    return self;
  }

  async function send(from: Cluster, to: Cluster, request: ClusterRequest<Batch>) {
    await time.wait(10);
    if (from.isDown || to.isDown) throw new Error('no connection');
    for (const job of JSON.parse(request.header).jobs) {
      if (job.kind === 'exchange') exchanges.push({ ...job, from: from.name, to: to.name });
    }
    return to.replication.receive(request);
  }

  for (const name of names) clusters[name] = cluster(name);
  const all = Object.values<Cluster>(clusters);
  for (const one of all) one.start();

  const pass = (ms: number) => time.run(time.wait(ms));
  return {
    ...clusters,
    all,
    time,
    exchanges,
    pass,
    shapes: (topic = 't') => all.map((one) => one.shape(topic)),
    /** Throws unless the condition holds within this virtual time. */
    async until(holds: () => boolean, withinMs = 30_000) {
      for (const endMs = time.nowMs + withinMs; !holds(); await pass(200)) {
        if (time.nowMs >= endMs) throw new Error(`not within ${withinMs} ms: ${holds}`);
      }
    },
  };
}

/** Each cluster has the messages that their origins still have, none twice, none of another generation, and each key in its order. */
export function expectCopies(stage: Stage, topic: string) {
  const surviving = stage.all.flatMap((one) => one.messages(topic).filter(({ origin }) => origin === one.name));
  for (const one of stage.all) {
    const messages = one.messages(topic);
    const numbers = new Set(messages.map(({ number }) => number));
    expect(
      surviving.filter(({ number }) => !numbers.has(number)),
      `missing on ${one.name}`,
    ).toEqual([]);
    const last = new Map<string, number>();
    const wrong = messages.filter(({ origin, key, number, generation }) => {
      const isInOrder = number > (last.get(`${origin} ${key}`) ?? -1);
      last.set(`${origin} ${key}`, number);
      return !isInOrder || generation !== defined(one.store.factsOf(topic)).generation;
    });
    expect(wrong, `repeated, late or deleted on ${one.name}`).toEqual([]);
  }
}
