/** Runs one history on three clusters of a broker. */
import { hashKey } from '../../modules/ring/index.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';
import { seededRandom } from '../lossy-network.js';
import { BrokerCluster } from './cluster.js';
import {
  type ClusterName,
  forEachCluster,
  type Habits,
  othersOf,
  type Pause,
  requestOf,
  type Step,
  shapeOfForm,
  type Target,
} from './history.js';
import { atMost, HistoryPace } from './history-pace.js';
import { BrokerJudge } from './judge.js';
import { LostCluster } from './lost-cluster.js';
import { MovingConsumer } from './moving-consumer.js';
import type { BrokerSetup } from './setup.js';
import { SimulatedLink } from './simulated-link.js';
import { LOOPS } from './store-faults.js';
import { FurtherTopics } from './topics.js';

const USUAL_TICKS = 8;
/** The number of ticks in each pause, and how much longer than usual they are. */
const PAUSES: Readonly<Record<Exclude<Pause, 'minute'>, readonly [ticks: number, stretch: number]>> = {
  none: [0, 1],
  short: [2, 1],
  usual: [USUAL_TICKS, 1],
  long: [USUAL_TICKS, 8],
};
/** Only a broker that uses `wait` gets this pause. For others, it is a long one. */
const MINUTE = { ticks: 30, tickMs: 2_500 };
/** A held statement waits for this many usual pauses. */
const HELD_PAUSES = 3;
const STATEMENT_FAILURE_RATE = 0.15;

/**
 * How long a wait lasts without progress. The broker's time must cover its longest backoff, and the check of an idle topic. Real
 * time must cover `slowestCalls` times its slowest call.
 */
const PATIENCE = { brokerMs: 70_000, realMs: 2_000, realMsWithOwnTimers: 20_000, slowestCalls: 50 };
const HURRY = { brokerMs: 15_000, share: 0.1 };
/** Without progress, the ticks grow to this length. */
const LONGEST_TICK_MS = 1_000;
/** A position or a segment may have the real time in it, so that time must move on around a restore, and while a write is held. */
const CLOCK_STEP_MS = 5;

export class BrokerWorld {
  readonly pace: HistoryPace;
  readonly clusters: Readonly<Record<ClusterName, BrokerCluster>>;
  /** By the caller, and then by the cluster that it calls. */
  private readonly links: Readonly<Record<ClusterName, Readonly<Record<ClusterName, SimulatedLink>>>>;
  private readonly judge: BrokerJudge;
  private readonly topics: FurtherTopics;
  private readonly movingConsumer: MovingConsumer;
  private readonly patienceMs: number | undefined;
  private lost: LostCluster | undefined;
  /** The last backup of each cluster. It is put back only once. */
  private readonly backups = new Map<BrokerCluster, () => Promise<void>>();

  constructor(
    setups: Readonly<Record<ClusterName, BrokerSetup<object>>>,
    private readonly habits: Habits,
    private readonly isInHurry: boolean,
    private readonly replaceStore: (cluster: ClusterName) => Promise<BrokerSetup<object>>,
  ) {
    this.patienceMs = setups.east.patienceMs;
    const pace = new HistoryPace(habits.tickMs, this.patienceMs);
    const links = forEachCluster(() => forEachCluster(() => new SimulatedLink(pace)));
    const contactsOf = (one: ClusterName, other: ClusterName) =>
      links[one][other].arrivals + links[other][one].arrivals;
    const judge = new BrokerJudge(setups.east.hashKey ?? hashKey, contactsOf);
    this.clusters = forEachCluster((from) => {
      const send = (to: ClusterName, name: string, args: readonly unknown[]) =>
        links[from][to].carry(name, () => this.clusters[to].serve(name, args));
      return new BrokerCluster(from, setups[from], { pace, judge, send });
    });
    this.topics = new FurtherTopics(
      () => this.all,
      (place) => judge.deleting(place),
    );
    this.movingConsumer = new MovingConsumer(judge);
    [this.pace, this.links, this.judge] = [pace, links, judge];
  }

  /** How long a held statement waits. */
  get heldMs(): number {
    return HELD_PAUSES * this.usualMs;
  }

  /** The names of the requests from one cluster to another one, in order. */
  requestsOf(from: ClusterName, to: ClusterName): readonly string[] {
    return this.links[from][to].names;
  }

  async open(): Promise<void> {
    for (const cluster of this.all) await cluster.open();
  }

  /** Closes all clusters, also after an error. */
  async close(): Promise<void> {
    this.endFaults();
    for (const link of this.allLinks) link.isCut = true;
    const errors: unknown[] = [];
    const keep = (error: unknown) => errors.push(error);
    for (const cluster of Object.values(this.clusters)) {
      await cluster.resumeReplica().catch(keep);
      await cluster.close().catch(keep);
    }
    // A held statement may keep a lock or a connection, for which the teardown would wait.
    while (this.pace.isHolding) await this.pace.tick();
    if (errors.length > 0) throw errors[0];
  }

  /** Rejects with the first broken invariant. */
  async run(steps: readonly Step[]): Promise<void> {
    await this.follow(steps);
    await this.catchUp();
    // A copy that travels on needs one more hop.
    await this.pass('usual');
    await this.catchUp();
    await this.movingConsumer.finish(this.all);
  }

  async follow(steps: readonly Step[]): Promise<void> {
    for (const step of steps) {
      await this.take(step);
      await this.pass(step.pause === 'minute' ? 'long' : step.pause);
      if (step.pause === 'minute') await this.passMinute(step.cluster);
    }
  }

  /** Ends all faults, and waits until each consumer has every message, and nothing is left to send. */
  async catchUp(): Promise<void> {
    this.endFaults();
    await this.recover();
    await this.rebuild();
    await this.topics.finishDeletions();
    let consumed = { arrivals: -1, atMs: 0 };
    await this.until(async () => {
      let obstacle: string | undefined;
      let backlog = 0;
      const isBusy = this.pace.isHolding || this.allLinks.some((link) => link.isBusy);
      for (const cluster of this.all) {
        const failing = await cluster.retryCalls();
        const left = await cluster.backlog();
        obstacle ??= failing ?? (left === 0 ? undefined : `progress: ${cluster.name} keeps a backlog of ${left}`);
        backlog += left;
      }
      const now = { arrivals: this.arrivals, atMs: this.pace.nowMs };
      // Most ticks of a backoff carry no request, and a consumer of many segments is costly.
      const isQuiet = now.arrivals === consumed.arrivals && now.atMs - consumed.atMs < this.usualMs;
      if (!isQuiet || (obstacle === undefined && !isBusy)) {
        consumed = now;
        // Consume last, so that the consumers also get a duplicate that was stored before the backlog ended.
        for (const cluster of this.all) await this.consume(cluster);
      }
      return { obstacle: this.judge.missing() ?? obstacle, backlog, isBusy };
    });
  }

  /** Waits until each consumer has every message. A stored cursor may need much longer. */
  deliver(): Promise<void> {
    return this.until(async () => {
      for (const cluster of this.all) await this.consume(cluster);
      return { obstacle: this.judge.missing() };
    });
  }

  /** Without a cluster that is lost. */
  private get all(): BrokerCluster[] {
    return Object.values(this.clusters).filter((cluster) => cluster !== this.lost?.cluster);
  }

  private get allLinks(): SimulatedLink[] {
    return Object.values(this.links).flatMap((links) => Object.values(links));
  }

  /** Rises whenever a request or a response arrives anywhere. */
  private get arrivals(): number {
    return this.allLinks.reduce((sum, link) => sum + link.arrivals, 0);
  }

  private get usualMs(): number {
    return USUAL_TICKS * this.habits.tickMs;
  }

  private async take(step: Step): Promise<void> {
    const cluster = this.clusters[step.cluster];
    if (cluster === this.lost?.cluster && step.type !== 'rebuild') return;
    const { faults } = cluster;
    const [link, wayBack] = [this.links[step.cluster][step.peer], this.links[step.peer][step.cluster]];
    switch (step.type) {
      case 'write':
      case 'secondWrite': {
        const producer = step.type === 'write' ? 'produce' : 'secondProduce';
        for (let i = 0; i < step.times; i++) await cluster.produce(step.keys, { producer });
        if (this.pace.isHolding) await atMost(CLOCK_STEP_MS);
        return;
      }
      case 'writeTopic':
        return this.topics.write(cluster, step.topic, step.keys);
      case 'deleteTopic':
        return this.topics.delete(cluster, step.topic);
      case 'reshape':
        return cluster.reshape(shapeOfForm(step.form));
      case 'consume':
        return this.consume(cluster);
      case 'readTopic':
        return this.movingConsumer.read(cluster, step.maxBatches);
      case 'lose':
        return this.lose(cluster);
      case 'sendCopies':
        return this.lost?.completeSurvivors();
      case 'rebuild':
        return this.rebuild();
      case 'prune':
        this.judge.mayHaveDeleted = true;
        return cluster.prune();
      case 'expire':
        this.judge.mayHaveDeleted = true;
        this.judge.allowLossReports(step.cluster);
        return cluster.expire();
      case 'pauseReplica':
        return cluster.pauseReplica();
      case 'crash':
        await cluster.close();
        return cluster.open();
      case 'cut':
        for (const one of [link, wayBack]) one.isCut = true;
        return;
      case 'heal':
        for (const one of [link, wayBack]) one.heal();
        return;
      case 'catchUp':
        return this.catchUp();
      case 'backUp':
        return this.backUp(cluster);
      case 'restore':
      case 'failOver':
        return this.restore(cluster, step.type === 'restore');
      case 'breakDecode':
        faults.isDecodeBroken = true;
        return;
      case 'unreliableLink':
        return link.makeUnreliable(seededRandom(step.seed), 2 * this.usualMs);
      case 'unreliableStore':
        return faults.failInLoops(STATEMENT_FAILURE_RATE, seededRandom(step.seed));
      case 'strike':
        return link.strikeNext(requestOf(this.habits, step.request), {
          fault: step.fault,
          lateMs: step.lateness * this.usualMs,
        });
      case 'failInTurn':
        return faults.failInTurn(this.callOf(step.target));
      case 'replayInTurn':
        return faults.replayInTurn(requestOf(this.habits, step.request));
      case 'crashWithin':
        return faults.crash(this.callOf(step.target), step.statements);
      case 'hold':
        faults.hold(this.callOf(step.target), step.statements, this.heldMs);
        // The next step must find a loop in the middle of its work.
        for (let i = 0; step.target === 'loops' && faults.isArmed && i < USUAL_TICKS; i++) await this.pace.tick();
    }
  }

  private async consume(cluster: BrokerCluster): Promise<void> {
    await cluster.consume();
    for (const place of this.topics.placesOn(cluster)) await cluster.consume(place);
  }

  private callOf(target: Target): string {
    if (typeof target === 'number') return requestOf(this.habits, target);
    return target === 'loops' ? LOOPS : target;
  }

  private async pass(pause: keyof typeof PAUSES): Promise<void> {
    const { pace } = this;
    const [ticks, stretch] = PAUSES[pause];
    for (let i = 0; i < ticks; i++) await pace.tick(stretch * pace.tickMs);
    await this.restartCrashed();
  }

  /** Only the cluster that prunes next must count the minute. The others wake once in a tick, because idle polls would take most of a run. */
  private async passMinute(pruner: ClusterName): Promise<void> {
    const { pace } = this;
    if (!pace.isWaitUsed) return;
    const others = othersOf(pruner).map((name) => this.clusters[name]);
    for (const other of others) other.leastWaitMs = MINUTE.tickMs;
    for (let i = 1; i < MINUTE.ticks; i++) await pace.tick(MINUTE.tickMs);
    for (const other of others) other.leastWaitMs = 0;
    await pace.tick(MINUTE.tickMs);
    await this.restartCrashed();
  }

  private async restartCrashed(): Promise<void> {
    for (const cluster of this.all.filter(({ faults }) => faults.isCrashed)) {
      await cluster.close();
      await cluster.open();
    }
  }

  private async recover(): Promise<void> {
    for (const cluster of this.all) await cluster.resumeReplica();
    await this.restartCrashed();
  }

  private endFaults(): void {
    for (const link of this.allLinks) link.heal();
    for (const { faults } of this.all) faults.end();
  }

  private async backUp(cluster: BrokerCluster): Promise<void> {
    const { setup } = cluster;
    if (setup.backUp === undefined) return;
    // No call may be half done: its messages would be on neither side of the backup, and a pruning would come after the backup.
    for (const { faults } of this.all) faults.end();
    await this.recover();
    await this.topics.finishDeletions();
    for (const one of this.all) await this.until(async () => ({ obstacle: await one.retryCalls() }));
    const putBack = await cluster.spared('backUp', () => setup.backUp?.());
    const putBackJudge = this.judge.backUp(cluster.name);
    this.backups.set(cluster, async () => {
      putBackJudge();
      await cluster.spared('the function from `backUp`', () => putBack?.());
    });
  }

  /** The cluster is out of reach for a moment, and no request from before the restore arrives after it. */
  private async restore(cluster: BrokerCluster, stops: boolean): Promise<void> {
    const putBack = this.backups.get(cluster);
    if (putBack === undefined) return;
    this.backups.delete(cluster);
    const links = this.isolate(cluster);
    await (stops ? cluster.close() : cluster.finishCalls());
    await this.pass('short');
    await atMost(CLOCK_STEP_MS);
    await putBack();
    await atMost(CLOCK_STEP_MS);
    if (stops) await cluster.open();
    await this.pass('short');
    for (const link of links) link.isCut = false;
  }

  /** Cuts the links of a cluster, with all that is on its way, and returns those links. */
  private isolate({ name }: BrokerCluster): SimulatedLink[] {
    const links = othersOf(name).flatMap((other) => [this.links[name][other], this.links[other][name]]);
    for (const link of links) {
      link.isCut = true;
      link.disconnect();
    }
    return links;
  }

  private async lose(cluster: BrokerCluster): Promise<void> {
    this.isolate(cluster);
    this.lost = await LostCluster.lose(cluster, {
      judge: this.judge,
      survivors: this.all.filter((other) => other !== cluster),
      replaceStore: this.replaceStore,
      createTopics: (rebuilt) => this.topics.createOn(rebuilt),
      consume: (one) => this.consume(one),
      endFaults: () => this.endFaults(),
      until: (look) => this.until(async () => ({ obstacle: look() })),
    });
  }

  private async rebuild(): Promise<void> {
    if (this.lost === undefined) return;
    // The positions of the new store must be after those of the lost one.
    await atMost(CLOCK_STEP_MS);
    await this.lost.rebuild();
    this.lost = undefined;
  }

  /** Waits until `look` finds no obstacle. If the obstacle stays, and nothing moves, it is the broken invariant. */
  private async until(look: () => Promise<Look>): Promise<void> {
    const { pace, judge } = this;
    let leastBacklog = Number.POSITIVE_INFINITY;
    let since = { deliveries: -1, brokerMs: 0, realMs: 0 };
    for (;;) {
      const { obstacle, backlog = 0, isBusy = false } = await look();
      judge.checkReports();
      if (obstacle === undefined && !isBusy) return;
      if (backlog < leastBacklog || judge.deliveries > since.deliveries) {
        since = { deliveries: judge.deliveries, brokerMs: pace.nowMs, realMs: performance.now() };
        leastBacklog = Math.min(leastBacklog, backlog);
      }
      const idleMs = pace.nowMs - since.brokerMs;
      const isBrokerTimeOver = !pace.isWaitUsed || idleMs >= (this.isInHurry ? HURRY : PATIENCE).brokerMs;
      if (isBrokerTimeOver && obstacle !== undefined && performance.now() - since.realMs >= this.realPatienceMs) {
        throw new BrokenInvariant([obstacle, ...this.all.flatMap(({ lastError }) => lastError ?? [])].join('; '));
      }
      const grownMs = pace.isWaitUsed ? Math.min(LONGEST_TICK_MS, Math.ceil(idleMs / 4)) : 0;
      await pace.tick(Math.max(pace.tickMs, grownMs));
    }
  }

  private get realPatienceMs(): number {
    const { isWaitUsed, slowestMs } = this.pace;
    const ms = Math.max(
      this.patienceMs ?? (isWaitUsed ? PATIENCE.realMs : PATIENCE.realMsWithOwnTimers),
      PATIENCE.slowestCalls * slowestMs,
    );
    return this.isInHurry ? HURRY.share * ms : ms;
  }
}

interface Look {
  readonly obstacle: string | undefined;
  readonly backlog?: number;
  /** True while a late request or a held statement can still do harm. */
  readonly isBusy?: boolean;
}
