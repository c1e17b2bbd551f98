/**
 * A common interface for the topics of the two compared replicators: isthmus copies scalable topics, and Pulsar's geo-replicator
 * copies classic topics. Each replicates a group of topics from their first entries, after `begin` was called.
 */
import { expectOk } from '../../scripts/real-brokers/rest.js';
import { rest } from './rest.js';
import type { Site } from './testbed.js';

/** The size of topics, including the marker entries that replicators write. */
export interface Stored {
  readonly entries: number;
  readonly bytes: number;
}

export interface Topics {
  /** The names of the Pulsar topics that store the entries. */
  readonly names: readonly string[];
  /** Creates the topics on the source cluster. They keep all entries. */
  create(): Promise<void>;
  /** Returns the size of the source topics before they are replicated. */
  written(): Promise<Stored>;
  /** Creates the topics on the destination cluster, which starts the replication. */
  begin(): Promise<void>;
  stored(): Promise<Stored>;
  /** Returns the number of entries on the source cluster that the replicator has not acknowledged; NaN if that is unknown. */
  backlog(): Promise<number>;
}

export interface TopicGroup {
  readonly from: Site;
  readonly to: Site;
  /** The name of the group, unique in a run. */
  readonly name: string;
  readonly count: number;
}

/** A subscription without a consumer. It retains all entries, so its backlog is the entry count of the topic. */
const COUNT = 'count';

/** Scalable topics with a single segment each, which is comparable with a classic topic. `namespace` must exist. */
export function scalableTopics(namespace: string, { from, to, name, count }: TopicGroup): Topics {
  const topics = Array.from({ length: count }, (_, i) => `${namespace}/${name}-${i}`);
  const create = async (site: Site) => void (await Promise.all(topics.map((topic) => createScalable(site, topic))));
  return {
    names: topics.map(firstSegment),
    create: () => create(from),
    written: () => scalableSize(from, topics),
    begin: () => create(to),
    stored: () => scalableSize(to, topics),
    backlog: () =>
      sumOf(topics, async (topic) => {
        return expectOk(await from.admin.subscriptions(topic))
          .get(`isthmus.${to.name}`)
          ?.backlogs.get(0);
      }),
  };
}

/** Classic topics. Each group has its own namespace, because Pulsar enables replication for whole namespaces. */
export function classicTopics({ from, to, name, count }: TopicGroup): Topics {
  const namespace = `public/${name}`;
  const topics = Array.from({ length: count }, (_, i) => `${namespace}/${name}-${i}`);
  const paths = topics.map((topic) => `persistent/${topic}/stats`);
  const create = async (site: Site) => {
    await rest(site.broker, 'PUT', `namespaces/${namespace}`);
    await Promise.all(topics.map((topic) => createClassic(site, topic)));
  };
  return {
    names: topics.map((topic) => `persistent://${topic}`),
    create: () => create(from),
    written: () => sizeOf(from, paths),
    begin: async () => {
      await create(to);
      await rest(from.broker, 'POST', `namespaces/${namespace}/replication`, [from.name, to.name]);
    },
    stored: () => sizeOf(to, paths),
    backlog: () =>
      sumOf(paths, async (path) => (await rest(from.broker, 'GET', path)).replication?.[to.name]?.replicationBacklog),
  };
}

/** Creates a scalable topic with one segment that keeps all entries. */
export async function createScalable(site: Site, topic: string): Promise<void> {
  expectOk(await site.admin.createScalable(topic, 1));
  expectOk(await site.admin.putSubscription(topic, COUNT));
  await deactivateCount(site, firstSegment(topic));
}

export function firstSegment(topic: string): string {
  return `segment://${topic}/0000-ffff-0`;
}

/** Returns the size of the first segments of scalable topics. */
export function scalableSize(site: Site, topics: readonly string[]): Promise<Stored> {
  return sizeOf(
    site,
    topics.map((topic) => `scalable/${topic}/segments/0/stats`),
  );
}

async function createClassic(site: Site, topic: string): Promise<void> {
  await rest(site.broker, 'PUT', `persistent/${topic}`);
  await rest(site.broker, 'PUT', `persistent/${topic}/subscription/${COUNT}`);
  await deactivateCount(site, `persistent://${topic}`);
}

/**
 * Opens and closes a consumer. Until then, a new subscription on a segment counts as active, unlike one on a classic topic. The
 * broker would cache entries for it, and only isthmus would pay for that.
 */
async function deactivateCount({ client }: Site, topic: string): Promise<void> {
  const events = { onEntry: () => undefined, onClosed: () => undefined };
  const result = await client.subscribe({ topic, subscription: COUNT, durable: true }, events);
  if (result.type !== 'subscribed') throw new Error(`no consumer on ${topic}: ${JSON.stringify(result)}`);
  await result.consumer.close();
}

async function sizeOf({ broker }: Site, paths: readonly string[]): Promise<Stored> {
  const all = await Promise.all(paths.map((path) => rest(broker, 'GET', path)));
  return {
    entries: all.reduce((sum, { subscriptions }) => sum + (subscriptions?.[COUNT]?.msgBacklog ?? 0), 0),
    bytes: all.reduce((sum, { storageSize = 0 }) => sum + storageSize, 0),
  };
}

async function sumOf(names: readonly string[], of: (name: string) => Promise<number | undefined>): Promise<number> {
  return (await Promise.all(names.map(of))).reduce<number>((sum, value) => sum + (value ?? Number.NaN), 0);
}
