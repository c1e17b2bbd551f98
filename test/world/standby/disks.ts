/** The messages of a classic topic on one cluster. Messages are known by their payloads, so no judge relies on a stamp. */
import type { Broker } from '../broker/broker.js';
import { type Entry, partitionNames } from '../broker/disk.js';
import type { Topic } from '../broker/topic.js';

/** None while the broker is down. */
export function partitionsOf(broker: Broker, topic: string): Topic[] {
  return broker.isUp ? partitionNames(broker.disk, topic).flatMap((name) => broker.topic(name) ?? []) : [];
}

export interface Stored {
  readonly partition: number;
  readonly entry: Entry;
  /** The first payload names the entry and its twins. */
  readonly id: string;
  /** True unless the subscription has acknowledged all of it. */
  readonly isOpen: boolean;
}

/** The entries that a cluster stores now, with the markers. All are open for a subscription that is missing. */
export function storedOn(broker: Broker, topic: string, subscription: string): Stored[] {
  return partitionsOf(broker, topic).flatMap(({ ledgers, subscriptions }, partition) => {
    const cursor = subscriptions.get(subscription)?.cursor;
    return ledgers.entries.map((entry) => ({
      ...{ partition, entry, id: entry.payloads[0] ?? '' },
      isOpen: cursor === undefined || (entry.position > cursor.markDelete && cursor.later.get(entry.position) !== 0n),
    }));
  });
}

export const messagesOn = (broker: Broker, topic: string, subscription: string): Stored[] =>
  storedOn(broker, topic, subscription).filter(({ entry }) => !entry.isMarker);

/** The backlog. A partition that has lost the subscription, while others keep it, has none. */
export function owedOn(broker: Broker, topic: string, subscription: string): Stored[] {
  const has = partitionsOf(broker, topic).map(({ subscriptions }) => subscriptions.has(subscription));
  const all = messagesOn(broker, topic, subscription);
  return all.filter(({ isOpen, partition }) => isOpen && (has[partition] || !has.includes(true)));
}

/** All entries of messages that a cluster has had, unless it has forgotten them in a restore. */
export const historyOf = ({ disk }: Broker, topic: string): Entry[] =>
  disk.history.flatMap((one) => (one.topic === topic ? one.entry : []));

export const idOf = ({ payloads: [first = ''] }: Entry): string => first;

export const countOf = (all: readonly Pick<Stored, 'entry'>[]): number =>
  all.reduce((sum, { entry }) => sum + entry.payloads.length, 0);
