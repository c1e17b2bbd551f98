/** Answers the admin REST requests that the replication of idle topics needs. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { formatLayout } from '../../../src/core/layout/record.js';
import type { SimulatedCluster } from './wire.js';

/** The brokers have no limits. */
const BROKER_SETTINGS = {
  ttlDurationDefaultInSeconds: 0,
  subscriptionExpirationTimeMinutes: 0,
  maxProducersPerTopic: 0,
  maxConsumersPerTopic: 0,
  maxPublishRatePerTopicInMessages: 0,
  maxPublishRatePerTopicInBytes: 0,
};

export function segmentOf(topic: string): string {
  return `segment://${topic}/0000-ffff-0`;
}

/** Ends the process at an unknown request, because a wrong answer would change what the benchmark measures. */
export function serveAdmin(cluster: SimulatedCluster, request: IncomingMessage, response: ServerResponse): void {
  const [path = ''] = (request.url ?? '').replace('/admin/v2/', '').split('?');
  // Pulsar 5.0.1 has no policies of scalable topics.
  if (path.startsWith('topic/')) return void response.writeHead(404).end();
  const answer = answerOf(cluster, request.method ?? '', path.split('/').map(decodeURIComponent));
  if (answer === undefined) throw new Error(`the simulated cluster cannot answer ${request.method} ${request.url}`);
  request.resume();
  response.writeHead(answer === null ? 204 : 200).end(answer === null ? undefined : JSON.stringify(answer));
}

/** Returns null for an empty answer. */
function answerOf(cluster: SimulatedCluster, method: string, [kind, ...path]: readonly string[]): unknown {
  const { broker } = cluster;
  const [topic, [part, name]] = [path.slice(0, 3).join('/'), path.slice(3)];
  if (kind === 'scalable') return answerAbout(cluster, method, topic, part, name);
  if (kind === 'broker-stats') return report(cluster);
  if (kind === 'brokers') return BROKER_SETTINGS;
  if (kind === 'namespaces') return path[2] === undefined ? {} : path[2] === 'topics' ? [] : null;
  if (kind !== 'persistent') return undefined;
  if (method === 'PUT') broker.create(`persistent://${topic}`);
  if (part !== 'stats') return method === 'PUT' ? null : undefined;
  return { subscriptions: Object.fromEntries(broker.subscriptions(`persistent://${topic}`).map((one) => [one, {}])) };
}

function answerAbout(cluster: SimulatedCluster, method: string, topic: string, part?: string, name = ''): unknown {
  const { broker, layout } = cluster;
  if (part === undefined) return formatLayout(layout);
  if (part === 'autoScalePolicy') return null;
  if (part === 'subscriptions') {
    if (method === 'PUT') broker.subscribe(segmentOf(topic), name);
    else broker.unsubscribe(segmentOf(topic), name);
    return null;
  }
  if (part !== 'stats') return undefined;
  const subscriptions = backlogs(cluster, topic).map(([one, backlog]) => [
    one,
    { type: 'QUEUE', segments: { 0: backlog }, consumers: [], uncoveredSegmentIds: [] },
  ]);
  return {
    controllerBroker: cluster.name,
    layout: { segments: { 0: { state: 'ACTIVE', ownerBroker: cluster.name, terminated: false, createdAt: 1 } } },
    subscriptions: Object.fromEntries(subscriptions),
  };
}

function backlogs({ broker }: SimulatedCluster, topic: string): (readonly [string, object])[] {
  const segment = segmentOf(topic);
  return broker.subscriptions(segment).map((name) => [name, { msgBacklog: broker.backlog(segment, name) }]);
}

function report(cluster: SimulatedCluster): object {
  const topics = Array.from(cluster.topics, (topic) => {
    const msgInCount = cluster.broker.entries(segmentOf(topic)).length;
    return [segmentOf(topic), { msgInCount, subscriptions: Object.fromEntries(backlogs(cluster, topic)) }];
  });
  return { namespace: { bundle: { persistent: Object.fromEntries(topics) } } };
}
