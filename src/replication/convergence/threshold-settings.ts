/**
 * The settings of the threshold-based auto-scaling policy, with the names and defaults of Pulsar brokers (PIP-483, PIP-486).
 * Times are in milliseconds. Creating a policy fails if its settings would make segments alternate between splitting and merging.
 */
import { checkInteger, IsthmusError, show } from '../../modules/errors.js';

/** The settings of `thresholdPolicy`. Rates are per second and per segment, times are milliseconds. */
export interface ThresholdSettings {
  /** `scalableTopicAutoScaleEnabled`: false disables automatic splits, merges and bucket changes. */
  readonly enabled: boolean;
  /** `scalableTopicMinSegments`: merges never reduce the number of active segments below this value. 1..65536. */
  readonly minSegments: number;
  /**
   * `scalableTopicMaxSegments`: a topic with this number of segments, or with more, is not split. If a cluster has a lower limit,
   * that one applies. minSegments..65536.
   */
  readonly maxSegments: number;
  /** `scalableTopicEntryBucketMaxPerSegment`: the highest number of buckets of a segment (PIP-486). 1..65536. */
  readonly maxEntryBucketsPerSegment: number;
  /**
   * `scalableTopicMaxDagDepth`: a segment that results from this many successive merges is not merged again. Pruned ancestors do
   * not count. 0 or more; 0 stops merges.
   */
  readonly maxDagDepth: number;
  /** `scalableTopicSplitCooldownSeconds`: the shortest time between a split and the next automatic one. */
  readonly splitCooldownMs: number;
  /** `scalableTopicRebucketCooldownSeconds`: the shortest time between a bucket change and the next automatic one (PIP-486). */
  readonly rebucketCooldownMs: number;
  /** `scalableTopicMergeCooldownSeconds`: how long the policy waits after a merge before it sets new cold marks. */
  readonly mergeCooldownMs: number;
  /** `scalableTopicMergeWindowSeconds`: how long the load of a segment must have been low before the segment can be merged. */
  readonly mergeWindowMs: number;
  /**
   * `scalableTopicSplitVsRebucketMinMsgRateInThreshold`: if there are more consumers than segments, the busiest segment is split
   * if it receives at least this many messages per second. Otherwise the segments get more buckets (PIP-486). 0 or more.
   */
  readonly splitVsRebucketMinMsgRateIn: number;
  /** `scalableTopicSplitMsgRateInThreshold`: a segment splits above this incoming rate. Must exceed `mergeMsgRateIn`. */
  readonly splitMsgRateIn: number;
  /** `scalableTopicSplitBytesRateInThreshold`: a segment splits above this incoming rate. Must exceed `mergeBytesRateIn`. */
  readonly splitBytesRateIn: number;
  /** `scalableTopicSplitMsgRateOutThreshold`: a segment splits above this outgoing rate. Must exceed `mergeMsgRateOut`. */
  readonly splitMsgRateOut: number;
  /** `scalableTopicSplitBytesRateOutThreshold`: a segment splits above this outgoing rate. Must exceed `mergeBytesRateOut`. */
  readonly splitBytesRateOut: number;
  /** `scalableTopicMergeMsgRateInThreshold`: segments merge only below this incoming message rate. 0 disables merges. */
  readonly mergeMsgRateIn: number;
  /** `scalableTopicMergeBytesRateInThreshold`: segments merge only below this incoming byte rate. 0 disables merges. */
  readonly mergeBytesRateIn: number;
  /** `scalableTopicMergeMsgRateOutThreshold`: segments merge only below this outgoing message rate. 0 disables merges. */
  readonly mergeMsgRateOut: number;
  /** `scalableTopicMergeBytesRateOutThreshold`: segments merge only below this outgoing byte rate. 0 disables merges. */
  readonly mergeBytesRateOut: number;
}

/** The default auto-scaling settings, which match those of Pulsar brokers. */
export const DEFAULT_THRESHOLDS: ThresholdSettings = Object.freeze({
  enabled: true,
  minSegments: 1,
  maxSegments: 64,
  maxEntryBucketsPerSegment: 1024,
  maxDagDepth: 10,
  splitCooldownMs: 60_000,
  rebucketCooldownMs: 60_000,
  mergeCooldownMs: 300_000,
  mergeWindowMs: 300_000,
  splitVsRebucketMinMsgRateIn: 1_000,
  splitMsgRateIn: 10_000,
  splitBytesRateIn: 50_000_000,
  splitMsgRateOut: 50_000,
  splitBytesRateOut: 250_000_000,
  mergeMsgRateIn: 1_000,
  mergeBytesRateIn: 5_000_000,
  mergeMsgRateOut: 5_000,
  mergeBytesRateOut: 25_000_000,
});

/** The traffic rates, each with its split and merge threshold. A split reports the name of the exceeded rate as its reason. */
export const RATES = [
  { rate: 'msgRateIn', split: 'splitMsgRateIn', merge: 'mergeMsgRateIn' },
  { rate: 'bytesRateIn', split: 'splitBytesRateIn', merge: 'mergeBytesRateIn' },
  { rate: 'msgRateOut', split: 'splitMsgRateOut', merge: 'mergeMsgRateOut' },
  { rate: 'bytesRateOut', split: 'splitBytesRateOut', merge: 'mergeBytesRateOut' },
] as const;

const COUNTS = ['minSegments', 'maxSegments', 'maxEntryBucketsPerSegment'] as const;

/** Fills in the defaults of the auto-scaling settings. Throws `invalidArgument` for an unknown or invalid setting. */
export function resolveThresholds(settings: Partial<ThresholdSettings>): ThresholdSettings {
  const unknown = Object.keys(settings).find((name) => !Object.hasOwn(DEFAULT_THRESHOLDS, name));
  if (unknown !== undefined) {
    throw new IsthmusError('invalidArgument', `${unknown} is set: the threshold policy has no such setting`);
  }
  const resolved: ThresholdSettings = { ...DEFAULT_THRESHOLDS, ...settings };
  check(resolved);
  return resolved;
}

function check(settings: ThresholdSettings): void {
  const { enabled, minSegments, maxSegments, maxDagDepth, ...amounts } = settings;
  if (typeof enabled !== 'boolean') refuse('enabled', enabled, 'true or false');
  for (const name of COUNTS) checkInteger(name, settings[name], 1, 65_536);
  if (maxSegments < minSegments) refuse('maxSegments', maxSegments, `at least minSegments, which is ${minSegments}`);
  checkInteger('maxDagDepth', maxDagDepth);
  for (const [name, amount] of Object.entries(amounts)) {
    if (!(Number.isFinite(amount) && amount >= 0)) refuse(name, amount, 'a finite number of 0 or more');
  }
  for (const { split, merge } of RATES) {
    // A split threshold must exceed its merge threshold. Otherwise, segments could be merged right after a split.
    if (settings[split] <= settings[merge])
      refuse(split, settings[split], `above ${merge}, which is ${settings[merge]}`);
  }
}

function refuse(name: string, value: unknown, rule: string): never {
  throw new IsthmusError('invalidArgument', `${name} is ${show(value)}: must be ${rule}`);
}
