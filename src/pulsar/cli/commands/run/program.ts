/** Runs the supervisor on the configured clusters, logs its events, and shows its status to operators. */

import { systemClock } from '../../../../platform/index.js';
import type { Condition } from '../../../../supervisor/core/health/index.js';
import { type GivenSettings, matches } from '../../../../supervisor/core/selection/index.js';
import type { Supervisor, SupervisorSettings, TopicPage } from '../../../../supervisor/runtime/index.js';
import { createSupervisor } from '../../../../supervisor/runtime/supervisor/index.js';
import { supervisedCluster } from '../../../adapter/cluster/index.js';
import { type Config, changeOf } from '../../config/index.js';
import type { ConfiguredCluster } from '../../configured-cluster.js';
import { answerOperators } from '../../operator-requests.js';
import type { Log } from '../../output.js';
import { askProcesses, runningIn } from '../../processes.js';
import {
  joinStatus,
  metricsText,
  type StatusDocument,
  settingsDigests,
  statusDocument,
  withOutageReports,
} from '../../status/index.js';
import { suggester } from '../../suggest.js';
import { commandLine, eventLine, lineAt } from './event-text.js';

/** Minimum interval between status requests to the other isthmus processes. */
const ASK_MS = 2_000;

export class Program {
  readonly metrics: () => string;
  private readonly supervisor: Supervisor;
  private readonly startedAtMs = Date.now();
  /** The clusters that have passed their checks. */
  private readonly ready: ConfiguredCluster[] = [];
  private logging: Promise<void> | undefined;
  /** The cached status of the other isthmus processes, and the time at which it was requested. */
  private others: Promise<readonly StatusDocument[]> = Promise.resolve([]);
  private askedAtMs = Number.NEGATIVE_INFINITY;
  private askedPage: string | undefined;
  /** Why the changed configuration file is not applied. */
  private refusal: string | undefined;
  /** The changed settings that apply only after a restart. */
  private waiting: readonly string[] = [];
  private digests: Readonly<Record<string, string>> | undefined;

  constructor(
    private config: Config,
    private readonly clusters: ReadonlyMap<string, ConfiguredCluster>,
    private readonly log: Log,
    /** The name or the pattern of the topics for which every step of replication is logged. */
    traced?: string,
    private readonly suggest = suggester(),
  ) {
    const supervisor = createSupervisor(
      {
        clusters: Array.from(clusters, ([name, cluster]) =>
          supervisedCluster(cluster, config.clusters.get(name)?.caps),
        ),
      },
      {
        ...settingsOf(config),
        memoryBytes: config.memory,
        budget: config.budget,
        nearCluster: config.nearCluster,
        sleepAfterMs: config.sleepAfterSeconds && config.sleepAfterSeconds * 1_000,
        conditions: () => this.conditions(),
        trace: (direction) =>
          traced !== undefined && matches(traced, direction.topic)
            ? (segmentId, line) => log(...lineAt({ ...direction, segmentId }, line, { level: 'debug', code: 'trace' }))
            : undefined,
      },
    );
    this.supervisor = supervisor;
    let scraped = supervisor.status();
    const text = metricsText({
      replicators: () => supervisor.replicators(),
      controllers: () => supervisor.controllers(),
      topicCreators: () => supervisor.topicCreators(),
      health: () => scraped,
      slowPath: supervisor.slowPath,
      rates: supervisor.rates,
      obstacles: () => scraped.obstacles.flatMap(({ step, where }) => (step === 'createTopic' ? [] : where)),
      subscriptions: () =>
        scraped.topics.flatMap(({ topic, subscriptions }) => subscriptions.map((line) => ({ ...line, topic }))),
    });
    this.metrics = () => {
      scraped = supervisor.status({ limit: 0 });
      return text();
    };
  }

  /** Starts replication. Clusters and topics that cannot be used yet are logged and tried again. */
  start(): void {
    this.logging = this.followEvents();
    this.supervisor.start();
  }

  private async followEvents(): Promise<void> {
    const topics = {
      get: (name: string) => this.supervisor.topic(name),
      wake: (name: string) => this.supervisor.wake(name),
    };
    for await (const event of this.supervisor) {
      const line = eventLine(event, this.suggest);
      if (line !== undefined) this.log(...line);
      const cluster = event.type === 'clusterReady' ? this.clusters.get(event.cluster) : undefined;
      if (cluster === undefined) continue;
      this.ready.push(cluster);
      answerOperators(
        cluster,
        topics,
        (page) => this.status(page),
        (notice) => this.log(...commandLine(notice)),
      );
    }
  }

  /** Applies a changed configuration, and logs the changes that require a restart. */
  change(wanted: Config): void {
    const { config, waiting } = changeOf(this.config, wanted);
    const rest = waiting.length === 0 ? '' : `; restart the program to apply ${waiting.join(', ')}`;
    this.log(`the configuration has changed${rest}`, { level: 'info', code: 'configuration' });
    this.supervisor.change(settingsOf(config));
    this.config = config;
    this.digests = undefined;
    this.waiting = waiting;
  }

  /** Call this with the reason when the changed configuration file is invalid, and without one when it is valid again. */
  refuseConfiguration(reason: string | undefined): void {
    this.refusal = reason;
  }

  private *conditions(): Iterable<Condition> {
    const { refusal, waiting } = this;
    const place = { process: this.config.name };
    if (refusal !== undefined) yield { code: 'configurationRefused', place, cause: refusal };
    const cause = `these changes of the configuration are not in force: ${waiting.join(', ')}`;
    if (waiting.length > 0) yield { code: 'restartNeeded', place, cause };
  }

  /** True if at least two clusters can be used. With fewer, nothing can be replicated. A move can do with one. */
  get isReady(): boolean {
    const isReady = (cluster: string) => this.ready.some(({ name }) => name === cluster);
    return (
      this.ready.length > 1 ||
      [...(this.config.moves?.values() ?? [])].some(({ from, to }) => isReady(from) && isReady(to))
    );
  }

  async statusOfAll(page?: TopicPage): Promise<StatusDocument> {
    const nowMs = systemClock.now();
    if (nowMs - this.askedAtMs >= ASK_MS || JSON.stringify(page) !== this.askedPage) {
      [this.askedAtMs, this.askedPage] = [nowMs, JSON.stringify(page)];
      this.others = askProcesses(
        this.ready.map(({ state }) => state),
        undefined,
        page,
      );
    }
    return withOutageReports(joinStatus(this.status(page), ...(await this.others)), this.suggest);
  }

  status(page?: TopicPage): StatusDocument {
    const { config, supervisor } = this;
    const { topics, obstacles, problems, lags, audits, catchUps, outages, totals } = supervisor.status(page);
    const atMs = Date.now();
    this.digests ??= settingsDigests(config);
    const document = statusDocument(
      {
        process: config.name,
        atMs,
        uptimeMs: atMs - this.startedAtMs,
        members: this.members(),
        problems,
        lags,
        audits,
        ...(catchUps && { catchUps }),
        ...(outages && { outages }),
        ...(totals && { totals }),
        topics: topics.filter(
          ({ directions, subscriptions, isAsleep, isClassic }) =>
            isAsleep || isClassic || directions.length > 0 || (outages && subscriptions.length > 0),
        ),
        obstacles,
        budget: { ...config.budget, ...supervisor.slowPath.report() },
      },
      this.suggest,
    );
    return { ...document, settingsDigests: this.digests };
  }

  private members(): StatusDocument['members'] {
    const { name } = this.config;
    const running = runningIn(Array.from(this.clusters.values(), ({ state }) => state));
    const others = [...running.values()].filter(({ process }) => process !== name);
    const leads = [...this.supervisor.controllers()].length;
    return [
      { name, lastSeenMsAgo: 0, uptimeMs: Date.now() - this.startedAtMs, leads },
      ...others.map(({ process, lastSeenMsAgo }) => ({ name: process, lastSeenMsAgo })),
    ];
  }

  /** Waits for entries in flight, writes the cursors, and releases segments and locks. */
  async stop(): Promise<void> {
    await this.supervisor.stop();
    await this.logging;
  }
}

/** Leaves out the directions with a cluster that was added to the file after the start. New clusters require a restart. */
function settingsOf({ clusters, topics, defaults, moves = new Map(), classicTopics }: Config): SupervisorSettings {
  const runnable = ({ directions, ...own }: Partial<GivenSettings>): Partial<GivenSettings> => {
    if (directions === undefined) return own;
    if (directions === 'policy') return { ...own, directions };
    return { ...own, directions: directions.filter((pair) => pair.every((name) => clusters.has(name))) };
  };
  return {
    defaults: runnable(defaults),
    topics: Object.fromEntries(Array.from(topics, ([entry, own]) => [entry, runnable(own)])),
    moves: Object.fromEntries([...moves].filter(([, { from, to }]) => clusters.has(from) && clusters.has(to))),
    classicTopics: Object.fromEntries((clusters.size > 1 && classicTopics) || []),
    rates: Object.fromEntries(Array.from(clusters, ([name, { rate }]) => [name, rate])),
  };
}
