/**
 * Pulsar's replicated subscriptions on one loaded topic. A snapshot asks each other cluster for its last position. When a cursor has
 * passed the answers, the other clusters acknowledge all up to those positions. All of that travels as markers in the topic. Their
 * bodies are JSON here, and protobuf in Pulsar.
 */
import type { Entry } from './disk.js';
import { readEntry, writeEntry } from './entries.js';
import type { Position } from './position.js';
import type { Subscription } from './subscription.js';
import type { Topic } from './topic.js';

export const BY_REPLICATED_SUBSCRIPTION = 'replicated subscription';

const MARKER_TYPES = { request: 10, response: 11, snapshot: 12, update: 13 } as const;
const SNAPSHOT_MS = 1_000;

type Positions = Record<string, Position>;
type Marker =
  | { readonly type: 'request' | 'snapshot'; readonly id: number }
  | { readonly type: 'response'; readonly id: number; readonly last: Position }
  | { readonly type: 'update'; readonly subscription: string; readonly positions: Positions };

export class ReplicatedSubscriptions {
  /** The snapshots that wait for answers. With three clusters, each needs two rounds, and keeps the positions of the first. */
  private readonly asked = new Map<number, { readonly positions: Positions; answers: number }>();
  private readonly snapshots: { readonly here: Position; readonly positions: Positions }[] = [];
  /** For each subscription, the last snapshot that it has passed. */
  private readonly told = new Map<string, Position>();
  private willAsk = false;
  /** True while an update creates its subscription. */
  isSubscribing = false;

  constructor(private readonly topic: Topic) {}

  /** The effect of a consumer that sets `replicateSubscriptionState`. */
  add(subscription: string): void {
    const { stored } = this.topic;
    stored.replicated = new Set(stored.replicated).add(subscription);
  }

  /** No snapshot begins while a replicator is disconnected. */
  onMessage(): void {
    const { stored, broker, replication } = this.topic;
    if (this.willAsk || !stored.replicated?.size || replication.replicators.size === 0) return;
    this.willAsk = true;
    broker.later(SNAPSHOT_MS, () => {
      this.willAsk = false;
      if ([...replication.replicators.values()].some(({ isConnected }) => !isConnected)) return this.onMessage();
      this.asked.set(broker.loop.nowMs, { positions: {}, answers: 0 });
      this.write({ type: 'request', id: broker.loop.nowMs });
    });
  }

  /** A marker of another cluster is handled when the replicator to that cluster reads it. So both directions are needed. */
  onMarker({ payloads: [body = ''], origin = '', position }: Entry): void {
    const { topic } = this;
    // Brokers ignore markers of other types, such as a barrier.
    if (body === '') return;
    const marker: Marker = JSON.parse(body);
    if (marker.type === 'request') this.write({ type: 'response', id: marker.id, last: topic.ledgers.last }, origin);
    else if (marker.type === 'response') this.onResponse(marker.id, origin, marker.last, position);
    else if (marker.type === 'update') {
      const upTo = marker.positions[topic.broker.name];
      this.isSubscribing = true;
      const subscription = topic.subscribe(marker.subscription, 'earliest');
      this.isSubscribing = false;
      this.add(marker.subscription);
      if (upTo === undefined || typeof subscription !== 'object') return;
      // An update causes no update in return.
      this.told.set(subscription.name, Math.max(upTo, this.told.get(subscription.name) ?? 0));
      subscription.acknowledgeUpTo(upTo, BY_REPLICATED_SUBSCRIPTION);
    }
  }

  onMoved({ name, cursor }: Subscription): void {
    if (!this.topic.stored.replicated?.has(name)) return;
    const passed = this.snapshots.findLast(({ here }) => here <= cursor.markDelete);
    if (passed === undefined || passed.here <= (this.told.get(name) ?? 0)) return;
    this.told.set(name, passed.here);
    this.write({ type: 'update', subscription: name, positions: passed.positions });
  }

  private onResponse(id: number, from: string, last: Position, here: Position): void {
    const [asked, { size }] = [this.asked.get(id), this.topic.replication.replicators];
    if (asked === undefined) return;
    asked.positions[from] ??= last;
    if (++asked.answers % size > 0 || Object.keys(asked.positions).length < size) return;
    if (size > 1 && asked.answers === size) return this.write({ type: 'request', id });
    this.asked.delete(id);
    this.snapshots.push({ here, positions: asked.positions });
    this.write({ type: 'snapshot', id }, this.topic.broker.name);
  }

  private write(marker: Marker, onlyTo?: string): void {
    const { topic } = this;
    const outer = {
      ...{ producerName: 'pulsar.marker', sequenceId: 0, publishedAtMs: topic.broker.loop.nowMs },
      ...{ markerType: MARKER_TYPES[marker.type], replicateTo: onlyTo === undefined ? undefined : [onlyTo] },
    };
    const bytes = writeEntry(outer, [{ key: '', payload: JSON.stringify(marker) }], false);
    topic.broker.soon(() => topic.replication.replicators.size > 0 && topic.append(readEntry(bytes)));
  }
}
