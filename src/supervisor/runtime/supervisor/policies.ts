/** Reads the namespace policies of one cluster, periodically and after each change of the settings. */

import { Notifier } from '../../../platform/index.js';
import type { NamespacePolicies, Selection } from '../../core/selection/index.js';
import type { PoliciesRead, SupervisedCluster } from '../../ports/index.js';
import type { Context } from './context.js';
import { RepeatedStep } from './obstacles.js';
import type { Obstacle } from './types.js';

export type Policies = ReadonlyMap<string, NamespacePolicies>;

const POLL_MS = 60_000;

export class PolicyReader {
  private readonly step: RepeatedStep;
  private readonly refreshes = new Notifier();
  private isStale = false;

  constructor(
    private readonly context: Context,
    private readonly cluster: SupervisedCluster,
  ) {
    this.step = new RepeatedStep(context, 'readPolicies', { cluster: cluster.name });
  }

  get obstacles(): readonly Obstacle[] {
    return this.step.obstacles;
  }

  /** Reads the policies again at once, or after the read that is in progress. */
  refresh(): void {
    this.isStale = true;
    this.refreshes.wake();
  }

  /** Calls `onChange` after the first read, and after each read that differs, until the supervisor stops. Never rejects. */
  async follow(selection: () => Selection, onChange: (policies: Policies, isFirst: boolean) => void): Promise<void> {
    const { clock, stopping } = this.context;
    let known: Policies | undefined;
    while (!stopping.aborted) {
      this.isStale = false;
      const read = await this.read(selection());
      if (stopping.aborted) return;
      this.step.record(read.findings);
      // Keep the last known policies of the namespaces that could not be read. Without them, replication would stop.
      const policies = new Map([...((read.findings.length > 0 && known) || []), ...read.policies]);
      if (known === undefined || JSON.stringify([...policies]) !== JSON.stringify([...known])) {
        onChange(policies, known === undefined);
      }
      known = policies;
      if (this.cluster.readPolicies === undefined) return;
      if (!this.isStale) await this.refreshes.changedWithin(clock, POLL_MS, stopping).catch(() => undefined);
    }
  }

  private async read(selection: Selection): Promise<PoliciesRead> {
    try {
      return (await this.cluster.readPolicies?.(selection)) ?? { policies: new Map(), findings: [] };
    } catch (error) {
      return { policies: new Map(), findings: this.step.faultsOf(error) };
    }
  }
}
