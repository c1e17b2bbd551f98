/**
 * Provides two real clusters for tests of topic creation, and creates all kinds of topics on them, even incomplete ones. Records
 * all admin requests.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { TopicAdmin, TopicName } from 'isthmus';
import { createTopicCreator, systemClock, type TopicCreator, type TopicCreatorOptions } from 'isthmus';
import { pulsarTopicAdmin } from 'isthmus/adapters/pulsar';
import { type Cluster, type Clusters, openClusters } from '../../../scripts/real-brokers/brokers.js';
import { rest } from '../../../scripts/real-brokers/rest.js';
import {
  type CreationPolicy,
  policyFromConfig,
  type TopicShape,
} from '../../../src/supervisor/core/topic-creation/index.js';
import { ClusterAdmin } from '../../../src/supervisor/runtime/cluster-admin.js';
import { IdleReplicator } from '../../supervisor/core/topic-creation/turns.js';
import { RecordingProxy } from './topic-creation-proxy.js';

export const OFF = policyFromConfig({ createTopicToRemoteClusterForReplication: false });
export const ON = policyFromConfig({});

export interface CreationSide {
  readonly cluster: Cluster;
  readonly proxy: RecordingProxy;
  readonly admin: TopicAdmin;
}

/** A setup function that creates a topic, possibly an incomplete one. The topic name has the form `tenant/namespace/name`. */
export type Make = (cluster: Cluster, topic: string) => Promise<unknown>;

export const nothing: Make = async () => undefined;

export const plain: Make = (cluster, topic) => rest(cluster, 'PUT', `persistent/${topic}`);

export function partitions(count: number): Make {
  return (cluster, topic) => rest(cluster, 'PUT', `persistent/${topic}/partitions`, count);
}

/** A partitioned topic with `count` partitions, of which some were never created. */
export function lacking(count: number, ...absent: readonly number[]): Make {
  return async (cluster, topic) => {
    await partitions(count)(cluster, topic);
    for (const index of absent) await rest(cluster, 'DELETE', `persistent/${topic}-partition-${index}?force=true`);
  };
}

/**
 * Creates a topic with more partitions (`all`) than its metadata declares (`count`). Brokers of 5.0.1 cause this if they
 * replicate a topic to a remote that has fewer partitions.
 */
export function exceeding(count: number, all: number): Make {
  return async (cluster, topic) => {
    await partitions(count)(cluster, topic);
    await rest(cluster, 'PUT', `persistent/${topic}/partitions?createLocalTopicOnly=true`, all);
  };
}

/** Creates orphaned partitions, numbered 1 to `last`: they exist, but their partitioned topic's metadata is deleted. */
export function orphans(last: number): Make {
  return async (cluster, topic) => {
    await exceeding(1, last + 1)(cluster, topic);
    await rest(cluster, 'DELETE', `persistent/${topic}/partitions?force=true`);
  };
}

/** A plain topic and a partitioned topic with the same name. A broker sometimes accepts both at the same time. */
export const mixed: Make = async (cluster, topic) => {
  for (let tries = 0; tries < 60; tries++) {
    const made = await Promise.allSettled([plain(cluster, topic), partitions(2)(cluster, topic)]);
    if (made.every(({ status }) => status === 'fulfilled')) return;
    const path = made[0]?.status === 'fulfilled' ? topic : `${topic}/partitions`;
    await rest(cluster, 'DELETE', `persistent/${path}?force=true`);
  }
  throw new Error('the plain topic and the record could not be created together');
};

export function scalable(segments: number): Make {
  return (cluster, topic) => rest(cluster, 'PUT', `scalable/${topic}?numInitialSegments=${segments}`, {});
}

/** A scalable topic with two segments in its layout, of which the first one does not exist. */
export const halfMade: Make = async (cluster, topic) => {
  await scalable(2)(cluster, topic);
  await rest(cluster, 'DELETE', `segments/${topic}/0000-7fff-0`);
};

export function together(...all: readonly Make[]): Make {
  return async (cluster, topic) => {
    for (const make of all) await make(cluster, topic);
  };
}

/** Creates a namespace in which brokers neither delete idle topics nor merge segments. */
export async function makeNamespace(cluster: Cluster, namespace: string): Promise<void> {
  await rest(cluster, 'PUT', `namespaces/${namespace}`);
  await rest(cluster, 'POST', `namespaces/${namespace}/scalableTopicAutoScalePolicy`, { enabled: false });
  await rest(cluster, 'POST', `namespaces/${namespace}/inactiveTopicPolicies`, {
    inactiveTopicDeleteMode: 'delete_when_no_subscriptions',
    maxInactiveDurationSeconds: 3_600,
    deleteWhileInactive: false,
  });
}

export class CreationStage {
  private readonly running: TopicCreator[] = [];
  private made = 0;

  private constructor(
    private readonly clusters: Clusters,
    readonly a: CreationSide,
    readonly b: CreationSide,
    readonly namespace: string,
  ) {}

  static async open(): Promise<CreationStage> {
    const clusters = await openClusters(2, { shortChecks: true });
    const namespace = `public/topic-creation-${Date.now().toString(36)}`;
    const sides = clusters.all.map(async (cluster) => {
      await makeNamespace(cluster, namespace);
      const proxy = await RecordingProxy.start(cluster.adminUrl);
      return { cluster, proxy, admin: pulsarTopicAdmin({ urls: [proxy.url] }) };
    });
    const [a, b] = (await Promise.all(sides)) as [CreationSide, CreationSide];
    return new CreationStage(clusters, a, b, namespace);
  }

  /** Picks a new topic name, and runs one setup function for that topic on each of the two clusters. */
  async topic(local: Make, remote: Make, namespace = this.namespace, suffix = ''): Promise<TopicName> {
    const [tenant = '', space = ''] = namespace.split('/');
    const topic = { tenant, namespace: space, name: `t${++this.made}${suffix}` };
    await Promise.all([local(this.a.cluster, pathOf(topic)), remote(this.b.cluster, pathOf(topic))]);
    return topic;
  }

  /** Starts a topic creator with short delays. The replicators that it creates do nothing. */
  startCreator(
    topic: TopicName,
    policy: CreationPolicy,
    {
      from = this.a,
      to = this.b,
      ...more
    }: { readonly from?: CreationSide; readonly to?: CreationSide } & Partial<TopicCreatorOptions> = {},
  ): { readonly creator: TopicCreator; readonly replicators: readonly IdleReplicator[] } {
    const replicators: IdleReplicator[] = [];
    const cluster = to.cluster.name;
    const creator = createTopicCreator(
      {
        local: () => from.admin,
        remote: () => to.admin,
        replicator: (run) => {
          const replicator = new IdleReplicator(cluster, run);
          replicators.push(replicator);
          return replicator;
        },
      },
      { topic, cluster, policy, retryInitialMs: 50, retryMaxMs: 300, watchMs: 300, ...more },
    );
    this.running.push(creator);
    creator.start();
    return { creator, replicators };
  }

  async clear(): Promise<void> {
    await Promise.all(this.running.splice(0).map((creator) => creator.stop()));
  }

  async close(): Promise<void> {
    await this.clear();
    await Promise.all([this.a, this.b].map(({ proxy }) => proxy.stop()));
    await this.clusters.stop();
  }
}

export function pathOf({ tenant, namespace, name }: TopicName): string {
  return `${tenant}/${namespace}/${name}`;
}

export function shapeOn(admin: TopicAdmin, topic: TopicName): Promise<TopicShape> {
  return new ClusterAdmin(() => admin, systemClock, 20_000).shape(topic, new AbortController().signal);
}

/** Formats the topic creator's latest decision, for example `wait topicMissing`. */
export function decisionOf(creator: TopicCreator): string {
  const { decision } = creator.status().creation;
  return decision === undefined ? '' : `${decision.outcome} ${decision.reason}`;
}

/** Waits until the topic creator has made the `wanted` decision at least twice. */
export async function untilDecided(creator: TopicCreator, wanted: string): Promise<void> {
  const reason = wanted.split(' ').at(-1) as keyof Looks;
  const looks = () => creator.status().creation.counters.decisions[reason] ?? 0;
  for (const endMs = Date.now() + 60_000; decisionOf(creator) !== wanted || looks() < 2; await sleep(20)) {
    if (Date.now() < endMs) continue;
    throw new Error(
      `expected ${wanted}, but the decision is ${decisionOf(creator)}; ${creator.status().failure ?? ''}`,
    );
  }
}

type Looks = ReturnType<TopicCreator['status']>['creation']['counters']['decisions'];
