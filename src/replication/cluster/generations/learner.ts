/**
 * Asks each peer for its generations, and stores those of the names that have no topic here. Otherwise a new or rebuilt cluster would
 * create such a name in a generation that its peers have deleted.
 */
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { ClusterClock } from '../clock.js';
import type { PeerLink } from '../link/index.js';
import { inTransaction, readFacts } from '../records.js';
import type { ClusterStore, TopicId } from '../store.js';
import { readGenerations } from './listing.js';
import { saveGeneration } from './store-parts.js';

/** A later round finds a topic that was created and deleted during an outage, and repeats what a failover has undone. */
const ROUND_EVERY_MS = 600_000;
const RETRY_MS = 10_000;

/** A peer that has joined. Its link closes when it leaves. */
interface LinkedPeer {
  readonly name: string;
  readonly isRunning: boolean;
  readonly link: Pick<PeerLink<unknown>, 'listGenerations'>;
}

export class Learner<Data> {
  /** The time of the next round. It is infinite during a round. */
  readonly #dueMs = new WeakMap<LinkedPeer, number>();

  constructor(
    private readonly store: ClusterStore<Data>,
    private readonly clock: ClusterClock,
    private readonly peers: ReadonlyMap<string, LinkedPeer>,
  ) {}

  /** A store without `listGenerations` deletes no topic. */
  start(): void {
    if (this.store.listGenerations !== undefined) this.clock.every(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    for (const peer of this.peers.values()) {
      if (!peer.isRunning || this.clock.nowMs < (this.#dueMs.get(peer) ?? 0)) continue;
      this.#dueMs.set(peer, Number.POSITIVE_INFINITY);
      this.clock.start(() => this.#round(peer));
    }
  }

  async #round(peer: LinkedPeer): Promise<void> {
    const failures: unknown[] = [];
    try {
      for (const topic of await this.#findHigher(peer)) {
        // A name that fails must not hold up the other names.
        await this.#call('saveGeneration', () => this.#learn(topic)).catch((cause: unknown) => failures.push(cause));
      }
    } catch (cause) {
      failures.push(cause);
    }
    this.#dueMs.set(peer, this.clock.nowMs + (failures.length > 0 ? RETRY_MS : ROUND_EVERY_MS));
    if (failures.length === 0 || this.peers.get(peer.name) !== peer) return;
    const facts = { peer: peer.name, cause: failures[0] };
    this.clock.report('callFailed', 'learning the generations of the peer has failed', facts);
  }

  /** The names whose generation is higher on the peer than here. */
  async #findHigher({ link }: LinkedPeer): Promise<TopicId[]> {
    const ofPeer: TopicId[] = [];
    for (let hasMore = true; hasMore;) {
      const answer = await link.listGenerations(ofPeer.at(-1)?.name);
      if (answer.type === 'failed') throw new Error(answer.reason);
      for (const topic of answer.topics) ofPeer.push(topic);
      hasMore = answer.hasMore;
    }
    if (ofPeer.length === 0) return [];
    const own = await this.#call('listGenerations', () => readGenerations(this.store));
    const known = new Map(own.map(({ name, generation }) => [name, generation]));
    return ofPeer.filter(({ name, generation }) => generation > (known.get(name) ?? 0));
  }

  /** A topic that exists keeps its generation, because its messages can be those that the peer has deleted. */
  #learn({ name, generation }: TopicId): Promise<void> {
    return inTransaction(this.store, name, async (topic) => {
      const facts = await readFacts(topic);
      if (!facts.exists && facts.generation < generation) await saveGeneration(topic, { exists: false, generation });
    });
  }

  /** The clock reports a call that hangs, and starts no call after the end of the replication. */
  async #call<Value>(name: string, work: () => Promise<Value>): Promise<Value> {
    const outcome = await this.clock.call(name, work, {});
    if ('cause' in outcome) throw outcome.cause;
    return outcome.value;
  }
}
