/** Watches the consumers of one subscription on the two clusters of a follower, and keeps the stored roles up to date. */
import { messageOf } from '../../../core/errors.js';
import {
  afterAcknowledgement,
  type ClusterRoles,
  joinRoles,
  mayFollow,
  maySwitch,
  NO_ROLES,
  withSetting,
} from '../../../core/subscriptions/index.js';
import { allEnded, Sequence } from '../../../platform/index.js';
import type { SubscriptionCluster } from '../../../ports/index.js';
import { clusterOf } from '../arrival.js';
import { isSameRoles, loadRoles, sideOf, storeRoles } from '../stored-roles.js';
import { switchAdvice } from '../switch-advice.js';
import { BacklogGauge, type GaugeOptions } from './backlog-gauge.js';

interface WatchOptions extends GaugeOptions {
  readonly topicName?: string;
  /** The setting `active`. */
  readonly setting: string | undefined;
  readonly onActive?: (subscription: string, cluster: string) => void;
}

/** The shortest expiry of a subscription is a minute. */
const KEEP_MS = 25_000;

export class RoleWatch {
  /** Whether the standby may be advanced, and whether a failover needs no confirmation, as of the last look. */
  allows = { advance: false, failover: false };
  readonly gauge: BacklogGauge;
  private roles: ClusterRoles | undefined;
  /** Undefined once it is applied. Otherwise two processes with different settings would take turns. */
  private setting: string | undefined;
  /** The last acknowledgement that was seen on each cluster since the latest declaration. */
  private readonly seen = new Map<string, number>();
  private hasConsumers = false;
  private keptAtMs = Number.NEGATIVE_INFINITY;
  private readonly looks = new Sequence();

  constructor(
    readonly subscription: string,
    private readonly options: WatchOptions,
  ) {
    this.setting = options.setting;
    this.gauge = new BacklogGauge(subscription, options);
  }

  get active(): string | undefined {
    return this.roles?.active;
  }

  /** Rejects if a cluster does not answer, after it has noted what happens on the other one. */
  look(): Promise<void> {
    return this.looks.run(() => this.lookNow());
  }

  /** Looks, and keeps the standby's subscription from expiring. Returns why the standby is not advanced, if `from` has the consumers. */
  async tend(): Promise<string | undefined> {
    const { from, to, clock } = this.options;
    const [, standby] = this.pair;
    if ((await standby.failoversFrom(from).isWriter?.()) === false) {
      await this.looks.run(async () => this.take(await loadRoles([standby], this.subscription)));
      return undefined;
    }
    const failure = await this.look().then(() => undefined, messageOf);
    const without = this.setting && this.pair.find(({ roles }) => roles === undefined);
    if (without) return `the setting active has no effect, because ${without.cluster} stores no roles`;
    if (this.active === undefined ? !this.hasConsumers : this.active !== from) return undefined;
    if (clock.now() - this.keptAtMs >= KEEP_MS) {
      await standby.roles?.keep?.(this.subscription);
      this.keptAtMs = clock.now();
    }
    if (failure !== undefined || this.allows.advance) return failure;
    const remedy = this.roles?.declaredAtMs
      ? `If the application belongs on ${from}, ${switchAdvice(this.options.topicName ?? 'TOPIC', this.subscription, to, from)}`
      : "Set `active` to the application's cluster in the settings of the topic";
    return `the backlog on ${to} grows: it is not declared a standby, and nothing is acknowledged there without evidence. ${remedy}`;
  }

  private get pair(): readonly [SubscriptionCluster, SubscriptionCluster] {
    const { topic, from, to } = this.options;
    return [clusterOf(topic, from), clusterOf(topic, to)];
  }

  private async lookNow(): Promise<void> {
    const { subscription, pair } = this;
    if (pair.some(({ roles }) => roles !== undefined)) await this.update();
    const [from, to] = await Promise.all([sideOf(pair[0], subscription), sideOf(pair[1], subscription)]);
    const transfer = { roles: this.roles ?? NO_ROLES, from, to };
    this.allows = { advance: mayFollow(transfer), failover: maySwitch(transfer, false) };
  }

  /** The roles are read before the acknowledgements, so that none from before a switch counts against that switch. */
  private async update(): Promise<void> {
    const { subscription, options, pair } = this;
    const reads = pair.map(async (port) => ({
      port,
      copy: await loadRoles([port], subscription),
      isBusy: (await port.consumers(subscription)) > 0,
    }));
    const sides = (await Promise.allSettled(reads)).flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    const isComplete = sides.length === pair.length;
    const clusters = options.topic.directions().flat();
    let roles = sides.map(({ copy }) => copy).reduce(joinRoles, (!isComplete && this.roles) || NO_ROLES);
    const { setting } = this;
    const applies = isComplete && setting !== undefined && clusters.includes(setting) && pair.every((one) => one.roles);
    if (applies) roles = withSetting(roles, setting, clusters, options.clock.timeOfDay?.() ?? options.clock.now());
    if (roles.declaredAtMs !== this.roles?.declaredAtMs) this.seen.clear();
    // If a third cluster is active, the followers of that cluster find out whether it has consumers.
    const busy = clusters.filter((name) => name !== options.from && name !== options.to);
    for (const { port, isBusy } of sides) if (isBusy) busy.push(port.cluster);
    this.hasConsumers = busy.includes(options.from);
    const seen = new Map<string, number>();
    for (const { port } of sides) {
      const last = (await port.roles?.lastAcknowledgement(subscription)) ?? 0;
      const mayBeOld = port.roles?.remembersConsumers && (roles.declaredAtMs > 0 || roles.used.includes(port.cluster));
      if (last > (this.seen.get(port.cluster) ?? (mayBeOld ? last : 0)))
        roles = afterAcknowledgement(roles, port.cluster, busy);
      seen.set(port.cluster, last);
    }
    options.signal.throwIfAborted();
    const outdated = sides.filter(({ copy }) => !isSameRoles(copy, roles));
    await allEnded(outdated.map(({ port }) => storeRoles(port, subscription, roles)));
    for (const [cluster, last] of seen) this.seen.set(cluster, last);
    if (applies) this.setting = undefined;
    if (sides.length > 0) this.take(roles);
    await Promise.all(reads);
  }

  /** Of all followers of the topic, only that of the first direction with the new active cluster reports the change. */
  private take(roles: ClusterRoles): void {
    const { topic, from, to, onActive } = this.options;
    const { active } = roles;
    const isChange = this.roles !== undefined && active !== this.active;
    this.roles = roles;
    if (!isChange || active === undefined) return;
    const first = topic.directions().find((direction) => direction.includes(active));
    if (first?.[0] === from && first[1] === to) onActive?.(this.subscription, active);
  }
}
