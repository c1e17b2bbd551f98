/** A simulated process that runs a supervisor. */
import { messageOf } from '../../../../src/modules/errors.js';
import type { Supervisor, SupervisorSettings } from '../../../../src/supervisor/runtime/index.js';
import { createSupervisor } from '../../../../src/supervisor/runtime/supervisor/index.js';
import { Outage } from '../../../../src/testing/simulator/process.js';
import { Agent } from './agent.js';
import type { SimulatedCluster } from './cluster.js';
import { clusterPorts } from './cluster-ports.js';
import type { Stage } from './stage.js';

export class SupervisorProcess {
  readonly agent: Agent;
  readonly supervisor: Supervisor;
  state: 'running' | 'stopping' | 'stopped' = 'running';

  constructor(stage: Stage, clusters: ReadonlyMap<string, SimulatedCluster>, id: number, settings: SupervisorSettings) {
    const agent = new Agent(stage, id);
    const ports = Array.from(clusters, ([name, cluster]) =>
      clusterPorts(agent, cluster, clusters, () => this.supervisor.exchangeHandler(name)),
    );
    this.agent = agent;
    this.supervisor = createSupervisor(
      { clusters: ports, clock: agent.clock, random: { next: () => stage.random() } },
      {
        ...settings,
        codecs: {},
        sleepAfterMs: stage.sleeps ? 500 : undefined,
        replicator: { drainDelayMs: 3_000, backlogDelayMs: 20_000, maxReplicaLagMs: 0 },
      },
    );
    this.supervisor.start();
    void this.followEvents(stage);
  }

  get isRunning(): boolean {
    return this.state === 'running' && this.agent.process.isAlive;
  }

  private async followEvents(stage: Stage): Promise<void> {
    for await (const event of this.supervisor) {
      if (event.type === 'controller' || event.type === 'replicator') continue;
      stage.trace(() => `${this.agent.process.name} reports ${JSON.stringify(event)}`);
      stage.count(`event ${event.type}`);
      if (event.type === 'failed') this.agent.check(event.error instanceof Outage, 'error', messageOf(event.error));
    }
  }

  async stop(): Promise<void> {
    const { agent } = this;
    this.state = 'stopping';
    await this.supervisor.stop();
    agent.check(agent.open.size === 0, 'stopping', `has stopped, and left open: ${[...agent.open].join(', ')}`);
    this.state = 'stopped';
  }
}
