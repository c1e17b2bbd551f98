/** The clusters and consumers of one course, and its story. */
import { IsthmusError } from '../../../../src/modules/errors.js';
import { Time } from '../../send-queue/loop/stage.js';
import { Dice } from '../courses/dice.js';
import { watch } from '../stage.js';
import { Consumer } from './consumer.js';
import { Host } from './host.js';
import { ClusterJudge } from './judge-clusters.js';
import { ConsumerJudge } from './judge-consumers.js';
import { type EventName, KINDS, type Kind, kindOf } from './kinds.js';
import type { Message } from './messages.js';
import { Site } from './site.js';

const START_MS = 10_000_000;
const SETTLE_MS = 300_000;

export class World {
  readonly time = new Time();
  readonly dice: Dice;
  readonly kind: Kind;
  /** Layouts that are `different` stay so, because the stores have no `saveLayout`. Only `changing` layouts split and merge. */
  readonly layouts: 'equal' | 'different' | 'changing';
  readonly firstShape: { readonly segments: number; readonly buckets: number };
  /** Without stamps, each batch for a segment with several buckets is re-batched. */
  readonly hasStamps: boolean;
  readonly maxRequestBytes: number | undefined;
  readonly hosts: readonly Host[];
  readonly consumers: readonly Consumer[];
  readonly messages: Message[] = [];
  /** A second store with the name of a cluster. It sends, and receives nothing. */
  clone: Host | undefined;
  /** The origins that have had a clone, or a failover to a clock that is behind. */
  readonly forked = new Set<string>();
  /** For each call with `acceptGaps` that still runs: notes what it can have given up so far. */
  readonly openGiveUps = new Set<() => void>();
  /** How often a request of an origin has brought a message that the origin had lost by then. */
  lateArrivals = 0;
  readonly clusterJudge = new ClusterJudge(this);
  readonly consumerJudge = new ConsumerJudge(this);
  readonly complaints: string[] = [];
  knownComplaints = 0;
  readonly story: string[] = [];
  readonly counts = new Map<string, number>();

  constructor(
    seed: number,
    /** With true, each cluster has two nodes. */
    readonly hasNodes: boolean,
  ) {
    const dice = new Dice(seed);
    this.dice = dice;
    this.kind = kindOf(seed);
    this.time.nowMs = START_MS;
    this.layouts = dice.pick(['equal', 'different', 'changing', 'changing']);
    this.firstShape = { segments: 1 + dice.below(3), buckets: dice.pick([1, 2]) };
    this.hasStamps = !dice.oneIn(3);
    this.maxRequestBytes = dice.pick([undefined, 1_024, 2_048]);
    this.tell(`a ${this.kind} course with ${this.layouts} layouts, and maxRequestBytes ${this.maxRequestBytes}`);
    const names = ['east', 'west', 'north', 'south'].slice(0, dice.oneIn(4) ? 4 : 3);
    this.hosts = names.map((name) => new Host(new Site(name, this), this));
    for (const host of this.hosts) {
      for (const peer of this.hosts) {
        if (peer !== host) host.connect(peer, this.has('joinAtLatest') && dice.oneIn(6) ? 'out' : 'in');
      }
    }
    // A follower needs a token.
    const thirdHabit = this.has('follow') ? 'moves' : 'keepsPositions';
    this.consumers = (['stays', 'moves', thirdHabit] as const).map(
      (habit, i) => new Consumer(`consumer ${i}`, habit, this.anyHost(), this),
    );
  }

  get survivors(): Host[] {
    return this.hosts.filter(({ replication }) => replication !== undefined);
  }

  get elapsedMs(): number {
    return this.time.nowMs - START_MS;
  }

  /** Before the start, no cluster is lost. */
  anyHost(): Host {
    return (this.dice.pick(this.survivors) ?? this.dice.pick(this.hosts)) as Host;
  }

  hostOf(name: string): Host {
    return this.hosts.find((host) => host.name === name) as Host;
  }

  has(event: EventName): boolean {
    return event in KINDS[this.kind];
  }

  tell(event: string): void {
    this.story.push(`${(this.elapsedMs / 1000).toFixed(2)} ${event}`);
  }

  complain(complaint: string): void {
    this.complaints.push(complaint);
    this.tell(`COMPLAINT: ${complaint}`);
  }

  /** Counts the complaint as the known fault of the README if it meets that condition. */
  complainOf(site: Site, { origin }: Message, complaint: string): void {
    if (this.clone?.name === origin && site.refilledOrigins.has(origin)) this.knownComplaints++;
    this.complain(complaint);
  }

  count(what: string, times = 1): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + times);
  }

  /** A call may be refused, or may end with its process. */
  mayFail(call: Promise<unknown> | undefined): void {
    call?.catch((error: Error) => {
      if (error instanceof IsthmusError) this.tell(`  a call fails: ${error.message}`);
      else this.complain(`a call has thrown: ${error.stack}`);
    });
  }

  /** Returns false if the condition has not come true within the limit. */
  async passUntil(isDone: () => boolean, limitMs: number, stepMs = 500): Promise<boolean> {
    await this.time.pass(0);
    for (let ms = 0; ms < limitMs && !isDone(); ms += stepMs) await this.time.pass(stepMs);
    return isDone();
  }

  async settle<Value>(promise: Promise<Value>): Promise<Value> {
    const watched = watch(promise);
    if (await this.passUntil(() => watched.state !== 'pending', SETTLE_MS, 100)) return promise;
    throw new Error(`a call has not settled within ${SETTLE_MS} ms`);
  }
}
