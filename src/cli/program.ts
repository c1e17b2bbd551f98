/**
 * Replicates the configured topics between the clusters that have them. Each cluster is prepared, watched and changed
 * independently, so that a cluster that does not answer does not delay the others. Nothing changes on a cluster before `start`.
 */

import {
  answerPeers,
  leaderships,
  prepareState,
  reasonOf,
  statePeerChannel,
  type TopicsUpdate,
} from '../adapters/pulsar/index.js';
import { messageOf } from '../core/errors.js';
import { defaultCodecs, deferred, orAborted, sharedAbortController, systemClock } from '../platform/index.js';
import { batchExchanges, createExchangeHandler, SharedLimit } from '../runtime/index.js';
import { checkAccess, checkCluster, checkTopicOn, missingTopic } from './check.js';
import type { Cluster } from './cluster.js';
import {
  type Config,
  changeOf,
  followsPolicies,
  messageTtlSeconds,
  namedTopics,
  settingsFor,
  watchedNamespaces,
} from './config/index.js';
import type { Finding } from './finding.js';
import type { Shared } from './link.js';
import { answerOperators } from './operator-requests.js';
import { readPolicies } from './policies.js';
import { askProcesses, runningIn } from './processes.js';
import { joinStatus, metricsText, type StatusDocument, statusDocument } from './status/index.js';
import { type Lead, ReplicatedTopic, type Settings } from './topic.js';
import { TopicCreation } from './topic-creation.js';

const WATCH_RETRY_MS = 5_000;
/** Interval for reloading the namespace policies of the clusters. */
const POLICIES_MS = 60_000;
const CHECK_RETRY_MS = 1_000;
const MAX_CHECK_RETRY_MS = 30_000;
const LOCK_TRIES = 5;
const LOCK_RETRY_MS = 1_000;
/** Minimum interval between status requests to the other isthmus processes. */
const ASK_MS = 2_000;
/** The maximum number of layouts sent to a peer in one message. Brokers refuse messages above 5 MB. */
const MAX_LAYOUTS_PER_CALL = 10;

export class Program {
  private readonly topics = new Map<string, ReplicatedTopic>();
  private readonly stopping = sharedAbortController();
  /** One promise per cluster, which settles when this process has stopped its controllers and released the leader lock. */
  private readonly leading: Promise<void>[] = [];
  private readonly startedAtMs = Date.now();
  private readonly slowPath: SharedLimit;
  private readonly rates: ReadonlyMap<string, SharedLimit>;
  private shared: Shared | undefined;
  private readonly opened = new Map<string, Cluster>();
  /** Aborts topic discovery, so that it can restart after a configuration change. */
  private search = sharedAbortController();
  private readonly leads = new Map<string, Lead>();
  private readonly creation: TopicCreation;
  /** The problems that currently prevent replication, keyed by the check that found them. */
  private readonly obstacles = new Map<unknown, readonly Finding[]>();
  readonly metrics: () => string;
  /** The cached status of the other isthmus processes, and the time at which it was requested. */
  private others: Promise<readonly StatusDocument[]> = Promise.resolve([]);
  private askedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private config: Config,
    private readonly clusters: ReadonlyMap<string, Cluster>,
    private readonly say: (text: string) => void,
    /** The name of the topic for which every step of replication is logged; undefined if there is none. */
    private readonly traced?: string,
  ) {
    this.slowPath = new SharedLimit(config.budget);
    this.rates = new Map(Array.from(config.clusters, ([name, { rate }]) => [name, new SharedLimit(rate)]));
    this.creation = new TopicCreation({
      admins: new Map(Array.from(clusters, ([name, { topicAdmin }]) => [name, topicAdmin])),
      directions: (topic) => {
        const { createTopics, directions } = settingsFor(this.config, topic);
        return createTopics ? directions : [];
      },
      isNamed: (topic) => this.config.topics.has(topic),
      found: (topic, cluster) => this.found(topic, cluster),
      copiesAttributes: (topic) => settingsFor(this.config, topic).copyAttributes,
      say,
    });
    this.metrics = metricsText({
      replicators: () =>
        [...this.topics.values()].flatMap((topic) =>
          topic.view().directions.map(({ from, status }) => ({
            cluster: from,
            topic: topic.name,
            replicator: { status: () => status },
          })),
        ),
      controllers: () => [...this.topics.values()].flatMap((topic) => topic.controllers()),
      topicCreators: () => this.creation.creators(),
      slowPath: this.slowPath,
      rates: this.rates,
      obstacles: () => this.blocked().map(({ where }) => where),
      subscriptions: () =>
        [...this.topics.values()].flatMap((topic) =>
          topic.subscriptions().map((line) => ({ ...line, topic: topic.name })),
        ),
    });
  }

  /** Starts replication. Clusters and topics that cannot be used yet are logged and tried again. */
  async start(): Promise<void> {
    const { config, slowPath, rates, say, traced } = this;
    const { subscriptionPrefix } = config;
    this.shared = {
      subscriptionPrefix,
      codecs: await defaultCodecs(),
      clusters: this.clusters,
      slowPath,
      rates,
      say,
      traced,
    };
    for (const [name, cluster] of this.clusters) {
      const opened = this.untilFaultless(async () => {
        const findings = await checkCluster(cluster, config);
        return findings.some(isFault) ? findings : this.prepare(cluster);
      });
      this.run(
        opened.then(() => {
          if (this.stopping.signal.aborted) return;
          this.opened.set(name, cluster);
          answerOperators(cluster, this.topics, () => this.status());
          const leading = this.lead(cluster);
          this.leading.push(leading);
          this.run(leading);
          return this.followPolicies(cluster);
        }),
      );
    }
  }

  /** Reloads and applies a cluster's namespace policies, periodically and after each configuration change. */
  private async followPolicies(cluster: Cluster): Promise<void> {
    let before: string | undefined;
    let said = '';
    for (let { signal } = this.search; !this.stopping.signal.aborted; await this.pause(POLICIES_MS, signal)) {
      // A configuration change aborts this signal. Save it before reading namespace policies, so that no change is missed.
      signal = this.search.signal;
      const { policies, findings } = await readPolicies(this.config, cluster);
      this.obstacles.set(cluster, findings);
      const text = findings.map(textOf).join('\n');
      if (text !== '' && text !== said) this.say(text);
      said = text;
      const now = JSON.stringify([...policies]);
      if (now === before) continue;
      const isFirst = before === undefined;
      before = now;
      const known = findings.length === 0 ? [] : (this.config.policies.get(cluster.name) ?? []);
      const all = new Map([...known, ...policies]);
      this.apply({ ...this.config, policies: new Map([...this.config.policies, [cluster.name, all]]) });
      if (followsPolicies(this.config)) this.findAll();
      else if (isFirst) {
        this.creation.findAgain();
        this.findTopics(cluster, this.search.signal);
      }
    }
  }

  /** Applies a changed configuration, and logs the changes that require a restart. */
  change(wanted: Config): void {
    const { config, waiting } = changeOf(this.config, wanted);
    const rest = waiting.length === 0 ? '' : `; restart the program to apply ${waiting.join(', ')}`;
    this.say(`the configuration has changed${rest}`);
    this.apply(config);
    this.findAll();
  }

  /** Applies topic settings and per-cluster rate limits. Replication is interrupted only for topics whose settings changed. */
  private apply(config: Config): void {
    this.config = config;
    for (const [name, rate] of this.rates) rate.configure(config.clusters.get(name)?.rate ?? {});
    for (const topic of this.topics.values()) {
      topic.change(this.settingsOf(topic.name));
      for (const [cluster, lead] of this.leads) topic.lead(cluster, lead);
    }
    this.creation.refresh();
  }

  private findAll(): void {
    if (this.stopping.signal.aborted) return;
    this.search.abort();
    this.search = sharedAbortController();
    for (const cluster of this.opened.values()) this.findTopics(cluster, this.search.signal);
  }

  private settingsOf(topic: string): Settings {
    const { config } = this;
    const ttls = [...config.clusters.keys()].map(
      (name) => [name, messageTtlSeconds(config, topic, name) * 1_000] as const,
    );
    return { ...settingsFor(config, topic), messageTtlMs: new Map(ttls) };
  }

  private run(task: Promise<void>): void {
    void task.catch((error: unknown) => this.say(`failed: ${messageOf(error)}`));
  }

  /** Finds the topics of a cluster, and replicates them from and to the other clusters that have them. */
  private findTopics(cluster: Cluster, signal: AbortSignal): void {
    const { config } = this;
    for (const topic of namedTopics(config)) {
      if (settingsFor(config, topic).createTopics) this.creation.want(topic);
      else this.run(this.findNamed(topic, cluster, signal));
    }
    for (const namespace of watchedNamespaces(config, cluster.name)) {
      this.run(this.watchNamespace(namespace, cluster, signal));
    }
  }

  /** Repeats a check until it finds no fault. Logs each new fault once. */
  private async untilFaultless(check: () => Promise<readonly Finding[]>, signal = this.stopping.signal): Promise<void> {
    let said = '';
    for (let waitMs = CHECK_RETRY_MS; !signal.aborted; waitMs = Math.min(MAX_CHECK_RETRY_MS, waitMs * 2)) {
      const faults = (await check()).filter(isFault);
      if (faults.length === 0) break;
      this.obstacles.set(check, faults);
      const text = faults.map(textOf).join('\n');
      if (text !== said && !signal.aborted) this.say(text);
      said = text;
      await this.pause(waitMs, signal);
    }
    this.obstacles.delete(check);
  }

  /** Creates a cluster's internal topics: the state topic for cursors, and the lock topic for leader election. */
  private async prepare({ name, admin, stateTopic, lockTopic }: Cluster): Promise<readonly Finding[]> {
    const { steps, problems } = await prepareState(admin, { topic: stateTopic });
    for (const step of steps) this.say(`cluster ${name}: prepared the state namespace: ${step}`);
    for (const problem of problems) this.say(`cluster ${name}: ${problem}`);
    const lock = await admin.createPersistent(lockTopic);
    const isThere = lock.type === 'ok' || lock.type === 'conflict' || lock.type === 'unauthorized';
    const reason = isThere ? await this.keepLock(admin, lockTopic) : lock.reason;
    if (reason === undefined) return [];
    const remedy = 'name a layoutToken that may create it, or create it yourself';
    return [{ severity: 'fault', where: `cluster ${name}`, what: `${lockTopic}: ${reason}`, remedy }];
  }

  /**
   * Creates a subscription on the lock topic, or returns why that is not possible. Without a subscription, the broker deletes the
   * topic when it is idle. The leader election terms would then start at 0 again.
   */
  private async keepLock(admin: Cluster['admin'], lockTopic: string): Promise<string | undefined> {
    for (let tries = 1; ; tries++) {
      const kept = await admin.putPersistentSubscription(lockTopic, 'keep');
      if (kept.type === 'ok' || kept.type === 'conflict') return undefined;
      // Try again, because the broker refuses the request for a moment while another process creates the same subscription.
      const mayPass = kept.type === 'refused' || kept.type === 'unavailable';
      if (!mayPass || tries === LOCK_TRIES) return kept.reason;
      await this.pause(LOCK_RETRY_MS);
    }
  }

  /** Waits until a configured topic can be replicated from or to a cluster. */
  private async findNamed(topic: string, cluster: Cluster, signal: AbortSignal): Promise<void> {
    await this.untilFaultless(() => checkTopicOn(topic, cluster, this.config), signal);
    if (!signal.aborted) this.found(topic, cluster.name);
  }

  private found(name: string, clusterName: string): void {
    const cluster = this.opened.get(clusterName);
    if (this.shared === undefined || cluster === undefined || this.stopping.signal.aborted) return;
    if (!settingsFor(this.config, name).directions.flat().includes(clusterName)) return;
    const topic = this.topics.get(name) ?? new ReplicatedTopic(name, this.shared, this.settingsOf(name));
    this.topics.set(name, topic);
    topic.join(cluster);
    for (const [led, lead] of this.leads) topic.lead(led, lead);
  }

  /** Finds the topics that a namespace has on a cluster, and later each new one. Ignores deletions. */
  private async watchNamespace(namespace: string, cluster: Cluster, signal: AbortSignal): Promise<void> {
    const { name, client } = cluster;
    const take = (names: readonly string[]) => {
      for (const topic of names.map((one) => one.replace(/^topic:\/\//, ''))) {
        const { directions, createTopics } = settingsFor(this.config, topic);
        if (!createTopics) this.found(topic, name);
        else if (directions.some(([from]) => from === name)) this.creation.want(topic);
      }
    };
    await this.untilFaultless(() => checkAccess(namespace, cluster), signal);
    while (!signal.aborted) {
      const { promise: ended, resolve: end } = deferred<void>();
      const watch = await client.watchTopics(namespace, {
        onUpdate: (update) => take(namesIn(update)),
        onClosed: () => end(),
      });
      if (watch.type === 'opened') {
        this.obstacles.delete(take);
        take(namesIn(watch.first));
        await orAborted(ended, signal).catch(() => undefined);
        watch.session.close();
      } else {
        const where = `namespace ${namespace} on cluster ${name}`;
        const what = `the brokers do not list its topics: ${watch.type === 'unsupported' ? watch.reason : reasonOf(watch)}`;
        this.obstacles.set(take, [{ severity: 'fault', where, what, remedy: 'look into the logs of the brokers' }]);
      }
      await this.pause(WATCH_RETRY_MS, signal);
    }
    this.obstacles.delete(take);
  }

  /** Runs a cluster's layout controllers while this process holds that cluster's leader lock. */
  private async lead({ name, client, lockTopic, state }: Cluster): Promise<void> {
    const states = new Map(Array.from(this.clusters, ([peer, cluster]) => [peer, cluster.state]));
    const channel = batchExchanges(statePeerChannel(name, states), { maxTopics: MAX_LAYOUTS_PER_CALL, lingerMs: 100 });
    const handler = createExchangeHandler((topic) => this.topics.get(topic)?.controller(name));
    let failure: string | undefined;
    const onFailure = (reason: string) => {
      if (reason !== failure && !this.stopping.signal.aborted)
        this.say(`this process cannot lead cluster ${name} yet: ${reason}`);
      failure = reason;
    };
    const lock = { client, topic: lockTopic, name: this.config.name, onFailure };
    for await (const leadership of leaderships(lock, this.stopping.signal)) {
      failure = undefined;
      // Add 1, because the leader election numbers its terms from 0, but layout controllers expect terms from 1.
      const term = leadership.term + 1;
      this.say(`this process leads cluster ${name} (term ${term})`);
      const lead = { term, channel, holds: leadership.holds };
      this.leads.set(name, lead);
      const endAnswers = answerPeers(state, handler);
      for (const topic of this.topics.values()) topic.lead(name, lead);
      const reason = await leadership.ended;
      this.leads.delete(name);
      endAnswers();
      // Stop the layout controllers of this cluster before releasing its leader lock.
      await Promise.all(Array.from(this.topics.values(), (topic) => topic.unlead(name)));
      if (!this.stopping.signal.aborted) this.say(`this process no longer leads cluster ${name}: ${reason}`);
    }
  }

  private pause(ms: number, signal = this.stopping.signal): Promise<void> {
    return systemClock.sleep(ms, signal).catch(() => undefined);
  }

  /** True if at least two clusters can be used. With fewer, nothing can be replicated. */
  get isReady(): boolean {
    return this.opened.size > 1;
  }

  async statusOfAll(): Promise<StatusDocument> {
    const nowMs = systemClock.now();
    if (nowMs - this.askedAtMs >= ASK_MS) {
      this.askedAtMs = nowMs;
      this.others = askProcesses(Array.from(this.opened.values(), ({ state }) => state));
    }
    return joinStatus(this.status(), ...(await this.others));
  }

  status(): StatusDocument {
    const { config, slowPath } = this;
    const atMs = Date.now();
    return statusDocument({
      process: config.name,
      atMs,
      uptimeMs: atMs - this.startedAtMs,
      members: this.members(),
      topics: [...this.topics.values()].filter(({ isReplicated }) => isReplicated).map((topic) => topic.view()),
      obstacles: [...this.blocked(), ...this.creation.obstacles()],
      budget: { ...config.budget, ...slowPath.report() },
    });
  }

  /** Why clusters and topics are not replicated. Leaves out missing topics that the program will create. */
  private blocked(): readonly Finding[] {
    const missing = [...this.topics.values()].flatMap(({ name, waiting }) => {
      // Skip topics that are configured by exact name, because another check already reports them as missing.
      if (this.config.topics.has(name) || settingsFor(this.config, name).createTopics) return [];
      const clusters = new Set(waiting.map(([, to]) => to).filter((to) => this.opened.has(to)));
      return Array.from(clusters, (to) => missingTopic(`topic ${name} on cluster ${to}`));
    });
    return [...this.obstacles.values(), missing].flat();
  }

  private members(): StatusDocument['members'] {
    const { name } = this.config;
    const running = runningIn(Array.from(this.clusters.values(), ({ state }) => state));
    const others = [...running.values()].filter(({ process }) => process !== name);
    const leads = [...this.topics.values()].reduce((sum, topic) => sum + topic.controllers().length, 0);
    return [
      { name, lastSeenMsAgo: 0, uptimeMs: Date.now() - this.startedAtMs, leads },
      ...others.map(({ process, lastSeenMsAgo }) => ({ name: process, lastSeenMsAgo })),
    ];
  }

  /** Waits for entries in flight, writes the cursors, and releases segments and locks. */
  async stop(): Promise<void> {
    this.stopping.abort();
    this.search.abort();
    // Do not wait for unresponsive clusters during shutdown. Otherwise, a service manager may kill this process before it has
    // stored the cursors for the healthy clusters.
    for (const { client, state } of this.clusters.values()) if (!state.isConnected) void client.close();
    await Promise.allSettled(this.leading);
    await this.creation.stop();
    await Promise.all(Array.from(this.topics.values(), (topic) => topic.stop()));
    await Promise.all(Array.from(this.clusters.values(), (cluster) => cluster.close()));
  }
}

function textOf({ where, what, remedy }: Finding): string {
  return `${where}: ${what}: ${remedy}`;
}

function isFault({ severity }: Finding): boolean {
  return severity === 'fault';
}

function namesIn(update: TopicsUpdate): readonly string[] {
  return update.type === 'snapshot' ? update.topics : update.added;
}
