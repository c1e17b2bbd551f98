/** A loaded topic: a classic one, or the one that stores a segment. An unload ends the object. */
import { Allowance } from './allowance.js';
import type { Broker } from './broker.js';
import { type Entry, globalKey, type Policies, partsOf, type StoredTopic } from './disk.js';
import type { Content } from './entries.js';
import { Inflow } from './inflow.js';
import { Ledgers } from './ledgers.js';
import { type Position, showPosition } from './position.js';
import { Producers } from './producers.js';
import { Quotas } from './quotas.js';
import { Replication } from './replication.js';
import { isReplicator } from './replicator.js';
import { Subscription } from './subscription.js';

/** The records of isthmus are left out of the trace and the history. */
const STATE_NAMESPACE = 'public/isthmus';
const COMPACTION = '__compaction';

export { EVICTION } from './quotas.js';

export class Topic {
  readonly ledgers: Ledgers;
  readonly producers: Producers;
  readonly replication = new Replication(this);
  readonly quotas = new Quotas(this);
  /** With the cursors of Pulsar's replicators. */
  readonly subscriptions = new Map<string, Subscription>();
  /** The names whose cursors have failed to open. Each later request for such a name waits for ever. */
  readonly blocked = new Set<string>();
  /** True from the first step of a seal on. The disk shows it only after the last one. */
  isTerminated: boolean;
  /** When the topic was loaded, or a check last found a subscription or a producer. */
  usedAtMs: number;
  readonly inflow = new Inflow();
  /** Without the copies from other clusters. */
  readonly ownInflow = new Inflow();
  /** What was stored since the load. */
  readonly added = { entries: 0, messages: 0, bytes: 0 };
  /** For tests that count reads. */
  onDelivery: ((subscription: string) => void) | undefined;
  private readonly published = new Allowance();
  private readonly dispatched = { messages: new Allowance(), bytes: new Allowance() };
  private readonly parts: ReturnType<typeof partsOf>;

  constructor(
    readonly broker: Broker,
    readonly name: string,
    readonly stored: StoredTopic,
  ) {
    this.parts = partsOf(name);
    this.usedAtMs = broker.loop.nowMs;
    this.isTerminated = stored.terminatedAt !== undefined;
    this.ledgers = new Ledgers(stored, () => broker.disk.nextLedgerId++, broker.loop.nowMs);
    this.producers = new Producers(this);
    for (const [key, { createdAtMs, markDelete, later }] of stored.cursors) {
      const cursor = { createdAtMs, markDelete: this.ledgers.recovered(markDelete), later: new Map(later) };
      this.subscriptions.set(key, new Subscription(this, key, cursor, true));
    }
    if (this.policies.compactionThreshold) this.subscribe(COMPACTION, 'earliest');
    this.replication.check();
    this.ledgerBegan();
  }

  get policies(): Policies {
    const { namespaces, topicPolicies } = this.broker.disk;
    const [inherited = {}, own] = [namespaces.get(this.parts.namespace), topicPolicies.get(this.parts.topic)];
    const global = topicPolicies.size > 0 ? topicPolicies.get(globalKey(this.parts.topic)) : undefined;
    return (own ?? global) === undefined ? inherited : { ...inherited, ...global, ...own };
  }

  /** True if the quota refuses producers now. */
  get isOverQuota(): boolean {
    return this.quotas.blocking !== undefined;
  }

  get durable(): Subscription[] {
    return [...this.subscriptions.values()].filter(({ isDurable }) => isDurable);
  }

  get hasClients(): boolean {
    return this.producers.size > 0 || [...this.subscriptions.values()].some(({ consumers }) => consumers.size > 0);
  }

  /** Finds or creates a durable subscription. A terminated topic that was loaded without entries fails to find its earliest position. */
  subscribe(name: string, at: 'earliest' | 'latest'): Subscription | 'failed' | 'blocked' {
    const known = this.subscriptions.get(name);
    if (known !== undefined) return known;
    if (this.blocked.has(name)) return 'blocked';
    if (at === 'earliest' && this.ledgers.isEmpty) {
      this.broker.note('cursorBlocked', () => `the cursor ${name} of ${this.name} fails to open`);
      this.blocked.add(name);
      return 'failed';
    }
    if (!isReplicator(name)) this.stored.activeAtMs.set(name, this.broker.loop.nowMs);
    const created = this.add(name, at === 'earliest' ? this.ledgers.first : this.ledgers.last, true);
    this.broker.observer.onSubscribed?.(this.name, name);
    return created;
  }

  addReader(name: string, start: Position, readsCompacted: boolean): Subscription {
    const isInCompacted = readsCompacted && start <= (this.stored.compacted?.horizon ?? 0);
    const reader = this.add(name, isInCompacted ? start - 1 : this.ledgers.before(start), false);
    reader.readsCompacted = readsCompacted;
    return reader;
  }

  /** Returns false if the subscription stays, because a consumer is connected. */
  unsubscribe(name: string): boolean {
    if (this.subscriptions.get(name)?.consumers.size) return false;
    const { broker } = this;
    if (this.subscriptions.has(name)) broker.later(1, () => broker.loaded.get(this.name)?.trim());
    for (const known of [this.subscriptions, this.stored.cursors, this.stored.activeAtMs]) known.delete(name);
    for (const known of [this.stored.replicated, this.stored.subscriptionProperties]) known?.delete(name);
    return true;
  }

  append(content: Content): Entry {
    const { broker, ledgers } = this;
    const { namespace, topic, segmentId } = this.parts;
    const entry = ledgers.append(content);
    this.inflow.add(broker.loop.nowMs, content);
    if (!content.origin) this.ownInflow.add(broker.loop.nowMs, content);
    this.added.entries++;
    this.added.messages += content.payloads.length;
    this.added.bytes += content.bytes.length;
    if (namespace !== STATE_NAMESPACE) {
      broker.observer.onStored?.(entry);
      const what = () => (entry.isMarker ? 'a marker' : entry.payloads.join(' '));
      broker.trace(() => `stores ${what()} at ${showPosition(entry.position)} of ${this.name}`);
      if (!entry.isMarker && this.isComplete(entry))
        broker.disk.history.push({ topic, segmentId, entry, atMs: broker.loop.nowMs });
    }
    for (const subscription of this.subscriptions.values()) subscription.deliverSoon();
    this.replication.onStored(entry);
    if (ledgers.current.entries.length >= broker.settings.entriesPerLedger) this.roll();
    return entry;
  }

  /** Begins a new ledger, unless the current one is empty. */
  roll(): void {
    if (this.isTerminated || this.ledgers.current.entries.length === 0) return;
    this.ledgers.begin(this.broker.loop.nowMs);
    this.ledgerBegan();
  }

  /** Readers learn of the end first. The writes in flight are stored later. A kill between the steps leaves the topic open. */
  seal(done: () => void): void {
    const { broker } = this;
    const { sealMs } = broker.settings;
    if (sealMs === undefined || this.isTerminated) {
      this.terminate();
      return done();
    }
    const sinceMs = broker.loop.nowMs;
    broker.trace(() => `begins to seal ${this.name}`);
    this.beginSeal();
    broker.later(broker.dice.span(sealMs / 100, sealMs), () => {
      if (this.isSealing) broker.observer.onSealing?.(this, sinceMs);
      this.finishSeal();
      done();
    });
  }

  /** Takes all steps of a seal at once. */
  terminate(): void {
    if (!this.isTerminated) this.beginSeal();
    this.finishSeal();
  }

  finishSeal(): void {
    if (!this.isSealing) return;
    this.producers.closeAll('stored');
    this.ledgers.terminate();
  }

  /** Readers keep no ledger. They are moved past the deleted entries without a message. */
  trim(): void {
    const all = [...this.subscriptions.values()];
    const slowest = Math.min(...all.flatMap(({ isDurable, cursor }) => (isDurable ? cursor.markDelete : [])));
    const deleted = this.ledgers.trim(slowest, this.broker.loop.nowMs - retentionMs(this.policies));
    const last = deleted.at(-1);
    if (last === undefined) return;
    this.broker.observer.onDeleted?.(deleted, this.name);
    this.broker.note('trimmed', () => `deletes the entries of ${this.name} up to ${showPosition(last.position)}`);
    for (const one of all) if (!one.isDurable && !one.readsCompacted) one.moveTo(last.position);
  }

  /** Acknowledges the entries up to the one that `lastBefore` finds, for all durable subscriptions. */
  expire(beforeMs: number): void {
    for (const name of this.subscriptions.keys()) if (name !== COMPACTION) this.expireOf(name, beforeMs);
  }

  expireOf(name: string, beforeMs: number): void {
    const subscription = this.subscriptions.get(name);
    const last = subscription?.isDurable && this.ledgers.lastBefore(beforeMs, subscription.cursor.markDelete);
    if (!last) return;
    this.broker.note('expired', () => `expires ${name} of ${this.name} up to ${showPosition(last.position)}`);
    subscription.expireUpTo(last.position);
  }

  /** Counts a received entry against the publish rate, and returns how long the broker then does not read its connection. */
  throttle({ payloads }: Pick<Entry, 'payloads'>): number {
    const limit = this.policies.publishRate?.publishThrottlingRateInMsg ?? 0;
    return limit > 0 ? this.published.overdraw(this.broker.loop.nowMs, payloads.length, limit) : 0;
  }

  /** Counts an entry against the dispatch rate and returns 0, or returns how long the entry must wait. */
  dispatch({ payloads, bytes }: Entry): number {
    const { dispatchRate: rate } = this.policies;
    if (rate === undefined) return 0;
    const { dispatched, broker } = this;
    const periodMs = 1_000 * (rate.ratePeriodInSecond ?? 1);
    const waitMs = Math.max(
      dispatched.messages.waitMs(broker.loop.nowMs, rate.dispatchThrottlingRateInMsg ?? 0, periodMs),
      dispatched.bytes.waitMs(broker.loop.nowMs, rate.dispatchThrottlingRateInByte ?? 0, periodMs),
    );
    if (waitMs > 0) return waitMs;
    dispatched.messages.use(payloads.length);
    dispatched.bytes.use(bytes.length);
    return 0;
  }

  compact(): void {
    const { stored, ledgers } = this;
    const horizon = stored.compacted?.horizon ?? 0;
    const all = [...(stored.compacted?.entries ?? []), ...ledgers.entries.filter(({ position }) => position > horizon)];
    const newest = new Map(all.map((entry) => [entry.key, entry]));
    const entries = all.filter((entry) => newest.get(entry.key) === entry && entry.payloads[0] !== '');
    stored.compacted = { horizon: Math.max(horizon, ledgers.last), entries };
    this.subscriptions.get(COMPACTION)?.moveTo(ledgers.last);
    this.storeCursors();
  }

  storeCursors(): void {
    for (const subscription of this.subscriptions.values()) subscription.store();
  }

  closeClients(): void {
    this.replication.close();
    this.producers.closeAll('uncertain');
    for (const subscription of [...this.subscriptions.values()]) subscription.closeConsumers();
  }

  private get isSealing(): boolean {
    return this.isTerminated && this.stored.terminatedAt === undefined;
  }

  private beginSeal(): void {
    this.isTerminated = true;
    for (const subscription of this.subscriptions.values()) subscription.tellEnd();
  }

  /** A consumer gets a chunked message with its last chunk, if all chunks have come in their order. */
  private isComplete({ chunk }: Entry): boolean {
    if (chunk === undefined) return true;
    this.stored.chunks ??= new Map();
    const { chunks } = this.stored;
    if (chunk.id > 0 && chunk.id !== chunks.get(chunk.uuid)) return false;
    chunks.set(chunk.uuid, chunk.id + 1);
    return chunk.id + 1 === chunk.count && chunks.delete(chunk.uuid);
  }

  private add(name: string, markDelete: Position, isDurable: boolean): Subscription {
    const cursor = { createdAtMs: this.broker.loop.nowMs, markDelete, later: new Map() };
    const subscription = new Subscription(this, name, cursor, isDurable);
    this.subscriptions.set(name, subscription);
    subscription.store();
    return subscription;
  }

  private ledgerBegan(): void {
    for (const one of this.subscriptions.values()) one.moveTo(this.ledgers.passed(one.cursor.markDelete));
    this.storeCursors();
    this.trim();
  }
}

export function retentionMs({ retention }: Policies): number {
  const minutes = retention?.retentionTimeInMinutes ?? 0;
  return minutes < 0 ? Number.POSITIVE_INFINITY : minutes * 60_000;
}
