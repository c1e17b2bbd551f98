/**
 * Connects a process to the state topic of a cluster. The topic stores how far each segment was replicated to the cluster, and
 * which processes are alive. Losing the state topic loses no messages, but the replicator must then read the remote segments from
 * their start to find duplicates.
 */
import { randomUUID } from 'node:crypto';
import { checkInteger } from '../../../core/errors.js';
import { getOrCreate, sharedAbortController, withSignals } from '../../../platform/index.js';
import type { Clock, CursorStore, CursorWrite } from '../../../ports/index.js';
import type { PulsarClient } from '../protocol/index.js';
import { type Answerer, StateCalls } from './calls.js';
import { StateCursors } from './cursors.js';
import { StateFold } from './fold.js';
import { StateLog } from './log.js';
import { Group, isSilent, type PausableMembers } from './members.js';
import {
  formatSubscription,
  type Heartbeat,
  memberKey,
  parseStoreKey,
  pauseKey,
  type StoreName,
  type SubscriptionRecord,
  storeKey,
  subscriptionKey,
} from './records.js';

export interface StateTopicOptions {
  /** A client of the destination cluster. */
  readonly client: PulsarClient;
  /** The name of the state topic, `persistent://tenant/namespace/name`. `prepareState` creates the topic. */
  readonly topic: string;
  /** The name of this process, unique among all running ones. Default: a random one. */
  readonly process?: string;
  /** Milliseconds between two heartbeats, 100..60,000; default 5,000. */
  readonly heartbeatMs?: number;
  /** Timeout for a write to appear in the state topic, in milliseconds; default 20,000. A timeout closes the connection. */
  readonly timeoutMs?: number;
  readonly clock: Clock;
}

const DEFAULT_HEARTBEAT_MS = 5_000;
const DEFAULT_TIMEOUT_MS = 20_000;
/**
 * The shortest time between two heartbeats when the process starts or stops replicating topics, in milliseconds. Otherwise, a
 * process that starts 1,000 topics would write 1,000 heartbeats.
 */
const GATHER_MS = 100;

/** A client for the state topic, which stores cursors and heartbeats. It connects on demand; calls reject if that fails. */
export class StateTopic {
  /** The name of this process. No other process that uses the state topic has the same one. */
  readonly process: string;
  private readonly clock: Clock;
  private readonly heartbeatMs: number;
  private readonly log: StateLog<CursorWrite>;
  private readonly fold: StateFold;
  private readonly calls: StateCalls;
  private readonly stores = new Map<string, StateCursors>();
  private readonly groups = new Map<string, Group>();
  private readonly closing = sharedAbortController();
  private beating: Promise<void> | undefined;
  private willBeat = false;
  private beatAtMs = Number.NEGATIVE_INFINITY;
  private isLoaded = false;

  /** Throws `invalidArgument` if `heartbeatMs` is out of its range. */
  constructor({ client, topic, clock, ...options }: StateTopicOptions) {
    const { process = randomUUID(), heartbeatMs = DEFAULT_HEARTBEAT_MS, timeoutMs = DEFAULT_TIMEOUT_MS } = options;
    checkInteger('heartbeatMs', heartbeatMs, 100, 60_000);
    this.process = process;
    this.clock = clock;
    this.heartbeatMs = heartbeatMs;
    this.calls = new StateCalls(
      {
        append: (key, value) => this.log.append(key, value),
        isFollowing: () => this.log.isFollowing,
      },
      clock,
    );
    this.fold = new StateFold(clock, () => this.update(), this.calls);
    this.log = new StateLog({ client, topic, process, clock, timeoutMs }, this.fold);
  }

  /** True while this process receives the records of the state topic. */
  get isConnected(): boolean {
    return this.log.isFollowing;
  }

  /** Returns the cursor store for the replication of one topic to one remote. */
  cursors(name: StoreName): CursorStore {
    const key = storeKey(name);
    return getOrCreate(this.stores, key, () => {
      return new StateCursors(key, this.process, this.log, this.fold, this.clock);
    });
  }

  /** Tells the other processes that this one replicates a topic to a remote. All of them share the segments. */
  join(name: StoreName): PausableMembers {
    const key = storeKey(name);
    let group = this.groups.get(key);
    if (group === undefined) {
      group = new Group(key, this.process, this.clock, () => {
        // Write a heartbeat that no longer contains this topic, so that the other processes take over its segments soon.
        if (this.groups.delete(key)) this.beatSoon();
      });
      this.groups.set(key, group);
      this.follow();
    }
    return group;
  }

  /** Returns the names of the live processes, optionally only those that replicate the given topic to the given remote. */
  async membersOf(name?: StoreName): Promise<readonly string[]> {
    await this.log.sync();
    const nowMs = this.clock.now();
    const live = [...this.fold.members].filter(([, member]) => !isSilent(member, nowMs));
    return live
      .filter(([, { groups }]) => name === undefined || groups.includes(storeKey(name)))
      .map(([process]) => process);
  }

  /** Returns the (topic, remote) pairs that have records in the state topic. */
  async storeNames(): Promise<readonly StoreName[]> {
    await this.log.sync();
    return this.fold.storeKeys().map(parseStoreKey);
  }

  /** Returns the ids of the paused segments of a topic. If the whole topic is paused, the set contains `undefined`. */
  async paused(name: StoreName): Promise<ReadonlySet<number | undefined>> {
    await this.log.sync();
    return new Set(this.fold.store(storeKey(name)).paused);
  }

  /**
   * Pauses the replication of a segment, or of the whole topic if no segment is given. This applies to all processes, and also
   * after restarts, until `resume` is called.
   */
  async pause(name: StoreName, segmentId?: number): Promise<void> {
    await this.log.append(pauseKey(storeKey(name), segmentId), {});
  }

  /** Ends the pause of a segment, or of the whole topic if no segment is given. */
  async resume(name: StoreName, segmentId?: number): Promise<void> {
    await this.log.append(pauseKey(storeKey(name), segmentId), undefined);
  }

  /**
   * Returns the cached records of how far a topic's subscriptions are acknowledged on another cluster. Deleting a record replaces
   * the returned map object, so callers can detect possible deletions by comparing identity.
   */
  subscriptions(name: StoreName): ReadonlyMap<string, SubscriptionRecord> {
    return this.fold.store(storeKey(name)).subscriptions;
  }

  /** Catches up with the state topic, then returns how far a topic's subscriptions are acknowledged on another cluster. */
  async loadSubscriptions(name: StoreName): Promise<ReadonlyMap<string, SubscriptionRecord>> {
    await this.log.sync();
    return this.subscriptions(name);
  }

  /** Stores how far a subscription is acknowledged on another cluster. Omit `record` to delete the stored progress. */
  async writeSubscription(name: StoreName, subscription: string, record?: SubscriptionRecord): Promise<void> {
    await this.log.append(subscriptionKey(storeKey(name), subscription), record && formatSubscription(record));
  }

  /** Sends a request to the processes that use this state topic. Rejects if no answer arrives in time, or after `close`. */
  ask(question: object, signal: AbortSignal): Promise<unknown> {
    return withSignals([signal, this.closing.signal], (either) => this.calls.ask(question, either));
  }

  /** Answers requests from other processes until the returned function is called. */
  answer(answerer: Answerer): () => void {
    const end = this.calls.answer(answerer);
    this.follow();
    return end;
  }

  /** Returns the live processes, for operators. */
  members(): readonly { readonly process: string; readonly lastSeenMsAgo: number }[] {
    const nowMs = this.clock.now();
    return [...this.fold.members]
      .filter(([, member]) => !isSilent(member, nowMs))
      .map(([process, { heardMs }]) => ({ process, lastSeenMsAgo: nowMs - heardMs }));
  }

  /** Disconnects this process. Deletes its heartbeat first, so that the other processes notice its end immediately. */
  async close(): Promise<void> {
    this.closing.abort();
    await this.beating;
    if (this.log.isFollowing) {
      // Wait for any heartbeat in flight before deleting our heartbeat record. Otherwise, it could recreate the record.
      const synced = this.log.sync();
      await synced.then(() => this.log.append(memberKey(this.process), undefined)).catch(() => undefined);
    }
    await this.log.close();
  }

  private follow(): void {
    this.beatSoon();
    this.beating ??= this.keepBeating();
  }

  private beatSoon(): void {
    if (this.willBeat) return;
    this.willBeat = true;
    const waitMs = Math.max(0, this.beatAtMs + GATHER_MS - this.clock.now());
    const beat = () => {
      this.willBeat = false;
      return this.beat();
    };
    void this.clock
      .sleep(waitMs, this.closing.signal)
      .then(beat)
      .catch(() => undefined);
  }

  private async keepBeating(): Promise<void> {
    const { signal } = this.closing;
    while (!signal.aborted) {
      await this.clock.sleep(this.heartbeatMs, signal).catch(() => undefined);
      // Ignore a failed heartbeat. If the state topic cannot be reached, the next read or write of a cursor reports it.
      if (!signal.aborted) await this.beat().catch(() => undefined);
    }
  }

  private async beat(): Promise<void> {
    this.beatAtMs = this.clock.now();
    const heartbeat: Heartbeat = { groups: [...this.groups.keys()], intervalMs: this.heartbeatMs };
    await this.log.append(memberKey(this.process), heartbeat);
    this.isLoaded = true;
    this.update();
    this.bury();
    this.calls.answerAll();
    this.calls.sweep();
  }

  /** Updates the number of live processes. Does nothing while disconnected, because no heartbeats are received then. */
  private update(): void {
    if (!this.isLoaded || !this.log.isFollowing) return;
    for (const [key, group] of this.groups) group.update(this.fold.members, this.fold.store(key).paused);
  }

  /** Deletes the heartbeats of dead processes. A process that was only slow writes a new one. */
  private bury(): void {
    const nowMs = this.clock.now();
    for (const [process, member] of this.fold.members) {
      if (process === this.process || !isSilent(member, nowMs)) continue;
      void this.log.append(memberKey(process), undefined).catch(() => undefined);
    }
  }
}
