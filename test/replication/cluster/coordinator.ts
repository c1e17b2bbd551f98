/** Divides the topics of a store among its nodes, as the leases of a database do. */
import type { ClusterStore, TopicShare } from '../../../src/replication/index.js';
import { hashKey } from '../../../src/replication/send-queue/index.js';
import type { MemoryStore } from './memory-store.js';

/** So long do the topics of a killed node have no sender. */
export const LEASE_MS = 6_000;

export class Coordinator {
  /** The nodes that hold a share. */
  readonly nodes = new Set<string>();
  /** A topic goes to the node that is named here, while that node holds a share. */
  readonly preferred = new Map<string, string>();
  /** The last share that each node has read. */
  readonly shares = new Map<string, readonly string[]>();
  /** When each topic has last appeared in the share of a node. */
  readonly takenAtMs = new Map<string, number>();
  /** Their `leave` does not arrive. */
  readonly #killed = new Set<string>();

  constructor(
    private readonly store: MemoryStore<string>,
    private readonly time: { readonly nowMs: number; schedule(ms: number, work: () => void): unknown },
  ) {}

  ownerOf(topic: string): string | undefined {
    const preferred = this.preferred.get(topic);
    if (preferred !== undefined && this.nodes.has(preferred)) return preferred;
    const weightOf = (node: string) => hashKey(`${node} ${topic}`);
    return [...this.nodes].sort((a, b) => weightOf(b) - weightOf(a))[0];
  }

  kill(node: string): void {
    this.#killed.add(node);
    this.time.schedule(LEASE_MS, () => this.nodes.delete(node));
  }

  /** The store as one node has it. */
  storeOf(node: string): ClusterStore<string> {
    const { store } = this;
    const { changes, listGenerations } = store;
    return {
      ...(changes && { changes }),
      ...(listGenerations && { listGenerations }),
      keepsTags: store.keepsTags,
      listTopics: () => store.listTopics(),
      topic: (name) => store.topic(name),
      transaction: (name, work) => store.transaction(name, work),
      loadState: () => store.loadState(),
      saveState: () => Promise.reject(new Error('a node must write the record with replaceState')),
      replaceState: (previous, text) => store.compareAndSetState(previous, text),
      share: () => this.#shareOf(node),
    };
  }

  #shareOf(node: string): TopicShare {
    this.nodes.add(node);
    return {
      listTopics: async () => {
        const share = this.store.names().filter((topic) => this.ownerOf(topic) === node);
        for (const topic of new Set(share).difference(new Set(this.shares.get(node))))
          this.takenAtMs.set(topic, this.time.nowMs);
        this.shares.set(node, share);
        return share;
      },
      ownerOf: async (topic) => this.ownerOf(topic),
      leave: () => this.#killed.has(node) || this.nodes.delete(node),
    };
  }
}
