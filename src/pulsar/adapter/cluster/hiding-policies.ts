/**
 * Reports the entry filters and the migrations of namespaces. No request of a replicator fails because of them, so only the policies
 * show them. Replication goes on, because neither proves a loss.
 */
import type { Condition } from '../../../supervisor/core/health/index.js';
import { replicatesIn, type Selection } from '../../../supervisor/core/selection/index.js';
import type { HidingRules } from '../admin/index.js';
import { hidingFindings } from '../connection/index.js';

export class HidingPolicies {
  /** Only the namespaces that have a finding. */
  private readonly byNamespace = new Map<string, HidingRules>();

  constructor(private readonly cluster: string) {}

  note(namespace: string, rules: HidingRules): void {
    if (hidingFindings(rules).length > 0) this.byNamespace.set(namespace, rules);
    else this.byNamespace.delete(namespace);
  }

  conditions(selection: Selection): readonly Condition[] {
    const { cluster } = this;
    return [...this.byNamespace].flatMap(([namespace, rules]): Condition | [] => {
      if (!replicatesIn(selection, namespace, cluster)) return [];
      const findings = hidingFindings(rules);
      const cause = findings.map(({ what }) => what).join('; ');
      const remedy = findings.map((finding) => finding.remedy).join('; ');
      return { code: 'policyBlocks', place: { cluster, namespace }, cause, remedy };
    });
  }
}
