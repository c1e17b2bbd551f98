/** Applies the rule of syncing to one subscription on the two clusters of a follower, and stores what it decides. */

import { messageOf } from '../../../../modules/errors.js';
import { allEnded, orUndefined, Sequence } from '../../../../platform/index.js';
import { totalOf } from '../../../core/recovery-point/index.js';
import {
  afterDecision,
  type ClusterFacts,
  type ClusterRoles,
  decideRoles,
  isAccountedFor,
  joinRoles,
  maySwitch,
  NO_ROLES,
  needsCreation,
  roleOf,
  type StandbyReport,
  type StandbyVerdict,
  standbyReport,
} from '../../../core/subscriptions/index.js';
import type { SubscriptionCluster } from '../../../ports/index.js';
import { clusterOf } from '../arrival.js';
import { isSameRoles, loadRoles, noteCreated, readConsumerReport, storeRoles } from '../stored-roles.js';
import { BacklogGauge, backlogsOn, type GaugeOptions } from './backlog-gauge.js';
import { compareBacklogs, removeLacking, storeLacking } from './lacking.js';
import { type RoleSurvey, surveyRoles } from './role-facts.js';

interface WatchOptions extends GaugeOptions {
  readonly topicName?: string;
  /** The setting `active`. */
  readonly setting: string | undefined;
  /** See `RoleFacts`. */
  readonly isByPattern: boolean;
  readonly onActive?: (subscription: string, cluster: string) => void;
}

/** The shortest expiry of a subscription is a minute. */
const KEEP_MS = 25_000;

export class RoleWatch {
  /** Whether the standby may be advanced, and whether a failover needs no confirmation, as of the last decision. */
  allows = { advance: false, failover: false };
  /** The cluster that the rule takes for the active one. */
  active: string | undefined;
  /** The state of `to`; undefined while the consumers belong on another cluster than `from`. */
  standby: (StandbyReport & { readonly isNearQuota?: boolean }) | undefined;
  /** The stop of `from`, if consumers have used it while `to` is active, and no direction from `to` can report that. */
  reverseStop: StandbyReport | undefined;
  /** Why the latest read of the standby's quota has failed. */
  quotaFailure: string | undefined;
  readonly gauge: BacklogGauge;
  private roles: ClusterRoles | undefined;
  private survey: RoleSurvey | undefined;
  private nearQuota: 'blocks' | 'evicts' | undefined;
  private keptAtMs = Number.NEGATIVE_INFINITY;
  private readonly decisions = new Sequence();

  constructor(
    readonly subscription: string,
    private readonly options: WatchOptions,
  ) {
    this.gauge = new BacklogGauge(subscription, options);
  }

  /** True if an acknowledgement on `from` would be news. */
  get awaitsConsumers(): boolean {
    return !this.allows.failover && this.roles?.used.includes(this.options.from) !== true;
  }

  /** True if the active cluster lacks the subscription. That explains each failed step. */
  get isOrphaned(): boolean {
    return this.survey?.clusters.some(({ presence }) => presence === 'absent') === true;
  }

  /** Rejects if one of the two clusters does not answer, after it has noted what happens on the other one. */
  applyRule(): Promise<void> {
    return this.decisions.run(() => (this.withoutRoles === undefined ? this.decide() : this.trustHost()));
  }

  /** Applies the rule, and keeps the standby's subscription from expiring. Returns a failure that concerns this direction. */
  async tend(): Promise<string | undefined> {
    const { from, to, clock, setting } = this.options;
    const { subscription, withoutRoles } = this;
    const [source, standby] = this.pair;
    // If the standby is lost, this may be the only follower that sees the other cluster.
    if ((await orUndefined(async () => standby.failoversFrom(from).isWriter?.())) === false) {
      if (withoutRoles === undefined) await this.decisions.run(() => this.readStored());
      return undefined;
    }
    const failure = await this.applyRule().then(() => undefined, messageOf);
    if (setting && withoutRoles) return `the setting active has no effect, because ${withoutRoles} stores no roles`;
    const isOwn = withoutRoles ? standby.roles && (await source.consumers(subscription)) > 0 : this.standby;
    if (!isOwn) {
      this.quotaFailure = undefined;
      return undefined;
    }
    if (clock.now() - this.keptAtMs >= KEEP_MS) {
      // The connection of `keep` would erase the trace for which a standby waits.
      const isVisited = this.survey?.consumerReports.some((one) => one.cluster === to && one.hadConsumers);
      if (!isVisited) await standby.roles?.keep?.(subscription);
      await this.readQuota(standby);
      this.keptAtMs = clock.now();
    } else if (this.quotaFailure !== undefined) await this.readQuota(standby);
    return failure;
  }

  /** Compares the backlogs. While consumers are connected, their session stores the result. */
  async measure(isActive: boolean): Promise<void> {
    const { gauge, direction } = this;
    const { from, to, subscription } = direction;
    const stored = () => to.failoversFrom(from.cluster).peek(subscription);
    const before = stored()?.lackingUpToMs;
    await gauge.measure(isActive);
    const lacking = stored()?.lacking;
    const consumedUpToMs = gauge.isConsumed ? before : undefined;
    const hasNews = consumedUpToMs !== undefined || (lacking !== undefined && gauge.lacking(lacking) === 0);
    if (hasNews && (await from.consumers(subscription)) === 0) await removeLacking(direction, consumedUpToMs);
  }

  /** The follower of any direction can be the first to store a mirror. */
  private async compareNewMirrors(before: ClusterRoles, { active, mirrors }: ClusterRoles): Promise<void> {
    const { topic, clock } = this.options;
    if (active === undefined) return;
    for (const name of mirrors.filter((one) => !before.mirrors.includes(one))) {
      const direction = { subscription: this.subscription, from: clusterOf(topic, active), to: clusterOf(topic, name) };
      await storeLacking(direction, (await compareBacklogs(direction)).lacking, clock);
    }
  }

  private get direction() {
    const [from, to] = this.pair;
    return { subscription: this.subscription, from, to };
  }

  /** A split can fail this read, so a failure stops no step. The last result stays, and the next look retries. */
  private async readQuota(standby: SubscriptionCluster): Promise<void> {
    try {
      this.nearQuota = await standby.roles?.nearQuota?.(this.subscription);
      this.quotaFailure = undefined;
    } catch (error) {
      this.quotaFailure = `the backlog quota on ${standby.cluster} cannot be watched: ${messageOf(error)}`;
    }
  }

  private get pair(): readonly [SubscriptionCluster, SubscriptionCluster] {
    const { topic, from, to } = this.options;
    return [clusterOf(topic, from), clusterOf(topic, to)];
  }

  private get withoutRoles(): string | undefined {
    return this.pair.find(({ roles }) => roles === undefined)?.cluster;
  }

  /** Creates the standby's subscription if it is missing, and then decides again. */
  private async decide(): Promise<void> {
    const [source, standby] = this.pair;
    const { isMissing, errors } = await this.decideOnce();
    const isCreated = isMissing && (await this.createStandby(source, standby));
    const [failure] = isCreated ? (await this.decideOnce()).errors : errors;
    if (failure !== undefined) throw failure;
  }

  private async createStandby(source: SubscriptionCluster, standby: SubscriptionCluster): Promise<boolean> {
    const { subscription } = this;
    const type = await source.roles?.typeOf?.(subscription);
    // This comes first, because the stored role of a deleted mirror holds for the new subscription at once.
    this.gauge.forgetReadings();
    await storeLacking(this.direction, totalOf(await backlogsOn(source, subscription)), this.options.clock);
    this.options.signal.throwIfAborted();
    if ((await standby.roles?.create?.(subscription, type)) !== true) return false;
    // If the write below fails, a later decision stores this.
    const roles = joinRoles(this.survey?.roles ?? NO_ROLES, { ...NO_ROLES, created: [standby.cluster] });
    this.survey &&= { ...this.survey, roles, isUnstored: true };
    // This comes first, also during a stop. Without it, the next process would take the subscription for that of an application.
    await orUndefined(() => noteCreated(standby, subscription));
    // The first advance of the mirror covers the sealed segments too, so a failure here only delays that.
    await orUndefined(async () => standby.roles?.coverSealed?.(subscription));
    return true;
  }

  /** `isMissing` is true if the standby lacks a subscription that would be a mirror. `errors` are those of the two clusters. */
  private async decideOnce(): Promise<{ readonly isMissing: boolean; readonly errors: readonly unknown[] }> {
    const { subscription, pair } = this;
    const { topic, from, to, signal, isByPattern } = this.options;
    const names = new Set(topic.directions().flat());
    const setting = [...names].find((name) => name === this.options.setting);
    const others = [...names].flatMap((name) => (name === from || name === to ? [] : (topic.cluster(name) ?? [])));
    const survey = await surveyRoles(subscription, { pair, others }, this.survey);
    const { roles: before, clusters, copies, consumerReports, errors } = survey;
    const isUnasked = (name: string) => name === before.active && clusters.every(({ cluster }) => cluster !== name);
    const unasked = [...names]
      .filter(isUnasked)
      .map((cluster) => ({ cluster, presence: 'unknown', consumers: 'none' }) as const);
    const facts = { stored: before.active, setting, isByPattern, clusters: [...clusters, ...unasked] };
    const decision = decideRoles(facts);
    const roles = afterDecision(before, decision, { consumerReports, clusters, setting });
    await this.compareNewMirrors(before, roles);
    signal.throwIfAborted();
    const outdated = [...copies].filter(([, copy]) => !isSameRoles(copy, roles));
    this.survey = { ...survey, roles, isUnstored: true };
    const verdict = decision.standbys.get(to);
    const isMirror = decision.active === from && verdict?.state === 'mirror';
    this.allows = { advance: false, failover: isMirror && this.allows.failover };
    this.noteStatus(roles, decision.active, verdict);
    await allEnded(outdated.map(([port]) => storeRoles(port, subscription, roles)));
    // The follower of another direction may overwrite these copies at the same moment, so only a later reading shows that they last.
    this.survey = { ...survey, roles, isUnstored: outdated.length > 0 };
    const failed = [from, to].filter((name) => errors.has(name));
    this.allows = { advance: isMirror && failed.length === 0, failover: isMirror };
    return {
      isMissing: !errors.has(from) && needsCreation(facts, survey.lacking, { from, to }),
      errors: failed.map((name) => errors.get(name)),
    };
  }

  /** Another process decides. It alone knows what a standby waits for. */
  private async readStored(): Promise<void> {
    const { to } = this.options;
    const roles = await loadRoles([this.pair[1]], this.subscription);
    const role = roleOf(roles, to);
    const verdict = role === 'mirror' ? { state: role } : role && ({ state: 'stopped', reason: role } as const);
    this.survey = undefined;
    this.nearQuota = undefined;
    this.quotaFailure = undefined;
    this.noteStatus(roles, roles.active, roles.active === undefined ? undefined : verdict);
  }

  /** The rule needs the consumers of both clusters. A host that cannot show them promises that only consumers acknowledge. */
  private async trustHost(): Promise<void> {
    const { subscription, pair } = this;
    const roles = await loadRoles(pair, subscription);
    const hadConsumers = (await pair[0].roles?.hadConsumers(subscription)) ?? false;
    const from = await readConsumerReport(pair[0], subscription, { isConnected: false, hadConsumers });
    const to = await readConsumerReport(pair[1], subscription, { isConnected: false, hadConsumers: false });
    const advance = (roles.active === from.cluster && roles.mirrors.includes(to.cluster)) || isAccountedFor(from, to);
    this.allows = { advance, failover: advance || maySwitch(NO_ROLES, from, to) };
    const failure = `the backlog on ${to.cluster} grows: it is no mirror, and nothing is acknowledged there without evidence`;
    const advice = {
      remedy: `if the application belongs on ${from.cluster}, switch from ${to.cluster} to ${from.cluster}`,
    };
    this.standby = !advance && hadConsumers ? { state: 'waiting', failure, advice } : undefined;
  }

  private noteStatus(roles: ClusterRoles, active: string | undefined, verdict: StandbyVerdict | undefined): void {
    const { subscription, nearQuota } = this;
    const { topic, topicName = 'TOPIC', from, to, setting, onActive } = this.options;
    const isOn = (name: string) =>
      this.survey?.consumerReports.some((one) => one.cluster === name && one.isConnected) === true;
    const isOwn = active === undefined ? isOn(from) || roles.used.includes(from) : active === from;
    const presenceOn = (name: string): ClusterFacts['presence'] =>
      this.survey?.clusters.find(({ cluster }) => cluster === name)?.presence ?? 'present';
    const situation = {
      topic: topicName,
      subscription,
      from,
      to,
      setting,
      stored: roles.active,
      presence: presenceOn(from),
    };
    const report =
      isOwn && verdict && standbyReport(verdict, { ...situation, isConnected: { from: isOn(from), to: isOn(to) } });
    const isNearQuota = verdict?.state === 'mirror' ? nearQuota === 'blocks' : nearQuota !== undefined;
    this.standby = report ? { ...report, ...(isNearQuota && { isNearQuota }) } : undefined;
    this.active = active;
    const isOneWay = !topic.directions().some(([source, destination]) => source === to && destination === from);
    const reverse = {
      ...situation,
      from: to,
      to: from,
      presence: presenceOn(to),
      isConnected: { from: isOn(to), to: isOn(from) },
    };
    const isStopped = isOneWay && roles.active === to && roleOf(roles, from) === 'used';
    this.reverseStop = isStopped ? standbyReport({ state: 'stopped', reason: 'used' }, reverse) : undefined;
    const isChange = this.roles !== undefined && roles.active !== this.roles.active;
    this.roles = roles;
    if (!isChange || roles.active === undefined) return;
    // Of all followers of the topic, only that of the first direction with the new active cluster reports the change.
    const first = topic.directions().find((direction) => direction.some((name) => name === roles.active));
    if (first?.[0] === from && first[1] === to) onActive?.(subscription, roles.active);
  }
}
