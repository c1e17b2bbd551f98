/** Finds the destinations for which a source keeps the messages of a topic, although replication has never begun. */
import { nameObstacle } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { required, startMarkOf, subscriptionsOf } from '../topic/index.js';

type End = Pick<PulsarConnection, 'name' | 'admin'>;

/** Returns those of `destinations` that lack the topic, or whose direction waits for the setting `startAt`. */
export async function waitingDirections<Destination extends End>(
  name: string,
  source: End,
  destinations: readonly Destination[],
  subscriptionPrefix: string,
): Promise<readonly Destination[]> {
  if (destinations.length === 0 || nameObstacle(name) !== undefined) return [];
  const read = await source.admin.subscriptions(`topic://${name}`);
  // A cluster without scalable topics refuses the request, and isthmus has not subscribed where it has no rights.
  if (read.type !== 'ok' && read.type !== 'unavailable') return [];
  const existing = required(read, `the subscriptions of ${name}`);
  const waiting: Destination[] = [];
  for (const destination of destinations) {
    const { subscription } = subscriptionsOf(subscriptionPrefix, source.name, destination.name);
    const isWaiting = existing.has(subscription)
      ? (await destination.admin.scalableLayout(name)).type === 'notFound'
      : existing.has(startMarkOf(subscription));
    if (isWaiting) waiting.push(destination);
  }
  return waiting;
}
