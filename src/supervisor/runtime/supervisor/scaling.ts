/** Makes the brokers of one cluster respect the other clusters when they split and merge the segments of a topic. */

import { messageOf } from '../../../modules/errors.js';
import { orUndefined } from '../../../platform/index.js';
import { DEFAULT_CAPS, DEFAULT_THRESHOLDS, lastingMerges } from '../../../replication/convergence/index.js';
import type { Clock, SupervisedCluster, SupervisedTopic } from '../../ports/index.js';
import type { BrokerScaling, ScalingLimits } from '../../ports/private/index.js';

export interface ScalingPlan {
  readonly topic: SupervisedTopic;
  readonly mergeColdSegments: boolean;
  readonly keepLowestCap: boolean;
  /** All clusters in the directions of the topic. `ports` is undefined while the topic is not open there. */
  readonly clusters: readonly { readonly cluster: SupervisedCluster; readonly ports: SupervisedTopic | undefined }[];
}

export class TopicScaling {
  /** Why the brokers may ignore the other clusters. */
  failure: string | undefined;
  /** The lowest cap on segments; undefined without `keepLowestCap`. */
  maxSegments: number | undefined;
  /** The last known cap in the policy of each cluster. */
  private readonly caps = new Map<string, number>();

  /** Never rejects. */
  async apply(plan: ScalingPlan, signal: AbortSignal): Promise<void> {
    const { topic, mergeColdSegments: mergesCold, keepLowestCap } = plan;
    const cap = keepLowestCap ? await this.lowestCap(plan) : undefined;
    if (signal.aborted) return;
    this.maxSegments = cap?.maxSegments;
    const restrict = async () =>
      topic.scaling ? void (await topic.scaling.restrict({ mergesCold, cap })) : topic.stopAutomaticMerges?.();
    const reason = await restrict().catch(messageOf);
    const risk = `the cluster may merge segments by itself${cap ? ', and split beyond the lowest cap' : ''}`;
    if (!signal.aborted) this.failure = reason && `${risk}: ${reason}`;
  }

  private async lowestCap({ clusters }: ScalingPlan): Promise<ScalingLimits['cap']> {
    let isPartial = false;
    const caps = clusters.map(async ({ cluster: { name, caps: given = DEFAULT_CAPS }, ports }) => {
      const read = async () => (await ports?.scaling?.read())?.settings.maxSegments ?? given.maxSegments;
      const cap = (ports && (await orUndefined(read))) ?? this.caps.get(name);
      if (cap === undefined) isPartial = true;
      else this.caps.set(name, cap);
      return Math.min(given.maxSegments, cap ?? given.maxSegments);
    });
    const maxSegments = Math.min(...(await Promise.all(caps)));
    return { maxSegments, isPartial };
  }
}

/** A policy that only marks boundaries as cold, by the loads and the thresholds that the brokers report. */
export function coldMerges(scaling: BrokerScaling, clock: Clock): SupervisedTopic['autoScale'] {
  let settings = DEFAULT_THRESHOLDS;
  return {
    policy: { decide: (view) => ({ coldMarks: lastingMerges(settings, view) }) },
    loads: {
      async read() {
        const report = await scaling.read();
        settings = report.settings;
        const loads = Array.from(
          report.loads,
          ([id, { ageMs, ...rates }]) => [id, { ...rates, changedAtMs: clock.now() - ageMs }] as const,
        );
        return { loads: new Map(loads), consumers: report.consumers };
      },
    },
  };
}
