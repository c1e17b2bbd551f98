/**
 * A client for the parts of Pulsar's admin REST API that replication needs: scalable topics with their subscriptions and layouts,
 * the namespace and topics in which isthmus stores its state, and policies. No call creates a topic as a side effect.
 */
import { checkInteger } from '../../../modules/errors.js';
import { type Layout, parseLayout, type Segment } from '../../../modules/layout/index.js';
import { objectOf, texts } from './answers.js';
import { ClassicAdmin, isClassic, subscriptionInPath } from './classic.js';
import { AdminHttp } from './http.js';
import { IdleWatch, type TopicActivity } from './idle-watch.js';
import { isMisread } from './misread-names.js';
import {
  nameObstacle,
  namespacePath,
  persistentPath,
  scalablePath,
  scalableTopicIn,
  segmentSuffix,
  topicPath,
  twinFilter,
} from './paths.js';
import { activityOf, identityOf, subscriptionsOf, terminatedOf } from './statistics.js';
import { subscribingObstacle } from './subscribing.js';
import type { AdminCall, AdminFailure, AdminOptions, AdminResult, TopicSubscription } from './types.js';

/** The settings by which the cluster itself splits and merges segments; see `autoScalePolicy`. */
export type AutoScalePolicy = Readonly<Record<string, number | boolean>>;

/** The result of an admin REST request. The promise rejects only for invalid arguments or an aborted signal. */
export type AdminReply<T> = Promise<AdminResult<T>>;

/** A client for the parts of Pulsar's admin REST that replication needs. */
export class PulsarAdmin {
  readonly #options: AdminOptions;
  private readonly http: AdminHttp;
  /** @internal */
  readonly idle = new IdleWatch(() => this.topicActivity());

  /** @internal */
  readonly classic = new ClassicAdmin({
    read: (path, parse) => this.read(path, parse),
    change: ({ method, path, ...change }) => {
      const named = scalableTopicIn(path);
      return named ? this.changeTopic(method, named.topic, named.suffix, change) : this.done(method, path, change);
    },
  });

  /** Throws `invalidArgument` for invalid options. */
  constructor(options: AdminOptions) {
    this.#options = options;
    this.http = new AdminHttp(options);
  }

  /** @internal True while requests wait for their turn. */
  get isBusy(): boolean {
    return this.http.isBusy;
  }

  // Admin REST requests for scalable topics. Topic names are `tenant/namespace/name`, with or without `topic://`.

  /** Creates a topic with 1..1,024 segments of equal width. The broker has no limit, and a large number would harm it. */
  async createScalable(topic: string, segments: number, properties: object = {}): AdminReply<void> {
    checkInteger('segments', segments, 1, 1_024);
    return this.done('PUT', `scalable/${topicPath(plain(topic), topic)}?numInitialSegments=${segments}`, {
      body: properties,
    });
  }

  async scalableLayout(topic: string, signal?: AbortSignal): AdminReply<Layout> {
    return this.readTopic(topic, '', (value) => parseLayout(value), signal);
  }

  /** Like `scalableLayout`, and also for a classic topic with `persistent://`, whose partitions are legacy segments. */
  async layout(topic: string): AdminReply<Layout> {
    return isClassic(topic) ? this.classic.layout(topic) : this.scalableLayout(topic);
  }

  /** Returns the full names of the scalable topics in a namespace, each as `topic://...`. */
  async scalableTopics(namespace: string): AdminReply<readonly string[]> {
    return this.read(`scalable/${namespacePath(namespace)}`, (value) => twinFilter()(texts(value)));
  }

  async deleteScalable(topic: string): AdminReply<void> {
    return this.changeTopic('DELETE', topic, '');
  }

  async split(topic: string, segmentId: number): AdminReply<void> {
    return this.changeTopic('POST', topic, `/split/${segmentId}`);
  }

  async merge(topic: string, leftId: number, rightId: number): AdminReply<void> {
    return this.changeTopic('POST', topic, `/merge/${leftId}/${rightId}`);
  }

  /** Divides a segment into 1 to 1,024 buckets of equal width, which replace its present ones. */
  async rebucket(topic: string, segmentId: number, buckets: number): AdminReply<void> {
    return this.changeTopic('POST', topic, `/rebucket/${segmentId}?bucketCount=${buckets}`);
  }

  /**
   * Creates a topic-level subscription, or adds an existing one to the active segments that lack it. Unlike a segment-level
   * subscription, it prevents the pruning of sealed segments that have unacknowledged entries. Fails with `unavailable` while a
   * segment that lacks the subscription is active, terminated and empty, because the broker would then block the subscription.
   */
  async putSubscription(topic: string, subscription: string, type = 'QUEUE'): AdminReply<void> {
    const stats = await this.readTopic(topic, '/stats', objectOf);
    return stats.type === 'ok' ? this.subscribeAfter(stats.value, topic, subscription, type) : stats;
  }

  /** @internal Like `putSubscription`, with statistics of the topic that have just been read. */
  async subscribeAfter(stats: unknown, topic: string, subscription: string, type = 'QUEUE'): AdminReply<void> {
    const obstacle = await subscribingObstacle(
      (suffix) => this.readTopic(topic, suffix, objectOf),
      stats,
      subscription,
    );
    return obstacle ?? this.subscribeUnchecked(topic, subscription, type);
  }

  /** @internal Like `putSubscription`, for a caller that has just ruled out an obstacle. */
  async subscribeUnchecked(topic: string, subscription: string, type = 'QUEUE'): AdminReply<void> {
    const path = `/subscriptions/${encodeURIComponent(subscription)}`;
    return this.changeTopic('PUT', topic, `${path}?type=${encodeURIComponent(type)}`, { as: 'data' });
  }

  async deleteSubscription(topic: string, subscription: string): AdminReply<void> {
    return this.changeTopic('DELETE', topic, `/subscriptions/${encodeURIComponent(subscription)}`, { as: 'data' });
  }

  /** @internal Sets a subscription back to the first entry of each segment, and closes its consumers. */
  async rewindSubscription(topic: string, subscription: string): AdminReply<void> {
    const path = `/subscriptions/${encodeURIComponent(subscription)}/seek?timestamp=0`;
    return this.changeTopic('POST', topic, path, { as: 'data' });
  }

  /** Also for a classic topic with `persistent://`. */
  async subscriptions(topic: string, signal?: AbortSignal): AdminReply<ReadonlyMap<string, TopicSubscription>> {
    if (isClassic(topic)) return this.classic.subscriptions(topic);
    return this.readTopic(topic, '/stats', subscriptionsOf, signal);
  }

  /**
   * Returns an id of the topic that does not depend on the configured cluster name. It consists of the broker that controls the
   * topic, and the id and creation time of the topic's first segment.
   */
  async identity(topic: string): AdminReply<string> {
    return isClassic(topic) ? this.classic.identity(topic) : this.readTopic(topic, '/stats', identityOf);
  }

  /** Returns the ids of the active segments that accept no messages because their Pulsar topic is terminated. */
  async terminatedSegments(topic: string): AdminReply<readonly number[]> {
    return this.readTopic(topic, '/stats', terminatedOf);
  }

  /** Terminates the Pulsar topic that stores a segment, so that the segment accepts no more messages. Needs a super-user. */
  async terminateSegment(topic: string, segment: Segment): AdminReply<void> {
    return this.atPath(topic, (path) => this.done('POST', `segments/${path}/${segmentSuffix(segment)}/terminate`));
  }

  /** Deletes the Pulsar topic that stores a segment, with its messages. The layout keeps the segment. Needs a super-user. */
  async deleteSegment(topic: string, segment: Segment): AdminReply<void> {
    return this.atPath(topic, (path) => this.done('DELETE', `segments/${path}/${segmentSuffix(segment)}?force=true`));
  }

  /** Returns the topic's own policy for automatic splits and merges; undefined if none is set at topic level. */
  async autoScalePolicy(topic: string): AdminReply<AutoScalePolicy | undefined> {
    return this.readTopic(topic, '/autoScalePolicy', policyOf, undefined, 'layout');
  }

  /** Sets or removes the topic's policy for automatic splits and merges. */
  async setAutoScalePolicy(topic: string, policy: AutoScalePolicy | undefined): AdminReply<void> {
    return this.changeTopic(policy === undefined ? 'DELETE' : 'POST', topic, '/autoScalePolicy', { body: policy });
  }

  // Admin REST requests for namespaces. Namespace names are `tenant/namespace`.

  /** Returns the names of all tenants. Needs a super-user. */
  async tenants(): AdminReply<readonly string[]> {
    return this.read('tenants', texts, undefined, 'layout');
  }

  async namespaces(tenant: string): AdminReply<readonly string[]> {
    return this.read(`namespaces/${encodeURIComponent(tenant)}`, texts, undefined, 'layout');
  }

  async createNamespace(namespace: string): AdminReply<void> {
    return this.done('PUT', `namespaces/${namespacePath(namespace)}`);
  }

  /** Returns all policies of a namespace, by names such as `backlog_quota_map`. Needs a tenant admin. */
  async namespacePolicies(namespace: string): AdminReply<Readonly<Record<string, unknown>>> {
    return this.read(`namespaces/${namespacePath(namespace)}`, objectOf, undefined, 'layout');
  }

  /** One policy of a namespace; undefined if it is not set. Its name is that of the REST path, such as `messageTTL`. */
  async namespacePolicy(namespace: string, policy: string): AdminReply<unknown> {
    return this.read(`namespaces/${namespacePath(namespace)}/${policy}`, (value) => value, undefined, 'layout');
  }

  async setNamespacePolicy(namespace: string, policy: string, value: unknown): AdminReply<void> {
    // Pulsar expects POST for most policies, but PUT for the compaction threshold.
    const method = policy === 'compactionThreshold' ? 'PUT' : 'POST';
    return this.done(method, `namespaces/${namespacePath(namespace)}/${policy}`, { body: value });
  }

  // Admin REST requests for classic topics. Topic names are `persistent://tenant/namespace/name`.

  /** Returns the names of all persistent topics in a namespace. This request creates no topic. */
  async persistentTopics(namespace: string): AdminReply<readonly string[]> {
    return this.read(`namespaces/${namespacePath(namespace)}/topics?mode=ALL`, texts);
  }

  /** @internal Only the broker that owns the topic's name answers. */
  async persistentStats(topic: string): AdminReply<unknown> {
    return this.read(`${persistentPath(topic)}/stats`, (value) => value);
  }

  async createPersistent(topic: string): AdminReply<void> {
    return this.done('PUT', persistentPath(topic));
  }

  async putPersistentSubscription(topic: string, subscription: string): AdminReply<void> {
    const path = `${persistentPath(topic)}/subscription/${subscriptionInPath(subscription)}`;
    return this.done('PUT', path, { as: 'data' });
  }

  async deletePersistentSubscription(topic: string, subscription: string): AdminReply<void> {
    const path = `${persistentPath(topic)}/subscription/${subscriptionInPath(subscription)}?force=true`;
    return this.done('DELETE', path, { as: 'data' });
  }

  // Admin REST requests that are not specific to a namespace or topic.

  /** The configuration of the answering broker, as strings. Needs a super-user. */
  async brokerConfiguration(): AdminReply<Readonly<Record<string, unknown>>> {
    return this.read('brokers/configuration/runtime', objectOf, undefined, 'layout');
  }

  /** @internal The version of the answering broker, such as `4.0.8`. */
  async version(): AdminReply<string> {
    return this.http.call({ method: 'GET', path: 'brokers/version', as: 'data' });
  }

  /** @internal Asks each known broker about all topics that it serves, and omits brokers that fail. Needs a super-user. */
  async topicActivity(): Promise<ReadonlyMap<string, TopicActivity>> {
    const brokers = this.http.urls.map((url) => new PulsarAdmin({ ...this.#options, urls: [url] }));
    const reports = await Promise.all(
      brokers.map((one) => one.read('broker-stats/topics', activityOf, undefined, 'layout')),
    );
    return new Map(reports.flatMap((report) => (report.type === 'ok' ? report.value : [])));
  }

  /** @internal Reads what is at `suffix` below a scalable topic. */
  async readTopic<T>(
    topic: string,
    suffix: string,
    parse: (value: unknown) => T,
    signal?: AbortSignal,
    as?: 'data' | 'layout',
  ): AdminReply<T> {
    return this.atPath(topic, (path) => this.read(`scalable/${path}${suffix}`, parse, signal, as));
  }

  /** @internal Changes what is at `suffix` below a scalable topic. */
  async changeTopic(method: Method, topic: string, suffix: string, change?: Change): AdminReply<void> {
    return this.atPath(topic, (path) => this.done(method, `scalable/${path}${suffix}`, change));
  }

  /** @internal True if the brokers would take the name of this scalable topic for another one. No new work may begin on it then. */
  misreads(topic: string): AdminReply<boolean> {
    return isMisread(this.http, topic);
  }

  /**
   * Sends a request with the path that leads to this scalable topic, and to no other. A misread name is encoded, so that a move
   * can be finished, and `end` can remove its subscriptions, after an upgrade of the brokers.
   */
  private async atPath<T>(topic: string, send: (path: string) => AdminReply<T>): AdminReply<T> {
    const path = scalablePath(plain(topic), topic);
    const refusal = refusalOfName(topic);
    if (refusal !== undefined || !path.includes('%')) return refusal ?? send(path);
    const misread = await this.misreads(topic);
    return misread.type === 'ok' ? send(misread.value ? topicPath(plain(topic)) : path) : misread;
  }

  /** @internal */
  async done(method: Method, path: string, { body, as = 'layout' }: Change = {}): AdminReply<void> {
    const result = await this.http.call({ method, path, body, as });
    return result.type === 'ok' ? { type: 'ok', value: undefined } : result;
  }

  /** @internal */
  async read<T>(
    path: string,
    parse: (value: unknown) => T,
    signal?: AbortSignal,
    as: 'data' | 'layout' = 'data',
  ): AdminReply<T> {
    return this.http.read({ path, as, ...(signal && { signal }) }, parse);
  }
}

type Method = AdminCall['method'];

interface Change {
  readonly body?: unknown;
  readonly as?: 'data' | 'layout';
}

/** No request is sent for such a topic, because the broker would take the encoded name for that of another topic. */
function refusalOfName(topic: string): AdminFailure | undefined {
  const reason = nameObstacle(topic);
  return reason === undefined ? undefined : { type: 'refused', reason };
}

function plain(topic: string): string {
  return topic.replace(/^topic:\/\//, '');
}

function policyOf(value: unknown): AutoScalePolicy | undefined {
  if (value === undefined || value === null) return undefined;
  const entries = Object.entries(value).filter(([, set]) => typeof set === 'number' || typeof set === 'boolean');
  return Object.fromEntries(entries);
}
