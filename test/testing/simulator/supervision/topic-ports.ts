/** The ports of one topic on one cluster, in one process. They check what the supervisor does with them. */
import type { Layout } from '../../../../src/modules/layout/index.js';
import type {
  CursorStore,
  EntrySource,
  LayoutHost,
  RemoteTopic,
  SupervisedTopic,
} from '../../../../src/supervisor/ports/index.js';
import { Outage } from '../../../../src/testing/simulator/process.js';
import type { Agent } from './agent.js';
import type { SimulatedCluster } from './cluster.js';
import { directionKey } from './stage.js';
import type { StoredTopic } from './stored-topic.js';

/** The ports that every broker gives. The source, the remote and the cursors fail once their topic is deleted. */
export class TopicPorts implements SupervisedTopic {
  protected readonly closing = new AbortController();
  /** The number of repairs after a recreation that are in progress. */
  protected repairs = 0;
  private readonly closed: () => void;

  constructor(
    protected readonly agent: Agent,
    readonly cluster: SimulatedCluster,
    protected readonly name: string,
    private readonly clusters: ReadonlyMap<string, SimulatedCluster>,
  ) {
    this.closed = agent.opens(`topic ${name} on ${cluster.name}`);
  }

  protected get controllerName(): string {
    return `controller ${this.name} on ${this.cluster.name}`;
  }

  close(): void {
    const { agent, name, cluster } = this;
    const directions = [...this.clusters.keys()].flatMap((other) => [
      directionKey(name, cluster.name, other),
      directionKey(name, other, cluster.name),
    ]);
    const users = [this.controllerName, ...directions.flatMap((key) => [`replicator ${key}`, `connection ${key}`])];
    for (const user of users) agent.check(!agent.open.has(user), 'closing', `closes a topic that its ${user} uses`);
    this.closing.abort();
    this.closed();
  }

  private stored(): StoredTopic {
    const stored = this.cluster.topics.get(this.name);
    if (stored === undefined) throw new Outage(`${this.name} does not exist on ${this.cluster.name}`);
    return stored;
  }

  /** Makes a call that fails if the topic was deleted. */
  private call<T>(stored: StoredTopic, name: string, serve: () => Promise<T>): Promise<T> {
    return this.agent.call(name, () => {
      if (stored.isDeleted) throw new Outage('the topic was deleted');
      return serve();
    });
  }

  /** Yields the layout of `first`, and then each change, also the layout of a later topic with the same name. */
  private async *layouts(first: StoredTopic | undefined, signal: AbortSignal): AsyncIterable<Layout> {
    let seen: Layout | undefined;
    while (!signal.aborted) {
      const layout = (seen === undefined && first ? first : this.cluster.topics.get(this.name))?.memory.layout;
      if (layout === undefined || layout === seen) await this.cluster.changes.changed(signal);
      else {
        seen = layout;
        await this.agent.call('layouts', () => undefined);
        if (!signal.aborted) yield layout;
      }
    }
  }

  source(to: string): EntrySource {
    const { agent, cluster } = this;
    const stored = this.stored();
    const source = stored.memory.source(to);
    const claim = async (segmentId: number, signal: AbortSignal) => {
      const { ending, release } = await stored.claims(to).claim(agent.process, segmentId, signal);
      // A release never fails for good, because a real cluster also ends the claim when the connection is closed.
      const insist = async () => release();
      return { ending, release: () => insist().catch(insist) };
    };
    return {
      cluster: cluster.name,
      ...(agent.stage.isShared ? { claim } : {}),
      layouts: (signal) => {
        agent.runs(`replicator ${directionKey(this.name, cluster.name, to)}`, signal);
        return this.layouts(stored, signal);
      },
      lastPosition: (id) => this.call(stored, 'lastPosition', () => source.lastPosition(id)),
      acknowledged: (id) => this.call(stored, 'acknowledged', () => source.acknowledged(id)),
      backlog: (id) => this.call(stored, 'backlog', () => source.backlog(id)),
      read: (id, after, options) => this.call(stored, 'read', () => source.read(id, after, options)),
      acknowledge: (id, position) => this.call(stored, 'acknowledge', () => source.acknowledge(id, position)),
      release: () => this.call(stored, 'release', () => source.release()),
    };
  }

  cursors(to: string): CursorStore {
    const cursors = this.stored().memory.cursors(to);
    return {
      load: () => this.agent.call('load', () => cursors.load()),
      write: (records) => this.agent.call('write', () => cursors.write(records)),
    };
  }

  remote(from: string): RemoteTopic {
    const { agent, cluster } = this;
    const stored = this.stored();
    const remote = stored.memory.remote(from);
    const key = directionKey(this.name, from, cluster.name);
    const layouts = (signal: AbortSignal) => this.layouts(stored, signal);
    const open: RemoteTopic['open'] = async (source, segmentId, onResult) => {
      const opened = await remote.open(source, segmentId, onResult);
      if (opened.type !== 'opened') return opened;
      const { producer } = opened;
      if (agent.process.isAlive) agent.process.onDeath.push(() => void producer.close());
      else await producer.close();
      const send: typeof producer.send = (entry) => {
        for (const [reason, applies] of agent.bans.get(key) ?? []) {
          agent.check(!applies(), reason === 'halt' ? 'halt' : 'pause', `sends ${key} during a ${reason}`);
        }
        producer.send(entry);
      };
      return { ...opened, producer: { send, barrier: () => producer.barrier(), close: () => producer.close() } };
    };
    return {
      ...remote,
      async *layouts(signal) {
        for await (const { epoch, active, segments } of layouts(signal))
          yield { cluster: cluster.name, epoch, active, segments };
      },
      open: (source, segmentId, onResult) => this.call(stored, 'open', () => open(source, segmentId, onResult)),
      watermark: (source, segmentId) => this.call(stored, 'watermark', () => remote.watermark(source, segmentId)),
    };
  }

  layoutHost(isLeader: () => boolean): LayoutHost {
    const { agent, cluster } = this;
    const call = <T>(name: string, serve: (host: ReturnType<StoredTopic['memory']['layoutHost']>) => Promise<T>) =>
      agent.call(name, () => serve(this.stored().memory.layoutHost()).finally(() => cluster.changes.wake()));
    agent.check(this.repairs === 0, 'repair', `starts the ${this.controllerName} during a repair`);
    return {
      store: {
        load: () => call('loadLayout', ({ store }) => store.load()),
        watch: (signal) => {
          agent.runs(this.controllerName, signal);
          return this.layouts(undefined, signal);
        },
        commit: (epoch, layout) => {
          const stored = cluster.topics.get(this.name);
          return call('commit', async ({ store }) => {
            const createdAtMs = ({ segments }: Layout) => segments.get(0)?.createdAtMs;
            const isSameTopic =
              stored?.isDeleted === false && createdAtMs(stored.memory.layout) === createdAtMs(layout);
            if (!isLeader() || !isSameTopic) return { type: 'failed', reason: 'the leader or the topic has changed' };
            agent.check(
              cluster.lease?.process === agent.process,
              'lease',
              `changes a layout on ${cluster.name} without the lease`,
            );
            return store.commit(epoch, layout);
          });
        },
      },
      segments: {
        supports: { atomicLayoutChange: true },
        list: () => call('list', ({ segments }) => segments.list()),
        create: async () => undefined,
        // Storing the layout has sealed the segments.
        seal: async () => undefined,
      },
    };
  }
}
