/** A cluster of one broker: its process, which can be killed and started, and the topics that it has loaded. */
import { Dice } from '../machine/dice.js';
import type { Loop, Process } from '../machine/loop.js';
import type { HttpAnswer, HttpRequest, Peer, Route, Server } from '../machine/network.js';
import { Allowance } from './allowance.js';
import { Connection } from './connection.js';
import { Controller } from './controller.js';
import { type Disk, type Entry, emptyDisk, partitionNames } from './disk.js';
import { keepHouse } from './housekeeping.js';
import { answerRest } from './rest.js';
import { Topic } from './topic.js';

export interface BrokerSettings {
  readonly entriesPerLedger: number;
  /** The interval of the checks for retention, expiry, compaction and pruning. */
  readonly checkMs: number;
  /** The longest time that a write, a read or an answer takes inside the broker. */
  readonly workMs: number;
  /** The share of these tasks that take up to seconds instead, as on a busy disk. So one request can be overtaken by many. */
  readonly stallShare?: number;
  /** The longest time that a seal needs to close its ledger. Without it, no request can come between the steps of a seal. */
  readonly sealMs?: number;
  /** The share of new readers that get their answer only after seconds, as when a ledger has to be opened first. */
  readonly slowReaderShare?: number;
  /** If false, the broker's own settings cannot be read. */
  readonly hasSuperUser: boolean;
  /** If true, each client needs a token, and its role needs rights. */
  readonly hasTokens?: boolean;
  readonly hasTopicPolicies?: boolean;
  /** With `hasTopicPolicies`: scalable topics can have some too, as since 5.0.2. */
  readonly hasScalablePolicies?: boolean;
  /** If true, the broker is of 5.0.2, which decodes the name of a scalable topic in a path. */
  readonly decodesNames?: boolean;
  /** If true, a classic topic or partition is deleted after a minute without subscriptions, producers and retention. */
  readonly deletesIdleTopics?: boolean;
  readonly maxMessageBytes?: number;
  /** An older version ignores acknowledgements of a part of a batch. The copies that 3.0.7 sends lack the source position. */
  readonly olderVersion?: '4.0.8' | '3.0.7' | undefined;
  /** How many ranges of single acknowledgements a cursor stores. */
  readonly maxStoredRanges?: number | undefined;
}

/** The moments at which a fault can be set off. */
export const STEPS = ['subscribe', 'producer', 'send', 'ack', 'getLastMessageId', 'rest', 'terminated'] as const;

export interface Step {
  readonly step: (typeof STEPS)[number];
  readonly topic?: string | undefined;
  readonly process?: Process;
  /** For a Subscribe: false for a reader. */
  readonly isDurable?: boolean | undefined;
}

export interface Acknowledged {
  readonly topic: string;
  readonly subscription: string;
  readonly entry: Entry;
  /** The messages that were unacknowledged before. */
  readonly payloads: readonly string[];
  readonly by: string;
}

export interface Observer {
  onStep?(step: Step): void;
  onStored?(entry: Entry): void;
  /** Called before a seal closes its ledger. Applications now store the writes that have been in flight since it began. */
  onSealing?(topic: Topic, sinceMs: number): void;
  onAcknowledged?(acknowledged: Acknowledged): void;
  /** Called with entries that the broker has deleted, with their ledger or their topic. */
  onDeleted?(entries: readonly Entry[], topic: string): void;
  /** Called when a durable subscription is created. */
  onSubscribed?(topic: string, subscription: string): void;
  /** Called when a policy has deleted a subscription. */
  onExpired?(topic: string, subscription: string): void;
  /** Called for the events that a run of many worlds should have, such as `pruned`. */
  onNote?(kind: string): void;
}

export class Broker implements Server {
  disk: Disk = emptyDisk();
  controller = new Controller(this);
  readonly loaded = new Map<string, Topic>();
  readonly connections = new Set<Connection>();
  /** The clusters that Pulsar's own replicator can reach, by their names. */
  readonly peers = new Map<string, { readonly broker: Broker; readonly route: Route }>();
  readonly dice: Dice;
  isUp = true;
  /** Until this time, the broker refuses half of the requests that a client may repeat. */
  overloadedUntilMs = 0;
  /** Begins as in the settings. A world ends it together with the other faults. */
  slowReaderShare: number | undefined;
  /** The paths whose last deletion was refused for that reason. */
  readonly refusedDeletions = new Set<string>();
  /** Each request for one of these paths gets the status 503. */
  readonly failingPaths = new Set<string>();
  /** The partitions whose statistics cannot be read, as if another broker had owned them and died. */
  readonly unreadable = new Set<string>();
  /** The topics that no client can use, for the same reason. */
  readonly ownerless = new Set<string>();
  /** The namespaces that it knows from a shared configuration store, and does not serve. */
  readonly foreignNamespaces = new Set<string>();
  /** Further HTTP requests get the status 429. With 0, there is no limit. */
  maxRequestsPerSecond = 0;
  private readonly requests = new Allowance();
  /** Rises with each kill, which ends all work in progress. */
  life = 0;
  private readonly unanswered = new Set<(answer: undefined) => void>();

  constructor(
    readonly loop: Loop,
    readonly name: string,
    readonly settings: BrokerSettings,
    readonly observer: Observer = {},
  ) {
    this.dice = new Dice(loop.seed, `broker ${name}`);
    this.slowReaderShare = settings.slowReaderShare;
    loop.after(this.dice.int(0, settings.checkMs), () => {
      loop.every(settings.checkMs, () => this.isUp && keepHouse(this));
    });
  }

  get version(): string {
    return this.settings.olderVersion ?? (this.settings.decodesNames ? '5.0.2' : '5.0.1');
  }

  /** Loads a topic if necessary. Undefined if it does not exist. */
  topic(name: string): Topic | undefined {
    return this.disk.topics.has(name) ? this.createTopic(name) : undefined;
  }

  /** Loads a topic, and creates it if it does not exist. */
  createTopic(name: string): Topic {
    const stored = this.disk.topics.get(name) ?? {
      createdAtMs: this.loop.nowMs,
      ledgers: [],
      cursors: new Map(),
      activeAtMs: new Map(),
    };
    this.disk.topics.set(name, stored);
    const topic = this.loaded.get(name) ?? new Topic(this, name, stored);
    this.loaded.set(name, topic);
    return topic;
  }

  /** With 0 partitions, the topic is not partitioned. */
  createClassic(topic: string, partitions: number): Topic[] {
    if (partitions === 0) return [this.createTopic(`persistent://${topic}`)];
    this.disk.partitions.set(topic, partitions);
    return partitionNames(this.disk, topic).map((name) => this.createTopic(name));
  }

  deleteTopic(name: string): void {
    this.loaded.get(name)?.producers.closeAll('stored');
    this.unload(name);
    this.observer.onDeleted?.(this.disk.topics.get(name)?.ledgers.flatMap(({ entries }) => entries) ?? [], name);
    this.disk.topics.delete(name);
  }

  unload(name: string): void {
    const topic = this.loaded.get(name);
    if (topic === undefined) return;
    this.trace(() => `unloads ${name}`);
    topic.finishSeal();
    topic.closeClients();
    topic.storeCursors();
    this.loaded.delete(name);
  }

  /** A killed broker loses the acknowledgements that it has not stored. One that is stopped unloads its topics first. */
  end(how: 'killed' | 'stopped'): void {
    if (how === 'stopped') for (const name of [...this.loaded.keys()]) this.unload(name);
    this.isUp = false;
    this.life++;
    for (const topic of this.loaded.values()) topic.closeClients();
    this.loaded.clear();
    for (const connection of [...this.connections]) connection.close();
    for (const answer of this.unanswered) answer(undefined);
    this.controller = new Controller(this);
  }

  start(): void {
    this.isUp = true;
  }

  /** Starts and ends Pulsar's replicators after a change of the policies. */
  checkReplication(): void {
    for (const topic of this.loaded.values()) topic.replication.check();
  }

  admitsRequest(): boolean {
    if (this.requests.waitMs(this.loop.nowMs, this.maxRequestsPerSecond) > 0) return false;
    this.requests.use(1);
    return true;
  }

  refusesForLoad(): boolean {
    return this.loop.nowMs < this.overloadedUntilMs && this.dice.chance(0.5);
  }

  /** Replaces the actions of a role on a namespace or a classic topic. Clients that lose their right are closed. */
  setRights(name: string, role: string, actions: readonly string[] | undefined): void {
    const { [role]: _, ...others } = this.disk.rights.get(name) ?? {};
    this.disk.rights.set(name, { ...others, ...(actions && { [role]: actions }) });
    for (const connection of this.connections) connection.closeForbidden();
  }

  accept(client: Peer, process: Process): Peer {
    return new Connection(this, client, process);
  }

  serve(request: HttpRequest, process: Process, answer: (answer: HttpAnswer | undefined) => void): void {
    const once = (result: HttpAnswer | undefined) => {
      this.unanswered.delete(once);
      this.trace(() => `${process.name}: ${request.method} ${request.url.pathname}: ${result?.status ?? 'no answer'}`);
      answer(result);
    };
    this.unanswered.add(once);
    if (request.method !== 'GET') this.observer.onStep?.({ step: 'rest', process });
    this.soon(() => answerRest(this, request, (result) => this.soon(() => once(result))));
  }

  /** Runs a step of the broker later, unless the broker has ended by then. */
  later(ms: number, run: () => void): void {
    const { life } = this;
    this.loop.after(ms, () => this.life === life && run());
  }

  soon(run: () => void): void {
    const { dice, settings } = this;
    const stalls = settings.stallShare !== undefined && dice.chance(settings.stallShare);
    this.later(stalls ? dice.span(200, 4_000) : dice.int(1, settings.workMs), run);
  }

  trace(text: () => string): void {
    this.loop.trace(() => `${this.name} ${text()}`);
  }

  note(kind: string, text: () => string): void {
    this.observer.onNote?.(kind);
    this.trace(text);
  }
}
