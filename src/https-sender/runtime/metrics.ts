/** The metrics of a sender. Except for the prefix `isthmus.`, they have the same names as the metrics of the Narad broker. */
import { type MetricMeter, type MetricTable, observeMetrics } from '../../platform/index.js';
import type { RemoteSender } from './remote-sender.js';
import type { LinkStatus, RemoteSenderStatus, RemoteStatus } from './status.js';

/** A histogram, as a `Meter` of `@opentelemetry/api` creates it. */
export interface MetricHistogram {
  record(value: number, attributes: Record<string, string | number>): void;
}

/** The methods of an OpenTelemetry meter that `observeRemoteSender` calls. */
export interface SenderMeter extends MetricMeter {
  createHistogram(
    name: string,
    options: { description: string; unit: string; advice: { explicitBucketBoundaries: number[] } },
  ): MetricHistogram;
}

const METRICS = {
  fanout_remote_state: ['gauge', '1', '1 for the current state of a partition.'],
  fanout_remote_lag_seconds: ['gauge', 's', 'The age of the oldest unsent record; 0 without one.'],
  fanout_remote_retention_headroom_seconds: ['gauge', 's', 'How long the parent still keeps the oldest unsent record.'],
  fanout_remote_last_success_timestamp_seconds: ['gauge', 's', 'When a target last accepted records.'],
  fanout_remote_check_failures_total: ['counter', '{check}', 'Checks of a target that failed.'],
  fanout_remote_skipped_records_total: ['counter', '{record}', 'Records that were skipped on request.'],
  fanout_remote_rereads_total: ['counter', '{slab}', 'Slabs that exceeded the memory budget and were read again.'],
  fanout_child_dropped_messages: ['counter', '{record}', 'Records that the parent deleted before they were sent.'],
  fanout_lag_messages: ['gauge', '{record}', 'Records that are not sent yet.'],
  remote_errors_total: ['counter', '{error}', 'Failed requests with records and failed checks, by class.'],
  remote_resent_records_total: [
    'counter',
    '{record}',
    'Records of failed requests that may have been stored nevertheless.',
  ],
  remote_gate_backoff_seconds: ['gauge', 's', 'The upper limit of the current backoff; 0 while the remote works.'],
  remote_held_bytes: ['gauge', 'By', 'Memory for the records of waiting queues.'],
  remote_chunk_bytes_limit: ['gauge', 'By', 'The smallest limit for a request body over all queues.'],
  remote_wire_bytes_total: ['counter', 'By', 'Bytes of request bodies as sent.'],
  remote_body_bytes_total: ['counter', 'By', 'Bytes of request bodies before compression.'],
  remote_requests_total: ['counter', '{request}', 'Requests, by status or error.'],
  remote_rtt_seconds: ['gauge', 's', 'The duration of the last dial.'],
  remote_credential_state: ['gauge', '1', '1 for the current state of a credential on this node.'],
  remote_credential_version: ['gauge', '1', 'The version of a credential.'],
  remote_credential_decrypts_total: ['counter', '{credential}', 'Attempts to open sealed credentials.'],
  remote_credential_age_seconds: ['gauge', 's', 'How long ago the password of a remote was set.'],
  remote_credential_key_current: ['gauge', '1', '1 when the current key sealed a credential.'],
  remote_destination_refused_total: ['counter', '{dial}', 'Refused dials and redirects, by reason.'],
  remotes_allowlist_configured: ['gauge', '1', '1 when allowed hosts are configured.'],
  remotes_plaintext_raft: ['gauge', '1', '1 when the cluster has remotes, but its consensus group does not use TLS.'],
} as const satisfies MetricTable;

type Attributes = Record<string, string | number>;
type Observe = (name: keyof typeof METRICS, value: number | undefined, attributes: Attributes) => void;

const steps = (first: number, factor: number, count: number) =>
  Array.from({ length: count }, (_, i) => first * factor ** i);

/** Registers the metrics with a meter. The returned function removes them. */
export function observeRemoteSender(
  meter: SenderMeter,
  sender: Pick<RemoteSender, 'status' | 'watchRequests'>,
): () => void {
  const unobserve = observeMetrics(meter, METRICS, (observe) => {
    collect(sender.status(), (name, value, attributes) => {
      if (value !== undefined) observe(name, value, attributes);
    });
  });
  const histogram = (name: string, description: string, explicitBucketBoundaries: number[]) =>
    meter.createHistogram(`isthmus.${name}`, { description, unit: 's', advice: { explicitBucketBoundaries } });
  const waited = histogram(
    'remote_inflight_wait_seconds',
    'How long requests with records waited for a slot.',
    steps(0.0005, 4, 10),
  );
  const took = histogram('remote_request_seconds', 'How long requests took.', steps(0.001, 2, 16));
  const unwatch = sender.watchRequests({
    waited: (remote, seconds) => waited.record(seconds, { remote }),
    took: (remote, seconds) => took.record(seconds, { remote }),
  });
  return () => {
    unwatch();
    unobserve();
  };
}

function collect(status: RemoteSenderStatus, observe: Observe): void {
  observe('remote_held_bytes', status.heldBytes, {});
  observe('remote_credential_decrypts_total', status.credentialDecrypts, {});
  observe('remotes_allowlist_configured', status.hasAllowedHosts ? 1 : 0, {});
  observe('remotes_plaintext_raft', status.remotes.length > 0 && !status.security.raftTls ? 1 : 0, {});
  for (const remote of status.remotes) observeRemote(remote, status.nowMs, observe);
  for (const link of status.links) observeLink(link, status.nowMs, observe);
}

function observeRemote(
  { remote, state, credentialVersion, isKeyCurrent, passwordSetMs, dials, report }: RemoteStatus,
  nowMs: number,
  observe: Observe,
): void {
  const at = { remote };
  const observeEach = (name: Parameters<Observe>[0], label: string, counts: Readonly<Record<string, number>> = {}) => {
    for (const [value, times] of Object.entries(counts)) observe(name, times, { ...at, [label]: value });
  };
  observe('remote_credential_state', 1, { ...at, state });
  observe('remote_credential_key_current', isKeyCurrent ? 1 : 0, at);
  observe('remote_credential_version', credentialVersion, at);
  observe('remote_credential_age_seconds', passwordSetMs && Math.max(0, nowMs - passwordSetMs) / 1000, at);
  observe('remote_rtt_seconds', dials.lastDialMs && dials.lastDialMs / 1000, at);
  observe('remote_resent_records_total', report?.remoteResentRecordsTotal, at);
  observe('remote_wire_bytes_total', report?.remoteWireBytesTotal, at);
  observe('remote_body_bytes_total', report?.remoteBodyBytesTotal, at);
  observe('remote_gate_backoff_seconds', report?.remoteGateBackoffSeconds, at);
  observe('remote_chunk_bytes_limit', report?.remoteChunkBytesLimit, at);
  observeEach('remote_destination_refused_total', 'reason', dials.refused);
  observeEach('remote_errors_total', 'class', report?.remoteErrorsTotal);
  observeEach('remote_requests_total', 'code', report?.remoteRequestsTotal);
}

function observeLink(
  { parent, child, retentionMs, report, partitions }: LinkStatus,
  nowMs: number,
  observe: Observe,
): void {
  const at = { parent, child };
  const successMs = report?.lastSuccessMs;
  observe('fanout_remote_check_failures_total', report?.fanoutRemoteCheckFailuresTotal, at);
  observe('fanout_remote_skipped_records_total', report?.fanoutRemoteSkippedRecordsTotal, at);
  observe('fanout_remote_rereads_total', report?.fanoutRemoteRereadsTotal, at);
  observe('fanout_child_dropped_messages', report?.fanoutChildDroppedMessages, at);
  observe('fanout_remote_last_success_timestamp_seconds', successMs && successMs / 1000, at);
  for (const { partition, state, oldestUnsentMs = nowMs, lagMessages } of partitions) {
    const on = { ...at, partition };
    const lagMs = Math.max(0, nowMs - oldestUnsentMs);
    const headroomMs = retentionMs > 0 ? retentionMs - lagMs : undefined;
    observe('fanout_remote_state', 1, { ...on, state });
    observe('fanout_remote_lag_seconds', lagMs / 1000, on);
    observe('fanout_remote_retention_headroom_seconds', headroomMs && headroomMs / 1000, on);
    observe('fanout_lag_messages', lagMessages, on);
  }
}
