/** Stores how far a consumer or a replicator has acknowledged each segment. */
import { show } from '../../../modules/errors.js';
import {
  aheadKey,
  type Key,
  type LeftDelivery,
  type SubscriptionKind,
  type SubscriptionRecord,
  type TopicRecord,
} from './format.js';
import { hasDeleted, noteRemoval, rolesKey } from './switch-roles.js';
import type { TopicStore } from './topic-store.js';

export function subscriptionKeys({ keys }: TopicStore, record: TopicRecord): Key<SubscriptionRecord>[] {
  return (['consumers', 'remotes'] as const).flatMap((kind) =>
    record[kind].map((name) => keys.subscription(kind, name)),
  );
}

export class Subscription {
  readonly key: Key<SubscriptionRecord>;

  constructor(
    private readonly topic: TopicStore,
    private readonly kind: SubscriptionKind,
    readonly name: string,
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
  acknowledge(generation: number, next: Readonly<Record<number, number>>, left?: LeftDelivery): Promise<boolean> {
    return this.topic.records.update([this.key], (transaction) => {
      const stored = transaction.get(this.key);
      if (stored === undefined) return false;
      this.topic.checkGeneration(stored, generation);
      const moved = Object.entries(next).filter(([segmentId, index]) => index > (stored.next[Number(segmentId)] ?? 0));
      const counted = this.kind === 'consumers' &&
        moved.length > 0 && { acknowledgements: (stored.acknowledgements ?? 0) + 1 };
      transaction.put(this.key, {
        ...stored,
        ...counted,
        left,
        next: { ...stored.next, ...Object.fromEntries(moved) },
      });
      return true;
    });
  }

  removedError(): Error {
    return this.topic.error(`has no subscription ${show(this.name)} any more`);
  }

  /** The topic lists its subscriptions, so that pruning finds all of them. */
  private async setListed(isListed: boolean): Promise<SubscriptionRecord> {
    const { topic, kind, name, key } = this;
    const isLate = kind === 'consumers' && isListed && (await hasDeleted(topic));
    return topic.change(
      () => [key, aheadKey(key), rolesKey(topic)],
      (transaction, state) => {
        const others = state[kind].filter((other) => other !== name);
        const names = isListed ? [...others, name] : others;
        topic.put(transaction, { ...state, [kind]: names, revision: (state.revision ?? 0) + 1 });
        const record = transaction.get(key) ?? {
          generation: state.generation,
          next: {},
          ...(isLate && { startedLate: true }),
        };
        transaction.put(key, isListed ? record : undefined);
        if (!isListed) transaction.put(aheadKey(key), undefined);
        if (!isListed && kind === 'consumers') noteRemoval(topic, transaction, name);
        return record;
      },
    );
  }
}
