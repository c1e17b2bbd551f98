/** Runs a follower for each topic of `classicTopics` that has `subscriptions`. The leader of the active cluster follows. */

import type { Condition } from '../../core/health/index.js';
import { classicSettingsFor, coverOf, type Selection } from '../../core/selection/index.js';
import { ConcurrencyLimit, getOrCreate } from '../../platform/index.js';
import type { Context } from '../topics/index.js';
import { ClassicFollower } from './follower.js';
import { Roster } from './roster.js';

const PARTITIONS_AT_ONCE = 128;

export class ClassicFollowing {
  private readonly followers = new Map<string, ClassicFollower>();
  private readonly rosters = new Map<string, Roster>();
  /** By topic: the setting `active`. */
  private readonly settings = new Map<string, string | undefined>();
  private readonly turns = new Map<string, ConcurrencyLimit>();

  constructor(
    private readonly context: Context,
    private readonly leads: (cluster: string) => boolean,
  ) {}

  of(topic: string): ClassicFollower | undefined {
    return this.followers.get(topic);
  }

  /** The subscriptions that the setting of a topic selects. */
  listedOn(topic: string): readonly string[] {
    const roles = this.of(topic)?.roles;
    const names = this.rosters.get(topic)?.names ?? [];
    return names.filter((name) => roles?.views.some((view) => !roles.isLeftOut(view, name)));
  }

  /** The subscriptions that it neither selects nor excludes. */
  unlistedOn(topic: string): readonly string[] {
    const roles = this.of(topic)?.roles;
    const { names = [], unlisted = [] } = this.rosters.get(topic) ?? {};
    if (!roles?.views.every(({ hasTopic }) => hasTopic !== undefined)) return unlisted;
    const isOfStandby = (name: string) =>
      roles.views.some((view) => view.of(name).exists && roles.isLeftOut(view, name));
    return [...unlisted, ...names.filter(isOfStandby)];
  }

  /** True if one of the clusters has shown a replicator to another. */
  isReplicated(topic: string): boolean {
    const views = this.of(topic)?.roles.views ?? [];
    return views.some((from) => views.some((to) => from.sendsTo(to)));
  }

  /** The problems that no line of a subscription shows. */
  *conditionsOn(topic: string): Iterable<Condition> {
    for (const { cluster, whyUnlisted } of this.of(topic)?.roles.views ?? []) {
      if (whyUnlisted === undefined || !this.leads(cluster)) continue;
      if (
        this.of(topic)
          ?.lines()
          .some(({ failure }) => failure !== undefined)
      )
        continue;
      yield {
        code: 'failoverAtRisk',
        place: { topic, cluster },
        cause: `its subscriptions cannot be read: ${whyUnlisted}`,
      };
    }
  }

  /** Adds the topics that were found. A follower remembers consumers, so it outlives a failure of the search, and a change of `active`. */
  follow({ classicTopics = new Map() }: Pick<Selection, 'classicTopics'>, found: Iterable<string> = []): void {
    const { clock, random, clusters, stopping, emit } = this.context;
    const turns = (...pair: string[]) =>
      getOrCreate(this.turns, `${pair}`, () => new ConcurrencyLimit(PARTITIONS_AT_ONCE));
    for (const topic of new Set([...this.followers.keys(), ...found])) {
      const { subscriptions = [], active } = stopping.aborted ? {} : (classicSettingsFor(classicTopics, topic) ?? {});
      const running = this.followers.get(topic);
      this.settings.set(topic, active);
      if (running?.isGone === false && this.rosters.get(topic)?.isFor(subscriptions)) continue;
      running?.stop();
      this.followers.delete(topic);
      this.rosters.delete(topic);
      if (subscriptions.length === 0 || running?.isGone) {
        this.settings.delete(topic);
        continue;
      }
      const topics = [...clusters.values()].flatMap((cluster) => cluster.followedTopic?.(topic) ?? []);
      const onBegun = (name: string, from: string, to: string) =>
        emit({
          type: 'notice',
          place: { topic, from, to },
          message: `syncing acknowledgements: the subscription ${name} follows its consumers`,
        });
      const onActive = (name: string, cluster: string) =>
        emit({
          type: 'notice',
          place: { topic },
          message: `the active cluster of the subscription ${name} is now ${cluster}`,
        });
      const onGivenUp = (name: string, from: string, to: string, entries: number) => {
        const message = `to stay below a backlog quota, the subscription ${name} on ${to} has given up entries that consumers on ${from} will not get: ${entries}`;
        emit({ type: 'notice', place: { topic, from, to }, message });
      };
      const onDeleted = (name: string, from: string, to: string) => {
        const message = `the subscription ${name} was deleted on ${from}, so its unused mirror on ${to} is deleted too`;
        emit({ type: 'notice', place: { topic, from, to }, message });
      };
      const backlogsOf = async (cluster: string, prefix: string) =>
        (await clusters.get(cluster)?.classicTopics?.auditBacklogs(topic, prefix)) ?? [];
      const { leads } = this;
      const roster = new Roster(subscriptions);
      this.rosters.set(topic, roster);
      this.followers.set(
        topic,
        new ClassicFollower({
          topic,
          topics,
          subscriptions: roster.names,
          roster,
          earlierLines: running?.lines().filter((one) => coverOf(subscriptions, one.subscription) === 'listed') ?? [],
          isByPattern: (name) => !subscriptions.includes(name),
          active: () => this.settings.get(topic),
          leads,
          turns,
          onBegun,
          onActive,
          onGivenUp,
          onDeleted,
          backlogsOf,
          clock,
          random,
        }),
      );
    }
  }
}
