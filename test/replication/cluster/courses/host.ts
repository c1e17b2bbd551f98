/** The processes of one cluster in a random course: the one or two that replicate, with default options, and one that only receives. */
import {
  type ClusterReplication,
  type ClusterReport,
  createReceiver,
  type Receive,
  type replicateCluster,
} from '../../../../src/replication/index.js';
import type { Time } from '../../send-queue/loop/stage.js';
import { FORMAT, type Message } from '../stage.js';
import type { Dice } from './dice.js';
import type { Membership } from './membership.js';
import { Nodes } from './nodes.js';
import { namesTopic, type Rule } from './rule.js';
import { INJECTED, type Site, type Written } from './site.js';

export type Replicate = typeof replicateCluster<string, Message>;

export interface Listener {
  takeReport(host: Host, report: ClusterReport): void;
  takeCrash(host: Host): void;
  complain(complaint: string): void;
}

export class Host {
  readonly memberships: Membership[] = [];
  /** Undefined after a crash. */
  replication: ClusterReplication<string> | undefined;
  startedAtMs = 0;
  crashedAtMs: number | undefined;
  hasSecondProcess = false;
  /** How often the producers call `wake`. Those of another process cannot. */
  wakes: 'always' | 'sometimes' | 'never' = 'always';
  /** Undefined if one process sends all topics. */
  readonly nodes: Nodes | undefined;
  #signal = { aborted: false };
  readonly #receiver: Receive<string>;

  constructor(
    readonly site: Site,
    private readonly parts: { time: Time; dice: Dice; replicate: Replicate; listener: Listener; hasNodes: boolean },
  ) {
    this.nodes = parts.hasNodes ? new Nodes(site, { ...parts, onFailure: this.#takeEnd }) : undefined;
    this.#receiver = createReceiver(this.nodes?.storeOfReceiver ?? site.store, { cluster: site.name, now: site.now });
  }

  /** Also judges the response. It may repeat a name that the request has. */
  readonly receive: Receive<string> = async (request) => {
    const rule = this.memberships.find(({ peer }) => peer.name === request.from)?.rule;
    const before = rule?.isStored ? rule.excluded.filter((name) => !namesTopic(request.header, name)) : [];
    const response = await this.#answer(request);
    for (const name of before) {
      if (!rule?.isStored || !rule.excludes(name) || !namesTopic(response, name)) continue;
      this.parts.listener.complain(
        `a response has an excluded name: ${name}, from ${this.site.label} to ${request.from}`,
      );
    }
    return response;
  };

  readonly #answer: Receive<string> = async (request) => {
    const { replication, hasSecondProcess } = this;
    const membership = this.memberships.find(({ peer }) => peer.name === request.from);
    const greeting = this.site.hasClockJumped ? '"firstAfter":' : '"firstAfter":"join"';
    if (request.header.includes(greeting)) membership?.takeGreeting();
    if (hasSecondProcess && (replication === undefined || this.parts.dice.oneIn(3))) return this.#receiver(request);
    if (replication === undefined) throw new Error(INJECTED);
    const response = await replication.receive(request);
    if (this.replication === replication) membership?.takeRequest();
    return response;
  };

  readonly #takeEnd = (error: Error) => this.parts.listener.complain(`${this.site.label} has ended: ${error.stack}`);

  start(): ClusterReplication<string> {
    const { site, memberships } = this;
    const { time, replicate, listener } = this.parts;
    const peers = memberships.flatMap(({ peer, given }) => (given === undefined ? [] : [[peer.name, given] as const]));
    this.#signal = { aborted: false };
    const options: Parameters<Replicate>[2] = {
      cluster: site.name,
      receivesOnlyFrom: memberships.filter(({ isDeclared }) => isDeclared).map(({ peer }) => peer.name),
      format: FORMAT,
      wait: time.wait,
      now: site.now,
      onError: (report) => listener.takeReport(this, report),
      signal: this.#signal,
    };
    const given = Object.fromEntries(peers);
    const replication = this.nodes?.start(given, options) ?? replicate(site.store, given, options);
    replication.done.catch(this.#takeEnd);
    this.replication = replication;
    this.startedAtMs = time.nowMs;
    for (const membership of memberships) membership.finishChange(replication);
    return replication;
  }

  crash(): void {
    this.#signal.aborted = true;
    this.nodes?.killAll();
    this.replication = undefined;
    this.#takeLostMemory();
  }

  /** The next owner of a topic knows as little as a process after a crash. */
  moveTopics(move: (nodes: Nodes) => void): void {
    const { nodes, replication } = this;
    if (nodes === undefined || replication === undefined) return;
    move(nodes);
    this.startedAtMs = this.parts.time.nowMs;
    const settled = this.memberships.filter(({ state }) => state === 'in');
    this.#takeLostMemory();
    for (const membership of settled) membership.finishChange(replication);
  }

  /** A process that has ended before a failover cannot store a join again, and neither can a successor that has not read that join yet. */
  takeFailover(): void {
    const { replication } = this;
    for (const membership of this.memberships) {
      if (replication === undefined) membership.takeCrash();
      else if (membership.state === 'in' && !this.#knowsJoin(replication, membership)) {
        membership.takeCrash();
        membership.finishChange(replication);
      }
    }
  }

  /** The host has deleted these batches. */
  takeDeletion(deleted: readonly Written[]): void {
    for (const { rule, state, joinedAtMs = 0 } of this.memberships) {
      const isSending = this.replication !== undefined && state === 'in';
      rule.takeDeletion(deleted, isSending ? Math.max(this.startedAtMs, joinedAtMs) : Infinity);
    }
  }

  ruleFor(peer: Site): Rule | undefined {
    return this.memberships.find((one) => one.peer === peer)?.rule;
  }

  /** Default: for any peer. */
  hasNewStartFor(name?: string): boolean {
    return this.memberships.some(({ peer, hasNewStart }) => hasNewStart && (name ?? peer.name) === peer.name);
  }

  /** Returns the replication that was woken. */
  wake(topic: string, segmentId?: number): ClusterReplication<string> | undefined {
    if (this.wakes === 'never' || (this.wakes === 'sometimes' && this.parts.dice.oneIn(2))) return undefined;
    this.replication?.wake(topic, segmentId);
    return this.replication;
  }

  #takeLostMemory(): void {
    this.crashedAtMs = this.parts.time.nowMs;
    for (const membership of this.memberships) membership.takeCrash();
    this.parts.listener.takeCrash(this);
  }

  /** A process counts the topics of a peer once it has read the join and its starting points. */
  #knowsJoin(replication: ClusterReplication<string>, { peer, joinedAtMs = 0 }: Membership): boolean {
    if (this.crashedAtMs === undefined || this.crashedAtMs < joinedAtMs) return true;
    const topics = replication.status().peers.find((one) => one.peer === peer.name)?.topics ?? {};
    return Object.values(topics).some((count) => count !== 0);
  }
}
