/** Stores how far a consumer or a replicator has acknowledged each segment. */
import { show } from '../../core/errors.js';
import { formatLayout } from '../../core/layout/index.js';
import type { Key, SubscriptionKind, SubscriptionRecord } from './format.js';
import type { TopicStore } from './topic-store.js';

export class Subscription {
  readonly key: Key<SubscriptionRecord>;

  constructor(
    private readonly topic: TopicStore,
    private readonly kind: SubscriptionKind,
    private readonly name: string,
  ) {
    this.key = topic.keys.subscription(kind, name);
  }

  /** Returns the stored subscription. A new one starts at the oldest entries. */
  async open(): Promise<SubscriptionRecord> {
    return (await this.topic.records.get(this.key)) ?? this.setListed(true);
  }

  async remove(): Promise<void> {
    await this.setListed(false);
  }

  /** Acknowledges the entries before the given index of each segment. Returns false if the subscription was removed. */
  acknowledge(generation: number, next: Readonly<Record<number, number>>): Promise<boolean> {
    return this.topic.records.update([this.key], (transaction) => {
      const stored = transaction.get(this.key);
      if (stored === undefined) return false;
      this.topic.checkGeneration(stored, generation);
      const moved = Object.entries(next).filter(([segmentId, index]) => index > (stored.next[Number(segmentId)] ?? 0));
      transaction.put(this.key, { generation, next: { ...stored.next, ...Object.fromEntries(moved) } });
      return true;
    });
  }

  removedError(): Error {
    return this.topic.error(`has no subscription ${show(this.name)} any more`);
  }

  /** The topic lists its subscriptions, so that pruning locks all of them. */
  private setListed(isListed: boolean): Promise<SubscriptionRecord> {
    const { topic, kind, name, key } = this;
    return topic.change(
      () => [key],
      (transaction, { text: _, ...state }) => {
        const others = state[kind].filter((other) => other !== name);
        const names = isListed ? [...others, name] : others;
        transaction.put(topic.keys.topic, { ...state, layout: formatLayout(state.layout), [kind]: names });
        const record = transaction.get(key) ?? { generation: state.generation, next: {} };
        transaction.put(key, isListed ? record : undefined);
        return record;
      },
    );
  }
}
