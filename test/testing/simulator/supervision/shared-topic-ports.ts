import type { Layout } from '../../../../src/modules/layout/index.js';
import type { DirectionConnection, SupervisedTopic } from '../../../../src/supervisor/ports/index.js';
import { directionKey } from './stage.js';
import { TopicPorts } from './topic-ports.js';

/** The further ports of a cluster like Pulsar. */
export class SharedTopicPorts extends TopicPorts {
  /** Calls `onRecreated` each time the topic is replaced by another one, until the ports are closed. */
  async followRecreations(onRecreated: (deleted: Layout) => void): Promise<void> {
    const { signal } = this.closing;
    let known = this.cluster.topics.get(this.name);
    while (!signal.aborted) {
      const [before, now] = [known, this.cluster.topics.get(this.name)];
      known = now ?? before;
      if (before !== undefined && before !== known) this.agent.process.later(() => onRecreated(before.memory.layout));
      await this.cluster.changes.changed(signal).catch(() => undefined);
    }
  }

  async connect(destination: SupervisedTopic): Promise<DirectionConnection> {
    const { agent } = this;
    const to = destination as SharedTopicPorts;
    const key = directionKey(this.name, this.cluster.name, to.cluster.name);
    await agent.call('connect', () => undefined);
    const source = this.source(to.cluster.name);
    const ports = { cursors: this.cursors(to.cluster.name), remote: to.remote(this.cluster.name) };
    const closed = agent.opens(`connection ${key}`);
    const closing = new AbortController();
    const isRepairing = () => this.repairs + to.repairs > 0;
    agent.open.add(`membership ${key}`);
    return {
      ...ports,
      // The supervisor reads the source when it creates the replicator.
      get source() {
        agent.check(!isRepairing(), 'repair', `starts the replicator ${key} during a repair`);
        return source;
      },
      pauses: to.followPauses(key, closing.signal),
      async close() {
        agent.check(
          !agent.open.has(`replicator ${key}`),
          'closing',
          `closes the connection of the running replicator ${key}`,
        );
        closing.abort();
        await agent.call('close', () => undefined).finally(closed);
      },
      leave() {
        agent.check(!agent.open.has(`connection ${key}`), 'closing', `leaves ${key} while it is connected`);
        agent.open.delete(`membership ${key}`);
      },
    };
  }

  /** The stored pauses of a direction to this cluster. The process learns of each change after a delay. */
  private followPauses(key: string, signal: AbortSignal): NonNullable<DirectionConnection['pauses']> {
    const { agent, cluster } = this;
    const read = () => new Set(cluster.pauses.has(key) ? [undefined] : []);
    const listeners = new Set<() => void>();
    const pauses = {
      paused: read(),
      onChange: (listener: () => void) => {
        listeners.add(listener);
        return () => void listeners.delete(listener);
      },
    };
    agent.ban(key, 'stored pause', () => !signal.aborted && pauses.paused.size > 0);
    const follow = async () => {
      for (;;) {
        if (read().size === pauses.paused.size) await cluster.changes.changed(signal);
        else {
          await agent.process.clock.sleep(agent.stage.delayMs(), signal);
          pauses.paused = read();
          for (const listener of listeners) listener();
        }
      }
    };
    void follow().catch(() => undefined);
    return pauses;
  }

  async repairLayout(deleted: readonly Layout[]): Promise<void> {
    const { agent } = this;
    agent.check(
      !agent.open.has(this.controllerName),
      'repair',
      `repairs the layout while its ${this.controllerName} runs`,
    );
    if (deleted.length === 0) return agent.call('repair', () => undefined);
    agent.stage.count('repair');
    this.repairs++;
    await agent.process.clock.sleep(Math.floor(agent.stage.random() * 3_000), new AbortController().signal);
    this.repairs--;
  }

  stopAutomaticMerges(): Promise<string | undefined> {
    return this.agent.call('stopAutomaticMerges', () => undefined);
  }
}
