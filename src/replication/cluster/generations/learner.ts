/**
 * Asks each peer for its generations, and stores those of the names that have no topic here. Otherwise a new or rebuilt cluster would
 * create such a name in a generation that its peers have deleted.
 */
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { ClusterClock } from '../clock.js';
import { RECHECK_MS } from '../intervals.js';
import type { PeerLink } from '../link/index.js';
import type { TopicRule } from '../options.js';
import { inTransaction, readFacts } from '../records.js';
import type { ClusterStore, TopicId } from '../store.js';
import { admits } from '../topic-rule.js';
import type { Listed, ListJob } from '../wire/index.js';
import { digestOf } from './digest.js';
import { readGenerations } from './listing.js';
import { saveGeneration } from './store-parts.js';

const RETRY_MS = 10_000;

/** A peer that has joined. Its link closes when it leaves. */
interface LinkedPeer {
  readonly name: string;
  readonly isRunning: boolean;
  readonly rule: TopicRule | undefined;
  readonly link: Pick<PeerLink<unknown>, 'listGenerations'>;
}

/** The result of a comparison. It stays true while both lists keep their digests. */
interface Comparison {
  readonly ownDigest: string;
  readonly peerDigest: string | undefined;
  /** The names whose generation is higher on the peer than here. */
  readonly higher: readonly TopicId[];
}

/** The generations of this cluster. */
interface OwnList {
  readonly topics: readonly TopicId[];
  readonly digest: string;
}

export class Learner<Data> {
  /** The time of the next round. It is infinite during a round. */
  readonly #dueMs = new WeakMap<LinkedPeer, number>();
  readonly #compared = new WeakMap<LinkedPeer, Comparison>();

  constructor(
    private readonly store: ClusterStore<Data>,
    private readonly clock: ClusterClock,
    private readonly peers: ReadonlyMap<string, LinkedPeer>,
  ) {}

  /** A store without `listGenerations` deletes no topic. */
  start(): void {
    if (this.store.listGenerations !== undefined) this.clock.every(TICK_MS, () => this.#tick());
  }

  /** The regular rounds of all peers begin in the same tick, and share one list. */
  #tick(): void {
    let own: Promise<OwnList> | undefined;
    for (const peer of this.peers.values()) {
      if (!peer.isRunning || this.clock.nowMs < (this.#dueMs.get(peer) ?? 0)) continue;
      this.#dueMs.set(peer, Number.POSITIVE_INFINITY);
      own ??= this.#readOwn();
      const listing = own;
      this.clock.start(() => this.#round(peer, listing));
    }
  }

  /** Only the list shows that a failover has undone a generation, so each round reads it. */
  async #readOwn(): Promise<OwnList> {
    const topics = await this.#call('listGenerations', () => readGenerations(this.store));
    return { topics, digest: digestOf(topics) };
  }

  async #round(peer: LinkedPeer, listing: Promise<OwnList>): Promise<void> {
    const failures: unknown[] = [];
    try {
      const own = await listing;
      const comparison = await this.#compare(peer, own);
      const learned: TopicId[] = [];
      for (const topic of comparison.higher) {
        try {
          if (await this.#call('saveGeneration', () => this.#learn(topic))) learned.push(topic);
        } catch (cause) {
          // A name that fails must not hold up the other names.
          failures.push(cause);
        }
      }
      this.#compared.set(peer, afterLearning(comparison, own, learned));
    } catch (cause) {
      failures.push(cause);
    }
    const { nowMs } = this.clock;
    // A later round finds a topic that was created and deleted during an outage, and repeats what a failover has undone.
    this.#dueMs.set(peer, nowMs + (failures.length > 0 ? RETRY_MS : RECHECK_MS - (nowMs % RECHECK_MS)));
    if (failures.length === 0 || this.peers.get(peer.name) !== peer) return;
    const facts = { peer: peer.name, cause: failures[0] };
    this.clock.report('callFailed', 'learning the generations of the peer has failed', facts);
  }

  /** The peer sends no names if both lists are unchanged. After a change of this cluster's list, it sends none if both are equal. */
  async #compare(peer: LinkedPeer, own: OwnList): Promise<Comparison> {
    const last = this.#compared.get(peer);
    const ifEqual = { ownDigest: own.digest, peerDigest: digestFor(peer, own), higher: [] };
    const expected = last?.ownDigest === own.digest && last.peerDigest !== undefined ? last : ifEqual;
    let page = await pageOf(peer, { unless: expected.peerDigest });
    if (page.digest === expected.peerDigest) return expected;

    const known = new Map(own.topics.map(({ name, generation }) => [name, generation]));
    const higher: TopicId[] = [];
    let peerDigest = page.digest;
    for (;;) {
      for (const topic of page.topics) if (topic.generation > (known.get(topic.name) ?? 0)) higher.push(topic);
      if (!page.hasMore) return { ownDigest: own.digest, peerDigest, higher };
      page = await pageOf(peer, { after: page.topics.at(-1)?.name });
      // No digest stands for the pages of different lists.
      if (page.digest !== peerDigest) peerDigest = undefined;
    }
  }

  /**
   * Returns whether the name has at least this generation afterwards. A topic that exists keeps its generation, because its messages
   * can be those that the peer has deleted.
   */
  #learn({ name, generation }: TopicId): Promise<boolean> {
    return inTransaction(this.store, name, async (topic) => {
      const facts = await readFacts(topic);
      if (facts.generation >= generation) return true;
      if (!facts.exists) await saveGeneration(topic, { exists: false, generation });
      return !facts.exists;
    });
  }

  /** The clock reports a call that hangs, and starts no call after the end of the replication. */
  async #call<Value>(name: string, work: () => Promise<Value>): Promise<Value> {
    const outcome = await this.clock.call(name, work, {});
    if ('cause' in outcome) throw outcome.cause;
    return outcome.value;
  }
}

/** A digest of all names would let the peer test its guess of an excluded name. */
function digestFor({ rule }: LinkedPeer, own: OwnList): string {
  return rule === undefined ? own.digest : digestOf(own.topics.filter(({ name }) => admits(rule, name)));
}

async function pageOf({ link }: LinkedPeer, page: Omit<ListJob, 'kind'>): Promise<Listed> {
  const answer = await link.listGenerations(page);
  if (answer.type === 'failed') throw new Error(answer.reason);
  return answer;
}

/** The learned names have changed the list of this cluster. That alone is no reason to fetch the names again. */
function afterLearning(comparison: Comparison, own: OwnList, learned: readonly TopicId[]): Comparison {
  if (learned.length === 0) return comparison;
  const names = new Set(learned.map(({ name }) => name));
  const isOther = ({ name }: TopicId) => !names.has(name);
  const ownDigest = digestOf([...own.topics.filter(isOther), ...learned]);
  return { ...comparison, ownDigest, higher: comparison.higher.filter(isOther) };
}
