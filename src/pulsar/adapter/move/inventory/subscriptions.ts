/** Creates the subscriptions of a source on the destination. On a classic one, they keep their partitions and properties. */
import { allEnded } from '../../../../platform/index.js';
import { persistentPath, plainName, subscriptionInPath } from '../../admin/index.js';
import type { PulsarClient } from '../../protocol/index.js';
import { lockSubscription } from '../../subscriptions/index.js';
import { required, segmentTopic } from '../../topic/index.js';
import { keepsPartitions } from './clients.js';
import { type End, readClients } from './read.js';

interface Ends {
  readonly source: End;
  readonly destination: End;
  readonly subscriptionPrefix: string;
}

type OnCreated = ((name: string) => void) | undefined;

export function createSubscriptions(ends: Ends, names: readonly string[], onCreated?: OnCreated): Promise<void> {
  return (ends.destination.partitions === undefined ? onSegments : onPartitions)(ends, names, onCreated);
}

async function onSegments(
  { source, destination }: Ends,
  names: readonly string[],
  onCreated: OnCreated,
): Promise<void> {
  const { cluster, topic } = destination;
  const { admin, client } = cluster;
  const subscriptionsOf = async (end: End) =>
    required(await end.cluster.admin.subscriptions(end.topic), `the subscriptions of ${end.topic}`);
  const [layout, before] = await Promise.all([admin.layout(topic), subscriptionsOf(destination)]);
  const segmentIds = [...required(layout, topic).segments.keys()];
  const lackingIn = (known: typeof before) =>
    names.filter((name) => segmentIds.some((id) => known.get(name)?.backlogs.has(id) !== true));
  const lacking = lackingIn(before);
  if (lacking.length === 0) return;
  const wanted = await subscriptionsOf(source);
  for (const name of lacking) {
    const { type } = before.get(name) ?? wanted.get(name) ?? {};
    required(await admin.putSubscription(topic, name, type), `subscription ${name}`);
    onCreated?.(name);
  }
  for (const subscription of lackingIn(await subscriptionsOf(destination))) {
    const locked = await lockSubscription({ admin, client, cluster: cluster.name, topic, subscription });
    await locked.cover?.().finally(() => locked.close());
  }
}

async function onPartitions(
  { source, destination, subscriptionPrefix }: Ends,
  names: readonly string[],
  onCreated: OnCreated,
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
