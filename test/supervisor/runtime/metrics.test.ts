/** Reads metrics and status of running replicators and controllers, with the SDK of OpenTelemetry. */
import { metrics } from '@opentelemetry/api';
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics';
import {
  createExchangeHandler,
  createLayout,
  createLayoutController,
  createReplicator,
  defaultCodecs,
  observeReplication,
  SharedLimit,
} from 'isthmus';
import { MemoryPeers, MemoryTopic } from 'isthmus/adapters/memory';
import { splitSegment } from 'isthmus/core';
import { afterEach, describe, expect, it } from 'vitest';
import { batchMessage, encodeBatch, encodeMessage } from '../../../src/modules/entry/index.js';
import { topicStatus } from '../../../src/supervisor/runtime/index.js';
import { until } from '../../support/until.js';

const codecs = await defaultCodecs();
const nowMs = 1_700_000_000_000;
const layout = (segments: number) => createLayout({ segments, buckets: 1, nowMs });
const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: nowMs, partitionKey: 'key-1' };
const single = (fields: Partial<typeof outer> & { readonly replicatedFrom?: string } = {}) =>
  encodeMessage(new Uint8Array(40), { outer: { ...outer, ...fields } });
const batch = (fields: object = {}) => {
  const messages = ['key-1', 'key-2', 'key-5', 'key-9'].map((partitionKey, i) =>
    batchMessage({ partitionKey, sequenceId: BigInt(i), payload: new Uint8Array(40) }),
  );
  return encodeBatch(messages, { outer: { ...outer, ...fields }, compression: 'none', codecs });
};

const stopping: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const stop of stopping.splice(0)) await stop();
});

async function running() {
  const [a, b] = [
    new MemoryTopic({ cluster: 'a', layout: layout(1) }),
    new MemoryTopic({ cluster: 'b', layout: layout(2) }),
  ];
  a.append(0, single());
  a.append(0, batch());
  a.append(0, single({ replicatedFrom: 'b' }));
  a.append(0, batch({ encryptionKeys: [{ key: 'k', value: new Uint8Array([1]) }] }));
  a.append(0, single());
  a.change((before) => splitSegment(before, 0, { nowMs }));
  const slowPath = new SharedLimit({});
  const rate = new SharedLimit({});
  const ports = { source: a.source('b'), remote: b.remote('a'), cursors: a.cursors('b'), slowPath, rate };
  const replicator = createReplicator(ports, { codecs, backlogDelayMs: 1, cursorDelayMs: 1 });
  const peers = new MemoryPeers();
  const controllers = [a, b].map((topic) =>
    createLayoutController(
      { host: topic.layoutHost(), channel: peers.channel(topic.cluster) },
      {
        topic: 't',
        cluster: topic.cluster,
        members: ['a', 'b', 'c'],
        caps: { maxSegments: 64, maxEntryBucketsPerSegment: 64 },
      },
    ),
  );
  for (const [i, controller] of controllers.entries()) {
    peers.connect(
      i === 0 ? 'a' : 'b',
      createExchangeHandler(() => controller),
    );
  }
  replicator.start();
  stopping.push(() => replicator.stop(), ...controllers.map((controller) => () => controller.stop()));
  await until(() => replicator.status().segments[0]?.held !== undefined);
  await until(() => replicator.status().segments[0]?.backlog === 2);
  return { replicator, controllers, slowPath, rate };
}

describe('observeReplication', () => {
  it('the metrics that PIP-495 requires are reported with their labels, and no longer after they are unregistered', async () => {
    const { replicator, controllers, slowPath, rate } = await running();
    for (const controller of controllers) await controller.start();
    await until(
      () => (controllers[0]?.exchanges().get('c')?.failed ?? 0) > 0 && controllers[0]?.exchanges().has('b') === true,
    );
    const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE);
    const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 3_600_000 });
    const provider = new MeterProvider({ readers: [reader] });
    stopping.push(() => provider.shutdown());
    let collections = 0;
    let failedPushes: number | undefined;
    const unobserve = observeReplication(provider.getMeter('isthmus'), {
      replicators: () => {
        collections++;
        return [{ cluster: 'a', topic: 't', replicator }];
      },
      controllers: () => {
        failedPushes = controllers[0]?.exchanges().get('c')?.failed;
        return controllers.slice(0, 1);
      },
      slowPath,
      rates: new Map([['b', rate]]),
    });
    await reader.forceFlush();
    const seen = new Map(
      exporter
        .getMetrics()
        .flatMap(({ scopeMetrics }) => scopeMetrics)
        .flatMap((scope) => scope.metrics)
        .flatMap(({ descriptor, dataPoints }) =>
          dataPoints.map(
            ({ attributes, value }) => [`${descriptor.name} ${JSON.stringify(attributes)}`, value] as const,
          ),
        ),
    );
    const value = (name: string, labels: object) => seen.get(`isthmus.${name} ${JSON.stringify(labels)}`);
    const at = { cluster: 'a', topic: 't', remote_cluster: 'b' };
    expect(value('replication.entries', { ...at, path: 'verbatim' })).toBe(1);
    expect(value('replication.entries', { ...at, path: 'rebatched' })).toBe(1);
    expect(value('replication.parts', at)).toBe(2);
    expect(value('replication.bytes', { ...at, path: 'verbatim' })).toBeGreaterThan(100);
    expect(value('replication.bytes', { ...at, path: 'rebatched' })).toBeGreaterThan(200);
    expect(value('replication.skipped', { ...at, reason: 'replicated' })).toBe(1);
    expect(value('replication.held', { ...at, reason: 'encryptedBatch' })).toBe(1);
    expect(value('replication.backlog', { ...at, segment: 0 })).toBe(2);
    expect(value('replication.lag', { ...at, segment: 0 })).toBeGreaterThan(0);
    expect(value('replication.sealed_segments_pinned', at)).toBe(1);
    expect(value('replication.waiting', { ...at, reason: 'held' })).toBe(1);
    expect(value('replication.waiting', { ...at, reason: 'parents' })).toBe(2);
    expect(failedPushes).toBeGreaterThan(0);
    expect(value('exchange.requests', { cluster: 'a', topic: 't', remote_cluster: 'c', result: 'failure' })).toBe(
      failedPushes,
    );
    expect(value('convergence.diverged_ranges', at)).toBeDefined();
    expect(value('convergence.cap_mismatches', at)).toBeDefined();
    expect(value('convergence.peer_state_age', at)).toBeDefined();
    expect(value('convergence.refused_changes', { cluster: 'a', topic: 't' })).toBe(0);
    expect(value('slow_path.utilization', {})).toBeDefined();
    expect(value('slow_path.throttled_time', at)).toBeDefined();
    expect(value('rate_limit.waiting', { remote_cluster: 'b' })).toBe(0);
    const before = collections;
    unobserve();
    await reader.forceFlush();
    expect(collections).toBe(before);
  });

  it('metrics can be registered with the meter of the OpenTelemetry API even if no SDK is installed', async () => {
    const { replicator } = await running();
    observeReplication(metrics.getMeter('isthmus'), {
      replicators: () => [{ cluster: 'a', topic: 't', replicator }],
    })();
  });
});

describe('topicStatus', () => {
  it('the status of a topic is plain JSON with the reason why each segment waits, and the advice for an operator', async () => {
    const { replicator, controllers } = await running();
    const [controller] = controllers;
    await controller?.start();
    const status = topicStatus({
      topic: 't',
      ...(controller === undefined ? {} : { controller }),
      replicators: [replicator],
    });
    expect(JSON.parse(JSON.stringify(status))).toMatchObject({
      topic: 't',
      layout: { cluster: 'a', changing: false },
      peers: [{ cluster: 'b' }, { cluster: 'c' }],
      remotes: [
        {
          remote: 'b',
          state: 'running',
          pinnedSegments: [0],
          segments: [
            {
              segmentId: 0,
              waitingFor: 'an operator: held: the batch is encrypted and does not fit as it is',
              remedy: expect.stringContaining('skip'),
              settled: '0:2',
              backlog: 2,
              held: { position: '0:3', reason: 'encryptedBatch' },
            },
            { segmentId: 1, waitingFor: 'its parents to drain' },
            { segmentId: 2, waitingFor: 'its parents to drain' },
          ],
        },
      ],
    });
  });
});
