/** Finds out what a cluster has, for the commands of operators. */

import { ConcurrencyLimit } from '../../../platform/index.js';
import { type Selection, settingsFor, type TopicSettings } from '../../../supervisor/core/selection/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { readPolicies } from '../connection/index.js';
import { listTopics } from '../move/index.js';
import { directionOf, type NamedDirection, required } from '../topic/index.js';

export type InventoryCluster = Pick<PulsarConnection, 'name' | 'admin' | 'state' | 'stateNamespace' | 'stateTopic'>;

/** The directions to a cluster that have records or processes. A cluster that no process has used yet has none. */
export async function directionsTo(cluster: InventoryCluster): Promise<readonly NamedDirection[]> {
  // Both requests run at once, so that a silent cluster costs one timeout.
  const listing = cluster.admin.persistentTopics(cluster.stateNamespace);
  try {
    const stores = await cluster.state.directions();
    return stores.map((store) => directionOf(store, cluster.name));
  } catch (error) {
    const topics = await listing;
    if (topics.type === 'notFound' || (topics.type === 'ok' && !topics.value.includes(cluster.stateTopic))) return [];
    throw error;
  }
}

/** The scalable topics of a cluster in the namespaces of a selection, with their settings. Rejects if some cannot be listed. */
export async function topicsOn(
  cluster: InventoryCluster,
  given: Selection,
): Promise<ReadonlyMap<string, TopicSettings>> {
  const { policies, findings } = await readPolicies(given, cluster);
  for (const { what, remedy } of findings) throw new Error(`${what}: ${remedy}`);
  const selection = { ...given, policies: new Map([[cluster.name, policies]]) };
  const topics = new Map<string, TopicSettings>();
  for (const namespace of policies.keys()) {
    const listed = await cluster.admin.scalableTopics(namespace);
    if (listed.type !== 'ok') throw new Error(`the topics of ${namespace} cannot be listed: ${listed.reason}`);
    for (const name of listed.value.map((full) => full.replace(/^topic:\/\//, '')))
      topics.set(name, settingsFor(selection, name));
  }
  return topics;
}

/** The names of the subscriptions that moves have on a classic or a scalable topic. */
export async function moveSubscriptions(
  admin: InventoryCluster['admin'],
  topic: string,
  prefix: string,
): Promise<readonly string[]> {
  const lists = ['topic', 'persistent'].map(async (scheme) => {
    const found = await admin.subscriptions(`${scheme}://${topic}`);
    return found.type === 'notFound' ? [] : [...required(found, `the subscriptions of ${topic}`).keys()];
  });
  return (await Promise.all(lists)).flat().filter((name) => name.startsWith(`${prefix}.move-`));
}

const AT_ONCE = 16;

/** The topics that have the subscription of a move, among those in the namespaces of a selection that `isWanted` accepts. */
export async function movedTopicsOn(
  cluster: InventoryCluster,
  selection: Selection,
  prefix: string,
  isWanted: (topic: string) => boolean,
): Promise<readonly string[]> {
  const { admin } = cluster;
  const turns = new ConcurrencyLimit(AT_ONCE);
  const moved: string[] = [];
  for (const namespace of (await readPolicies(selection, cluster)).policies.keys()) {
    const looks = (await listTopics(admin, namespace)).filter(isWanted).map(async (topic) => {
      if ((await turns.run(() => moveSubscriptions(admin, topic, prefix))).length > 0) moved.push(topic);
    });
    await Promise.all(looks);
  }
  return moved;
}
