/** Runs the continuous audit of the classic topics that the clusters replicate themselves. The leader of the source compares. */
import { lacksPosition, lacksPositionText } from '../../core/comparison/index.js';
import {
  auditConditions,
  type Condition,
  type DirectionAudit,
  notComparedConditions,
} from '../../core/health/index.js';
import { classicSettingsFor, type Selection } from '../../core/selection/index.js';
import { messageOf } from '../../modules/errors.js';
import type { Layout } from '../../modules/layout/index.js';
import { ConcurrencyLimit, getOrCreate, timeOfDay } from '../../platform/index.js';
import { Auditor, type AuditSettings } from '../../runtime/audit/index.js';
import type { DirectionPlace } from '../../runtime/supervisor/index.js';
import type { ClassicTopics, ReplicatedTopics } from '../ports/index.js';
import type { Context, IdleTopics } from '../topics/index.js';
import { classicNames, expectedOf, keepersOf, replicationOf } from '../topics/index.js';
import { classicAuditPorts, classicIdleCheck } from './audit-ports.js';
import { versionOf } from './comparison.js';
import { QuotaGuard } from './quota-guard.js';

const SWITCHED_OFF =
  'The audit keeps the new messages. If replication is off on purpose, run isthmus end for the topic';
const AT_ONCE = 8;
/** Finding the directions costs a request for each partition, so an audited topic is asked only this often, in milliseconds. */
const DIRECTIONS_MS = 120_000;

interface RunningAudit {
  readonly place: DirectionPlace;
  readonly auditor: Auditor;
  /** Set while the direction has no replicator. The audit then keeps the messages that a repair will need. */
  stopped?: string | undefined;
}

export class ClassicAudits {
  /** By topic, then by direction. A topic stays here until the subscriptions of its ended audits are removed. */
  private readonly running = new Map<string, Map<string, RunningAudit>>();
  /** By topic without an audit: the clusters that this process led when it found no subscription of an earlier audit. */
  private readonly clean = new Map<string, string>();
  /** By audited topic: when all clusters last answered. */
  private readonly askedAtMs = new Map<string, number>();
  /** By cluster: when its brokers were last found fit for the audit. */
  private readonly checkedAtMs = new Map<string, number>();
  private readonly guards = new Map<string, { readonly guard: QuotaGuard; readonly stopping: AbortController }>();
  private entries: NonNullable<Selection['classicTopics']> = new Map();
  private failures: readonly Condition[] = [];

  constructor(
    private readonly context: Context,
    private readonly leads: (cluster: string) => boolean,
    private readonly idle: IdleTopics,
  ) {}

  stop(): void {
    for (const { auditor } of this.all()) auditor.stop();
    for (const { stopping } of this.guards.values()) stopping.abort();
  }

  /** Each process that leads a cluster watches the quotas of all, because its comparisons free both ends of a direction. */
  guard({ classicTopics: entries = new Map() }: Selection, clusters: ReadonlyMap<string, ClassicTopics>): void {
    const { clock, emit } = this.context;
    this.entries = entries;
    if (this.context.stopping.aborted || !(entries.size > 0 || this.isBusy) || ![...clusters.keys()].some(this.leads)) {
      for (const { stopping } of this.guards.values()) stopping.abort();
      return this.guards.clear();
    }
    for (const [cluster, ports] of clusters) {
      if (this.guards.has(cluster)) continue;
      const guard = new QuotaGuard({
        ...{ cluster, clock },
        ports: {
          auditBacklogs: async (topic, ...rest) =>
            (await this.idle.has(topic, [ports])) ? [] : ports.auditBacklogs(topic, ...rest),
          giveWay: (backlog) => ports.giveWay(backlog),
        },
        topics: async () => (await classicNames(new Map([[cluster, ports]]), this.entries.keys())).topics,
        isAudited: (topic) => Boolean(classicSettingsFor(this.entries, topic)?.audit),
        hurry: (topic) => {
          for (const { auditor } of this.running.get(topic)?.values() ?? []) auditor.hurry();
        },
        notify: (topic, message) => emit({ type: 'notice', place: { topic, cluster }, message }),
      });
      const stopping = new AbortController();
      this.guards.set(cluster, { guard, stopping });
      void guard.run(stopping.signal);
    }
  }

  get isBusy(): boolean {
    return this.running.size > 0;
  }

  get statuses(): readonly DirectionAudit[] {
    return this.all().map(({ place, auditor, stopped }) => ({
      ...place,
      ...auditor.state(),
      ...(this.isSampled(place.topic) && { isSampled: true }),
      ...(stopped && { failure: stopped }),
    }));
  }

  get conditions(): readonly Condition[] {
    const ofGuards = [...this.guards.values()].flatMap(({ guard }) => [...guard.conditions()]);
    return [
      ...this.failures,
      ...ofGuards,
      ...notComparedConditions(this.statuses, ofGuards, timeOfDay(this.context.clock)),
      ...this.statuses.flatMap((audit) => [...auditConditions(audit.topic, audit)]),
    ];
  }

  private all() {
    return [...this.running.values()].flatMap((directions) => [...directions.values()]);
  }

  private isSampled(topic: string): boolean {
    return classicSettingsFor(this.entries, topic)?.audit === 'positions';
  }

  /** Rejects if the copies from a cluster do not name their originals. A good answer serves all its topics for a while. */
  private async checkBrokers(from: string, source: ReplicatedTopics): Promise<void> {
    const nowMs = this.context.clock.now();
    if (nowMs - (this.checkedAtMs.get(from) ?? Number.NEGATIVE_INFINITY) < DIRECTIONS_MS) return;
    const version = await versionOf(source, from, { clock: this.context.clock, signal: this.context.stopping });
    if (lacksPosition(version)) throw new Error(lacksPositionText(from, version));
    if (version !== '') this.checkedAtMs.set(from, nowMs);
  }

  private start(
    place: DirectionPlace,
    ends: Readonly<Record<'source' | 'destination', ReplicatedTopics>>,
    settings: AuditSettings,
  ): RunningAudit {
    const { clock, random, codecs } = this.context;
    const { topic, from, to } = place;
    let isOff = false;
    // Each comparison reads the cursors anyway, and so notices first that the replicator is gone.
    const replication = async (_?: string, known?: Layout) => {
      const facts = await ends.source.replication(topic, known);
      isOff = facts?.cursors.has(to) === false;
      if (isOff) this.askedAtMs.delete(topic);
      return facts;
    };
    const isEnded = async () => isOff && (await replication())?.keepers.has(keepersOf(place).source) === false;
    const direction = { ...place, ...ends, source: { ...ends.source, replication } };
    const ports = async (signal: AbortSignal) => {
      await this.checkBrokers(from, ends.source);
      const given = await classicAuditPorts(direction, { clock, signal, isSampled: this.isSampled(topic) });
      // The subscriptions that `end` has removed must not come back.
      const keep: typeof given.keep = async (...progress) =>
        (await isEnded()) ? undefined : given.keep?.(...progress);
      return { ...given, keep };
    };
    const options = { ports, idle: classicIdleCheck(direction), isResponsible: () => this.leads(from) };
    return { place, auditor: new Auditor({ ...options, codecs, clock, random }, settings) };
  }

  /** Starts and ends audits, as the settings and the cursors of the replicators demand. Never rejects. */
  async follow(selection: Selection, clusters: ReadonlyMap<string, ClassicTopics>): Promise<void> {
    const { classicTopics: entries = new Map(), defaults } = selection;
    this.entries = entries;
    const { auditIntervalSeconds, auditBytesPerSecond: bytesPerSecond } = defaults;
    const settings = { intervalMs: auditIntervalSeconds * 1_000, bytesPerSecond, ttlMs: 0 };
    const led = [...this.context.clusters.keys()].filter(this.leads).join();
    const failures: Condition[] = [];
    const nowMs = this.context.clock.now();
    for (const { auditor } of this.all()) auditor.change(settings);
    const listed = await classicNames(clusters, entries.keys());
    const isAllListed = clusters.size - listed.failures.size === this.context.clusters.size;
    const followTopic = async (topic: string) => {
      const isAudited = Boolean(classicSettingsFor(entries, topic)?.audit);
      if (!isAudited && !this.running.has(topic) && (this.clean.get(topic) ?? '') === led) return;
      const isRecent = nowMs - (this.askedAtMs.get(topic) ?? Number.NEGATIVE_INFINITY) < DIRECTIONS_MS;
      if (isAudited && isRecent && this.running.get(topic)?.size) return;
      if ((await this.idle.has(topic, listed.holders.get(topic))) && !this.running.has(topic)) {
        if (!isAudited && isAllListed && this.idle.failureOf(topic) === undefined) this.clean.set(topic, led);
        return;
      }
      const { facts, failures: unread } = await replicationOf(clusters, topic);
      const expected = expectedOf(clusters.keys(), { facts, failures: unread });
      const isSteady =
        facts.size > 1 &&
        clusters.size - unread.size === this.context.clusters.size &&
        expected.every(({ type }) => type !== 'stopped');
      if (isAudited && isSteady) this.askedAtMs.set(topic, nowMs);
      else this.askedAtMs.delete(topic);
      const fail = (cluster: string, cause: string) =>
        failures.push({ code: 'auditStalled', place: { topic, cluster }, cause });
      if (this.context.stopping.aborted) return;
      if (isAudited) for (const [cluster, cause] of unread) fail(cluster, cause);
      const running = getOrCreate(this.running, topic, () => new Map<string, RunningAudit>());
      // A comparison that is stopped now can still create its subscriptions, so the next call looks for them again.
      let isClean = !isAudited && running.size === 0 && clusters.size - unread.size === this.context.clusters.size;
      const ended: [from: string, to: string][] = [];
      for (const [from, source] of clusters) {
        for (const [to, destination] of clusters) {
          const [key, place] = [JSON.stringify([from, to]), { topic, from, to }];
          const direction = expected.find((one) => one.from === from && one.to === to);
          if (from === to || (isAudited && direction?.type === 'notChecked')) continue;
          if (isAudited && direction?.type !== 'notApplicable') {
            const audit = getOrCreate(running, key, () => this.start(place, { source, destination }, settings));
            audit.stopped = direction?.type === 'stopped' ? `${direction.reason}. ${SWITCHED_OFF}` : undefined;
            continue;
          }
          if (isAudited && running.has(key) && direction?.type === 'notApplicable')
            this.context.emit({ type: 'notice', place, message: `the audit ends, because ${direction.reason}` });
          running.get(key)?.auditor.stop();
          running.delete(key);
          if (this.leads(from)) ended.push([from, to]);
        }
      }
      for (const [from, to] of ended) {
        const { source, destination } = keepersOf({ from, to });
        try {
          const release = (cluster: string, name: string) =>
            clusters.get(cluster)?.release(topic, name, facts.get(cluster));
          const hadSource = await release(from, source);
          if (!hadSource && !facts.get(to)?.keepers.has(destination)) continue;
          // The next call finds the record only by a subscription.
          await clusters.get(to)?.auditStore(topic, from).save(undefined);
          await release(to, destination);
        } catch (error) {
          fail(from, `the subscriptions of an ended audit cannot be removed: ${messageOf(error)}`);
        }
        isClean = false;
      }
      if (isClean && this.running.delete(topic)) this.clean.set(topic, led);
    };
    const turns = new ConcurrencyLimit(AT_ONCE);
    for (const [cluster, why] of [...entries.values()].some(({ audit }) => audit) ? listed.failures : [])
      failures.push({ code: 'auditStalled', place: { cluster }, cause: `its topics cannot be listed: ${why}` });
    const topics = new Set([...listed.topics, ...this.running.keys()]);
    if (isAllListed) this.idle.keepOnly(topics);
    await Promise.all(Array.from(topics, (topic) => turns.run(() => followTopic(topic))));
    this.failures = failures;
  }
}
