/** A broker on the test store with `keepsTags`, and with each hook. A test can plant a bug in its store. */
import { type BrokerFactory, type BrokerMessage, type ClusterRequests, openClusterBroker } from 'isthmus/testing';
import { createLayout } from '../../../src/modules/layout/index.js';
import { planParts } from '../../../src/modules/re-batcher/index.js';
import { FULL_RANGE } from '../../../src/modules/ring/index.js';
import { decode, encode, stampOf } from '../../../src/replication/cluster/memory/format.js';
import {
  type ClusterStore,
  comparePositions,
  deleteTopic,
  type MemoryBatch,
  MemoryBroker,
  replicateCluster,
  type SourcePosition,
  type TopicReads,
  type TopicWrites,
} from '../../../src/replication/index.js';
import { MemoryStore, type MemoryBatch as Row } from '../../replication/cluster/memory-store.js';

/** The circumstances of a call of `read`. */
export interface Reading {
  readonly cluster: string;
  readonly path: 'topic' | 'transaction' | 'secondStore';
  readonly after: SourcePosition | undefined;
  readonly starts: number;
  readonly restores: number;
  readonly expiries: number;
}

export interface TagBug {
  /** Returns the tags that `append` stores. */
  stores?(tags: readonly string[], origin: string, cluster: string): readonly string[];
  /** Returns the batch that `read` returns. */
  reads?(row: Row<MemoryBatch>, reading: Reading): Row<MemoryBatch>;
  readonly namesNoLife?: boolean;
  /** Each segment takes its first position from the clock alone. */
  readonly forgetsParents?: boolean;
  readonly keepsTags?: unknown;
  readonly without?: readonly ('reader' | 'shiftClock' | 'createTopic' | 'saveLayout')[];
}

export function taggedSetup(bug: TagBug = {}): BrokerFactory<ClusterRequests<MemoryBatch>> {
  return (cluster) => {
    const database = new Database(cluster, bug);
    const { memory } = database;
    return {
      open({ peers, wait, onError, signal }) {
        database.counts.starts++;
        const store = database.storeOn('topic');
        const { format } = MemoryBroker;
        const senders = Object.fromEntries([...peers].map(([name, peer]) => [name, { send: peer.receive }]));
        const options = { cluster, format, wait, now: Date.now, onError, signal, maxReplicaLagMs: 0 };
        const replication = replicateCluster(store, senders, options);
        return openClusterBroker({
          replication,
          store,
          secondStore: database.storeOn('secondStore'),
          reader: bug.without?.includes('reader') ? undefined : { cluster, format, messagesOf: (batch) => batch },
          createTopic: (topic) => database.create(topic),
          deleteTopic: (topic) => deleteTopic(store, topic),
          produce: (topic, messages) => database.produce(topic, messages),
          consume: (topic) => database.consume(topic),
          prune: (topic) =>
            replication.pruneSegments(topic, ({ segmentId }) => database.unconsumed(topic, segmentId).length === 0),
          expire: (topic) => database.expire(topic),
        });
      },
      intercept(step) {
        memory.before = (call) => (call === 'committed' ? undefined : step());
      },
      backUp: () => database.backUp(),
      ...(!bug.without?.includes('shiftClock') && {
        shiftClock(ms: number) {
          memory.skewMs = ms;
        },
      }),
    };
  };
}

class Database {
  readonly memory: MemoryStore<MemoryBatch>;
  readonly counts = { starts: 0, restores: 0, expiries: 0 };
  /** The last consumed position of each segment. */
  #cursors = new Map<string, SourcePosition>();

  constructor(
    private readonly cluster: string,
    private readonly bug: TagBug,
  ) {
    this.memory = new MemoryStore({
      now: Date.now,
      savesGenerations: true,
      hasLives: !bug.namesNoLife,
      keepsTags: !bug.namesNoLife && !bug.forgetsParents,
      without: bug.without?.filter((name) => name === 'createTopic' || name === 'saveLayout') ?? [],
    });
  }

  storeOn(path: Reading['path']): ClusterStore<MemoryBatch> {
    const { memory } = this;
    return {
      keepsTags: (this.bug.keepsTags ?? true) as boolean,
      listTopics: () => memory.listTopics(),
      listGenerations: async () => (await memory.listGenerations?.()) ?? [],
      loadState: () => memory.loadState(),
      saveState: (text) => memory.saveState(text),
      topic: (name) => this.#reads(memory.topic(name), path),
      transaction: (name, work) => memory.transaction(name, (topic) => work(this.#writes(topic))),
    };
  }

  create(name: string): void {
    if (!this.memory.factsOf(name)?.exists) this.memory.create(name, createLayout({ buckets: 1, nowMs: Date.now() }));
  }

  produce(name: string, messages: readonly BrokerMessage[]): void {
    const active = this.memory.factsOf(name)?.layout?.active ?? [];
    for (const part of planParts(decode(messages), FULL_RANGE, { cluster: 'memory', active })) {
      const batch = encode(part.messages);
      this.memory.produce(name, batch, part.segmentId, stampOf(batch));
    }
  }

  unconsumed(name: string, segmentId: number): Row<MemoryBatch>[] {
    const cursor = this.#cursors.get(this.#cursorKey(name, segmentId));
    const rows = this.memory.batches(name, segmentId);
    return rows.filter(({ position }) => cursor === undefined || comparePositions(position, cursor) > 0);
  }

  consume(name: string) {
    return this.#segmentIds(name).flatMap((segmentId) => {
      const rows = this.unconsumed(name, segmentId);
      const last = rows.at(-1);
      if (last !== undefined) this.#cursors.set(this.#cursorKey(name, segmentId), last.position);
      return rows.map(({ data }) => ({ segmentId, messages: data }));
    });
  }

  expire(name: string): void {
    this.counts.expiries++;
    for (const segmentId of this.#segmentIds(name)) {
      const cursor = this.#cursors.get(this.#cursorKey(name, segmentId));
      if (cursor !== undefined) this.memory.trim(name, cursor, segmentId);
    }
  }

  backUp(): () => void {
    const [snapshot, cursors] = [this.memory.snapshot(), new Map(this.#cursors)];
    return () => {
      this.counts.restores++;
      this.memory.restore(snapshot);
      this.#cursors = cursors;
    };
  }

  #segmentIds(name: string): number[] {
    return [...(this.memory.factsOf(name)?.layout?.segments.keys() ?? [])];
  }

  #cursorKey(name: string, segmentId: number): string {
    return `${name} ${this.memory.factsOf(name)?.generation} ${segmentId}`;
  }

  #reads(topic: TopicReads<MemoryBatch>, path: Reading['path']): TopicReads<MemoryBatch> {
    const { bug, cluster, counts } = this;
    return {
      ...topic,
      async read(segmentId, after, limit) {
        const read = await topic.read(segmentId, after, limit);
        const reading = { cluster, path, after, ...counts };
        return { ...read, batches: read.batches.map((row) => bug.reads?.(row as Row<MemoryBatch>, reading) ?? row) };
      },
    };
  }

  #writes(topic: TopicWrites<MemoryBatch>): TopicWrites<MemoryBatch> {
    const { bug, cluster } = this;
    return {
      ...topic,
      ...this.#reads(topic, 'transaction'),
      append: (segmentId, batches, origin, tags = []) =>
        topic.append(segmentId, batches, origin, bug.stores?.(tags, origin, cluster) ?? tags),
    };
  }
}
