/** The automatic scaling of one topic, on a cluster whose brokers decide it without regard to other clusters. */
import type { SegmentLoad, ThresholdSettings } from '../../../replication/convergence/index.js';

export interface ScalingReport {
  /** The policy as it would be without the changes of `restrict`. */
  readonly settings: ThresholdSettings;
  /** By segment id. `ageMs` is the time since the last significant change. */
  readonly loads: ReadonlyMap<number, Omit<SegmentLoad, 'changedAtMs'> & { readonly ageMs: number }>;
  readonly consumers: number;
}

export interface ScalingLimits {
  /** True if `read` must show the thresholds for merges. */
  readonly mergesCold: boolean;
  /** The most segments. If it is `partial`, a cluster has not answered, so a lower cap from before stays. */
  readonly cap?: { readonly maxSegments: number; readonly isPartial: boolean } | undefined;
}

/** The methods reject if the cluster fails. */
export interface BrokerScaling {
  read(): Promise<ScalingReport>;
  /** Stops the merges of the brokers, and limits their splits. Undoes the changes that only earlier limits needed. */
  restrict(limits: ScalingLimits): Promise<void>;
}
