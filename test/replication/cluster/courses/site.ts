/** The store of one cluster in a random course, with its faults, its replicas and a record of all that it has stored. */
import { comparePositions, type SourcePosition } from '../../../../src/modules/dedup-keys/index.js';
import type { Segment } from '../../../../src/modules/layout/index.js';
import type { TopicId } from '../../../../src/replication/index.js';
import type { Time } from '../../send-queue/loop/stage.js';
import { type Call, type MemoryBatch, MemoryStore, type MemoryStoreOptions, type Snapshot } from '../memory-store.js';
import type { Dice } from './dice.js';

/** Each failure that a course causes has this text. */
export const INJECTED = 'a fault of the course';
/** A message with this mark is rejected by a strict cluster. */
export const POISON = '!';
/** The default of `maxReplicaLagMs`. */
const REPLICA_LAG_MS = 60_000;

/** A peer must get a batch, must not get it, or may get it because the batch was written while the peer joined or left. */
export type Duty = 'required' | 'excluded' | 'optional';

/** A batch of a local producer. */
export interface Written {
  readonly origin: Site;
  readonly topic: TopicId;
  readonly segmentId: number;
  readonly position: SourcePosition;
  readonly life: string | undefined;
  readonly messages: readonly string[];
  /** It rises with each write of the course. */
  readonly number: number;
  readonly atMs: number;
  readonly duties: Map<Site, Duty>;
  readonly skippedFor: Set<Site>;
  /** The replication that was told of the write by `wake`. */
  wokenIn?: object | undefined;
  isDeletedEarly?: boolean;
  /** A failover of its own cluster has removed it. */
  isUndone?: boolean;
  /** The last failover that has brought it back after a deletion. */
  returnedAtMs?: number;
}

/** A batch from another cluster. */
export interface Arrival {
  readonly topic: TopicId;
  /** Undefined in a topic without a layout. */
  readonly segment: Segment | undefined;
  readonly batch: MemoryBatch<string>;
  readonly atMs: number;
}

interface Replica {
  readonly atMs: number;
  readonly snapshot: Snapshot<string>;
  readonly writes: number;
  readonly arrivals: number;
}

export const isUpTo = (position: SourcePosition, limit: SourcePosition | undefined): boolean =>
  limit !== undefined && comparePositions(position, limit) <= 0;

export function textOf({ origin, topic, messages }: Written, peer: Site): string {
  return `${messages} in ${topic.name}, from ${origin.label} to ${peer.name}`;
}

export class Site {
  readonly store: MemoryStore<string>;
  /** Neither list forgets a batch that is deleted. Both lose what a failover undoes. */
  readonly writes: Written[] = [];
  readonly arrivals: Arrival[] = [];
  readonly undoneArrivals: Arrival[] = [];
  /** The writes and the copies that failovers have removed. */
  readonly undoneBatches: (Pick<Written, 'topic' | 'segmentId' | 'position' | 'atMs'> & { isCopy?: true })[] = [];
  /** The messages of `arrivals`. */
  readonly arrived = new Map<string, Arrival>();
  /** The last failover that has removed each message. */
  readonly #undoneAtMs = new Map<string, number>();
  /** The last deletion of each name, also if a failover has undone it. */
  readonly deletedAtMs = new Map<string, number>();
  /** The last return of each name to `listTopics`. */
  readonly relistedAtMs = new Map<string, number>();
  /** The writes that a clone has from its original. `writes` does not have them. */
  inherited: ReadonlySet<Written> | undefined;
  failedOverAtMs: number | undefined;
  skewMs = 0;
  hasClockGoneBack = false;
  hasClockJumped = false;
  /** The time from the last failover without a life to the first life. */
  firstLifeAfterFailoverMs: number | undefined;
  isStrict = false;
  isSlow = false;
  /** Until then, all calls fail, some calls fail, or the calls for one topic fail or hang. */
  downUntilMs = 0;
  flakyUntilMs = 0;
  broken: { readonly topic: string; readonly untilMs: number; readonly hangs: boolean } | undefined;
  #replicas: Replica[] = [];
  readonly #seen = new WeakSet<MemoryBatch<string>>();

  constructor(
    readonly name: string,
    private readonly time: Time,
    private readonly dice: Dice,
    private readonly options: MemoryStoreOptions<string>,
  ) {
    this.store = new MemoryStore({ ...options, now: this.now });
    this.store.before = (call, topic) => this.#before(call, topic);
    this.store.reasonToReject = (batch) => (this.isStrict && batch.includes(POISON) ? 'it has poison' : undefined);
  }

  readonly now = () => this.time.nowMs + this.skewMs;

  get isClone(): boolean {
    return this.inherited !== undefined;
  }

  get label(): string {
    return this.isClone ? `the clone of ${this.name}` : this.name;
  }

  /** The end of the last fault of this store. */
  get troubledUntilMs(): number {
    return Math.max(this.downUntilMs, this.flakyUntilMs, this.broken?.untilMs ?? 0);
  }

  /** Returns undefined if the topic does not exist. */
  idOf(name: string): TopicId | undefined {
    const facts = this.store.factsOf(name);
    return facts?.exists ? { name, generation: facts.generation } : undefined;
  }

  hasTopic({ name, generation }: TopicId): boolean {
    return this.idOf(name)?.generation === generation;
  }

  lists(name: string): boolean {
    return !this.store.unlisted.has(name);
  }

  hasUnlisted(name: string, sinceMs: number): boolean {
    return !this.lists(name) || (this.relistedAtMs.get(name) ?? 0) >= sinceMs;
  }

  /** True if the write is in the present history of this store, even if its batch is deleted. */
  descendsFrom(write: Written): boolean {
    return write.origin === this ? !write.isUndone : this.inherited?.has(write) === true;
  }

  /** Since then, a sender can have seen this write without a break. */
  shownAtMs({ topic, atMs, returnedAtMs = 0 }: Written): number {
    return Math.max(atMs, returnedAtMs, this.relistedAtMs.get(topic.name) ?? 0);
  }

  segmentIdsOf(name: string): number[] {
    return [...(this.store.factsOf(name)?.layout?.segments.keys() ?? [0])];
  }

  /** True if the store still has this batch of its own. */
  keeps({ topic, segmentId, messages }: Written): boolean {
    return this.store.data(topic.name, segmentId).includes(messages.join(','));
  }

  keptIn(name: string): Written[] {
    return this.writes.filter((write) => write.topic.name === name && this.keeps(write));
  }

  hasCopyOf({ messages }: Written): boolean {
    return messages.every((message) => this.arrived.has(message));
  }

  /** True if the store has had each message at some moment since that time. */
  hasHadCopyOf({ messages }: Written, sinceMs: number): boolean {
    return messages.every((message) => this.arrived.has(message) || (this.#undoneAtMs.get(message) ?? 0) >= sinceMs);
  }

  hasEverHad({ messages }: Written): boolean {
    return messages.every((message) => this.arrived.has(message) || this.#undoneAtMs.has(message));
  }

  /** The name comes from the dice, so that it has no order, and is the same in each run of a seed. */
  beginLife(): void {
    if (this.store.life === undefined && this.failedOverAtMs !== undefined) {
      this.firstLifeAfterFailoverMs = this.time.nowMs - this.failedOverAtMs;
    }
    this.store.life = this.dice.below(2 ** 32).toString(36);
  }

  /** A second store with the name and the present rows of this one. */
  clone(): Site {
    const clone = new Site(this.name, this.time, this.dice, this.options);
    clone.store.restore(this.store.snapshot());
    if (this.store.life !== undefined) clone.beginLife();
    clone.inherited = new Set(this.writes);
    clone.undoneBatches.push(...this.undoneBatches);
    clone.skewMs = this.skewMs;
    clone.hasClockGoneBack = this.hasClockGoneBack;
    return clone;
  }

  /** True if a failover has removed a copy at that position of the segment, or after it. */
  hasLostCopyAt({ topic, segmentId, position }: Written): boolean {
    return this.undoneBatches.some((lost) => {
      const isInSegment = lost.topic.name === topic.name && lost.segmentId === segmentId;
      return lost.isCopy === true && isInSegment && isUpTo(position, lost.position);
    });
  }

  keepReplica(): void {
    const { store, writes, arrivals, time } = this;
    const replica = { atMs: time.nowMs, snapshot: store.snapshot(), writes: writes.length, arrivals: arrivals.length };
    this.#replicas.push(replica);
  }

  /** Returns the moment to which the store has gone back, or undefined if each replica lags too far. */
  failOver(): number | undefined {
    const { nowMs } = this.time;
    const usable = this.#replicas.filter(({ atMs }) => nowMs - atMs < REPLICA_LAG_MS);
    const replica = this.dice.pick(this.dice.oneIn(2) ? usable : usable.slice(-2));
    if (replica === undefined) return undefined;
    this.#replicas = usable.slice(0, usable.indexOf(replica) + 1);
    const deleted = this.writes.filter((write) => !this.keeps(write));
    this.store.restore(replica.snapshot);
    if (this.store.life !== undefined) this.beginLife();
    for (const write of deleted) if (this.keeps(write)) write.returnedAtMs = nowMs;
    for (const write of this.writes.splice(replica.writes)) {
      write.isUndone = true;
      this.undoneBatches.push(write);
    }
    for (const arrival of this.arrivals.splice(replica.arrivals)) {
      const { topic, segment, batch, atMs } = arrival;
      this.undoneArrivals.push(arrival);
      this.undoneBatches.push({
        topic,
        segmentId: segment?.segmentId ?? 0,
        position: batch.position,
        atMs,
        isCopy: true,
      });
      for (const message of arrival.batch.data.split(',')) {
        this.arrived.delete(message);
        this.#undoneAtMs.set(message, nowMs);
      }
    }
    this.failedOverAtMs = nowMs;
    this.downUntilMs = Math.max(this.downUntilMs, nowMs + this.dice.ms(700));
    return replica.atMs;
  }

  relist(name: string): void {
    if (this.store.unlisted.delete(name)) this.relistedAtMs.set(name, this.time.nowMs);
  }

  endFaults(): void {
    const { nowMs } = this.time;
    for (const name of this.store.unlisted) this.relist(name);
    this.downUntilMs = Math.min(this.downUntilMs, nowMs);
    this.flakyUntilMs = Math.min(this.flakyUntilMs, nowMs);
    this.broken &&= { ...this.broken, untilMs: Math.min(this.broken.untilMs, nowMs) };
  }

  #before(call: Call, topic: string | undefined): Promise<void> | undefined {
    const { dice, time, broken } = this;
    const { nowMs } = time;
    if (call === 'committed' && topic !== undefined) this.#takeArrivals(topic);
    if (nowMs < this.downUntilMs || (nowMs < this.flakyUntilMs && dice.oneIn(12))) throw new Error(INJECTED);
    if (broken !== undefined && broken.topic === topic && nowMs < broken.untilMs) {
      if (!broken.hangs) throw new Error(INJECTED);
      return time.wait(broken.untilMs - nowMs);
    }
    return this.isSlow && dice.oneIn(4) ? time.wait(dice.ms(120)) : undefined;
  }

  #takeArrivals(name: string): void {
    const topic = this.idOf(name);
    if (topic === undefined) return;
    for (const segmentId of this.segmentIdsOf(name)) {
      for (const batch of this.store.batches(name, segmentId)) {
        if (!batch.isCopy || this.#seen.has(batch)) continue;
        this.#seen.add(batch);
        const segment = this.store.factsOf(name)?.layout?.segments.get(segmentId);
        const arrival = { topic, segment, batch, atMs: this.time.nowMs };
        this.arrivals.push(arrival);
        for (const message of batch.data.split(',')) {
          if (!this.arrived.has(message)) this.arrived.set(message, arrival);
        }
      }
    }
  }
}
