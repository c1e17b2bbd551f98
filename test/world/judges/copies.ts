/** Compares the history of a source with that of its destination. */
import type { Disk } from '../broker/disk.js';
import { NAMESPACE } from '../plan/mix.js';
import type { World } from '../world.js';
import type { Direction, Message } from './record.js';

export interface Missing extends Message {
  /** The segment of the source. */
  readonly segmentId: number;
  /** True if the source could still deliver the message. */
  readonly isRetained: boolean;
}

/**
 * Returns the messages that the destination lacks, of those that were published on the source and belong to its present history.
 * Two kinds are left out: messages from before the destination's topic was last deleted, and deleted messages from before isthmus
 * first subscribed.
 */
export function missingOf(world: World, direction: Direction): Missing[] {
  const { topic, from, to } = direction;
  const [source, destination] = [world.broker(from).disk, world.broker(to).disk];
  const copied = new Set(destination.history.flatMap(({ entry }) => entry.payloads));
  const deletion = world.record.causesOf(direction).findLast((one) => one.kind === 'recreation' && one.cluster === to);
  const missing = source.history.flatMap(({ topic: name, segmentId, entry }) => {
    if (name !== topic || entry.origin !== undefined || entry.publishedAtMs <= (deletion?.atMs ?? 0)) return [];
    const messages = entry.payloads.flatMap((one) => (copied.has(one) ? [] : (world.record.messages.get(one) ?? [])));
    return messages.map((message) => ({ ...message, segmentId }));
  });
  const retained = missing.length === 0 ? new Set() : retainedOn(source);
  return missing
    .map((message) => ({ ...message, isRetained: retained.has(message.payload) }))
    .filter(({ isRetained, subscriptions }) => isRetained || [...subscriptions].some((name) => isOf(to, name)));
}

/** True for the subscription with which isthmus replicates or moves a topic to a cluster. */
function isOf(to: string, subscription: string): boolean {
  return subscription === `isthmus.${to}` || subscription.startsWith('isthmus.move-');
}

function retainedOn({ topics }: Disk): ReadonlySet<string> {
  const ledgers = [...topics].flatMap(([name, topic]) => (name.includes(`//${NAMESPACE}/`) ? topic.ledgers : []));
  return new Set(ledgers.flatMap(({ entries }) => entries.flatMap(({ payloads }) => payloads)));
}

export function showMessages(messages: readonly Message[]): string {
  const some = messages.slice(0, 4).map(({ payload }) => payload);
  return messages.length > some.length ? `${some.join(' ')} and ${messages.length - some.length} more` : some.join(' ');
}
