/** Creates the destinations of the classic topics that the clusters replicate themselves. The leader of the source does it. */
import { messageOf } from '../../core/errors.js';
import { type Condition, conditionOf } from '../../core/health/index.js';
import type { Selection } from '../../core/selection/index.js';
import { Notifier } from '../../platform/index.js';
import type { ClassicTopics, SupervisedCluster } from '../../ports/index.js';
import { ClassicAudits } from './classic-audits.js';
import { ClassicFollowing } from './classic-following.js';
import { IdleTopics } from './classic-idle.js';
import { classicFinding, surveyClassic } from './classic-survey.js';
import { ClassicWatches } from './classic-watches.js';
import type { Context } from './context.js';

/** A round costs a request for each partitioned topic, so the pause grows with the number of topics. */
const PAUSE = { minMs: 15_000, msPerTopic: 50 };

export interface ClassicOwner {
  readonly ready: ReadonlyMap<string, SupervisedCluster>;
  selection(): Selection;
  leads(cluster: string): boolean;
}

export class ClassicCreation {
  /** The differences that the last round has left. */
  conditions: readonly Condition[] = [];
  readonly audits: ClassicAudits;
  readonly watches: ClassicWatches;
  private readonly following: ClassicFollowing;
  private readonly changes = new Notifier();
  /** True if something has changed since the last round began. */
  private isOutdated = false;

  constructor(
    private readonly context: Context,
    private readonly owner: ClassicOwner,
  ) {
    const idle = new IdleTopics((topic) => owner.selection().classicTopics?.has(topic) === true);
    this.audits = new ClassicAudits(context, owner.leads, idle);
    this.following = new ClassicFollowing(context, owner.leads);
    this.watches = new ClassicWatches(context, owner.leads, this.following, idle);
  }

  /** Call this when the settings or a leadership have changed. */
  refresh(): void {
    this.following.follow(this.owner.selection());
    this.watches.follow(this.owner.selection());
    this.audits.guard(this.owner.selection(), this.clusters());
    this.isOutdated = true;
    this.changes.wake();
  }

  /** Runs until the supervisor stops. */
  async run(): Promise<void> {
    const { clock, stopping } = this.context;
    stopping.addEventListener('abort', () => this.audits.stop());
    stopping.addEventListener('abort', () => this.following.follow({}));
    stopping.addEventListener('abort', () => this.watches.follow({}));
    while (!stopping.aborted) {
      this.isOutdated = false;
      const pauseMs = Math.max(PAUSE.minMs, (await this.round()) * PAUSE.msPerTopic);
      await this.audits.follow(this.owner.selection(), this.clusters());
      this.audits.guard(this.owner.selection(), this.clusters());
      if (this.isOutdated) continue;
      const isUsed =
        Boolean(this.owner.selection().classicTopics?.size) || this.conditions.length > 0 || this.audits.isBusy;
      const pause = isUsed ? this.changes.changedWithin(clock, pauseMs, stopping) : this.changes.changed(stopping);
      await pause.catch(() => undefined);
    }
  }

  private clusters(): ReadonlyMap<string, ClassicTopics> {
    return new Map(
      [...this.owner.ready].flatMap(([name, { classicTopics }]) => (classicTopics ? [[name, classicTopics]] : [])),
    );
  }

  /** Returns the number of compared topics. */
  private async round(): Promise<number> {
    const { selection, leads } = this.owner;
    const { stopping, emit } = this.context;
    const entries = selection().classicTopics;
    const clusters = this.clusters();
    if (!entries?.size || ![...clusters.keys()].some(leads)) {
      this.conditions = [];
      return 0;
    }
    const survey = await surveyClassic(entries, clusters, leads);
    const { topics, findings, creations } = survey;
    const used = await this.watches.findUsed(entries, survey);
    this.following.follow(selection(), used);
    this.watches.follow(selection(), used);
    await this.watches.findEmpty(clusters);
    // Two sources can ask for one topic. The next round compares the second one with the result.
    const asked = new Set<string>();
    for (const { place, creation, what } of creations) {
      const key = JSON.stringify([place.topic, place.to]);
      if (stopping.aborted || selection().classicTopics !== entries || !leads(place.from) || asked.has(key)) continue;
      asked.add(key);
      try {
        await clusters.get(place.to)?.create(place.topic, creation);
        emit({ type: 'notice', place, message: `created what was missing (${what})` });
      } catch (error) {
        findings.push(classicFinding(place, `${what}; the attempt to create it: ${messageOf(error)}`));
      }
    }
    this.conditions = findings.map(conditionOf);
    return topics.size;
  }
}
