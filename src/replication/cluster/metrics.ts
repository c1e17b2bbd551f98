/**
 * The metrics of PIP-495 for a whole broker. A metric that the supervisor also has keeps its name, kind and unit. No series names a topic
 * or a segment, so their number depends only on the peers and the senders.
 */

import { checkFunction, checkObject } from '../../modules/errors.js';
import type { MetricMeter, MetricTable, RemoveMetrics } from '../../modules/meter.js';
import { type ObserveSeries, observeEndingMetrics } from './ending-metrics.js';
import type { Receiver } from './options.js';
import type { PeerStatus } from './peer-status.js';
import type { IncomingStatus, ReceiverStatus } from './receiver-status.js';
import type { ClusterReplication } from './replication.js';
import type { ClusterStatus } from './status.js';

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
  'peer.removed': ['gauge', '{peer}', 'Is 1 for a name that removePeer has removed.'],
  'receiver.up': ['gauge', '{process}', 'Is 1 while this process reports its senders.'],
  'sender.last_heard': ['gauge', 's', 'The time of the last request of a sender in this process, since 1970.'],
  'sender.stored': ['counter', '{entry}', 'New copies of a sender that this process has stored.'],
  'sender.refusals': ['counter', '{event}', 'Requests of a sender, or parts of them, that this process has refused.'],
  'sender.two_stores': ['gauge', '{sender}', 'Is 1 while two stores send under the name of a sender.'],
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

type ObserveAnywhere = ObserveSeries<keyof typeof METRICS>;
/** Observes a series of one other cluster. */
type Observe = (name: keyof typeof METRICS, value: number, attributes?: Record<string, string>) => void;

/**
 * Reports the metrics of a replication, or of the result of `createReceiver`, to a meter of OpenTelemetry. They are read from `status()` at
 * each collection. Returns a function that removes them. The gauges of a removed peer, of an ended replication and of removed metrics end
 * with the value 0.
 */
export function observeCluster<Data>(
  replication: ClusterReplication<Data> | Receiver<Data>,
  meter: MetricMeter,
  options: ObserveClusterOptions = {},
): RemoveMetrics {
  if (typeof replication !== 'function') checkObject('replication', replication);
  checkFunction('replication.status', replication.status);
  checkObject('meter', meter);
  checkFunction('meter.addBatchObservableCallback', meter.addBatchObservableCallback);
  checkObject('options', options);
  const { budget } = options;
  if (budget !== undefined) checkFunction('options.budget.report', budget?.report);
  const remove = observeEndingMetrics(meter, METRICS, ['sender.last_heard'], (observe) => {
    if (typeof replication === 'function') return observeReceiver(replication.status(), observe);
    const status = replication.status();
    observeReplication(status, budget, observe);
    observeReceiver(status, observe);
  });
  if (typeof replication !== 'function') replication.done.then(remove, remove);
  return remove;
}

function observeReplication(status: ClusterStatus, budget: ObservedBudget | undefined, observe: ObserveAnywhere): void {
  const { cluster, health, peers, removedPeers } = status;
  for (const state of HEALTHS) observe('cluster.health', Number(state === health), { cluster, state });
  if (budget !== undefined) observe('slow_path.utilization', budget.report().utilisation, { cluster });
  for (const peer of peers) observePeer(peer, between(cluster, peer.peer, observe));
  for (const name of removedPeers) between(cluster, name, observe)('peer.removed', 1);
}

function observeReceiver({ cluster, senders }: ReceiverStatus, observe: ObserveAnywhere): void {
  observe('receiver.up', 1, { cluster });
  for (const sender of senders) observeSender(sender, between(cluster, sender.sender, observe));
}

function between(cluster: string, remote: string, observe: ObserveAnywhere): Observe {
  return (name, value, attributes) => observe(name, value, { cluster, remote_cluster: remote, ...attributes });
}

/** A time, unlike a duration, stays true after its process has ended, and the newest time of all processes is their maximum. */
function observeSender(sender: IncomingStatus, observe: Observe): void {
  if (sender.lastHeardAtMs !== undefined) observe('sender.last_heard', sender.lastHeardAtMs / 1000);
  observe('sender.stored', sender.storedCopies);
  observe('sender.refusals', sender.refusals);
  observe('sender.two_stores', Number(sender.hasTwoStores));
}

/** A gauge that is left out becomes 0, so an unknown lag has a value. */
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
