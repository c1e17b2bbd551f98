/**
 * The metrics that Pulsar's proposal PIP-495 asks for. Their values are read only when a collector asks for them. The meter comes
 * from `@opentelemetry/api`, or has the same methods. As in Pulsar, the attribute `cluster` names the cluster from which entries
 * are copied or whose layout is controlled, and `remote_cluster` names the other one.
 */

import {
  callHost,
  type MetricMeter,
  type MetricTable,
  observeMetrics,
  refuseRemovedOptions,
} from '../../platform/index.js';
import type { LayoutController } from '../../replication/layout-controller/index.js';
import type { Health } from '../core/health/index.js';
import { HEALTH_METRICS, observeHealth, topicsWithSeries } from './health-metrics.js';
import type { Replicator, ReplicatorStatus } from './replicator.js';
import type { SharedLimit } from './shared-limit.js';
import type { TopicCreatorStatus } from './topic-creator.js';

/** The sources of the metrics. The functions are called at every collection, so topics may be added and removed. */
export interface ObservedReplication {
  /** Running replicators, with the source cluster and the topic of each. */
  replicators(): Iterable<{
    readonly cluster: string;
    readonly topic: string;
    readonly replicator: Pick<Replicator, 'status'>;
  }>;
  /** Returns the layout controllers for which metrics are reported. */
  controllers?(): Iterable<Pick<LayoutController, 'topic' | 'status' | 'exchanges'>>;
  /** Running topic creators, with the source cluster and the topic of each. */
  topicCreators?(): Iterable<{
    readonly cluster: string;
    readonly topic: string;
    readonly creator: { status(): Pick<TopicCreatorStatus, 'remote' | 'creation'> };
  }>;
  /** Returns the problems, the lags and the audits. A supervisor has them. */
  health?(): Health;
  readonly slowPath?: Pick<SharedLimit, 'report'>;
  /** The send rate limits for which metrics are reported, keyed by remote cluster name. Each collection reads the map anew. */
  readonly rates?: ReadonlyMap<string, Pick<SharedLimit, 'report'>>;
}

/** Kind, unit and description of every metric. The names get the prefix `isthmus.`. */
const METRICS = {
  ...HEALTH_METRICS,
  'replication.entries': [
    'counter',
    '{entry}',
    'Source entries stored on the destination, by path: verbatim or rebatched.',
  ],
  'replication.parts': ['counter', '{entry}', 'Entries that were sent for re-batched source entries.'],
  'replication.bytes': ['counter', 'By', 'Bytes stored on the destination, by path.'],
  'replication.inspected': ['counter', '{entry}', 'Batches opened to look for keys.'],
  'replication.skipped': ['counter', '{entry}', 'Entries skipped without a send, by reason.'],
  'replication.held': ['counter', '{entry}', 'Times that an entry was held, by reason.'],
  'replication.duplicates': ['counter', '{entry}', 'Sends that the destination had already stored, by cause.'],
  'replication.found_stored': [
    'counter',
    '{entry}',
    'Entries that were found on the destination before they were sent again.',
  ],
  'replication.chunks_given_up': [
    'counter',
    '{message}',
    'Chunked messages that were skipped because chunks are missing.',
  ],
  'replication.lost_at_source': [
    'counter',
    '{event}',
    'Times that the source had deleted entries before they were replicated.',
  ],
  'replication.possibly_lost_at_source': [
    'counter',
    '{event}',
    'Times that the source had deleted a ledger or a segment that may have had such entries.',
  ],
  'replication.backlog': ['gauge', '{entry}', 'Entries of a source segment that are not settled on the destination.'],
  'replication.lag': ['gauge', 's', 'The age of the oldest entry of a source segment that is not on the destination.'],
  'replication.unsettled': ['gauge', '{entry}', 'Entries of a source segment that were read and are not settled.'],
  'replication.waiting': ['gauge', '{segment}', 'Source segments, by what they wait for.'],
  'replication.blocked': [
    'gauge',
    '{replicator}',
    'Replicators that cannot continue with any segment: 0 or 1. The status has the reason.',
  ],
  'replication.sealed_segments_pinned': [
    'gauge',
    '{segment}',
    'Sealed source segments of this process that the destination has not drained.',
  ],
  'topic_creation.state': [
    'gauge',
    '{topic}',
    'Always 1. The attribute `state` is running, waiting or stopped, and `reason` says why.',
  ],
  'topic_creation.decisions': ['counter', '{decision}', 'Decisions whether a topic can be replicated, by reason.'],
  'topic_creation.creations': ['counter', '{call}', 'Requests that create or extend a topic, by kind.'],
  'topic_creation.starts': ['counter', '{event}', 'Times that a replicator was started because its topic exists.'],
  'topic_creation.stops': [
    'counter',
    '{event}',
    'Times that a running replicator was stopped because its topic is missing.',
  ],
  'convergence.diverged_ranges': [
    'gauge',
    '{range}',
    'Ranges in which a peer has segment boundaries that this cluster lacks.',
  ],
  'convergence.cap_mismatches': [
    'gauge',
    '{cap}',
    'Caps that differ from those of a peer, plus one if its layout exceeds a cap of this cluster.',
  ],
  'convergence.refused_changes': [
    'gauge',
    '{change}',
    'Layout changes that failed last and are retried: 0 or 1. The status has the reason.',
  ],
  'convergence.lag': ['gauge', 's', 'How long the layouts of two clusters have differed, or differed the last time.'],
  'convergence.peer_state_age': ['gauge', 's', 'The age of the last state received from a peer.'],
  'exchange.requests': ['counter', '{request}', 'Requests to a peer, by result: success or failure.'],
  'slow_path.utilization': ['gauge', '1', 'The share of the slow-path byte rate that was used.'],
  'slow_path.slot_utilization': ['gauge', '1', 'The mean share of the slow-path slots that were in use.'],
  'slow_path.throttled_time': ['counter', 's', 'How long entries have waited for the limit on re-batching.'],
  'rate_limit.waiting': ['gauge', '{segment}', 'Source segments that wait for the rate limit towards a destination.'],
} as const satisfies MetricTable;

type MetricName = keyof typeof METRICS;
type Observe = (name: MetricName, value: number, attributes: Record<string, string | number>) => void;

/**
 * Registers the metrics with a meter. Returns a function that removes them.
 *
 * @example
 * ```ts
 * const stopObserving = observeReplication(meter, supervisor);
 * ```
 */
export function observeReplication(meter: MetricMeter, observed: ObservedReplication): () => void {
  refuseRemovedOptions('observeReplication', observed);
  return observeMetrics(meter, METRICS, (observe) => collect(observed, observe));
}

function collect(observed: ObservedReplication, observeAll: Observe): void {
  const { slowPath, rates } = observed;
  const health = callHost('the metrics of problems', () => observed.health?.());
  const hasSeries = topicsWithSeries(health);
  const observe: Observe = (name, value, attributes) => {
    if (hasSeries(attributes.topic?.toString())) observeAll(name, value, attributes);
  };
  callHost('the metrics of problems', () => {
    if (health) observeHealth(health, observe);
  });
  callHost('the metrics of replicators', () => {
    for (const { cluster, topic, replicator } of observed.replicators()) {
      observeReplicator({ cluster, topic }, replicator.status(), observe);
    }
  });
  callHost('the metrics of controllers', () => {
    for (const controller of observed.controllers?.() ?? []) observeController(controller, observe);
  });
  callHost('the metrics of topic creators', () => {
    for (const { cluster, topic, creator } of observed.topicCreators?.() ?? []) {
      observeTopicCreator({ cluster, topic }, creator.status(), observe);
    }
  });
  const budget = slowPath?.report();
  if (budget !== undefined) {
    observe('slow_path.utilization', budget.utilisation, {});
    observe('slow_path.slot_utilization', budget.slotUtilisation, {});
  }
  for (const [remote, rate] of rates ?? []) {
    observe('rate_limit.waiting', rate.report().waiting, { remote_cluster: remote });
  }
}

function observeReplicator(
  source: { readonly cluster: string; readonly topic: string },
  { remote, failure, counters, segments, pinnedSegments }: ReplicatorStatus,
  observe: Observe,
): void {
  const at = { ...source, remote_cluster: remote };
  observe('replication.entries', counters.verbatimEntries, { ...at, path: 'verbatim' });
  observe('replication.entries', counters.rebatchedEntries, { ...at, path: 'rebatched' });
  observe('replication.parts', counters.parts, at);
  observe('replication.bytes', counters.verbatimBytes, { ...at, path: 'verbatim' });
  observe('replication.bytes', counters.rebatchedBytes, { ...at, path: 'rebatched' });
  observe('replication.inspected', counters.inspected, at);
  observe('replication.found_stored', counters.foundStored, at);
  observe('replication.chunks_given_up', counters.chunksGivenUp, at);
  observe('replication.lost_at_source', counters.lostAtSource, at);
  observe('replication.possibly_lost_at_source', counters.possiblyLostAtSource ?? 0, at);
  observe('slow_path.throttled_time', counters.throttledMs / 1000, at);
  for (const [reason, times] of Object.entries(counters.skipped))
    observe('replication.skipped', times, { ...at, reason });
  for (const [reason, times] of Object.entries(counters.held)) observe('replication.held', times, { ...at, reason });
  for (const [cause, times] of Object.entries(counters.duplicates)) {
    observe('replication.duplicates', times, { ...at, cause });
  }
  observe('replication.sealed_segments_pinned', pinnedSegments.length, at);
  observe('replication.blocked', failure === undefined ? 0 : 1, at);
  const waiting = new Map<string, number>();
  for (const { segmentId, waitingFor, error, backlog, lagMs, unsettledEntries } of segments) {
    const wait = waitingFor.for === 'operator' ? waitingFor.reason : waitingFor.for;
    const reason = error === undefined ? wait : 'failed';
    waiting.set(reason, (waiting.get(reason) ?? 0) + 1);
    observe('replication.unsettled', unsettledEntries, { ...at, segment: segmentId });
    // Only the process that has a segment reports its backlog, so that a sum over processes counts it once.
    if (backlog !== undefined && wait !== 'claim')
      observe('replication.backlog', backlog, { ...at, segment: segmentId });
    if (lagMs !== undefined) observe('replication.lag', lagMs / 1000, { ...at, segment: segmentId });
  }
  for (const [reason, number] of waiting) observe('replication.waiting', number, { ...at, reason });
}

function observeTopicCreator(
  source: { readonly cluster: string; readonly topic: string },
  { remote, creation }: Pick<TopicCreatorStatus, 'remote' | 'creation'>,
  observe: Observe,
): void {
  const at = { ...source, remote_cluster: remote };
  const { state, decision, counters } = creation;
  const { decisions, creations, starts, stops } = counters;
  if (decision !== undefined) observe('topic_creation.state', 1, { ...at, state, reason: decision.reason });
  for (const [reason, times] of Object.entries(decisions))
    observe('topic_creation.decisions', times, { ...at, reason });
  for (const [creation, times] of Object.entries(creations)) {
    observe('topic_creation.creations', times, { ...at, creation });
  }
  observe('topic_creation.starts', starts, at);
  observe('topic_creation.stops', stops, at);
}

function observeController(
  controller: Pick<LayoutController, 'topic' | 'status' | 'exchanges'>,
  observe: Observe,
): void {
  const { topic } = controller;
  const status = controller.status();
  if (status === undefined) return;
  const { cluster, changeError, peers } = status;
  observe('convergence.refused_changes', changeError === undefined ? 0 : 1, { cluster, topic });
  for (const [peer, { succeeded, failed }] of controller.exchanges()) {
    const at = { cluster, topic, remote_cluster: peer };
    observe('exchange.requests', succeeded, { ...at, result: 'success' });
    observe('exchange.requests', failed, { ...at, result: 'failure' });
  }
  for (const { cluster: peer, missing, mismatches, leftOut, lagMs, ageMs } of peers) {
    const at = { cluster, topic, remote_cluster: peer };
    observe('convergence.diverged_ranges', missing.length, at);
    observe('convergence.cap_mismatches', mismatches.length + (leftOut ? 1 : 0), at);
    if (lagMs !== undefined) observe('convergence.lag', lagMs / 1000, at);
    if (ageMs !== undefined) observe('convergence.peer_state_age', ageMs / 1000, at);
  }
}
