/** The three clusters of a fault run, and its calls to their admin REST API. It uses no code of isthmus. */
import { cpSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Broker, type Brokers, type Cluster, startNamed } from '../real-brokers/brokers.js';
import { startDeployments } from '../real-brokers/deployments.js';
import { CLUSTERS } from './schedule.js';

export const NAMESPACE = 'public/default';
export const TOPIC = `${NAMESPACE}/chaos`;

const CALL_MS = 30_000;
/** The manual advises against automatic creation, and the readers of segments must not create topics. */
const SETTINGS = { allowAutoTopicCreation: false };

export interface RunCluster {
  readonly name: string;
  readonly serviceUrl: string;
  readonly adminUrl: string;
  /** All ports on loopback to which clients may connect. */
  readonly ports: readonly number[];
  readonly brokers: readonly Pick<Broker, 'name' | 'logFile' | 'stop' | 'kill' | 'restart' | 'pause' | 'resume'>[];
}

export interface RunClusters {
  readonly all: readonly RunCluster[];
  /** Kills the brokers and deletes their data. With `keepIn`, first copies their data and logs into that folder. */
  close(keepIn?: string): Promise<void>;
}

export interface Segment {
  readonly segmentId: number;
  readonly hashRange: { readonly start: number; readonly end: number };
  readonly state: 'ACTIVE' | 'SEALED';
  readonly entryBucketSplits?: readonly number[];
}

/** With `twoBrokers`, the first cluster has two brokers behind a load balancer, ZooKeeper and a bookie. The others are standalone. */
export async function startClusters(twoBrokers: boolean): Promise<RunClusters> {
  const options = { settings: SETTINGS };
  const starts = [
    startDeployments(twoBrokers ? 1 : 0, options),
    startNamed(CLUSTERS.slice(twoBrokers ? 1 : 0), () => options),
  ] as const;
  return runClusters(...(await Promise.all(starts)));
}

/** Starts `a` with Pulsar 4.0 and `b` with 5.0. Both create topics automatically, as brokers do by default. */
export async function startMoveClusters(): Promise<RunClusters> {
  const standalones = await startNamed(['a', 'b'], (index) => (index === 0 ? { version: 4 } : {}));
  return runClusters({ all: [], stop: async () => undefined }, standalones);
}

function runClusters(deployments: Awaited<ReturnType<typeof startDeployments>>, standalones: Brokers): RunClusters {
  const servers = [
    ...deployments.all.flatMap((one) => [...one.brokers, one.bookie, one.zooKeeper]),
    ...standalones.all,
  ];
  return {
    all: [
      ...deployments.all.map((deployment) => runCluster(deployment, deployment.brokers)),
      ...standalones.all.map((broker) => runCluster(broker, [broker])),
    ],
    async close(keepIn) {
      await Promise.all(servers.map((server) => server.kill()));
      for (const folder of new Set(servers.map(({ logFile }) => dirname(logFile)))) {
        if (keepIn !== undefined) cpSync(folder, join(keepIn, 'brokers'), { recursive: true });
      }
      await Promise.all([deployments.stop(), standalones.stop()]);
    },
  };
}

function runCluster(front: Cluster, brokers: readonly Broker[]): RunCluster {
  const urls = new Set([front, ...brokers].flatMap(({ serviceUrl, adminUrl }) => [serviceUrl, adminUrl]));
  const { name, serviceUrl, adminUrl } = front;
  return { name, serviceUrl, adminUrl, ports: Array.from(urls, (url) => Number(new URL(url).port)), brokers };
}

/** The settings that all isthmus processes and commands of a run share. */
export function configOf(clusters: readonly RunCluster[]): Record<string, unknown> {
  const described = clusters.map(({ name, serviceUrl, adminUrl }) => [
    name,
    { serviceUrls: [serviceUrl], adminUrls: [adminUrl] },
  ]);
  return { clusters: Object.fromEntries(described), topics: [TOPIC] };
}

/** Rejects if the cluster refuses the call or does not answer in time. */
export async function admin(cluster: RunCluster, method: string, path: string, body?: unknown): Promise<string> {
  const response = await fetch(`${cluster.adminUrl}/admin/v2/${path}`, {
    method,
    headers: { 'content-type': 'application/json' },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    signal: AbortSignal.timeout(CALL_MS),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text.slice(0, 300)}`);
  return text;
}

/** Returns the active and the sealed segments of the topic, ordered by the start of their ranges. */
export async function segmentsOf(cluster: RunCluster): Promise<Segment[]> {
  const layout = JSON.parse(await admin(cluster, 'GET', `scalable/${TOPIC}`)) as { segments: Record<string, Segment> };
  return Object.values(layout.segments).sort((a, b) => a.hashRange.start - b.hashRange.start);
}

export function segmentTopic({ hashRange, segmentId }: Segment): string {
  const hex = (hash: number) => hash.toString(16).padStart(4, '0');
  return `segment://${TOPIC}/${hex(hashRange.start)}-${hex(hashRange.end)}-${segmentId}`;
}
