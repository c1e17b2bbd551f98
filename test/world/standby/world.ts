/** The parts of one world whose classic topics Pulsar replicates itself. */
import { Program } from '../actors/program.js';
import { type Acknowledged, Broker, type Step } from '../broker/broker.js';
import { type Disk, emptyDisk, type Policies, partitionNames, partsOf } from '../broker/disk.js';
import { introduce, routeBetween } from '../broker/replication.js';
import { BY_OPERATOR, type Subscription } from '../broker/subscription.js';
import type { Topic } from '../broker/topic.js';
import type { Rule, Violation } from '../judges/violation.js';
import type { KnownFault } from '../known-faults.js';
import type { Loop } from '../machine/loop.js';
import { Network } from '../machine/network.js';
import type { Happening } from '../plan/happening.js';
import { BILLING, NAMESPACE } from '../plan/mix.js';
import { describeHappening } from '../plan/plan.js';
import { Application } from './application.js';
import { messagesOn, partitionsOf } from './disks.js';
import { judgeAuthority } from './judge-authority.js';
import { BalanceJudge } from './judge-balance.js';
import { ConsumerJudge } from './judge-consumers.js';
import { CopyJudge } from './judge-copies.js';
import { HarmJudge } from './judge-harm.js';
import { LossJudge } from './judge-losses.js';
import { RecoveryPointJudge } from './judge-recovery-point.js';
import { KINDS } from './kinds.js';
import { Operator } from './operator.js';
import type { Mix } from './plan.js';
import { retentionOf } from './policies.js';
import { Product, READER } from './product.js';
import { isOfIsthmus, ROUND_MS, SubscriptionRecord } from './record.js';
import { TracelessDrops } from './traceless-drops.js';

/** After a disturbance has ended, a broker may need a minute to drop a silent leader, and the next one has to find the topics. */
const RECOVER_MS = 90_000;
/** The first process has found the topics after this time. */
const START_MS = 20_000;

const STATE_TOPIC = 'persistent://public/isthmus/state';

export class World {
  readonly network: Network;
  readonly product: Product;
  readonly brokers: readonly Broker[];
  readonly programs: readonly Program[];
  readonly applications: readonly Application[];
  readonly records: readonly SubscriptionRecord[];
  readonly harm = new HarmJudge(this);
  readonly balance = new BalanceJudge(this);
  readonly operator = new Operator(this);
  readonly consumers = new ConsumerJudge(this);
  readonly copies = new CopyJudge(this);
  readonly losses = new LossJudge(this);
  readonly tracelessDrops = new TracelessDrops(this);
  readonly recoveryPoint = new RecoveryPointJudge(this);
  readonly violations = new Map<Rule, Violation>();
  readonly counts = new Map<string, number>();
  /** When a cluster has forgotten messages: in a restore, on a new storage, or with a topic that was created again. */
  readonly setbacks: { readonly cluster: string; readonly atMs: number }[] = [];
  /** The disturbances, each with the time from which isthmus must work again. One without a cluster hits isthmus itself. */
  readonly disturbances: { readonly cluster: string | undefined; readonly atMs: number; readonly calmAtMs: number }[] =
    [];
  /** The clusters that have not always retained all messages. */
  readonly deleting = new Set<string>();
  /** The processes that have made a request which changes something. */
  readonly writers = new Set<string>();
  /** By `FROM TO`: what happens when the next copy is stored. */
  readonly onNextCopy = new Map<string, () => void>();
  /** The direction that people have taken out of the policy for a while. */
  switchedOff: { readonly from: string; readonly to: string; readonly atMs: number } | undefined;
  /** The happenings that wait for a step of a broker. */
  waiting: Happening[] = [];
  calmAtMs: number;
  /** From then on, Pulsar's replicators are not stalled. */
  flowsAtMs = 0;
  sent = 0;
  /** Rises with each entry and each acknowledgement of the application's topics. */
  changes = 0;
  /** When a policy was last changed. */
  policyAtMs = 0;
  switchedAtMs = 0;
  /** Until then, people are at work. */
  busyUntilMs = 0;
  /** By process: a cluster on which it must change nothing. */
  readonly readOnly = new Map<string, string>();
  private readonly actives = new Map<string, Broker | undefined>();
  private readonly upAtMs = new Map<Broker, number>();
  private isPersonSubscribing = false;

  constructor(
    readonly loop: Loop,
    readonly mix: Mix,
  ) {
    this.calmAtMs = loop.nowMs + START_MS;
    this.network = new Network(loop, mix.latencyMs);
    this.product = new Product(mix);
    this.brokers = mix.clusters.map((name) => this.addBroker(name));
    this.records = this.brokers.flatMap((broker) =>
      mix.topics.map((topic) => new SubscriptionRecord(this, broker, topic)),
    );
    if ((mix.active ?? 'a') === 'a') for (const topic of mix.topics) this.setActive(topic, this.broker('a'));
    introduce(this.brokers, this.network);
    for (const broker of this.brokers) this.furnish(broker);
    if (mix.hasOldRole) this.storeOldRole();
    this.programs = mix.processes.map((name) => new Program(loop, this.product, name));
    this.applications = mix.topics.map((topic) => new Application(this, topic, this.broker('a')));
  }

  broker(name: string): Broker {
    return this.brokers[this.mix.clusters.indexOf(name)] as Broker;
  }

  program(name: string): Program {
    return this.programs[this.mix.processes.indexOf(name)] as Program;
  }

  application(topic: string): Application {
    return this.applications[this.mix.topics.indexOf(topic)] as Application;
  }

  record(broker: Broker, topic: string): SubscriptionRecord {
    return this.records.find((one) => one.broker === broker && one.topic === topic) as SubscriptionRecord;
  }

  recordOf({ broker, name }: Pick<Topic, 'broker' | 'name'>): SubscriptionRecord {
    return this.record(broker, partsOf(name).topic);
  }

  /** From then on, isthmus runs and can reach this broker, even if another one is down. */
  reachesAtMs(broker: Broker): number {
    const own = this.disturbances.filter(({ cluster = broker.name }) => cluster === broker.name);
    return Math.max((this.upAtMs.get(broker) ?? 0) + RECOVER_MS, ...own.map(({ calmAtMs }) => calmAtMs));
  }

  /** The cluster that isthmus must take for the active one. Undefined since people or faults have made that unclear. */
  active(topic: string): Broker | undefined {
    return this.actives.get(topic);
  }

  setActive(topic: string, broker: Broker | undefined): void {
    this.actives.set(topic, broker);
  }

  /** True if a fault can have delayed an acknowledgement that isthmus has planned for a cluster at about that time. */
  wasHeldUp({ name }: Broker, atMs: number): boolean {
    const { nowMs } = this.loop;
    const isNear = (one: World['disturbances'][number]) =>
      Math.abs(one.atMs - atMs) <= ROUND_MS && nowMs <= one.calmAtMs - RECOVER_MS + ROUND_MS;
    return this.disturbances.some((one) => (one.cluster ?? name) === name && isNear(one));
  }

  /** A later step of a person. The world does not calm down before it. */
  later(ms: number, act: () => void): void {
    this.busyUntilMs = Math.max(this.busyUntilMs, this.loop.nowMs + ms);
    this.loop.after(Math.floor(ms), act);
  }

  /** Finds or creates a subscription for a person or an application. isthmus has created all others. */
  subscribe(partition: Topic, name: string, at: 'earliest' | 'latest'): Subscription {
    this.isPersonSubscribing = true;
    const subscription = partition.subscribe(name, at) as Subscription;
    this.isPersonSubscribing = false;
    return subscription;
  }

  setPolicies(broker: Broker, policies: Policies): void {
    broker.trace(() => `gets the policies ${JSON.stringify(policies)}`);
    Object.assign(broker.disk.namespaces.get(NAMESPACE) ?? {}, policies);
    if ((policies.retention?.retentionTimeInMinutes ?? -1) >= 0) this.deleting.add(broker.name);
    this.policyAtMs = this.loop.nowMs;
  }

  /** A full quota refuses Pulsar's replicator too. Call this once in a second. */
  noteFullQuotas(): void {
    if (!this.brokers.some(({ loaded }) => [...loaded.values()].some(({ isOverQuota }) => isOverQuota))) return;
    this.count('quota:full');
    this.flowsAtMs = Math.max(this.flowsAtMs, this.loop.nowMs + START_MS);
  }

  replicates(from: string, to: string): boolean {
    return from !== to && (from === 'a' || !this.mix.isOneWay);
  }

  areRelated(one: string, other: string): boolean {
    return this.replicates(one, other) || this.replicates(other, one);
  }

  /** True if the copies from this cluster do not say which message they are. */
  lacksPositions(cluster: string): boolean {
    return this.mix.olderVersions[cluster] === '3.0.7';
  }

  /**
   * A destination with deduplication drops each copy whose source position is not above the highest one that it has stored. After a
   * setback, the source uses such positions again. Pulsar then loses new messages without an error, with or without isthmus.
   */
  mayDropCopiesOf(cluster: string): boolean {
    return this.mix.deduplication && this.setbacks.some((one) => one.cluster === cluster);
  }

  count(event: string): void {
    this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
  }

  report(rule: Rule, text: string, known?: KnownFault): void {
    // A known fault must not hide a failure of the same rule.
    const earlier = this.violations.get(rule);
    if (earlier !== undefined && (earlier.known === undefined || known !== undefined)) return;
    this.loop.trace(() => `VIOLATION ${rule}: ${text}`);
    this.violations.set(rule, { rule, text, known });
  }

  happen(happening: Happening): void {
    const { trigger, kind, cluster, ms } = happening;
    if (trigger !== undefined) return void this.waiting.push(happening);
    this.loop.trace(() => `HAPPENS ${describeHappening(happening).trim()}`);
    this.count(kind);
    const hit = KINDS[kind]?.hitsHome ? this.application(happening.topic).home.name : cluster;
    if (KINDS[kind]?.disturbs) this.disturb(/Process|Host|File/.test(kind) ? undefined : hit, ms);
    KINDS[kind]?.apply(this, happening, this.broker(cluster));
  }

  /** Ends a broker, and starts it again. It then loads its topics, as it does with the first request for their bundle. */
  interrupt(broker: Broker, how: 'killed' | 'stopped', downMs: number, meanwhile?: () => void): void {
    broker.end(how);
    meanwhile?.();
    const { life } = broker;
    this.loop.after(downMs, () => {
      if (broker.life !== life) return;
      broker.start();
      this.upAtMs.set(broker, this.loop.nowMs);
      if (!broker.disk.namespaces.has(NAMESPACE)) this.furnish(broker);
      this.setReplication(broker);
      // A process creates the state topic only at its start.
      if (!broker.disk.topics.has(STATE_TOPIC)) for (const program of this.programs) program.restart('killed', 1_000);
      for (const name of broker.disk.topics.keys()) broker.topic(name);
    });
  }

  stall(from: string, to: string, ms: number): void {
    this.flowsAtMs = Math.max(this.flowsAtMs, this.loop.nowMs + ms + START_MS);
    this.loop.after(ms, routeBetween(this.network, from, to).block());
  }

  switchOff(from: string, to: string, ms: number): void {
    this.switchedOff = { from, to, atMs: this.loop.nowMs };
    this.flowsAtMs = Math.max(this.flowsAtMs, this.loop.nowMs + ms + START_MS);
    this.setReplication(this.broker(from));
    this.loop.after(ms, () => {
      this.switchedOff = undefined;
      this.setReplication(this.broker(from));
    });
  }

  isOff(from: string, to: string): boolean {
    return this.switchedOff?.from === from && this.switchedOff.to === to;
  }

  /** Without a backup, the cluster starts on an empty storage. */
  replaceDisk(broker: Broker, backup: Disk | undefined, downMs: number): void {
    this.loop.trace(() => `${broker.name} gets ${backup ? 'its backup' : 'an empty storage'}`);
    this.disturb(broker.name, downMs);
    this.setbacks.push({ cluster: broker.name, atMs: this.loop.nowMs });
    for (const topic of this.mix.topics) this.record(broker, topic).onLost();
    this.actives.clear();
    this.interrupt(broker, 'killed', downMs, () => Object.assign(broker, { disk: backup ?? emptyDisk() }));
  }

  recreate(broker: Broker, topic: string): void {
    if (!broker.isUp) return;
    this.setbacks.push({ cluster: broker.name, atMs: this.loop.nowMs });
    for (const name of partitionNames(broker.disk, topic)) broker.deleteTopic(name);
    broker.disk.history = broker.disk.history.filter((one) => one.topic !== topic);
    this.record(broker, topic).onLost();
    this.create(broker, topic);
  }

  /** Without a cluster, the disturbance hits isthmus itself. */
  disturb(cluster: string | undefined, ms: number): void {
    this.disturbances.push({ cluster, atMs: this.loop.nowMs, calmAtMs: this.loop.nowMs + ms + RECOVER_MS });
    this.calmAtMs = Math.max(this.calmAtMs, this.loop.nowMs + ms + RECOVER_MS);
  }

  private addBroker(name: string): Broker {
    const { mix, loop } = this;
    const broker: Broker = new Broker(
      loop,
      name,
      { ...mix.broker, olderVersion: mix.olderVersions[name] },
      {
        onNote: (kind) => this.count(`broker:${kind}`),
        onStep: (step) => this.onStep(name, step),
        onStored: ({ origin, isMarker }) => {
          const key = `${origin} ${name}`;
          const act = isMarker ? undefined : this.onNextCopy.get(key);
          if (act !== undefined && this.onNextCopy.delete(key)) loop.after(0, act);
          this.changes++;
        },
        onDeleted: (entries, topic) => {
          this.changes++;
          this.tracelessDrops.onDeleted(name, entries);
          // Without the subscription, a broker deletes messages that no cursor has passed.
          if (topic.includes(NAMESPACE) && broker.disk.topics.get(topic)?.cursors.has(BILLING) === false)
            this.recordOf({ broker, name: topic }).onAcknowledged(
              entries.flatMap(({ payloads }) => payloads),
              BY_OPERATOR,
            );
        },
        onSubscribed: (topic, subscription) => subscription === BILLING && this.onSubscribed(broker, topic),
        onExpired: (topic, subscription) => {
          this.changes++;
          this.copies.onExpired(name, subscription);
          if (subscription === BILLING) this.consumers.onExpired(this.recordOf({ broker, name: topic }));
        },
        onAcknowledged: (acknowledged) => this.onAcknowledged(broker, acknowledged),
      },
    );
    this.network.add(broker);
    return broker;
  }

  private onAcknowledged(broker: Broker, acknowledged: Acknowledged): void {
    const { topic: name, subscription, payloads, by } = acknowledged;
    this.copies.onAcknowledged(broker.name, acknowledged);
    this.tracelessDrops.onAcknowledged(broker.name, acknowledged);
    if (subscription !== BILLING || payloads.length === 0) return;
    const record = this.recordOf({ broker, name });
    this.changes++;
    broker.trace(() => `takes ${payloads.join(' ')} out of the backlog of ${name}, for ${by}`);
    if (isOfIsthmus(by)) record.observe();
    for (const payload of isOfIsthmus(by) ? payloads : []) {
      this.harm.judgeAcknowledgement(record, payload);
      judgeAuthority(this, record, payload);
    }
    record.onAcknowledged(payloads, by);
  }

  /** The start of a new subscription acknowledges all before it. The request has set that start only when it has ended. */
  private onSubscribed(broker: Broker, topic: string): void {
    const isByPulsar = broker.loaded.get(topic)?.replication.subscriptions.isSubscribing;
    const by = this.isPersonSubscribing || isByPulsar ? BY_OPERATOR : 'isthmus';
    const record = this.recordOf({ broker, name: topic });
    record.onSubscribed(topic, isOfIsthmus(by));
    const { segmentId } = partsOf(topic);
    if (isByPulsar) record.revivedAtMs.set(segmentId, this.loop.nowMs);
    const orphans = record.others.filter((one) => this.balance.isOrphan(one, broker, segmentId));
    this.changes++;
    this.loop.after(0, () => {
      const partition = broker.loaded.get(topic);
      const start = partition?.subscriptions.get(BILLING)?.cursor.markDelete ?? 0;
      for (const entry of partition?.ledgers.entries ?? []) {
        const { position, isMarker, payloads } = entry;
        if (position <= start && !isMarker)
          this.onAcknowledged(broker, { topic, subscription: BILLING, entry, payloads, by });
      }
      const openOn = (one: Broker) =>
        messagesOn(one, record.topic, BILLING).flatMap(({ id, isOpen, partition }) =>
          isOpen && partition === segmentId ? id : [],
        );
      for (const mirror of orphans) {
        const owed = openOn(broker);
        for (const id of openOn(mirror.broker)) if (!owed.includes(id)) mirror.onlyCopies.add(id);
        if (mirror.onlyCopies.size > 0) this.count('original:returns without its backlog');
      }
    });
  }

  private furnish(broker: Broker): void {
    const { topics, retentionMinutes, limits, deduplication } = this.mix;
    broker.disk.namespaces.set(NAMESPACE, { deduplication });
    this.setReplication(broker);
    this.setPolicies(broker, { ...retentionOf(retentionMinutes), ...limits[broker.name] });
    broker.setRights(NAMESPACE, READER, ['consume']);
    for (const topic of topics) this.create(broker, topic);
  }

  private storeOldRole(): void {
    const role = { version: 1, cluster: 'b', active: 'old', term: 1, mirror: { newestLedger: '0', departed: 0 } };
    for (const { stored } of this.mix.topics.flatMap((topic) => partitionsOf(this.broker('b'), topic)))
      stored.subscriptionProperties = new Map([[BILLING, { 'isthmus.role': JSON.stringify(role) }]]);
    for (const topic of this.mix.topics) this.record(this.broker('b'), topic).hasOldRole = true;
    this.actives.clear();
  }

  private setReplication(broker: Broker): void {
    const { name } = broker;
    const replication = this.mix.clusters.filter(
      (to) => to === name || (this.replicates(name, to) && !this.isOff(name, to)),
    );
    Object.assign(broker.disk.namespaces.get(NAMESPACE) ?? {}, { replication });
    broker.checkReplication();
  }

  private create(broker: Broker, topic: string): void {
    for (const partition of broker.createClassic(topic, this.mix.partitions))
      if (this.mix.isPrepared || broker.name === 'a') this.subscribe(partition, BILLING, 'earliest');
  }

  /** Judges that a command only reads, and sets off the first happening that waits for this step. */
  private onStep(cluster: string, { step, topic, process, isDurable }: Step): void {
    const changes = step === 'rest' || step === 'producer' || (step === 'subscribe' && isDurable);
    if (changes && process !== undefined) this.writers.add(process.name);
    // An acknowledgement of isthmus follows its subscribing, and changes the backlog before a judge sees it.
    if (step === 'subscribe' && isDurable) for (const record of this.records) record.observeQuotas();
    const name = process?.name ?? '';
    if (changes && (/^(verify|dryRun)/.test(name) || this.readOnly.get(name) === cluster))
      this.report('commands: a reading one changes', `${process?.name} makes the step "${step}" on ${cluster}`);
    const index = this.waiting.findIndex(({ trigger }) => trigger === step);
    const waiting = this.waiting[index];
    if (waiting === undefined || topic?.includes(NAMESPACE) === false || !this.broker(cluster).dice.chance(0.5)) return;
    this.waiting.splice(index, 1);
    const { trigger: _, ...happening } = waiting;
    const isProgram = process !== undefined && this.mix.processes.includes(process.name);
    this.loop.after(0, () => this.happen({ ...happening, cluster, ...(isProgram && { process: process.name }) }));
  }
}
