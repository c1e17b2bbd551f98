/** Surveys the classic topics in rounds, and hands them to the parts that create, audit, sync and watch them. */

import { Notifier } from '../../platform/index.js';
import { type Condition, conditionOf, type Uncovered } from '../../supervisor/core/health/index.js';
import { retryTopicFinder } from '../../supervisor/core/selection/index.js';
import type { Job, JobKind, JobOwner } from '../../supervisor/runtime/supervisor/index.js';
import type { ClassicCluster, ClassicTopics } from './ports/index.js';
import { ClassicWatches } from './recovery-point/index.js';
import { ClassicFollowing } from './sync/index.js';
import type { Context } from './topics/index.js';
import { checkClassic, createMissing, IdleTopics, surveyClassic } from './topics/index.js';
import { ClassicAudits } from './verify/index.js';

/** A round costs a request for each partitioned topic, so the pause grows with the number of topics. */
const PAUSE = { minMs: 15_000, msPerTopic: 50 };

export function classicJob(clusters: ReadonlyMap<string, ClassicCluster>): JobKind {
  return {
    check: ({ classicTopics = new Map() }, usable) =>
      checkClassic(
        classicTopics,
        portsOf([...clusters].filter(([name]) => usable.includes(name))),
        portsOf(clusters).size,
      ),
    create: (context, owner) => new ClassicJob(context, owner),
  };
}

function portsOf(clusters: Iterable<readonly [string, ClassicCluster]>): ReadonlyMap<string, ClassicTopics> {
  return new Map([...clusters].flatMap(([name, { classicTopics }]) => (classicTopics ? [[name, classicTopics]] : [])));
}

class ClassicJob implements Job {
  /** The differences between the clusters that the last round has left. */
  private differences: readonly Condition[] = [];
  private retryTopicsOf = retryTopicFinder([]);
  private readonly auditing: ClassicAudits;
  private readonly watches: ClassicWatches;
  private readonly following: ClassicFollowing;
  private readonly changes = new Notifier();
  /** True if something has changed since the last round began. */
  private isOutdated = false;

  constructor(
    private readonly context: Context,
    private readonly owner: JobOwner,
  ) {
    const idle = new IdleTopics((topic) => owner.selection().classicTopics?.has(topic) === true);
    this.auditing = new ClassicAudits(context, owner.leads, idle);
    this.following = new ClassicFollowing(context, owner.leads);
    this.watches = new ClassicWatches(context, owner.leads, this.following, idle);
  }

  readonly topics = () =>
    this.watches.statuses().map((status) => {
      const uncovered = this.uncoveredOn(status.topic);
      return uncovered.length === 0 ? status : { ...status, uncovered };
    });
  readonly audits = () => this.auditing.statuses;
  readonly lags = () => this.watches.lags();
  readonly lastKnown = (cluster: string) => this.watches.lastKnown(cluster);

  *conditions(): Iterable<Condition> {
    yield* this.differences;
    yield* this.auditing.conditions;
    yield* this.watches.conditions();
    yield* this.following.mirrorConditions();
  }

  refresh(): void {
    const { selection, ready } = this.owner;
    this.following.follow(selection());
    this.watches.follow(selection());
    this.auditing.guard(selection(), portsOf(ready));
    this.isOutdated = true;
    this.changes.wake();
  }

  async run(): Promise<void> {
    const { clock, stopping } = this.context;
    const { selection, ready } = this.owner;
    stopping.addEventListener('abort', () => this.auditing.stop());
    stopping.addEventListener('abort', () => this.following.follow({}));
    stopping.addEventListener('abort', () => this.watches.follow({}));
    while (!stopping.aborted) {
      this.isOutdated = false;
      const pauseMs = Math.max(PAUSE.minMs, (await this.round()) * PAUSE.msPerTopic);
      await this.auditing.follow(selection(), portsOf(ready));
      this.auditing.guard(selection(), portsOf(ready));
      if (this.isOutdated) continue;
      // The state topics can name mirrors also if the settings have no classic topic.
      const isUsed = portsOf(this.context.clusters).size > 1;
      const pause = isUsed ? this.changes.changedWithin(clock, pauseMs, stopping) : this.changes.changed(stopping);
      await pause.catch(() => undefined);
    }
  }

  /** A local topic has no failover. */
  private uncoveredOn(topic: string): readonly Uncovered[] {
    const { following } = this;
    if (!following.isReplicated(topic)) return [];
    return [
      ...following.unlistedOn(topic).map((subscription) => ({ topic, subscription })),
      ...this.retryTopicsOf(topic, following.listedOn(topic)).map((retryTopic) => ({ topic: retryTopic })),
    ];
  }

  /** Returns the number of compared topics. */
  private async round(): Promise<number> {
    const { selection, leads, ready } = this.owner;
    const { stopping, emit } = this.context;
    const entries = selection().classicTopics;
    const clusters = portsOf(ready);
    if (!entries?.size || ![...clusters.keys()].some(leads)) {
      this.differences = [];
      this.following.follow(selection());
      this.following.recordMirrors([]);
      return 0;
    }
    const survey = await surveyClassic(entries, clusters, leads);
    this.retryTopicsOf = retryTopicFinder(survey.retryTopics);
    const used = await this.watches.findUsed(entries, survey);
    this.following.follow(selection(), used);
    this.watches.follow(selection(), used);
    this.following.recordMirrors([...survey.topics].filter((topic) => (survey.holders.get(topic)?.length ?? 0) > 1));
    await this.watches.findEmpty(clusters, survey);
    const mayCreateFrom = (source: string) =>
      !stopping.aborted && selection().classicTopics === entries && leads(source);
    const failures = await createMissing(survey, clusters, mayCreateFrom, emit);
    this.differences = [...survey.findings, ...failures].map(conditionOf);
    return survey.topics.size;
  }
}
