/** Turns the status of a copy into Prometheus metrics and a health check. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Gauge, Registry } from '@prometheus-io/client';
import type { KafkaPartitionStatus } from 'isthmus/adapters/kafka';

/** The copy is unhealthy if a partition is stopped, or has been stalled for longer than `maxStalledMs`. */
export function createMonitor(topic: string, maxStalledMs: number) {
  // 1. Declare the metrics. Each has one series for each partition of this process.
  const registry = new Registry();
  const common = { labelNames: ['topic', 'partition'], registers: [registry] };
  const lagOffsets = new Gauge({
    name: 'kafka_copy_lag_offsets',
    help: 'The offsets that are not stored yet. The series is absent while the lag is unknown.',
    ...common,
  });
  const stalledSeconds = new Gauge({
    name: 'kafka_copy_stalled_seconds',
    help: 'For how long the partition has not moved, although it should.',
    ...common,
  });
  const stopped = new Gauge({
    name: 'kafka_copy_stopped',
    help: '1 if the partition is stopped, and otherwise 0.',
    ...common,
  });

  // 2. Replace all series with each status. A partition that has gone to another process must leave no old value here.
  let partitions: readonly KafkaPartitionStatus[] = [];
  function onStatus(latest: readonly KafkaPartitionStatus[]): void {
    partitions = latest;
    registry.resetMetrics();
    for (const { partition, state, lag, stalledMs = 0 } of partitions) {
      const labels = { topic, partition };
      if (lag !== undefined) lagOffsets.set(labels, lag);
      stalledSeconds.set(labels, stalledMs / 1_000);
      stopped.set(labels, state === 'stopped' ? 1 : 0);
    }
  }

  // 3. Describe each unhealthy partition. The text of a failure can quote a record, so it is no label of a metric.
  function findProblems(): string[] {
    const problems: string[] = [];
    for (const { partition, state, stalledMs = 0, failure } of partitions) {
      if (state !== 'stopped' && stalledMs <= maxStalledMs) continue;
      const reason = failure?.message ?? 'no call has failed';
      problems.push(`partition ${partition} has not moved for ${Math.round(stalledMs / 1_000)} s: ${reason}`);
    }
    return problems;
  }

  // 4. Serve both.
  async function onRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.url === '/metrics') {
      const metrics = await registry.metrics();
      response.writeHead(200, { 'content-type': registry.contentType }).end(metrics);
    } else if (request.url === '/health') {
      const problems = findProblems();
      response.writeHead(problems.length === 0 ? 200 : 503, { 'content-type': 'text/plain; charset=utf-8' });
      response.end(problems.length === 0 ? 'ok' : problems.join('\n'));
    } else response.writeHead(404).end();
  }

  return { onStatus, onRequest };
}
