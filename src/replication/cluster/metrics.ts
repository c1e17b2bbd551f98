/**
 * The metrics of PIP-495 for a whole broker. A metric that the supervisor also has keeps its name, kind and unit. No series names a topic
 * or a segment, so their number depends only on the peers.
 */

import { checkFunction, checkObject } from '../../modules/errors.js';
import { type MetricMeter, type MetricTable, observeMetrics, type RemoveMetrics } from '../../modules/meter.js';
import type { PeerStatus } from './peer-status.js';
import type { ClusterReplication } from './replication.js';

const METRICS = {
  'cluster.health': ['gauge', '{cluster}', 'Is 1 for the present `state`: healthy, unhealthy or unknown.'],
  'peer.state': ['gauge', '{peer}', 'Is 1 for the present `state` of a peer, and 0 for the others.'],
  'peer.topics': ['gauge', '{topic}', 'The topics by their `state` for a peer.'],
  'replication.lag': ['gauge', 's', 'The highest lag of a topic. Infinite while it is unknown.'],
  'replication.entries': ['counter', '{entry}', 'Copies stored on the peer, by path: verbatim or rebatched.'],
  'replication.bytes': ['counter', 'By', 'Bytes stored on the peer, by path.'],
  'replication.skipped': ['counter', '{entry}', 'Batches that an operator has skipped since the peer has joined.'],
  'replication.lost_at_source': ['counter', '{event}', 'Reported ranges of lost batches since the peer has joined.'],
  'replication.sealed_segments_pinned': ['gauge', '{segment}', 'Sealed segments that the peer still needs.'],
  'convergence.diverged_topics': ['gauge', '{topic}', 'Topics whose layout differs from that of the peer.'],
  'convergence.diverged_ranges': ['gauge', '{range}', 'Ranges in which the layouts differ, in all topics.'],
  'convergence.lag': ['gauge', 's', 'How long the layouts of a topic have differed, at most.'],
  'exchange.requests': ['counter', '{request}', 'Exchanges of layouts, by result: success or failure.'],
  'slow_path.utilization': ['gauge', '1', 'The share of the byte rate of the budget that was used.'],
  'slow_path.throttled_time': ['counter', 's', 'How long the budget has held re-batching back.'],
  'rate_limit.throttled_time': ['counter', 's', 'How long the rate of the link has held requests back.'],
} as const satisfies MetricTable;

const HEALTHS = ['healthy', 'unhealthy', 'unknown'] as const;
const PEER_STATES = ['starting', 'connected', 'unreachable', 'paused', 'absent'] as const;

/** What a budget says about its use. */
export interface BudgetUse {
  /** The share of the byte rate that was used, from 0 to 1. */
  readonly utilisation: number;
}

/** A budget that knows its use. A `RateBudget` is one. */
export interface ObservedBudget {
  report(): BudgetUse;
}

/** The options of `observeCluster`. */
export interface ObserveClusterOptions {
  /** The `budget` of `replicateCluster`. Without it, `isthmus.slow_path.utilization` has no series. */
  readonly budget?: ObservedBudget | undefined;
}

type Observe = (name: keyof typeof METRICS, value: number, attributes?: Record<string, string>) => void;

/**
 * Reports the metrics of a replication to a meter of OpenTelemetry. They are read from `status()` at each collection. Returns a function
 * that removes them.
 */
export function observeCluster<Data>(
  replication: ClusterReplication<Data>,
  meter: MetricMeter,
  options: ObserveClusterOptions = {},
): RemoveMetrics {
  checkObject('replication', replication);
  checkFunction('replication.status', replication.status);
  checkObject('meter', meter);
  checkFunction('meter.addBatchObservableCallback', meter.addBatchObservableCallback);
  checkObject('options', options);
  const { budget } = options;
  if (budget !== undefined) checkFunction('options.budget.report', budget?.report);
  return observeMetrics(meter, METRICS, (observe) => {
    const { cluster, health, peers } = replication.status();
    for (const state of HEALTHS) observe('cluster.health', Number(state === health), { cluster, state });
    if (budget !== undefined) observe('slow_path.utilization', budget.report().utilisation, { cluster });
    for (const peer of peers) {
      const at = { cluster, remote_cluster: peer.peer };
      observePeer(peer, (name, value, attributes) => observe(name, value, { ...at, ...attributes }));
    }
  });
}

/** An SDK can repeat the last value of a series that is left out. So each state has a series, and an unknown lag has a value. */
function observePeer(peer: PeerStatus, observe: Observe): void {
  for (const state of PEER_STATES) observe('peer.state', Number(state === peer.state), { state });
  for (const [state, count] of Object.entries(peer.topics)) observe('peer.topics', count, { state });
  observe('replication.lag', (peer.lagMs ?? Number.POSITIVE_INFINITY) / 1000);
  for (const path of ['verbatim', 'rebatched'] as const) {
    observe('replication.entries', peer[path].copies, { path });
    observe('replication.bytes', peer[path].bytes, { path });
  }
  // The stored counts may not be loaded yet. A 0 before the true count would look like a new loss.
  if (peer.state !== 'starting') {
    observe('replication.skipped', peer.skippedBatches, { reason: 'operator' });
    observe('replication.lost_at_source', peer.losses);
  }
  observe('replication.sealed_segments_pinned', peer.pinnedSegments);
  observe('slow_path.throttled_time', peer.throttledMs / 1000);
  observe('rate_limit.throttled_time', peer.rateLimitedMs / 1000);

  const { divergedTopics, divergedRanges, lagMs, exchanges, failedExchanges } = peer.convergence;
  observe('convergence.diverged_topics', divergedTopics);
  observe('convergence.diverged_ranges', divergedRanges);
  observe('convergence.lag', lagMs / 1000);
  observe('exchange.requests', exchanges - failedExchanges, { result: 'success' });
  observe('exchange.requests', failedExchanges, { result: 'failure' });
}
