/**
 * The layout controllers of a simulation. Each cluster has one leader. A leader can die, or can be replaced without noticing it.
 * A new leader knows nothing about the other clusters.
 */

import type { Layout } from '../../../../src/modules/layout/index.js';
import type {
  ControllerState,
  LocalPolicy,
  ManualOperation,
  PolicyView,
} from '../../../../src/replication/convergence/index.js';
import { type LinkFaults, type LossyNetwork, seededRandom } from '../../../../src/testing/index.js';
import { NO_FAULTS } from '../../../../src/testing/lossy-network.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { Countdown } from '../../../../src/testing/simulator/countdown.js';
import type { Process, ProcessHost } from '../../../../src/testing/simulator/process.js';
import { checkWrite } from '../checks/layout-invariants.js';
import type { Topic } from '../cluster/topic.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';
import { ExchangeNetwork } from './exchange-network.js';
import { atomicHostPort, type HostedCluster, planningHostPort, type StoreFailure } from './layout-host-port.js';
import { Leader } from './leader.js';

/** How a host changes a layout: it stores a whole new layout (`atomic`), or performs one split or merge at a time (`plan`). */
export type HostKind = 'atomic' | 'plan';

/** Short intervals, so that layouts often change while entries are replicated. */
const OPTIONS = {
  caps: { maxSegments: 64, maxEntryBucketsPerSegment: 64 },
  antiEntropyMs: 800,
  retryInitialMs: 40,
  retryMaxMs: 400,
  peerSilenceGraceMs: 600,
};

/** How often a controller reads its layout again, in case it has missed a change, in milliseconds. */
export const ANTI_ENTROPY_MS = OPTIONS.antiEntropyMs;

const REQUEST_TIMEOUT_MS = 300;
const FAULTS: LinkFaults = { lossRate: 0.15, duplicateRate: 0.15, delayMs: [1, 80] };

const NO_POLICY: LocalPolicy = { decide: () => ({ coldMarks: { segments: [], buckets: [] } }) };

class Member implements HostedCluster, ProcessHost {
  policy: LocalPolicy = NO_POLICY;
  /** A one-shot layout change that the simulated load policy will request at its next evaluation. */
  action: ReturnType<LocalPolicy['decide']>['action'];
  term = 0;
  members: readonly string[] = [];
  /** True if the cluster has an endpoint to which other controllers can send their states. */
  isSupported = true;
  leader: Leader | undefined;
  /** Former leaders that do not know yet that they were replaced. */
  deposed: Leader[] = [];
  readonly failures: StoreFailure[] = [];
  readonly errors = new Countdown(() => this.world.replication.count('controllerPortThrew'));
  /** The difference between the clock of the cluster and the virtual time, in milliseconds. */
  skewMs = 0;
  /** Queue of faults to inject. For each element, the leader sends one oversized controller state to a peer. */
  readonly excesses: number[] = [];
  readonly death = new Countdown();

  constructor(
    private readonly world: Controllers,
    readonly topic: Topic,
    readonly kind: HostKind,
  ) {}

  calm(): void {
    this.failures.length = 0;
    this.excesses.length = 0;
    this.errors.clear();
    this.death.clear();
    this.isSupported = true;
  }

  setSupported(isSupported: boolean): void {
    this.isSupported = isSupported;
  }

  get clock() {
    return this.world.replication.clock;
  }

  nowMs(): number {
    return this.clock.nowMs + this.skewMs;
  }

  /** Moves the clock of the leaders by `ms`, which may be negative. */
  jump(ms: number): void {
    this.skewMs += ms;
    if (ms < 0) this.world.replication.count('controllerClockSetBack');
  }

  random(): number {
    return this.world.random();
  }

  delayMs(): number {
    const [least, most] = this.world.hostDelayMs;
    return least + Math.floor(this.random() * (most - least + 1));
  }

  diesBefore(process: Process, call: string): boolean {
    if (process !== this.leader || !this.death.isDue()) return false;
    this.world.replication.count(`leaderDiedBefore ${call}`);
    this.leader = undefined;
    return true;
  }

  trace(line: () => string): void {
    this.world.replication.trace(() => `${this.topic.cluster} ${line()}`);
  }

  isSeen(): boolean {
    return this.random() >= this.world.unseenRate;
  }

  seal(segmentId: number): void {
    this.world.replication.seal(this.topic, segmentId);
  }

  write(layout: Layout, sealedNow: ReadonlySet<number>): void {
    const before = this.topic.layout;
    const created = [...layout.segments.values()].filter(({ segmentId }) => !before.segments.has(segmentId));
    const isHealing =
      created.length > 0 && created.every(({ parentIds }) => parentIds.every((id) => !sealedNow.has(id)));
    const complaint = checkWrite(before, layout, isHealing) ?? this.checkSeals(layout);
    if (complaint !== undefined) throw this.world.broken(this.topic.cluster, complaint);
    this.world.replication.count('layoutWritten');
    this.world.changed();
    this.world.replication.store(this.topic, layout, this.kind === 'plan');
  }

  /** Checks that the controller seals a segment on the host before it stores a layout that lists the segment as sealed. */
  private checkSeals(layout: Layout): string | undefined {
    if (this.kind === 'plan') return undefined;
    for (const { segmentId, state } of layout.segments.values()) {
      if (this.topic.layout.segments.get(segmentId)?.state === 'sealed') continue;
      if (state === 'sealed' && this.topic.logs.get(segmentId)?.sealed === false)
        return `segment ${segmentId} takes writes after its layout has sealed it`;
    }
    return undefined;
  }

  changeFailed(): void {
    this.world.replication.count('changeFailed');
  }
}

export class Controllers {
  hostDelayMs: readonly [least: number, most: number] = [0, 12];
  /** The probability, from 0 to 1, that the store does not notify the leader of a layout change. */
  unseenRate = 0.3;
  readonly random: () => number;
  /** Timestamp of the last change to any cluster's layout, or to the shape that any controller advertises. */
  lastChangeAtMs: number;
  private readonly exchange: ExchangeNetwork;
  private readonly members: ReadonlyMap<string, Member>;

  constructor(
    readonly replication: ReplicationWorld,
    hosts: readonly HostKind[],
    seed: number,
  ) {
    const { clock, topics } = replication;
    this.random = seededRandom(seed);
    this.lastChangeAtMs = clock.nowMs;
    this.members = new Map(topics.map((topic, i) => [topic.cluster, new Member(this, topic, hosts[i] ?? 'atomic')]));
    this.exchange = new ExchangeNetwork({
      clock,
      random: this.random,
      faults: FAULTS,
      timeoutMs: REQUEST_TIMEOUT_MS,
      handlerOf: (cluster) => {
        const { isSupported, leader } = this.member(cluster);
        return isSupported ? leader?.handler : 'unsupported';
      },
    });
    for (const cluster of this.clusters) {
      this.member(cluster).members = this.clusters;
      this.elect(cluster);
    }
  }

  get clusters(): readonly string[] {
    return [...this.members.keys()];
  }

  get nowMs(): number {
    return this.replication.clock.nowMs;
  }

  /** The network between the controllers. Tests can use it to lose messages, or to cut connections between clusters. */
  get network(): LossyNetwork<unknown> {
    return this.exchange.network as LossyNetwork<unknown>;
  }

  layout(cluster: string): Layout {
    return this.member(cluster).topic.layout;
  }

  hostOf(cluster: string): HostKind {
    return this.member(cluster).kind;
  }

  state(cluster: string): ControllerState | undefined {
    return this.member(cluster).leader?.state;
  }

  changed(): void {
    this.lastChangeAtMs = this.nowMs;
  }

  broken(cluster: string, rule: string): BrokenInvariant {
    return new BrokenInvariant(`convergence: ${cluster}: ${rule}`);
  }

  /** Simulates a controller failover. The old leader does not notice, and keeps running until `retire` is called. */
  elect(cluster: string): void {
    const member = this.member(cluster);
    const { replication } = this;
    if (member.leader !== undefined) member.deposed.push(member.leader);
    member.leader = new Leader(member, replication.nextProcessId(), {
      cluster,
      term: ++member.term,
      members: member.members,
      options: OPTIONS,
      policy: { decide: (view) => decide(member, view) },
      hostOf: (leader) => (member.kind === 'plan' ? planningHostPort : atomicHostPort)(member, leader),
      channelOf: (process) => this.exchange.channel(cluster, process),
      broken: (rule) => replication.timeline.fail(this.broken(cluster, rule)),
      count: (what) => replication.count(what),
      excess: () => member.excesses.shift(),
      limit: OPTIONS.caps.maxSegments * this.clusters.length,
      onStatement: () => this.changed(),
    });
    member.death.clear();
  }

  /** Kills all leaders of a cluster. The cluster may still process their unanswered requests. */
  crash(cluster: string): void {
    const member = this.member(cluster);
    for (const leader of [member.leader, ...member.deposed]) leader?.die();
    member.leader = undefined;
    member.deposed = [];
  }

  /** Stops the leaders that were replaced but still run. */
  retire(cluster: string): void {
    for (const leader of this.member(cluster).deposed.splice(0)) {
      leader.isStopping = true;
      void leader.controller.stop().then(() => leader.die());
    }
  }

  setPolicy(cluster: string, policy: LocalPolicy): void {
    this.member(cluster).policy = policy;
    this.evaluate(cluster);
  }

  evaluate(cluster: string): void {
    void this.member(cluster).leader?.controller.evaluatePolicy();
  }

  /** Performs an operator's change of the layout. Throws the errors of the controller. */
  operate(cluster: string, operation: ManualOperation): void {
    this.member(cluster).leader?.controller.operate(operation);
  }

  /** Tells one cluster which clusters belong to the replication set. */
  setMembers(cluster: string, members: readonly string[]): void {
    const member = this.member(cluster);
    member.members = members;
    for (const leader of [member.leader, ...member.deposed]) leader?.controller.changeMembers(members);
  }

  /** Stops fault injection, leaves each cluster with exactly one controller, and re-evaluates every load policy. */
  calm(): void {
    this.network.healAll();
    this.network.faults = NO_FAULTS;
    this.hostDelayMs = [0, 0];
    this.unseenRate = 0;
    for (const [cluster, member] of this.members) {
      member.calm();
      this.setMembers(cluster, this.clusters);
      if (member.leader === undefined) this.elect(cluster);
      this.retire(cluster);
    }
    for (const cluster of this.clusters) this.evaluate(cluster);
  }

  member(cluster: string): Member {
    const member = this.members.get(cluster);
    if (member === undefined) throw new Error(`there is no cluster ${cluster}`);
    return member;
  }
}

function decide(member: Member, view: PolicyView) {
  const { action } = member;
  member.action = undefined;
  const decision = member.policy.decide(view);
  return action === undefined ? decision : { ...decision, action };
}
