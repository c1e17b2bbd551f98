/** The backlog quotas of a loaded topic. Each durable cursor counts, also that of a replicator. */
import type { Ledger, Quota } from './disk.js';
import { ledgerOf, type Position, showPosition } from './position.js';
import { BY_EXPIRY, type Subscription } from './subscription.js';
import type { Topic } from './topic.js';

export const EVICTION = 'consumer_backlog_eviction';
/** An eviction by size leaves this share of the quota. Older versions round so that they leave a little more. */
const KEPT_SHARE = 0.9;

export class Quotas {
  constructor(private readonly topic: Topic) {}

  get slowest(): Subscription | undefined {
    return this.topic.durable.sort((a, b) => a.cursor.markDelete - b.cursor.markDelete)[0];
  }

  /** Single acknowledgements do not reduce it. */
  get backlogBytes(): number {
    const { slowest, topic } = this;
    return slowest === undefined ? 0 : topic.ledgers.bytesAfter(slowest.cursor.markDelete);
  }

  /** A backlog ages only from the moment at which its first ledger is closed. Before that, the age is -1. */
  get backlogSeconds(): number {
    return this.secondsOf(this.slowest);
  }

  /** The quota that refuses producers now. */
  get blocking(): Quota | undefined {
    const { backlogQuota: size, ageQuota: age } = this.topic.policies;
    if (size && size.policy !== EVICTION && size.limitSize >= 0 && this.backlogBytes >= size.limitSize) return size;
    return age && age.policy !== EVICTION && age.limitTime > 0 && this.backlogSeconds > age.limitTime ? age : undefined;
  }

  /** Closes the producers, or takes the oldest entries out of the backlogs that exceed a quota. */
  apply(): void {
    const { policies, producers, durable } = this.topic;
    const { backlogQuota: size, ageQuota: age } = policies;
    if (this.blocking) producers.closeAll('stored');
    for (const subscription of durable) {
      if (size?.policy === EVICTION && size.limitSize >= 0) this.evictBySize(subscription, size.limitSize);
      if (age?.policy === EVICTION && age.limitTime > 0) this.evictByAge(subscription, age.limitTime);
    }
  }

  private evictBySize(subscription: Subscription, limit: number): void {
    const { ledgers, broker } = this.topic;
    let position = subscription.cursor.markDelete;
    let bytes = ledgers.bytesAfter(position);
    if (bytes < limit) return;
    for (let next = ledgers.after(position); next && bytes > KEPT_SHARE * limit; next = ledgers.after(position)) {
      bytes -= next.bytes.length;
      if (bytes < KEPT_SHARE * limit && broker.settings.olderVersion !== undefined) break;
      position = next.position;
    }
    if (position > subscription.cursor.markDelete) this.evict(subscription, position);
  }

  private evictByAge(subscription: Subscription, limit: number): void {
    while (this.secondsOf(subscription) > limit) {
      this.evict(subscription, this.firstLedgerOf(subscription)?.entries.at(-1)?.position ?? this.topic.ledgers.last);
    }
  }

  private evict(subscription: Subscription, upTo: Position): void {
    const { broker, name } = this.topic;
    broker.note('evicted', () => `evicts up to ${showPosition(upTo)} from ${subscription.name} of ${name}`);
    subscription.acknowledgeUpTo(upTo, BY_EXPIRY);
  }

  private firstLedgerOf({ cursor }: Subscription): Ledger | undefined {
    const { ledgers, stored } = this.topic;
    const first = ledgers.after(cursor.markDelete);
    return first && stored.ledgers.find(({ id }) => id === ledgerOf(first.position));
  }

  private secondsOf(subscription: Subscription | undefined): number {
    const closedAtMs = subscription && this.firstLedgerOf(subscription)?.closedAtMs;
    return closedAtMs === undefined ? -1 : Math.floor((this.topic.broker.loop.nowMs - closedAtMs) / 1_000);
  }
}
