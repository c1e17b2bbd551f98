/**
 * Two nodes of one cluster, as their operator sees them together. Each call goes to the nodes that the manual names, and the status is
 * that of the worst node, as in the alerts.
 */

import { isAfter } from '../../../../src/modules/entry/index.js';
import type {
  ClusterReplication,
  ClusterStatus,
  ClusterStore,
  Peer,
  PeerStatus,
} from '../../../../src/replication/index.js';
import type { Time } from '../../send-queue/loop/stage.js';
import { Coordinator } from '../coordinator.js';
import type { Dice } from './dice.js';
import type { Replicate } from './host.js';
import type { Site } from './site.js';

type Replication = ClusterReplication<string>;

interface Node {
  readonly name: string;
  readonly replication: Replication;
  readonly signal: { aborted: boolean };
}

export class Nodes {
  readonly #coordinator: Coordinator;
  #running: Node[] = [];
  #peers: Record<string, Peer<string>> = {};
  #options: Parameters<Replicate>[2] | undefined;
  #starts = 0;

  constructor(
    private readonly site: Pick<Site, 'store'>,
    private readonly parts: { time: Time; dice: Dice; replicate: Replicate; onFailure(error: Error): void },
  ) {
    this.#coordinator = new Coordinator(site.store, parts.time);
  }

  /** A process that only receives takes no share. */
  get storeOfReceiver(): ClusterStore<string> {
    return this.#coordinator.storeOf('receiver');
  }

  start(peers: Readonly<Record<string, Peer<string>>>, options: Parameters<Replicate>[2]): Replication {
    this.#peers = { ...peers };
    this.#options = options;
    this.#running = [this.#startNode(), this.#startNode()];
    return this.#together(options.signal);
  }

  /** The take-over of a dead node's topic is still to come, although a wait can have borrowed that topic. */
  takenAtMs(topic: string): number {
    return this.#isInShare(topic) ? (this.#coordinator.takenAtMs.get(topic) ?? 0) : this.parts.time.nowMs;
  }

  killAll(): void {
    for (const node of this.#running) this.#end(node, true);
  }

  /** A new node takes the place of one that stops or is killed. */
  replaceOne(isKilled: boolean): void {
    this.#end(this.#any(), isKilled);
    this.#running.push(this.#startNode());
  }

  handOver(topic: string): void {
    const other = this.#running.find(({ name }) => name !== this.#coordinator.ownerOf(topic));
    if (other !== undefined) this.#coordinator.preferred.set(topic, other.name);
  }

  #startNode(): Node {
    if (this.#options === undefined) throw new Error('the cluster has not started');
    const [name, signal] = [`node ${++this.#starts}`, { aborted: false }];
    const store = this.#coordinator.storeOf(name);
    const replication = this.parts.replicate(store, this.#peers, { ...this.#options, signal });
    replication.done.catch(this.parts.onFailure);
    return { name, replication, signal };
  }

  #end(node: Node, isKilled: boolean): void {
    if (isKilled) this.#coordinator.kill(node.name);
    node.signal.aborted = true;
    this.#running = this.#running.filter((one) => one !== node);
  }

  #isInShare(topic: string): boolean {
    return this.#running.some(({ name }) => this.#coordinator.shares.get(name)?.includes(topic));
  }

  #any(): Node {
    return this.parts.dice.pick(this.#running) as Node;
  }

  #together(signal: { readonly aborted: boolean } | undefined): Replication {
    const all = () => this.#running.map(({ replication }) => replication);
    /** The operator repeats a call whose node has ended. */
    const onAny = async <Value>(call: (node: Replication) => Promise<Value>, node = this.#any()): Promise<Value> => {
      try {
        return await call(node.replication);
      } catch (error) {
        if (node.signal.aborted && !signal?.aborted) return onAny(call);
        throw error;
      }
    };
    const onEach = async (call: (node: Replication) => Promise<void>): Promise<void> => {
      const nodes = [...this.#running];
      const results = await Promise.allSettled(nodes.map((node) => call(node.replication)));
      if (!signal?.aborted && nodes.some((node) => node.signal.aborted)) return onEach(call);
      for (const result of results) if (result.status === 'rejected') throw result.reason;
    };
    const ownerOf = (topic: string) =>
      this.#running.find(({ name }) => name === this.#coordinator.ownerOf(topic)) ?? this.#any();
    return {
      done: new Promise(() => undefined),
      receive: (request) => this.#any().replication.receive(request),
      wake(topic, segmentId) {
        for (const node of all()) node.wake(topic, segmentId);
      },
      addPeer: (name, peer) => {
        this.#peers[name] = peer;
        // A repeated call must not bring back an earlier rule.
        return onEach((node) => node.addPeer(name, this.#peers[name] ?? peer));
      },
      removePeer: (name) => {
        delete this.#peers[name];
        return onEach((node) => node.removePeer(name));
      },
      pause: (peer, topic) => onAny((node) => node.pause(peer, topic)),
      resume: (peer, topic) => onAny((node) => node.resume(peer, topic)),
      skip: (batch) => ownerOf(batch.topic.name).replication.skip(batch),
      changeLayout: (topic, operation) => ownerOf(topic).replication.changeLayout(topic, operation),
      sendCopiesOf: (origin, options) => onAny((node) => node.sendCopiesOf(origin, options)),
      untilCopied: (write, options) => onAny((node) => node.untilCopied(write, options)),
      untilAllCopied: (options) => onAny((node) => node.untilAllCopied(options)),
      deletableUpTo: (topic, segmentId) =>
        all()
          .map((node) => node.deletableUpTo(topic, segmentId))
          .reduce((most, one) => (one !== undefined && isAfter(one, most) ? one : most)),
      pruneSegments: async (topic, isConsumed) =>
        (await Promise.all(all().map((node) => node.pruneSegments(topic, isConsumed)))).flat(),
      status: () => this.#status(),
      laggingTopics: (options) => all().flatMap((node) => node.laggingTopics(options)),
      topicStatus: (topic) => ownerOf(topic).replication.topicStatus(topic),
    };
  }

  /** No node speaks for a topic between two owners. */
  #status(): ClusterStatus {
    const [first, second] = this.#running.map(({ replication }) => replication.status()) as [
      ClusterStatus,
      ClusterStatus,
    ];
    const hasGap = !this.site.store.names().every((topic) => this.#isInShare(topic));
    const problems = [...first.problems, ...second.problems, ...(hasGap ? ['A topic has no sender.'] : [])];
    const peers = first.peers.map((one) => {
      const sum = sumOf(
        one,
        second.peers.find(({ peer }) => peer === one.peer),
      );
      return hasGap ? { ...sum, lagMs: undefined } : sum;
    });
    return { ...first, health: problems.length === 0 ? 'healthy' : 'unhealthy', problems, peers };
  }
}

function sumOf(one: PeerStatus, other: PeerStatus | undefined): PeerStatus {
  if (other === undefined) return { ...one, lagMs: undefined };
  const topics = { ...one.topics };
  for (const state of Object.keys(topics) as (keyof typeof topics)[]) topics[state] += other.topics[state];
  return {
    ...one,
    state: other.state === 'paused' ? other.state : one.state,
    lagMs: one.lagMs === undefined || other.lagMs === undefined ? undefined : Math.max(one.lagMs, other.lagMs),
    topics,
    blocked: [...one.blocked, ...other.blocked],
  };
}
