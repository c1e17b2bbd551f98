/** Whether one cluster is a peer of another, as the operator knows it. That decides which batches the peer must get. */
import type { ClusterReplication, Peer } from '../../../../src/replication/index.js';
import type { Time } from '../../send-queue/loop/stage.js';
import type { Route } from './route.js';
import { Rule } from './rule.js';
import { type Duty, isUpTo, type Site, type Written } from './site.js';

type Place = Pick<Written, 'topic' | 'segmentId' | 'position'>;

/** A process stores a join again that a failover has undone. It has this long, once its store works. */
const REPAIR_MS = 30_000;
/** A process stores a new sender within this time, if its store works. */
const NOTE_MS = 2_000;

export class Membership {
  state: 'out' | 'joining' | 'in' | 'leaving';
  joinedAtMs: number | undefined;
  readonly rule: Rule;
  /** The operator adds this peer only when the faults have ended. */
  isOverlooked = false;
  /** The option `receivesOnlyFrom` names this peer. It can still be added. */
  isDeclared = false;
  /** A failover and a crash can have undone a join at `latest`, so that a new starting point excludes promised batches. */
  hasNewStart = false;
  /** The topics in which a segment was pruned without regard to this peer, after it had left. */
  readonly prunedWithout = new Set<string>();
  /** The peer has no claim to a batch that was deleted before its join, although a failover can bring that batch back. */
  readonly #deletedBeforeJoin = new Set<Written>();
  #startAt: 'earliest' | 'latest' = 'earliest';
  #hasLeft = false;
  #leftAtMs = Infinity;
  /** The last request with which the peer has announced a join of its own. */
  #greetedAtMs: number | undefined;
  /** The first request of the peer that a replication has answered. */
  #heardAtMs: number | undefined;
  /** A pair joins at most once after the first start. */
  #hasJoinedLate = false;
  /** A failover can have made the peer a member again. */
  #isRemovalInDoubt = false;
  #undone: { readonly firstAtMs: number; readonly lastAtMs: number } | undefined;

  constructor(
    readonly source: Site,
    readonly peer: Site,
    readonly route: Route,
    private readonly time: Time,
    isGiven: boolean,
  ) {
    this.state = isGiven ? 'joining' : 'out';
    this.rule = new Rule(source, time);
  }

  get mayLeave(): boolean {
    return this.state === 'in' && !this.#hasJoinedLate;
  }

  /** True if the store says the same of this peer as the configuration. */
  get isSettled(): boolean {
    if (this.state === 'out') return !this.#isRemovalInDoubt;
    return this.state === 'in' && this.time.nowMs > this.#storedAtMs;
  }

  /** False if the source must know that it has added, removed or declared this peer. */
  get canSeemForgotten(): boolean {
    if (this.isDeclared) return false;
    return (
      this.state === 'joining' ||
      this.#isRemovalInDoubt ||
      (this.state === 'out' && !this.#hasLeft) ||
      this.#hasReturned
    );
  }

  /** Since when the source knows of a sender that it has neither added, removed nor declared. */
  get forgottenSinceMs(): number | undefined {
    return this.state === 'out' && !this.#hasLeft && !this.isDeclared ? this.#heardAtMs : undefined;
  }

  /** What the configuration of the source says of this peer. */
  get given(): Peer<string> | undefined {
    const isGiven = this.state === 'in' || this.state === 'joining';
    return isGiven ? { send: this.route.send, startAt: this.#startAt, topics: this.rule.topics } : undefined;
  }

  dutyOfNewWrite(place: Place): Duty {
    if (this.state === 'in') return this.#canLieBeforeStart(place) ? 'optional' : 'required';
    return this.state === 'out' && !this.#isRemovalInDoubt ? 'excluded' : 'optional';
  }

  /** The same configuration in a clone of the source. */
  cloneFor(clone: Site, route: Route): Membership {
    const membership = new Membership(clone, this.peer, route, this.time, this.state === 'in');
    membership.#startAt = this.#startAt;
    membership.isDeclared = this.isDeclared;
    membership.rule.copyFrom(this.rule);
    return membership;
  }

  join(replication: ClusterReplication<string>, startAt: 'earliest' | 'latest'): void {
    this.state = 'joining';
    this.#startAt = startAt;
    this.#hasJoinedLate = true;
    // The batches of a deleted topic do not exist at the join, although a failover can bring them back.
    this.#change('excluded', 'optional', ({ topic }) => startAt === 'earliest' || !this.source.hasTopic(topic));
    this.finishChange(replication);
  }

  leave(replication: ClusterReplication<string>): void {
    this.state = 'leaving';
    this.#undone = undefined;
    this.#hasLeft = true;
    this.#leftAtMs = this.time.nowMs;
    this.#change('required', 'optional');
    this.finishChange(replication);
  }

  /** The operator repeats a call that a crash has interrupted. */
  finishChange(replication: ClusterReplication<string>): void {
    const { given, peer } = this;
    const crashed = () => undefined;
    if (this.state === 'joining' && given !== undefined) {
      const takeJoin = () => {
        this.#takeJoin();
        if (given.topics !== undefined) this.rule.takeStored();
      };
      replication.addPeer(peer.name, given).then(takeJoin, crashed);
    } else if (this.state === 'leaving') {
      const takeRemoval = () => {
        this.state = 'out';
      };
      // A failover can have removed each trace of the peer.
      const takeError = ({ message }: Error) => {
        if (!message.includes('must be one of the peers')) return;
        this.#isRemovalInDoubt = true;
        takeRemoval();
      };
      replication.removePeer(peer.name).then(takeRemoval, takeError);
    }
  }

  takeGreeting(): void {
    this.#greetedAtMs = this.time.nowMs;
  }

  takeRequest(): void {
    this.#heardAtMs ??= this.time.nowMs;
  }

  takeDeletion(): void {
    if (this.state === 'in') return;
    for (const write of this.source.writes) if (!this.source.keeps(write)) this.#deletedBeforeJoin.add(write);
  }

  takePruning(topic: string): void {
    this.takeDeletion();
    if (this.#hasLeft && this.state !== 'in') this.prunedWithout.add(topic);
  }

  takeFailover(backToMs: number): void {
    const { nowMs } = this.time;
    this.rule.takeFailover(backToMs);
    if (this.#hasLeft) {
      this.#isRemovalInDoubt = true;
      this.#change('excluded', 'optional');
    }
    if (this.state === 'joining' || backToMs <= this.#storedAtMs) {
      this.#undone = { firstAtMs: this.#undone?.firstAtMs ?? nowMs, lastAtMs: nowMs };
    }
  }

  /** If neither the store nor a process knows of a join, the next process joins anew. */
  takeCrash(): void {
    const notedAtMs = (this.#heardAtMs ?? 0) + NOTE_MS;
    if (this.time.nowMs < notedAtMs || this.source.troubledUntilMs + NOTE_MS > notedAtMs) this.#heardAtMs = undefined;
    const undone = this.#undone;
    if (undone === undefined || this.given === undefined || this.time.nowMs > this.#storedAtMs) return;
    this.state = 'joining';
    this.hasNewStart ||= this.#startAt === 'latest';
    this.#change('required', 'optional', ({ atMs }) => this.#startAt === 'earliest' || atMs >= undone.firstAtMs);
  }

  /** A process can look at a greeting only once its store works, which can be after the removal. */
  get #hasReturned(): boolean {
    if (this.#greetedAtMs === undefined) return false;
    return Math.max(this.#greetedAtMs, this.source.troubledUntilMs) + NOTE_MS >= this.#leftAtMs;
  }

  /** A starting point is a position. Until it is stored again, a clock that has gone back can put a new write before it. */
  #canLieBeforeStart({ topic, segmentId, position }: Place): boolean {
    const { source, joinedAtMs = 0 } = this;
    if (this.#startAt !== 'latest' || this.#undone === undefined || this.time.nowMs > this.#storedAtMs) return false;
    return source.undoneBatches.some((lost) => {
      const isInSegment = lost.topic.name === topic.name && lost.segmentId === segmentId;
      return isInSegment && lost.atMs <= joinedAtMs && isUpTo(position, lost.position);
    });
  }

  /** From then on, the store has the join. */
  get #storedAtMs(): number {
    const repairedAtMs = this.#undone && Math.max(this.#undone.lastAtMs, this.source.troubledUntilMs) + REPAIR_MS;
    return Math.max(this.joinedAtMs ?? 0, repairedAtMs ?? 0);
  }

  #takeJoin(): void {
    this.takeDeletion();
    this.state = 'in';
    this.joinedAtMs = this.time.nowMs;
    const isOwed = (write: Written) => !this.#deletedBeforeJoin.has(write);
    if (this.#startAt === 'earliest') this.#change('optional', 'required', isOwed);
    else this.#change('excluded', 'optional', (write) => this.#hasNoStart(write));
  }

  /** A join cannot fix a start in a topic that the store does not list. The operator avoids that, unless a crash repeats the join. */
  #hasNoStart({ topic }: Written): boolean {
    return !this.source.hasTopic(topic) || this.source.hasUnlisted(topic.name, this.#undone?.lastAtMs ?? Infinity);
  }

  #change(from: Duty, to: Duty, applies: (write: Written) => boolean = () => true): void {
    for (const write of this.source.writes) {
      if (write.duties.get(this.peer) === from && applies(write)) write.duties.set(this.peer, to);
    }
  }
}
