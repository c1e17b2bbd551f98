/** Finds the clusters that do not answer, and remembers what each had not replicated. */
import type { SegmentLag } from './lag.js';
import type { HealthState } from './problems.js';
import type { DirectionLag, Health } from './types.js';

export type Outage = NonNullable<Health['outages']>[number];
export type LastKnown = Outage['lastKnown'][number];

type Direction = Pick<DirectionLag, 'topic' | 'from' | 'to'>;

/**
 * Returns since when each cluster has not answered. That does not wait for the problem, so that the status is not green in the first
 * seconds of a disaster. A cluster that has never passed its checks may only be misconfigured, and is left out.
 */
export function silentClusters(
  state: HealthState,
  wasReady: (cluster: string) => boolean,
  nowMs: number,
): ReadonlyMap<string, number> {
  const silent = new Map<string, number>();
  for (const { problem, hasBegun, lastSeenMs } of state.values()) {
    const { code, place, sinceMs } = problem;
    if (code !== 'clusterUnreachable' || place.cluster === undefined || !wasReady(place.cluster)) continue;
    if (hasBegun || lastSeenMs === nowMs) silent.set(place.cluster, sinceMs);
  }
  return silent;
}

/** A cluster is found silent within this time. An older figure of one that answers belongs to a segment that has gone elsewhere. */
const KEPT_MS = 180_000;

/** The last backlog of each segment. A replicator forgets it when it loses its source. Times are since the epoch. */
export class LastBacklogs {
  private readonly known = new Map<string, { readonly from: string; readonly last: LastKnown }>();

  note({ topic, from, to }: Direction, segments: readonly SegmentLag[], atMs: number): void {
    for (const { segmentId, state, backlog: entries, completeBeforeMs } of segments) {
      const key = `${from}\n${to}\n${segmentId}\n${topic}`;
      if (state === 'drained') this.known.delete(key);
      else if (entries !== undefined)
        this.known.set(key, { from, last: { topic, to, segmentId, atMs, entries, completeBeforeMs } });
    }
  }

  forgetOld(isSilent: (cluster: string) => boolean, nowMs: number): void {
    for (const [key, { from, last }] of this.known)
      if (nowMs - last.atMs > KEPT_MS && !isSilent(from)) this.known.delete(key);
  }

  of(cluster: string): readonly LastKnown[] {
    return [...this.known.values()].flatMap(({ from, last }) => (from === cluster ? last : []));
  }
}
