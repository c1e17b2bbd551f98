/** The clusters and processes of one simulation. */

import type { SupervisorSettings } from '../../../../src/supervisor/runtime/index.js';
import { seededRandom } from '../../../../src/testing/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { SimulatedCluster } from './cluster.js';
import { CLUSTERS, type Stage } from './stage.js';
import { SupervisorProcess } from './supervisor-process.js';

export class World implements Stage {
  readonly timeline = new Timeline(true);
  readonly clock = this.timeline.clock;
  readonly random: () => number;
  readonly isShared: boolean;
  readonly clusters: ReadonlyMap<string, SimulatedCluster>;
  readonly processes: SupervisorProcess[];
  /** The processes that were replaced after they died or while they stopped. */
  readonly replaced: SupervisorProcess[] = [];
  /** The latest settings. A process may still have earlier ones. */
  settings: SupervisorSettings = { topics: { 'n/*': {} } };
  /** Ends the pauses. Called before the world settles. */
  readonly onHeal: (() => void)[] = [];
  private nextProcessId = 1;
  private createdAtMs = 0;

  constructor(
    seed: number,
    readonly sleeps: boolean,
    private readonly counts: Map<string, number>,
    private readonly onTrace?: (line: string) => void,
  ) {
    this.random = seededRandom(seed);
    this.isShared = seed % 2 === 1;
    this.clusters = new Map(CLUSTERS.map((name) => [name, new SimulatedCluster(name, this)]));
    this.processes = [this.newProcess(), this.newProcess()];
  }

  private newProcess(): SupervisorProcess {
    return new SupervisorProcess(this, this.clusters, this.nextProcessId++, this.settings);
  }

  /** Starts a new process for each one that has died or is stopping. */
  replaceEnded(): void {
    for (const [i, process] of this.processes.entries()) {
      if (process.isRunning) continue;
      this.replaced.push(process);
      this.processes[i] = this.newProcess();
    }
  }

  /** The creation time for a new topic. No two topics have the same one, because it identifies a recreated topic. */
  nextCreationMs(): number {
    this.createdAtMs = Math.max(this.createdAtMs + 1, this.clock.nowMs);
    return this.createdAtMs;
  }

  delayMs(): number {
    return this.random() < 0.02 ? Math.floor(this.random() * 500) : Math.floor(this.random() * 10);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.random() * choices.length)] as T;
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  trace(line: () => string): void {
    this.onTrace?.(`${this.clock.nowMs % 1e8} ${line()}`);
  }

  check(holds: boolean, invariant: string, message: string): void {
    if (!holds) this.timeline.fail(new BrokenInvariant(`${invariant}: ${message}`));
  }
}
