/** The clusters east and west, whose nodes come and go. A load balancer gives the requests to the nodes in turn. */
import { onTestFinished } from 'vitest';
import {
  type ClusterReplication,
  type ClusterStore,
  type Peer,
  type PeerStatus,
  replicateCluster,
} from '../../../src/replication/index.js';
import type { Time } from '../send-queue/loop/stage.js';
import { Coordinator } from './coordinator.js';
import type { MemoryStoreOptions } from './memory-store.js';
import { FORMAT, newStage, type StageCluster } from './stage.js';

export interface Node extends ClusterReplication<string> {
  stop(): void;
  kill(): void;
  /** For its first peer. */
  peerStatus(): PeerStatus;
}

interface NodeOptions {
  readonly peers?: Record<string, Peer<string>>;
  readonly cluster?: string;
  readonly change?: (store: ClusterStore<string>) => Partial<ClusterStore<string>>;
}

/** By default, `other` is the only peer of a node. */
export function withNodes(site: StageCluster, other: string, time: Time) {
  const coordinator = new Coordinator(site.store, time);
  const running = new Set<Node>();
  let requests = 0;
  const balancer = { pick: (): Node | undefined => [...running][requests++ % running.size] };
  site.receive = (request) => (balancer.pick()?.receive ?? site.receiver)(request);

  function start(name: string, { peers, cluster = site.name, change }: NodeOptions = {}): Node {
    const controller = new AbortController();
    const store = coordinator.storeOf(name);
    const replication = replicateCluster({ ...store, ...change?.(store) }, peers ?? { [other]: site.peer(other) }, {
      cluster,
      format: FORMAT,
      wait: time.wait,
      now: () => time.nowMs,
      onError: (report) => site.reports.push(report),
      signal: controller.signal,
    });
    const node: Node = {
      ...replication,
      stop() {
        running.delete(node);
        controller.abort();
      },
      kill() {
        coordinator.kill(name);
        node.stop();
      },
      peerStatus: () => replication.status().peers[0] as PeerStatus,
    };
    onTestFinished(() => node.stop());
    running.add(node);
    return node;
  }

  /** Creates a topic that goes to this node. */
  function create(topic: string, node: string, layout?: Parameters<StageCluster['create']>[1]) {
    coordinator.preferred.set(topic, node);
    return site.create(topic, layout);
  }

  return {
    store: site.store,
    route: site.to(other),
    peer: (options?: Partial<Peer<string>>) => site.peer(other, options),
    produce: site.produce.bind(site),
    codes: () => site.codes(),
    receiver: site.receiver,
    coordinator,
    balancer,
    start,
    create,
  };
}

export function nodesStage(storeOptions: MemoryStoreOptions<string> = {}) {
  const stage = newStage(['east', 'west'], { namesChanges: true, hasLives: true, ...storeOptions });
  const { time } = stage;

  return { ...stage, east: withNodes(stage.east, 'west', time), west: withNodes(stage.west, 'east', time) };
}

/** The node `one` of east sends the topic `a`, and the node `two` sends `b`. West only receives. */
export async function twoNodes(storeOptions?: MemoryStoreOptions<string>) {
  const stage = nodesStage(storeOptions);
  const { east } = stage;
  const [a, b] = [east.create('a', 'one'), east.create('b', 'two')];
  const [one, two] = [east.start('one'), east.start('two')];
  await stage.pass(3_000);
  return { ...stage, a, b, one, two };
}
