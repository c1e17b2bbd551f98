/**
 * The replicated topics of a supervisor. Each is a row. The owner of a row watches it, and wakes it for its work. It also wakes it
 * for a check whenever it lacks a proof that all is replicated: at the start, after a takeover, and after a doubt. Without
 * `sleepAfterMs`, no row has an owner, and each is always awake in all processes.
 */

import { sleepOrAbort, WorkQueue, withSignals } from '../../../../platform/index.js';
import type { Selection, TopicSettings } from '../../../core/selection/index.js';
import type { SupervisedCluster } from '../../../ports/index.js';
import type { Context } from '../context.js';
import type { ReplicatedTopic } from '../topic.js';
import { type AwakeHost, AwakeTopic, TOGETHER_MS } from './awake.js';
import { Plans } from './plans.js';
import type { Plan, Row } from './row.js';
import { Shares } from './shares.js';
import { Watches } from './watches.js';

const TICK_MS = 250;
/** How many topics start at once, and for how long one keeps its turn at most. */
const TURNS = { work: 128, checks: 24, ms: 30_000 };
/** With more awake topics, one sleeps as soon as it has been idle for `idleMs`. */
const MANY = { topics: 1_000, idleMs: 2_000 };
/** Checks pause while so many topics have failed theirs, because those stay awake and need memory. */
const MAX_CHECKING = 1_000;
/** The time in which all watches are confirmed grows with their number. */
const CONFIRM = { leastMs: 60_000, msPerTopic: 5, mostMs: 180_000, everyTicks: 20 };
/** A check also moves the cursors into new ledgers, and renews subscriptions and policies. */
const CHECK_AGAIN_MS = 6 * 3_600_000;

export interface TableOwner {
  readonly ready: ReadonlyMap<string, SupervisedCluster>;
  /** The table keeps the awake topics in this map. */
  readonly byName: Map<string, ReplicatedTopic>;
  leads(cluster: string): boolean;
  settingsOf(topic: string): TopicSettings;
  create(topic: string, settings: TopicSettings): ReplicatedTopic;
  /** No cluster has the topic any more, or it is no longer selected. `stopped` is given if parts of it still run. */
  onGone(topic: string, stopped: Promise<void> | undefined): void;
}

export class TopicTable implements AwakeHost {
  readonly rows = new Map<string, Row>();
  /** The rows of which this process owns a direction. */
  readonly owned = new Set<Row>();
  /** The number of wanted directions of all rows. */
  directions = 0;
  readonly shares: Shares;
  readonly watches: Watches;
  readonly awake = new Map<string, AwakeTopic>();
  /** A topic does not wake before it has stopped. */
  private readonly stopping = new Map<string, Promise<void>>();
  private readonly plans: Plans;
  private readonly work: WorkQueue<Row>;
  private readonly checks: WorkQueue<Row>;
  private checking = 0;
  private unconfirmed: Iterator<Row> = this.owned.values();
  private confirmationsDue = 0;
  private sorted: readonly string[] | undefined;

  constructor(
    readonly context: Context,
    private readonly owner: TableOwner,
  ) {
    const runs = () => !context.stopping.aborted;
    this.shares = new Shares(context, owner.ready, owner.leads);
    this.plans = new Plans(context, this.shares);
    this.work = new WorkQueue(TURNS.work, (row, release) => void this.takeTurn(row, 'started').then(release), runs);
    this.checks = new WorkQueue(
      TURNS.checks,
      (row, release) => void this.takeTurn(row, 'ended').then(release),
      () => runs() && this.checking < MAX_CHECKING,
    );
    this.watches = new Watches(context, {
      onWork: (row) => this.work.add(row),
      onCheckable: (row) => this.checks.add(row),
    });
  }

  get sleeps(): boolean {
    return this.context.options.sleepAfterMs !== undefined;
  }

  get names(): readonly string[] {
    this.sorted ??= [...this.rows.keys()].sort();
    return this.sorted;
  }

  has(topic: string, cluster: string): boolean {
    return this.rows.get(topic)?.plan.clusters.includes(cluster) === true;
  }

  /** True if a direction is that of another process, or has started here and sleeps now. */
  isCaredFor(topic: string, from: string, to: string): boolean {
    const row = this.rows.get(topic);
    if (!this.sleeps || row === undefined || !this.has(topic, from) || !this.has(topic, to)) return false;
    return row.share?.provenAtMs !== undefined || !row.plan.owned.some(([a, b]) => a === from && b === to);
  }

  add(topic: string, cluster: string): void {
    const { settings = this.owner.settingsOf(topic), clusters = [] } = this.rows.get(topic)?.plan ?? {};
    if (!clusters.includes(cluster)) this.plan(topic, settings, [...clusters, cluster]);
  }

  /** Without a cluster, removes the topic. */
  remove(topic: string, cluster?: string): void {
    const plan = this.rows.get(topic)?.plan;
    if (plan)
      this.plan(
        topic,
        plan.settings,
        plan.clusters.filter((name) => name !== (cluster ?? name)),
      );
  }

  select(selection: Selection): void {
    this.shares.select(selection);
    for (const { name, plan } of this.rows.values()) this.plan(name, this.owner.settingsOf(name), plan.clusters);
  }

  /** Runs all of a topic here for some time, whichever process owns it. Repeat the call until it does. */
  ask(topic: string): void {
    const awake = this.wake(topic);
    if (awake === undefined) return;
    awake.askedUntilMs = this.context.clock.now() + TOGETHER_MS;
    awake.update();
  }

  idleMs(): number {
    const { sleepAfterMs = Number.POSITIVE_INFINITY } = this.context.options;
    return this.awake.size > MANY.topics ? Math.min(MANY.idleMs, sleepAfterMs) : sleepAfterMs;
  }

  onRest(awake: AwakeTopic): void {
    const { name } = awake.row;
    this.awake.delete(name);
    if (this.sleeps) this.owner.byName.delete(name);
    const stopped = awake.stop().then(() => {
      this.stopping.delete(name);
      this.owner.byName.delete(name);
      if (!this.sleeps) this.wake(name)?.update();
    });
    this.stopping.set(name, stopped);
  }

  /** Keeps a topic from waking while `work` has it open. Does nothing and returns undefined unless the topic sleeps. */
  whileAsleep<T>(topic: string, work: () => Promise<T>): Promise<T> | undefined {
    if (!this.sleeps || this.awake.has(topic) || this.stopping.has(topic)) return undefined;
    const result = work();
    const release = () => void this.stopping.delete(topic);
    this.stopping.set(topic, result.then(release, release));
    return result;
  }

  /** Resolves when the topics have stopped that were falling asleep at the call. */
  stopped(): Promise<unknown> {
    return Promise.all(this.stopping.values());
  }

  async run(): Promise<void> {
    const { clock, stopping } = this.context;
    for (let ticks = 1; this.sleeps && !stopping.aborted; ticks++) {
      this.refresh();
      if (ticks % CONFIRM.everyTicks === 0) this.confirmSome();
      await sleepOrAbort(clock, TICK_MS, stopping);
    }
  }

  stop(): Promise<unknown> {
    for (const row of this.owned) this.watches.closeAll(row);
    for (const awake of this.awake.values()) this.onRest(awake);
    return this.stopped();
  }

  private refresh(): void {
    const awake = [...this.awake.values()];
    if (this.shares.refresh(awake.flatMap(({ calls, row }) => (calls ? row.name : [])))) {
      for (const { name, plan } of this.rows.values()) this.plan(name, plan.settings, plan.clusters);
    }
    for (const topic of this.shares.called) this.wake(topic)?.update();
    this.checking = awake.filter(({ isChecking }) => isChecking).length;
    this.checks.resume();
  }

  private confirmSome(): void {
    const { size } = this.owned;
    const roundMs = Math.min(CONFIRM.mostMs, Math.max(CONFIRM.leastMs, size * CONFIRM.msPerTopic));
    this.confirmationsDue += (size * CONFIRM.everyTicks * TICK_MS) / roundMs;
    while (this.confirmationsDue >= 1 && size > 0) {
      const { done, value: row } = this.unconfirmed.next();
      if (done) {
        this.unconfirmed = this.owned.values();
        continue;
      }
      this.confirmationsDue--;
      this.watches.confirmSoon(row);
      if (row.share?.provenAtMs !== undefined && this.isOld(row)) this.checks.add(row);
    }
  }

  private isOld({ share }: Row): boolean {
    return share !== undefined && this.context.clock.now() - share.sinceMs > CHECK_AGAIN_MS;
  }

  private plan(name: string, settings: TopicSettings, clusters: readonly string[]): void {
    const plan = this.plans.of(name, settings, clusters);
    const known = this.rows.get(name);
    if (known?.plan === plan) return;
    const row = known ?? { name, plan, share: undefined };
    const [awake, isGone] = [this.awake.get(name), plan.clusters.length === 0];
    this.directions += plan.wanted.length - (known?.plan.wanted.length ?? 0);
    this.watches.closeAll(row);
    [row.plan, row.share] = [plan, this.newShare(plan)];
    if (known === undefined || isGone) this.sorted = undefined;
    if (plan.owned.length > 0) this.owned.add(row);
    else this.owned.delete(row);
    if (isGone) {
      this.rows.delete(name);
      if (awake !== undefined) this.onRest(awake);
      return this.owner.onGone(name, this.stopping.get(name));
    }
    this.rows.set(name, row);
    if (awake === undefined && this.sleeps) this.watches.doubt(row);
    else this.wake(name)?.update();
  }

  private newShare({ watched }: Plan): Row['share'] {
    if (watched.length === 0) return undefined;
    return {
      slots: watched.map(() => undefined),
      provenAtMs: undefined,
      sinceMs: this.context.clock.now(),
      drained: undefined,
    };
  }

  private async takeTurn(row: Row, until: 'started' | 'ended'): Promise<void> {
    const { clock, stopping } = this.context;
    const wasAwake = this.awake.has(row.name);
    do await this.stopping.get(row.name);
    while (this.stopping.has(row.name));
    const isNeeded = row.share !== undefined && (row.share.provenAtMs === undefined || this.isOld(row));
    const awake = isNeeded ? this.wake(row.name) : undefined;
    if (awake === undefined) return;
    if (until === 'started') awake.activeAtMs = clock.now();
    awake.update();
    if (wasAwake) return;
    const isOver =
      until === 'started' || !awake.isChecking ? awake.started : awake.ended.then(() => this.stopping.get(row.name));
    await withSignals([stopping], (signal) => Promise.race([isOver, sleepOrAbort(clock, TURNS.ms, signal)]));
  }

  private wake(name: string): AwakeTopic | undefined {
    const [known, row] = [this.awake.get(name), this.rows.get(name)];
    if (known !== undefined || row === undefined || this.stopping.has(name) || this.context.stopping.aborted)
      return known;
    // Closing the watches reports to the adapter that the topic was idle until now.
    if (row.share?.provenAtMs !== undefined) this.watches.closeAll(row);
    this.checks.delete(row);
    const awake = new AwakeTopic(row, this.owner.create(name, row.plan.settings), this);
    this.awake.set(name, awake);
    this.owner.byName.set(name, awake.topic);
    return awake;
  }
}
