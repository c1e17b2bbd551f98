/**
 * Simulates clusters with layout controllers, which change the topics that replicators copy. All run on one virtual clock, and
 * one seed decides all random choices.
 */
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { checkComplete, settle } from '../checks/settling.js';
import { checkTheorem } from '../checks/theorem.js';
import { ANTI_ENTROPY_MS, Controllers } from '../controllers/controllers.js';
import { ReplicationWorld } from './replication-world.js';
import type { SimulationSchedule, SimulationSettings } from './schedule.js';

/** Layouts count as stable after this many milliseconds without a change. Covers two periodic controller state exchanges. */
const QUIET_MS = 2 * ANTI_ENTROPY_MS + 400;
const REST_LIMIT_MS = 120_000;

export class ClusterWorld extends ReplicationWorld {
  readonly controllers: Controllers;

  constructor(schedule: SimulationSchedule, settings: SimulationSettings) {
    super(schedule, settings);
    this.controllers = new Controllers(this, schedule.hosts, schedule.seed ^ 0x5eed);
  }

  override calm(): void {
    super.calm();
    this.controllers.calm();
  }

  /** Recreates topics and restarts their layout controllers, which would otherwise keep the state of the deleted topics. */
  override recreate(indexes: readonly number[], how?: 'recreated' | 'rebuilt'): void {
    const names = indexes.map((index) => this.topicAt(index).cluster);
    for (const name of names) this.controllers.crash(name);
    super.recreate(indexes, how);
    for (const name of names) this.controllers.elect(name);
  }

  /** Runs until all entries are replicated and no controller changes anything, then checks the final state. */
  async settle(): Promise<void> {
    await settle(this);
    await this.rest();
    await settle(this);
    checkComplete(this);
    const complaint = checkTheorem(this.controllers);
    if (complaint !== undefined) throw new BrokenInvariant(`theorem: ${complaint}`);
    for (const { cluster, layout, logs } of this.topics) {
      const stuck = layout.active.find(({ segmentId }) => logs.get(segmentId)?.sealed !== false);
      if (stuck !== undefined) {
        throw new BrokenInvariant(`theorem: segment ${stuck.segmentId} of ${cluster} is active and takes no writes`);
      }
    }
  }

  private async rest(): Promise<void> {
    const { controllers, timeline, clock } = this;
    const untilMs = clock.nowMs + REST_LIMIT_MS;
    controllers.changed();
    while (clock.nowMs < controllers.lastChangeAtMs + QUIET_MS) {
      if (!(await timeline.step())) return;
      if (clock.nowMs > untilMs) throw new BrokenInvariant('convergence: the controllers do not come to rest');
    }
  }
}
