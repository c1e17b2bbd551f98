/** The broker's counters of a subscription in one partition. They begin at 0 each time that a broker loads the topic. */
export interface Usage {
  /** True if a consumer of an application is connected. */
  readonly hasConsumers: boolean;
  /** The messages that consumers have got, with redeliveries. */
  readonly delivered: number;
  /** The part of `delivered` that went to consumers which have left since. */
  readonly departed: number;
  /** The entries that a time to live has acknowledged. */
  readonly expired: number;
  /** When a consumer that is still connected has last acknowledged; 0 if none has. */
  readonly acknowledgedAtMs: number;
  /** When an acknowledgement or an expiry has last moved the mark-delete position. A skip or a cleared backlog leaves it. */
  readonly advancedAtMs: number;
  /** The entries of the backlog. */
  readonly backlog: number;
  /** The messages that the partition has stored. */
  readonly published: number;
  /** True for a replicated subscription of Pulsar. Unlike the counters, that outlasts a load. */
  readonly isReplicated?: boolean;
}

export const UNUSED: Usage = {
  hasConsumers: false,
  delivered: 0,
  departed: 0,
  expired: 0,
  acknowledgedAtMs: 0,
  advancedAtMs: 0,
  backlog: 0,
  published: 0,
};

/** Some messages that only the source has acknowledged. */
export interface Unsynced {
  readonly messages: number;
  /** The latest of their publish times. */
  readonly publishedAtMs: number;
  /** True if the source has acknowledgements after its mark-delete position. The broker keeps no time for those. */
  readonly hasGaps: boolean;
}

/** A producer whose clock is further ahead than this only causes a question. */
const CLOCK_SKEW_MS = 1_000;

/** True if the source's consumers account for these messages. It only decides whether a person is asked. */
export function isProcessed({ messages, publishedAtMs, hasGaps }: Unsynced, usage: Usage): boolean {
  const isInTime = hasGaps || publishedAtMs <= Math.max(usage.acknowledgedAtMs, usage.advancedAtMs) + CLOCK_SKEW_MS;
  return messages === 0 || (messages <= usage.delivered && usage.expired === 0 && isInTime);
}

/** True if a consumer has come, acknowledged and left between two readings. */
export function hasAcknowledgedBetween(before: Usage, now: Usage): boolean {
  return now.departed > before.departed && now.advancedAtMs > before.advancedAtMs && now.expired === before.expired;
}

/** True if the position has moved since the load, and consumers have got messages. They may have acknowledged those. */
export function looksConsumed({ delivered, advancedAtMs }: Usage): boolean {
  return delivered > 0 && advancedAtMs > 0;
}

/**
 * True if the readings show no acknowledgement of a consumer since the load. A time to live moves the position too, and only two
 * readings can tell it from a consumer that has left. Pass `before` only if this function was true for it.
 */
export function isUnconsumed(now: Usage, before: Usage | undefined): boolean {
  if (now.acknowledgedAtMs > 0) return false;
  if (!looksConsumed(now)) return true;
  // A lower count of messages shows another load.
  if (before === undefined || now.expired === 0 || now.published < before.published) return false;
  const hasOnlyExpired = now.expired > before.expired && now.departed === before.departed;
  return now.advancedAtMs === before.advancedAtMs || hasOnlyExpired;
}
