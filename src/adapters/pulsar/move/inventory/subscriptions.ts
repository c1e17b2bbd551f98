/** Creates the subscriptions of a source on a classic destination, with their partitions and properties. */
import { allEnded } from '../../../../platform/index.js';
import { persistentPath, plainName, subscriptionInPath } from '../../admin/index.js';
import type { PulsarClient } from '../../protocol/index.js';
import { required, segmentTopic } from '../../topic/index.js';
import { keepsPartitions } from './clients.js';
import { type End, readClients } from './read.js';

export async function createSubscriptions(
  { source, destination, subscriptionPrefix }: { source: End; destination: End; subscriptionPrefix: string },
  names: readonly string[],
  onCreated?: (name: string) => void,
): Promise<void> {
  const { admin, client } = destination.cluster;
  const [layout, ...clients] = await Promise.all([
    admin.layout(destination.topic),
    readClients(source, subscriptionPrefix),
    readClients(destination, subscriptionPrefix),
  ]);
  const isLimited = keepsPartitions(source.partitions, destination.partitions);
  for (const name of names) {
    const [wanted, has] = clients.map(({ subscriptions }) => subscriptions.find((one) => one.name === name));
    const { properties = {}, ranges } = wanted ?? {};
    const changes = required(layout, destination.topic).active.map(async (segment) => {
      if (isLimited && ranges?.has(segment.segmentId) === false) return false;
      const partition = segmentTopic(plainName(destination.topic), segment);
      if (!has?.ranges.has(segment.segmentId)) {
        if (Object.keys(properties).length === 0 && (await createByConsumer(client, partition, name))) return true;
        const result = await admin.classic.subscribe(partition, name, properties);
        if (result.type !== 'conflict') required(result, `subscription ${name}`);
        return true;
      }
      if (Object.entries(properties).every(([key, value]) => has.properties[key] === value)) return false;
      const path = `${persistentPath(partition)}/subscription/${subscriptionInPath(name)}/properties`;
      const call = { method: 'PUT', path, body: { ...has.properties, ...properties }, as: 'data' } as const;
      required(await admin.classic.requests.change(call), `the properties of the subscription ${name}`);
      return true;
    });
    if ((await allEnded(changes)).includes(true)) onCreated?.(name);
  }
}

/** Much cheaper for a broker than the admin REST. Returns false if it is refused, as it is without automatic creation. */
export async function createByConsumer(client: PulsarClient, topic: string, subscription: string): Promise<boolean> {
  const events = { onEntry: () => undefined, onClosed: () => undefined };
  const result = await client.subscribe({ topic, subscription, durable: true }, events);
  if (result.type === 'subscribed') await result.consumer.close();
  return result.type === 'subscribed';
}
