/** The processes of one cluster in a random course: the one that replicates, with default options, and one that only receives. */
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
import { INJECTED, type Site } from './site.js';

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
  #signal = { aborted: false };
  readonly #receiver: Receive<string>;

  constructor(
    readonly site: Site,
    private readonly parts: { time: Time; dice: Dice; replicate: Replicate; listener: Listener },
  ) {
    this.#receiver = createReceiver(site.store, { cluster: site.name, now: site.now });
  }

  readonly receive: Receive<string> = async (request) => {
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

  start(): ClusterReplication<string> {
    const { site, memberships } = this;
    const { time, replicate, listener } = this.parts;
    const peers = memberships.flatMap(({ peer, given }) => (given === undefined ? [] : [[peer.name, given] as const]));
    this.#signal = { aborted: false };
    const replication = replicate(site.store, Object.fromEntries(peers), {
      cluster: site.name,
      receivesOnlyFrom: memberships.filter(({ isDeclared }) => isDeclared).map(({ peer }) => peer.name),
      format: FORMAT,
      wait: time.wait,
      now: site.now,
      onError: (report) => listener.takeReport(this, report),
      signal: this.#signal,
    });
    replication.done.catch((error: Error) => listener.complain(`${site.label} has ended: ${error.stack}`));
    this.replication = replication;
    this.startedAtMs = time.nowMs;
    for (const membership of memberships) membership.finishChange(replication);
    return replication;
  }

  crash(): void {
    this.#signal.aborted = true;
    this.replication = undefined;
    this.crashedAtMs = this.parts.time.nowMs;
    for (const membership of this.memberships) membership.takeCrash();
    this.parts.listener.takeCrash(this);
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

  /** A process counts the topics of a peer once it has read the join and its starting points. */
  #knowsJoin(replication: ClusterReplication<string>, { peer, joinedAtMs = 0 }: Membership): boolean {
    if (this.crashedAtMs === undefined || this.crashedAtMs < joinedAtMs) return true;
    const topics = replication.status().peers.find((one) => one.peer === peer.name)?.topics ?? {};
    return Object.values(topics).some((count) => count !== 0);
  }
}
