/** Finds the selected topics on one cluster, and notices when they are deleted. A search serves one version of the settings. */

import { Backoff, RETRY, sharedAbortController } from '../../../platform/index.js';
import {
  isPattern,
  matches,
  namedTopics,
  namespaceOf,
  type Selection,
  settingsFor,
  watchedNamespaces,
} from '../../core/selection/index.js';
import type { SupervisedCluster, TopicListUpdate } from '../../ports/index.js';
import type { Context } from './context.js';
import { RepeatedStep } from './obstacles.js';
import type { Obstacle } from './types.js';

export interface SearchListener {
  /** The topics that the supervisor has found on any cluster. */
  knownTopics(): Iterable<string>;
  /** The cluster has a topic, which need not be selected. May be called repeatedly. */
  onFound(topic: string): void;
  /** The cluster does not have a topic. May be called repeatedly. */
  onMissing(topic: string): void;
}

export class TopicSearch {
  private readonly stopping = sharedAbortController();
  /** The watches, by namespace. */
  private readonly watches = new Map<string, RepeatedStep>();
  /** The checks that have not passed yet, by topic. */
  private readonly checks = new Map<string, RepeatedStep>();
  /** The topics of each namespace whose watch is open. */
  private readonly lists = new Map<string, Set<string>>();

  constructor(
    private readonly context: Context,
    private readonly cluster: SupervisedCluster,
    private readonly listener: SearchListener,
  ) {}

  get obstacles(): readonly Obstacle[] {
    return [...this.watches.values(), ...this.checks.values()].flatMap(({ obstacles }) => obstacles);
  }

  /** True while the check of a topic runs or fails, or while the list of its namespace is awaited. */
  isChecking(topic: string): boolean {
    const isAwaited = (watched: string) => matches(watched, namespaceOf(topic)) && !this.lists.has(watched);
    return this.checks.has(topic) || [...this.watches.keys()].some(isAwaited);
  }

  /** True if a current list of the cluster's topics lacks this one. */
  lacks(topic: string): boolean {
    const namespace = namespaceOf(topic);
    return [...this.lists].some(([watched, topics]) => matches(watched, namespace) && !topics.has(topic));
  }

  start(selection: Selection): void {
    const { name, checkTopic, watchTopics, readPolicies } = this.cluster;
    // Without policies, the namespaces of the cluster are unknown, so the cluster gets the patterns themselves.
    const patterns = [...selection.topics.keys()].filter(isPattern);
    const namespaces = new Set(readPolicies ? watchedNamespaces(selection, name) : patterns.map(namespaceOf));
    for (const topic of namedTopics(selection)) {
      if (checkTopic === undefined && watchTopics !== undefined) namespaces.add(namespaceOf(topic));
      else if (!settingsFor(selection, topic).createTopics) void this.check(topic, selection);
    }
    if (watchTopics !== undefined) for (const namespace of namespaces) void this.watch(namespace);
  }

  stop(): void {
    this.stopping.abort();
  }

  private async check(topic: string, selection: Selection): Promise<void> {
    const { cluster } = this;
    const step = new RepeatedStep(this.context, 'findTopic', { cluster: cluster.name, topic });
    this.checks.set(topic, step);
    const attempt = async () => (await cluster.checkTopic?.(topic, settingsFor(selection, topic))) ?? [];
    if (!(await step.repeat(attempt, this.stopping.signal))) return;
    this.checks.delete(topic);
    this.listener.onFound(topic);
  }

  private async watch(namespace: string): Promise<void> {
    const { cluster, context } = this;
    const { signal } = this.stopping;
    const step = new RepeatedStep(context, 'watchTopics', { cluster: cluster.name, namespace });
    this.watches.set(namespace, step);
    const backoff = new Backoff(context.clock, RETRY.step, context.random);
    const onUpdate = (update: TopicListUpdate) => {
      if (signal.aborted) return;
      step.record([]);
      backoff.reset();
      this.update(namespace, update);
    };
    const attempt = async () => (await cluster.watchTopics?.(namespace, onUpdate, signal)) ?? [];
    while (!signal.aborted) {
      const findings = await attempt().catch((error: unknown) => step.faultsOf(error));
      this.lists.delete(namespace);
      if (!signal.aborted) step.record(findings);
      await backoff.wait(signal);
    }
  }

  private update(namespace: string, update: TopicListUpdate): void {
    const isInside = (topic: string) => matches(namespace, namespaceOf(topic));
    const added = (update.type === 'snapshot' ? update.topics : update.added).filter(isInside);
    if (update.type === 'snapshot') this.lists.set(namespace, new Set(added));
    const list = this.lists.get(namespace);
    // A snapshot does not name the topics that were deleted while no watch was open, so compare it with the known ones.
    const removed =
      update.type === 'snapshot'
        ? [...this.listener.knownTopics()].filter((topic) => !list?.has(topic))
        : update.removed;
    for (const topic of removed.filter(isInside)) {
      list?.delete(topic);
      this.listener.onMissing(topic);
    }
    for (const topic of added) {
      list?.add(topic);
      this.listener.onFound(topic);
    }
  }
}
