/**
 * Simulates the layout controllers of several clusters, without the network code around them. Their messages can be lost or
 * delayed in virtual time, and invariants are checked after every step. A cluster of type `atomic` stores a whole layout at once,
 * if its epoch is as expected. One of type `plan` performs one operation at a time, like a Pulsar 5.0.1 broker. `test/testing/simulator`
 * runs whole controllers instead.
 */

import { IsthmusError } from '../../../src/modules/errors.js';
import { boundariesOf, equalShapes, type Shape, shapeOf } from '../../../src/modules/join-lattice/internal.js';
import type { Layout } from '../../../src/modules/layout/index.js';
import type { PeerState } from '../../../src/modules/merge-rule/internal.js';
import {
  type ControllerEffect,
  type ControllerEvent,
  type ControllerOptions,
  type ControllerReport,
  type ControllerState,
  type ExchangeResult,
  type ManualOperation,
  type PolicyDecision,
  startController,
  statedShape,
  stepController,
} from '../../../src/replication/convergence/index.js';
import type { Operation } from '../../../src/replication/layout-changes/index.js';
import { type LinkFaults, LossyNetwork, seededRandom, type Transit } from '../../../src/testing/lossy-network.js';
import { BrokenInvariant } from '../../../src/testing/simulator/broken-invariant.js';
import { VirtualClock } from '../../../src/testing/virtual-clock.js';
import { executeOperation } from '../../support/execute-operation.js';
import {
  checkPlan,
  checkRemoval,
  checkStatement,
  checkWrite,
} from '../../testing/simulator/checks/layout-invariants.js';
import { PULSAR_OPERATIONS } from '../../testing/simulator/controllers/layout-host-port.js';

export { PULSAR_OPERATIONS };

export type WorldPolicy = (state: ControllerState, nowMs: number) => PolicyDecision;

export interface WorldCluster {
  readonly cluster: string;
  readonly layout: Layout;
  /** Whether the simulated cluster stores whole layouts (`atomic`, the default) or applies single operations (`plan`). */
  readonly host?: 'atomic' | 'plan';
  /** True if the leaders of the cluster have no election terms; default false. */
  readonly termless?: boolean;
  readonly options?: Partial<ControllerOptions>;
  /** The auto-scaling policy that `evaluate` runs. The default policy sets no cold marks. */
  readonly policy?: WorldPolicy;
}

export interface WorldOptions {
  readonly seed: number;
  /** A clock to share between simulations. By default, each simulation has its own. */
  readonly clock?: VirtualClock;
  /** The function that computes the next state of a controller. Tests of the simulation replace it. */
  readonly step?: typeof stepController;
  readonly clusters: readonly WorldCluster[];
  readonly faults?: LinkFaults;
  /** True if messages wait until the caller delivers them; default false. */
  readonly byHand?: boolean;
  /** The range of the random delay of a layout operation; default: no delay. */
  readonly hostDelayMs?: readonly [least: number, most: number];
  /** The probability that a leader misses the notification of an external layout change; 0..1, default 0. */
  readonly unseenRate?: number;
  /** The time after which an unanswered message counts as failed, in milliseconds; default 10,000. */
  readonly requestTimeoutMs?: number;
  readonly onEvent?: (event: WorldEvent) => void;
}

export type WorldEvent =
  | { readonly type: 'push' | 'arrival'; readonly from: string; readonly to: string; readonly state: PeerState }
  | {
      readonly type: 'answer';
      readonly from: string;
      readonly to: string;
      readonly result: Omit<ExchangeResult, 'topic'>;
    }
  | { readonly type: 'pushFailed'; readonly from: string; readonly to: string; readonly reason: string }
  | { readonly type: 'written'; readonly cluster: string; readonly layout: Layout; readonly operation?: Operation }
  | { readonly type: 'changeFailed'; readonly cluster: string; readonly reason: string }
  | { readonly type: 'report'; readonly cluster: string; readonly report: ControllerReport };

/** Whether an injected store error occurs before the write or after it. With `after`, the write succeeds but appears to fail. */
export type StoreFailure = 'before' | 'after';

type WorldMessage =
  | {
      readonly type: 'push';
      readonly sender: Leader;
      readonly pushId: number;
      readonly state: PeerState;
      readonly hops: number;
    }
  | {
      readonly type: 'answer';
      readonly sender: Leader;
      readonly pushId: number;
      readonly result: Omit<ExchangeResult, 'topic'>;
      readonly hops: number;
    }
  | { readonly type: 'refusal'; readonly sender: Leader; readonly pushId: number };

/** The state of a simulated cluster that survives a leader failover. */
interface Member {
  readonly cluster: string;
  readonly host: 'atomic' | 'plan';
  readonly termless: boolean;
  readonly options: ControllerOptions;
  policy: WorldPolicy;
  layout: Layout;
  term: number;
  members: readonly string[];
  isSupported: boolean;
  /** The current leader first, then former leaders that do not know yet that they were replaced. */
  leaders: Leader[];
  readonly failures: StoreFailure[];
  skewMs: number;
  /** Per boundary: how many times this cluster has added it to, or removed it from, the shape reported to peers. */
  readonly added: Map<number, number>;
  readonly removed: Map<number, number>;
  /** Number of changes to the shape that this cluster reports to its peers. */
  shapeChanges: number;
}

interface Leader {
  readonly member: Member;
  state: ControllerState;
  isAlive: boolean;
  readonly requests: Map<number, { readonly sender: Leader; readonly pushId: number }>;
  cancelWake: () => void;
  /** The highest hop count received from peers. A hop is one relay of a layout change between two clusters. */
  heardHops: number;
  /** The hop count in this leader's messages. It grows by one each time a layout change spreads to another cluster. */
  statedHops: number;
  highestRevision: number;
}

/** A network in which each message can wait until a test delivers, drops or duplicates it. */
class WorldNetwork<Message> extends LossyNetwork<Message> {
  readonly waiting: Transit<Message>[] = [];

  constructor(
    options: ConstructorParameters<typeof LossyNetwork<Message>>[0],
    private readonly byHand: boolean,
  ) {
    super(options);
  }

  override send(from: string, to: string, message: Message): void {
    if (this.byHand) this.waiting.push({ from, to, message });
    else super.send(from, to, message);
  }

  deliver(transit: Transit<Message>): void {
    this.drop(transit);
    this.arrive(transit);
  }

  drop(transit: Transit<Message>): void {
    const at = this.waiting.indexOf(transit);
    if (at >= 0) this.waiting.splice(at, 1);
  }

  duplicate(transit: Transit<Message>): void {
    this.waiting.push({ ...transit });
  }
}

export class ConvergenceWorld {
  readonly clock: VirtualClock;
  /** The simulated network, exposed so that tests can inject faults and partitions. */
  get network(): WorldNetwork<unknown> {
    return this.messages as WorldNetwork<unknown>;
  }

  private readonly messages: WorldNetwork<WorldMessage>;
  /** Timestamp of the last layout change on any simulated cluster. */
  lastChangeAtMs: number;
  hostDelayMs: readonly [least: number, most: number];
  unseenRate: number;
  private readonly random: () => number;
  private readonly members: ReadonlyMap<string, Member>;
  private nextRequestId = 1;

  constructor(private readonly options: WorldOptions) {
    const { seed, clusters, faults, byHand = false, hostDelayMs = [0, 0], unseenRate = 0 } = options;
    this.clock = options.clock ?? new VirtualClock();
    this.random = seededRandom(seed);
    this.hostDelayMs = hostDelayMs;
    this.unseenRate = unseenRate;
    this.lastChangeAtMs = this.clock.nowMs;
    const deliver = (transit: Transit<WorldMessage>) => this.arrive(transit);
    const network = { clock: this.clock, random: this.random, deliver, ...(faults === undefined ? {} : { faults }) };
    this.messages = new WorldNetwork(network, byHand);
    const names = clusters.map(({ cluster }) => cluster);
    this.members = new Map(clusters.map((cluster) => [cluster.cluster, newMember(cluster, names)]));
  }

  get clusters(): readonly string[] {
    return [...this.members.keys()];
  }

  layout(cluster: string): Layout {
    return this.member(cluster).layout;
  }

  hostOf(cluster: string): 'atomic' | 'plan' {
    return this.member(cluster).host;
  }

  state(cluster: string): ControllerState | undefined {
    return this.leader(cluster)?.state;
  }

  /** Counts how often the cluster's shape has changed, and the maximum number of times that one boundary was added or removed. */
  counts(cluster: string): { readonly shapeChanges: number; readonly most: number } {
    const { added, removed, shapeChanges } = this.member(cluster);
    return { shapeChanges, most: Math.max(0, ...added.values(), ...removed.values()) };
  }

  /** The maximum number of times that a layout change was relayed between clusters since the counters were reset. */
  get hops(): number {
    return Math.max(...this.clusters.map((cluster) => this.leader(cluster)?.statedHops ?? 0));
  }

  forgetCounts(): void {
    for (const member of this.members.values()) {
      member.added.clear();
      member.removed.clear();
      member.shapeChanges = 0;
      for (const leader of member.leaders) leader.heardHops = leader.statedHops = 0;
    }
  }

  /** Elects a new leader. The former leader keeps running until `retire` is called. */
  elect(cluster: string): void {
    const member = this.member(cluster);
    member.term++;
    const { members, layout } = member;
    const term = member.termless ? undefined : member.term;
    const options = { ...member.options, ...(member.host === 'plan' ? { operations: PULSAR_OPERATIONS } : {}) };
    const others = members.filter((other) => other !== cluster);
    const step = startController({ options, term, layout, members: others, nowMs: this.nowOf(member) });
    const leader: Leader = {
      member,
      state: step.state,
      isAlive: true,
      requests: new Map(),
      cancelWake: () => {},
      heardHops: 0,
      statedHops: 0,
      highestRevision: 0,
    };
    member.leaders.unshift(leader);
    this.perform(leader, step.effects);
  }

  /** Crashes all leaders of a cluster. Their pending layout changes may or may not have been applied. */
  crash(cluster: string): void {
    const member = this.member(cluster);
    for (const leader of member.leaders) end(leader);
    member.leaders = [];
  }

  retire(cluster: string): void {
    const { leaders } = this.member(cluster);
    for (const leader of leaders.splice(1)) end(leader);
  }

  /** Runs the policy of a cluster on its current leader. */
  evaluate(cluster: string): void {
    const leader = this.leader(cluster);
    if (leader === undefined) return;
    const nowMs = this.nowOf(leader.member);
    const decision = leader.member.policy(leader.state, nowMs);
    this.dispatch(leader, { type: 'policy', decision, nowMs });
  }

  setPolicy(cluster: string, policy: WorldPolicy): void {
    this.member(cluster).policy = policy;
  }

  /** Sends an operator command to the cluster's layout controller. Throws if the controller rejects the command. */
  operate(cluster: string, operation: ManualOperation): void {
    const leader = this.leader(cluster);
    if (leader !== undefined) this.dispatch(leader, { type: 'manual', operation, nowMs: this.nowOf(leader.member) });
  }

  /** Simulates an external write to the stored layout. Leaders miss the notification with probability `unseenRate`. */
  interfere(cluster: string, change: (layout: Layout) => Layout): void {
    const member = this.member(cluster);
    this.write(member, change(member.layout));
  }

  /** Overwrites the stored layout without validation. Leaders miss the notification with probability `unseenRate`. */
  replace(cluster: string, layout: Layout): void {
    const member = this.member(cluster);
    if (member.layout !== layout) this.store(member, layout);
  }

  jump(cluster: string, ms: number): void {
    this.member(cluster).skewMs += ms;
  }

  /** Deletes the topic and creates it again, with a new leader. Its epochs start again. */
  recreate(cluster: string, layout: Layout): void {
    this.crash(cluster);
    this.member(cluster).layout = layout;
    this.lastChangeAtMs = this.clock.nowMs;
    this.elect(cluster);
  }

  failNextChange(cluster: string, failure: StoreFailure): void {
    this.member(cluster).failures.push(failure);
  }

  forgetFailures(): void {
    for (const { failures } of this.members.values()) failures.length = 0;
  }

  /** Tells a cluster which clusters belong to the replication set. */
  setMembers(cluster: string, members: readonly string[]): void {
    const member = this.member(cluster);
    member.members = members;
    const others = members.filter((other) => other !== cluster);
    for (const leader of member.leaders) {
      this.dispatch(leader, { type: 'members', members: others, nowMs: this.nowOf(member) });
    }
  }

  setSupported(cluster: string, isSupported: boolean): void {
    this.member(cluster).isSupported = isSupported;
  }

  /** Advances the clock until nothing has changed for `quietMs`. Throws if that takes more than `limitMs`. */
  settle({ quietMs, limitMs }: { readonly quietMs: number; readonly limitMs: number }): void {
    const untilMs = this.clock.nowMs + limitMs;
    this.lastChangeAtMs = this.clock.nowMs;
    while (this.clock.nowMs < this.lastChangeAtMs + quietMs) {
      if (!this.clock.runNext()) return;
      if (this.clock.nowMs > untilMs) throw this.broken('the world', `no rest within ${limitMs} ms`);
    }
  }

  private member(cluster: string): Member {
    const member = this.members.get(cluster);
    if (member === undefined) throw new Error(`no cluster ${cluster} in this world`);
    return member;
  }

  private nowOf({ skewMs }: Member): number {
    return this.clock.nowMs + skewMs;
  }

  private leader(cluster: string): Leader | undefined {
    return this.member(cluster).leaders[0];
  }

  private tell(event: WorldEvent): void {
    this.options.onEvent?.(event);
  }

  private dispatch(leader: Leader, event: ControllerEvent): void {
    if (!leader.isAlive) return;
    const before = leader.state;
    const { state, effects } = (this.options.step ?? stepController)(before, event);
    leader.state = state;
    const { cluster } = leader.member;
    for (const effect of effects) {
      const complaint = complaintAbout(effect, event, before, state) ?? this.revisionOf(leader, effect);
      if (complaint !== undefined) throw this.broken(cluster, complaint);
    }
    this.noteChange(leader, statedShape(before), statedShape(state));
    this.perform(leader, effects);
  }

  /** Checks that the revision number increases with each layout update that a leader sends. */
  private revisionOf(leader: Leader, effect: ControllerEffect): string | undefined {
    const state = toldState(effect);
    if (state === undefined) return undefined;
    if (state.revision <= leader.highestRevision) return `revision ${state.revision} was sent already`;
    leader.highestRevision = state.revision;
    return undefined;
  }

  private noteChange(leader: Leader, before: Shape, after: Shape): void {
    if (before === after || equalShapes(before, after)) return;
    const { member } = leader;
    this.lastChangeAtMs = this.clock.nowMs;
    member.shapeChanges++;
    leader.statedHops = leader.heardHops;
    count(member.added, boundariesOf(after), boundariesOf(before));
    count(member.removed, boundariesOf(before), boundariesOf(after));
  }

  private perform(leader: Leader, effects: readonly ControllerEffect[]): void {
    for (const effect of effects) {
      if (effect.type === 'report')
        this.tell({ type: 'report', cluster: leader.member.cluster, report: effect.report });
      else if (effect.type === 'wake') this.arm(leader, effect.atMs);
      else this.later(leader, () => this.execute(leader, effect));
    }
  }

  private arm(leader: Leader, atMs: number): void {
    leader.cancelWake();
    leader.cancelWake = this.clock.schedule(Math.max(0, atMs - this.nowOf(leader.member)), () => {
      this.dispatch(leader, { type: 'tick', nowMs: this.nowOf(leader.member) });
    });
  }

  /** Runs a callback after the simulated latency of a layout operation, unless the leader has stopped by then. */
  private later(leader: Leader, run: () => void): void {
    const [least, most] = this.hostDelayMs;
    this.clock.schedule(least + Math.floor(this.random() * (most - least + 1)), () => {
      if (leader.isAlive) run();
    });
  }

  private execute(leader: Leader, effect: Exclude<ControllerEffect, { type: 'report' | 'wake' }>): void {
    switch (effect.type) {
      case 'commit':
        return this.commit(leader, effect.expectedEpoch, effect.layout);
      case 'perform':
        return this.operateHost(leader, effect.operation);
      case 'push':
        return this.push(leader, effect.peer, effect.pushId, effect.state);
      case 'answer':
        return this.answer(leader, effect.requestId, effect.result);
      case 'reload':
        return this.later(leader, () => {
          const { layout } = leader.member;
          this.dispatch(leader, { type: 'layout', layout, reloaded: true, nowMs: this.nowOf(leader.member) });
        });
    }
  }

  private commit(leader: Leader, expectedEpoch: number, layout: Layout): void {
    const { member } = leader;
    const failure = member.failures.shift();
    if (failure === 'before') return this.changeFailed(leader, 'the store is unavailable');
    if (member.layout.epoch !== expectedEpoch) {
      this.tell({ type: 'changeFailed', cluster: member.cluster, reason: 'another writer was first' });
      return this.later(leader, () => {
        this.dispatch(leader, { type: 'conflict', layout: member.layout, nowMs: this.nowOf(member) });
      });
    }
    this.write(member, layout);
    if (failure === 'after') return this.changeFailed(leader, 'the store did not answer');
    this.later(leader, () => this.dispatch(leader, { type: 'committed', layout, nowMs: this.nowOf(member) }));
  }

  private operateHost(leader: Leader, operation: Operation): void {
    const { member } = leader;
    const failure = member.failures.shift();
    if (failure === 'before') return this.changeFailed(leader, 'the broker is unavailable');
    let layout: Layout;
    try {
      layout = executeOperation(member.layout, operation, this.nowOf(member));
    } catch (error) {
      if (error instanceof IsthmusError) return this.changeFailed(leader, error.message);
      throw error;
    }
    this.write(member, layout, operation);
    if (failure === 'after') return this.changeFailed(leader, 'the broker did not answer');
    this.later(leader, () => {
      this.dispatch(leader, { type: 'committed', layout: member.layout, nowMs: this.nowOf(member) });
    });
  }

  private changeFailed(leader: Leader, reason: string): void {
    const { member } = leader;
    this.tell({ type: 'changeFailed', cluster: member.cluster, reason });
    this.later(leader, () => {
      const { layout } = member;
      const random = this.random();
      this.dispatch(leader, { type: 'changeFailed', reason, layout, nowMs: this.nowOf(member), random });
    });
  }

  private write(member: Member, layout: Layout, operation?: Operation): void {
    const complaint = checkWrite(member.layout, layout);
    if (complaint !== undefined) throw this.broken(member.cluster, complaint);
    this.store(member, layout, operation);
  }

  private store(member: Member, layout: Layout, operation?: Operation): void {
    member.layout = layout;
    this.lastChangeAtMs = this.clock.nowMs;
    this.tell({ type: 'written', cluster: member.cluster, layout, ...(operation === undefined ? {} : { operation }) });
    for (const leader of member.leaders) {
      if (this.random() < this.unseenRate) continue;
      this.later(leader, () => this.dispatch(leader, { type: 'layout', layout, nowMs: this.nowOf(member) }));
    }
  }

  private push(leader: Leader, peer: string, pushId: number, state: PeerState): void {
    const { cluster } = leader.member;
    this.tell({ type: 'push', from: cluster, to: peer, state });
    this.messages.send(cluster, peer, { type: 'push', sender: leader, pushId, state, hops: leader.statedHops + 1 });
    this.clock.schedule(this.options.requestTimeoutMs ?? 10_000, () => {
      this.pushFailed(leader, peer, pushId, 'no answer', false);
    });
  }

  private pushFailed(leader: Leader, peer: string, pushId: number, reason: string, unsupported: boolean): void {
    if (!leader.isAlive || leader.state.peers.get(peer)?.inFlight?.pushId !== pushId) return;
    this.tell({ type: 'pushFailed', from: leader.member.cluster, to: peer, reason });
    const random = this.random();
    const nowMs = this.nowOf(leader.member);
    this.dispatch(leader, { type: 'pushFailed', peer, pushId, reason, unsupported, nowMs, random });
  }

  private answer(leader: Leader, requestId: number, result: Omit<ExchangeResult, 'topic'>): void {
    const request = leader.requests.get(requestId);
    if (request === undefined) throw this.broken(leader.member.cluster, `request ${requestId} was answered twice`);
    leader.requests.delete(requestId);
    const { sender, pushId } = request;
    this.messages.send(leader.member.cluster, sender.member.cluster, {
      type: 'answer',
      sender,
      pushId,
      result,
      hops: leader.statedHops + 1,
    });
  }

  private arrive({ from, to, message }: Transit<WorldMessage>): void {
    if (message.type === 'push') return this.receive(from, to, message);
    const { sender, pushId } = message;
    if (message.type === 'refusal') return this.pushFailed(sender, from, pushId, 'no such endpoint', true);
    if (!sender.isAlive) return;
    this.tell({ type: 'answer', from, to, result: message.result });
    sender.heardHops = Math.max(sender.heardHops, message.hops);
    const random = this.random();
    const nowMs = this.nowOf(sender.member);
    this.dispatch(sender, { type: 'answered', peer: from, pushId, result: message.result, nowMs, random });
  }

  private receive(from: string, to: string, message: Extract<WorldMessage, { type: 'push' }>): void {
    const member = this.member(to);
    const { sender, pushId, state } = message;
    if (!member.isSupported) return this.messages.send(to, from, { type: 'refusal', sender, pushId });
    const [leader] = member.leaders;
    if (leader === undefined) return;
    this.tell({ type: 'arrival', from, to, state });
    const requestId = this.nextRequestId++;
    leader.requests.set(requestId, { sender, pushId });
    leader.heardHops = Math.max(leader.heardHops, message.hops);
    this.dispatch(leader, { type: 'pushed', requestId, from, state, nowMs: this.nowOf(member) });
  }

  private broken(cluster: string, rule: string): BrokenInvariant {
    return new BrokenInvariant(`convergence: ${cluster} at ${this.clock.nowMs} ms, seed ${this.options.seed}: ${rule}`);
  }
}

function newMember(from: WorldCluster, members: string[]): Member {
  const { cluster, layout, host = 'atomic', termless = false, options, policy } = from;
  const caps = { maxSegments: 64, maxEntryBucketsPerSegment: 64 };
  return {
    cluster,
    host,
    termless,
    options: { caps, ...options, cluster },
    policy: policy ?? (() => ({ coldMarks: { segments: [], buckets: [] } })),
    layout,
    term: 0,
    members,
    isSupported: true,
    leaders: [],
    failures: [],
    skewMs: 0,
    added: new Map(),
    removed: new Map(),
    shapeChanges: 0,
  };
}

function end(leader: Leader): void {
  leader.isAlive = false;
  leader.cancelWake();
}

/** Checks an action requested by the controller against the invariants, and describes the violation, if any. */
function complaintAbout(
  effect: ControllerEffect,
  event: ControllerEvent,
  before: ControllerState,
  after: ControllerState,
): string | undefined {
  const told = toldState(effect);
  if (told !== undefined) return checkStatement(told);
  if (effect.type === 'commit') return checkRemoval(after, shapeOf(after.layout), shapeOf(effect.layout));
  if (effect.type !== 'perform') return undefined;
  const isOwn = event.type !== 'committed' || after.layout.epoch === before.layout.epoch + 1;
  if (!isOwn || event.type === 'layout' || event.type === 'changeFailed') return undefined;
  return checkPlan(before, after, event.type);
}

function toldState(effect: ControllerEffect): PeerState | undefined {
  if (effect.type === 'push') return effect.state;
  return effect.type === 'answer' ? effect.result.state : undefined;
}

function count(counts: Map<number, number>, now: readonly number[], before: readonly number[]): void {
  for (const boundary of now) {
    if (!before.includes(boundary)) counts.set(boundary, (counts.get(boundary) ?? 0) + 1);
  }
}
