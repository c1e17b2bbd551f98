/** A broker on the test store whose `changes` a test can replace. It locks each topic alone, so a transaction can commit late. */
import { type BrokerFactory, type BrokerMessage, type ClusterRequests, openClusterBroker } from 'isthmus/testing';
import { createLayout } from '../../../../src/modules/layout/index.js';
import { planParts } from '../../../../src/modules/re-batcher/index.js';
import { FULL_RANGE } from '../../../../src/modules/ring/index.js';
import { decode, encode, stampOf } from '../../../../src/replication/cluster/memory/format.js';
import {
  type ClusterStore,
  deleteTopic,
  type MemoryBatch,
  MemoryBroker,
  replicateCluster,
  type StoreChanges,
  type TopicWrites,
} from '../../../../src/replication/index.js';
import { MemoryStore } from '../../../replication/cluster/memory-store.js';

/** A `creation` is that of a client, and `createTopic` that of the replication. `other` is a record. */
export type Kind = 'write' | 'creation' | 'createTopic' | 'deletion' | 'generation' | 'layout' | 'copy' | 'other';

/** The record of the changes of one store. */
export interface Journal {
  /** A change begins. The result is called in the same step as its commit, and can return work for one statement later. */
  begin(topic: string, kind: Kind): () => (() => void) | undefined;
  /** `statement` stands for one round trip to the database. */
  changes(since: string | undefined, statement: () => Promise<void>, process: number): Promise<StoreChanges>;
  /** Returns the function that puts the backup back. */
  backUp(): () => void;
  /** A process starts, or the replica begins or ends to lag. */
  take?(event: 'start' | 'pause' | 'resume'): void;
}

export interface Variant {
  readonly journal: (life: () => string | undefined) => Journal;
  /** Further members of the store. Only `testBroker` gets them, because the replication may refuse them first. */
  readonly store?: object;
  readonly without?: readonly ('intercept' | 'backUp')[];
  readonly hasLives?: boolean;
  readonly hasLifeOfEachStart?: boolean;
}

const KINDS: Partial<Record<keyof TopicWrites<unknown>, Kind>> = {
  createTopic: 'createTopic',
  deleteTopic: 'deletion',
  saveGeneration: 'generation',
  saveLayout: 'layout',
  append: 'copy',
  put: 'other',
};

export function setupWith(variant: Variant): BrokerFactory<ClusterRequests<MemoryBatch>> {
  return (cluster) => {
    const rows = new Rows(variant);
    return {
      open({ peers, wait, onError, signal }) {
        rows.start();
        const store = rows.storeOf(1);
        const senders = Object.fromEntries([...peers].map(([name, peer]) => [name, { send: peer.receive }]));
        const options = { cluster, format: MemoryBroker.format, wait, now: Date.now, onError, signal };
        return openClusterBroker({
          replication: replicateCluster(store, senders, { ...options, maxReplicaLagMs: 0 }),
          store: { ...store, ...variant.store },
          secondStore: rows.storeOf(2),
          createTopic: (topic) => rows.create(topic),
          deleteTopic: (topic) => deleteTopic(store, topic),
          produce: (topic, messages) => rows.produce(topic, messages),
          consume: (topic) => rows.consume(topic),
        });
      },
      pauseReplica() {
        rows.journal.take?.('pause');
        return () => rows.journal.take?.('resume');
      },
      ...(!variant.without?.includes('intercept') && { intercept: (step) => rows.intercept(step) }),
      ...(!variant.without?.includes('backUp') && { backUp: () => rows.backUp() }),
    };
  };
}

class Rows {
  readonly journal: Journal;
  readonly #memory: MemoryStore<MemoryBatch>;
  /** The number of consumed batches of each segment. */
  #cursors = new Map<string, number>();
  #step: () => Promise<void> | undefined = () => undefined;
  /** The changes of the open transaction of each topic. */
  readonly #open = new Map<string, ReturnType<Journal['begin']>[]>();

  constructor(private readonly variant: Variant) {
    const memory = new MemoryStore<MemoryBatch>({
      now: Date.now,
      savesGenerations: true,
      hasLives: variant.hasLives ?? true,
    });
    memory.before = (call, topic = '') => {
      if (call !== 'committed') return this.#step();
      for (const commit of this.#open.get(topic) ?? []) commit()?.();
      return undefined;
    };
    this.#memory = memory;
    this.journal = variant.journal(() => memory.life);
  }

  intercept(step: () => Promise<void> | undefined): void {
    this.#step = step;
  }

  start(): void {
    if (this.variant.hasLifeOfEachStart) this.#memory.beginLife();
    this.journal.take?.('start');
  }

  storeOf(process: number): ClusterStore<MemoryBatch> {
    const memory = this.#memory;
    return {
      listTopics: () => memory.listTopics(),
      listGenerations: async () => (await memory.listGenerations?.()) ?? [],
      topic: (name) => memory.topic(name),
      loadState: () => memory.loadState(),
      saveState: (text) => memory.saveState(text),
      transaction: (name, work) => memory.transaction(name, (topic) => work(this.#journaled(name, topic))),
      changes: (since) => this.journal.changes(since, async () => this.#step(), process),
    };
  }

  create(name: string): void {
    if (this.#memory.factsOf(name)?.exists) return;
    this.#memory.create(name, createLayout({ buckets: 1, nowMs: Date.now() }));
    this.journal.begin(name, 'creation')()?.();
  }

  async produce(name: string, messages: readonly BrokerMessage[]): Promise<void> {
    await this.#step();
    const commit = this.journal.begin(name, 'write');
    await this.#step();
    const active = this.#memory.factsOf(name)?.layout?.active ?? [];
    for (const part of planParts(decode(messages), FULL_RANGE, { cluster: 'memory', active })) {
      const batch = encode(part.messages);
      this.#memory.produce(name, batch, part.segmentId, stampOf(batch));
    }
    const later = commit();
    await this.#step();
    later?.();
  }

  consume(name: string) {
    const facts = this.#memory.factsOf(name);
    return [...(facts?.layout?.segments.keys() ?? [])].flatMap((segmentId) => {
      const key = `${name} ${facts?.generation} ${segmentId}`;
      const all = this.#memory.data(name, segmentId);
      const unconsumed = all.slice(this.#cursors.get(key) ?? 0);
      this.#cursors.set(key, all.length);
      return unconsumed.map((messages) => ({ segmentId, messages }));
    });
  }

  backUp(): () => void {
    const [snapshot, cursors, putBack] = [this.#memory.snapshot(), new Map(this.#cursors), this.journal.backUp()];
    return () => {
      this.#memory.restore(snapshot);
      this.#cursors = cursors;
      putBack();
    };
  }

  /** The generation that a deletion saves belongs to that deletion. */
  #journaled(name: string, topic: TopicWrites<MemoryBatch>): TopicWrites<MemoryBatch> {
    const commits: ReturnType<Journal['begin']>[] = [];
    this.#open.set(name, commits);
    let isDeletion = false;
    const writes = Object.entries(KINDS).map(([call, kind]) => [
      call,
      (...args: unknown[]) => {
        isDeletion ||= kind === 'deletion';
        commits.push(this.journal.begin(name, isDeletion ? 'deletion' : kind));
        return Reflect.apply(Reflect.get(topic, call), topic, args);
      },
    ]);
    return { ...topic, ...Object.fromEntries(writes) };
  }
}
