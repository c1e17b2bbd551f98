/** Runs one history on two topics of a host, with the production code of replicators and layout controllers. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Codecs } from '../../../modules/entry/index.js';
import { seededRandom } from '../../index.js';
import { BrokenInvariant } from '../broken-invariant.js';
import { Countdown } from '../countdown.js';
import { Timeline } from '../timeline.js';
import { HostCluster, type Surroundings } from './cluster.js';
import { type ClusterName, type History, KEYS, otherOf, type Step, USUAL_MS } from './history.js';
import { HostJudge } from './judge.js';
import { HostServer } from './server.js';
import type { HostSetup } from './setup.js';

const MAX_SEGMENTS = 10;
const DAY_MS = 86_400_000;
/** A wait has quick rounds, and then slow ones. Each slow round also takes its share of the setup's patience, in real time. */
const ROUNDS = { quick: 12, quickMs: 200, slow: 60, slowInHurry: 2, slowMs: 1_000 };

export class HostWorld implements Surroundings {
  readonly timeline = new Timeline(false);
  readonly clock = this.timeline.clock;
  readonly errors = new Countdown();
  readonly random = seededRandom(1);
  readonly judge: HostJudge;
  readonly clusters: Readonly<Record<ClusterName, HostCluster>>;
  hasRestored = false;
  private readonly patienceMs: number;
  private readonly both: readonly HostCluster[];

  constructor(
    setups: Readonly<Record<ClusterName, HostSetup>>,
    readonly codecs: Codecs,
    private readonly isInHurry = false,
  ) {
    this.patienceMs = setups.east.patienceMs ?? 2_000;
    // The host has created its layouts by the real clock, and later segments must not be older. Whole days keep runs alike.
    this.clock.nowMs = (Math.floor(Date.now() / DAY_MS) + 2) * DAY_MS;
    this.judge = new HostJudge(codecs);
    const clusterOf = (name: ClusterName) => new HostCluster(new HostServer(name, setups[name], this.timeline), this);
    this.clusters = { east: clusterOf('east'), west: clusterOf('west') };
    this.both = Object.values(this.clusters);
  }

  nowMs = (): number => this.clock.nowMs;
  /** A fixed delay keeps the timing of the other steps when one is left out. */
  delayMs = (): number => 1;
  diesBefore = (): boolean => false;
  trace = (): void => undefined;

  /** Rejects with the first broken invariant. */
  async run({ steps }: History): Promise<void> {
    for (const { server } of this.both) await server.open();
    for (const cluster of this.both) cluster.start();
    await this.timeline.advance(USUAL_MS);
    for (const step of steps) {
      await this.take(step);
      await this.timeline.advance(step.thenMs);
    }
    await this.catchUp();
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.both.map(({ server }) => server.close()));
  }

  private async take(step: Step): Promise<unknown> {
    const cluster = this.clusters[step.cluster];
    const { server } = cluster;
    switch (step.type) {
      case 'write':
        return cluster.write(step.keys);
      case 'split': {
        const { active } = await cluster.layout();
        const { segmentId = 0 } = active[step.pick % active.length] ?? {};
        return active.length < MAX_SEGMENTS && cluster.operate({ type: 'split', segmentId });
      }
      case 'merge':
        return this.merge(cluster, step.pick);
      case 'delay':
      case 'loseAnswer':
      case 'crashAfter':
      case 'crashWithin':
        server.fault = step;
        return undefined;
      case 'crash':
        return server.crash();
      case 'start':
        return cluster.start();
      case 'trim':
        await cluster.consume();
        return server.ask('trim', async (host) => host.trim?.());
      case 'prune':
        return this.prune(cluster);
      case 'catchUp':
        return this.catchUp();
      case 'lateWrites':
        await this.catchUp();
        return cluster.deliverLateWrites();
      case 'restore':
        return this.restore(cluster);
    }
  }

  private prune(cluster: HostCluster): Promise<void> {
    const other = this.clusters[otherOf(cluster.name)];
    return this.until(async (round) => {
      const left = await cluster.prune();
      // A cluster that has crashed within a layout change takes no copies until its controller runs again.
      const isExcused = cluster.worker === undefined || (other.worker === undefined && round >= ROUNDS.quick);
      if (left === undefined || isExcused) return undefined;
      return `progress: the replicator of ${cluster.name} never finishes the sealed segment ${left}`;
    });
  }

  /** Only the two halves of a split can be merged, and only if both clusters agree. */
  private async merge(cluster: HostCluster, pick: number): Promise<void> {
    const starts = (await cluster.layout()).active.slice(1).map(({ range }) => range.start);
    const from = pick % Math.max(1, starts.length);
    const tried = [...starts.slice(from), ...starts.slice(0, from)];
    const boundary = tried.find((start) => cluster.operate({ type: 'merge', boundary: start }));
    if (boundary !== undefined) this.clusters[otherOf(cluster.name)].operate({ type: 'merge', boundary });
  }

  /** The cluster loses copies, which must come again. It also loses messages of its own, whose positions new ones then take. */
  private async restore(cluster: HostCluster): Promise<void> {
    const { setup } = cluster.server;
    if (setup.backUp === undefined) return;
    const other = this.clusters[otherOf(cluster.name)];
    await this.catchUp();
    const putBack = await setup.backUp();
    await cluster.write(KEYS, [other.name]);
    await other.write(KEYS);
    await this.until(() => this.backlog());
    this.hasRestored = true;
    await cluster.server.crash(putBack);
    for (const one of this.both) await one.write(KEYS);
  }

  /** Ends all faults, and waits until the layouts are equal, nothing is left to send, and both consumers have every message. */
  private async catchUp(): Promise<void> {
    for (const cluster of this.both) {
      cluster.server.fault = undefined;
      cluster.start();
    }
    await this.timeline.advance(USUAL_MS);
    await this.until(async () => {
      // Consume last, so that the consumers also get a duplicate that was stored before the backlog ended.
      const obstacle = (await this.unequalLayouts()) ?? (await this.backlog());
      for (const cluster of this.both) await cluster.consume();
      return this.judge.missing() ?? obstacle;
    });
  }

  private async backlog(): Promise<string | undefined> {
    return (await this.clusters.east.backlog()) ?? this.clusters.west.backlog();
  }

  private async unequalLayouts(): Promise<string | undefined> {
    if (this.both.some(({ layoutHost }) => layoutHost === undefined)) return undefined;
    const startsOf = async (cluster: HostCluster) => (await cluster.layout()).active.map(({ range }) => range.start);
    const [east, west] = [`${await startsOf(this.clusters.east)}`, `${await startsOf(this.clusters.west)}`];
    return east === west ? undefined : `convergence: the segments begin at ${east} on east, and at ${west} on west`;
  }

  /** Waits until `obstacle` returns nothing. If it stays, it is the broken invariant. */
  private async until(obstacle: (round: number) => Promise<string | undefined>): Promise<void> {
    for (let round = 0; ; round++) {
      const found = await obstacle(round);
      if (found === undefined) return;
      if (round >= ROUNDS.quick + (this.isInHurry ? ROUNDS.slowInHurry : ROUNDS.slow)) {
        const errors = this.both.flatMap(({ server }) => server.lastError ?? []);
        throw new BrokenInvariant([found, ...errors].join('; '));
      }
      const isSlow = round >= ROUNDS.quick;
      if (isSlow && this.patienceMs > 0) await pause(this.patienceMs / ROUNDS.slow);
      await this.timeline.advance(isSlow ? ROUNDS.slowMs : ROUNDS.quickMs);
    }
  }
}
